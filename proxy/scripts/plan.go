package scripts

import (
	"bytes"
	"fmt"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/internal/servererr"
	"ringmain/proxy/local"
	"ringmain/proxy/locate"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// Session is what a Planner needs from a client's session. It is not used for a script whose keys all come from KEYS.
type Session interface {
	Client() *local.Client
	Checker() Checker
	Permits(*command.Command) bool
	ReportRefusal(source misfit.Refusal, example misfit.Example, key []byte, text string)
	// The other methods ask a server for its functions, while the current command waits.
	AnyPlace() router.Place
	Admits(p router.Place, size int) bool
	ConnTo(p router.Place) *backend.Conn
	AwaitWritable()
	Writable()
}

// Plan says how a call of a script or function is sent. The zero value sends it unchanged.
type Plan struct {
	// Unless Name is empty, Name and Argument replace the first two arguments.
	Name, Argument string
	// Called is the script that an EVALSHA calls, if Ringmain has it.
	Called *Script
	// Original is the client's script if a guarded form is called. The server gets it, too, for SCRIPT EXISTS and for the
	// clients of other proxies.
	Original *Script
	// Unproven is set if a call with keys may read or write others, too.
	Unproven bool
	// LeavesDatabase is set if the script's text names a database, see MayLeaveDatabase.
	LeavesDatabase bool
	// Flushes has the names of the flushes that the call probably uses, and may use.
	Flushes []string
	// Failure is the reply if nothing is sent.
	Failure []byte
	// Edit changes the reply if the call has a guard, and can watch that of an unknown script.
	Edit func(reply []byte) []byte
	// If why is not empty, it says why the keys of the script with this digest in this pool are not checked.
	why, pool string
	digest    Digest
}

// The reasons why the keys of a script or function are not checked.
const (
	WhyUnseen   = "Ringmain has not seen its text: after SCRIPT FLUSH, clients send it again"
	whyUnparsed = "it is larger than 128 KiB, or not valid Lua"
	whyReflects = "it uses _G or compiles code"
	whyFunction = "its library may use undeclared keys, and a function gets no guard that only counts"
)

// Planner has the state that a loop needs for guards.
type Planner struct {
	known   *Known
	loop    ioloop.Loop
	servers *servers.Set
	// code has the Lua code for each pool, as of the snapshot codeOf.
	code    map[poolInScope]poolCode
	codeOf  *router.Snapshot
	surveys map[MixedSource]*libraries // when the library of a function is examined again, see survey
}

// poolInScope is a pool, and whether a client reaches it by routes.
type poolInScope struct {
	name     string
	byRoutes bool
}

// poolCode has the values for guardRule.Routes and guardRule.Spread. isWhole is set if no key of the client can be on another server.
type poolCode struct {
	routes, spread string
	isWhole        bool
}

// NewPlanner returns the Planner of a loop with these scripts and servers.
func NewPlanner(known *Known, loop ioloop.Loop, set *servers.Set) Planner {
	return Planner{known: known, loop: loop, servers: set}
}

// ruleFor returns the pool in which a script or function with these keys runs, and the rule for its guard.
func (g *Planner) ruleFor(s Session, keys *locate.Keys) (pool string, rule guardRule) {
	c := s.Checker()
	snapshot := c.Snapshot
	if !keys.Found {
		places := snapshot.AllPlaces(c.Scope)
		rule = guardRule{Keyless: true, Refuse: places.Count > 1 || c.Strict[places.Pool]}
		if !rule.Refuse && !c.Lenient && places.OtherPools {
			rule.Routes, rule.OtherPools, rule.IsDefault = g.codeFor(c, places.Pool, nil).routes, true, true
		}
		return places.Pool, rule
	}
	p := snapshot.PoolOf(c.Scope, keys.First)
	code := g.codeFor(c, p.Name, keys.First)
	rule = guardRule{HashTag: p.HashTag, Routes: code.routes, Refuse: c.Strict[p.Name], Several: p.Servers > 1}
	if snapshot.IsAnchored(c.Scope, keys.First) {
		rule.Spread, rule.LaterTags = code.spread, !c.Lenient && p.HashTag != "" && c.isSharded(keys.First)
	}
	if keys.Implied {
		rule.Keyless, rule.Refuse = true, rule.Refuse || rule.Several && !code.isWhole
	}
	if !rule.Refuse && !c.Lenient {
		rule.Refuse = c.isSharded(keys.First)
		rule.OtherPools = !rule.Refuse && rule.Routes != ""
		rule.IsDefault = rule.refusesKeys()
		rule.Mixed = rule.IsDefault && keys.Mixed
	}
	return p.Name, rule
}

// codeFor returns the poolCode for the pool of a key.
func (g *Planner) codeFor(c Checker, pool string, key []byte) poolCode {
	if g.codeOf != c.Snapshot {
		g.code, g.codeOf = map[poolInScope]poolCode{}, c.Snapshot
	}
	at := poolInScope{pool, c.Scope == router.ByRoutes}
	code, known := g.code[at]
	if !known {
		code.routes = Routes(c.Snapshot.Borders(c.Scope, key))
		if spread, isSet := c.Snapshot.SpreadOf(c.Scope, key); isSet {
			code.spread, code.isWhole = spreadCode(spread.Prefixes), len(spread.Prefixes) == 0 && code.routes == ""
		}
		g.code[at] = code
	}
	return code
}

// Script fills plan, which must be zero, for a valid call of a script. When the call has been sent, queued or answered,
// the caller must call Plan.CountUnchecked.
func (g *Planner) Script(s Session, plan *Plan, keys *locate.Keys, cmd *command.Command, args [][]byte) {
	var script *Script
	isStored := true
	if ByDigest(cmd) {
		script = g.known.FindText(args[1])
		plan.Called = script
	} else if script = g.known.Keep(args[1]); script == nil {
		script, isStored = unstored(args[1]), false
	}
	plan.LeavesDatabase = script != nil && script.analysed().leavesDatabase
	var barred flushSet
	if script != nil && script.mayFlush(args[3:]) {
		barred = barredFor(s)
		if hidden := barred & script.hiddenFlushes(); hidden != 0 {
			plan.Failure = hidden.barredReply()
			return
		}
		plan.Flushes = script.flushesToLog(flushesAmong(args[3:]), barred, g.loop.Elapsed())
	}
	if script == nil {
		digest, _ := ParseDigest(args[1])
		noted := g.known.noted[digest].notes
		if flushesAmong(args[3:])&barredFor(s) != 0 || g.needsText(s, noted, keys, args[3:]) {
			plan.askForText(cmd)
			return
		}
		plan.LeavesDatabase = noted&noteLeavesDatabase != 0
	}
	g.checkKeys(s, plan, script, barred, keys, cmd, args)
	if barred != 0 && plan.Name == "" {
		g.guard(s, plan, script, guardRule{Refuse: true, Barred: barred, OnlyFlushes: true}, cmd, keys)
	}
	if !isStored || plan.Original != nil && script.IsWithheld(s) {
		plan.Original = nil
	}
}

// checkKeys gives a script a guard if its keys or searches must be checked. That guard then also refuses the barred flushes. script is
// nil for an EVALSHA whose text is unknown.
func (g *Planner) checkKeys(s Session, plan *Plan, script *Script, barred flushSet, keys *locate.Keys, cmd *command.Command, args [][]byte) {
	isProven := script != nil && script.proven(!keys.Found)
	if isProven && !script.analysed().searches {
		return
	}
	plan.Unproven = keys.Found && (script == nil || script.reachesUndeclared())
	c := s.Checker()
	pool, rule := g.ruleFor(s, keys)
	plan.pool = pool
	if keys.Mixed && !isProven { // counted anyway
		c.watchUnguarded(plan, script, keys)
	}
	if rule.Spread != "" && script != nil && !isProven {
		c.noteAnyAnchored(pool, metric.MixedScript, script.Digest[:])
		if !keys.Implied { // the likeliest undeclared keys resemble the declared one
			c.noteFamily(keys.First, metric.MixedScript, script.Digest[:])
		}
	}
	rule.OnlySearches, rule.Barred = keys.Mixed && !rule.Mixed || isProven, barred
	if isProven && rule.IsDefault { // only its searches are checked, as with Lenient
		rule.Refuse, rule.OtherPools, rule.IsDefault, rule.Mixed = false, false, false, false
	}
	switch {
	case rule.OnlySearches && !(rule.Several && script != nil && script.maySearch()):
	case rule.Spread != "" && g.codeFor(c, pool, keys.First).isWhole:
	case script != nil:
		g.guard(s, plan, script, rule, cmd, keys)
	case rule.refusesKeys() && !(rule.IsDefault && keys.Found && g.keepsToKeys(args[1])):
		plan.askForText(cmd)
	default:
		if digest, ok := ParseDigest(args[1]); ok {
			plan.why, plan.digest = WhyUnseen, digest
			s.Checker().watchUnguarded(plan, nil, keys)
		}
	}
}

// keepsToKeys reports whether a script whose text is unknown is still known to use only its KEYS.
func (g *Planner) keepsToKeys(digest []byte) bool {
	d, _ := ParseDigest(digest)
	return g.known.noted[d].notes&noteOnlyKEYS != 0 || isLockDigest(digest)
}

// askForText is for an EVALSHA of an unknown script, which the server must not run without a guard. After NOSCRIPT, the client sends the text.
func (plan *Plan) askForText(cmd *command.Command) {
	plan.Name, plan.Argument, plan.Unproven = cmd.Name, UnknownDigest, false
}

// guard adds a guard to a script, if this is possible.
func (g *Planner) guard(s Session, plan *Plan, script *Script, rule guardRule, cmd *command.Command, keys *locate.Keys) {
	c := s.Checker()
	sites, site := &c.Counter.List.Sites, c.siteOf(keys)
	switch some, all := script.reports(); {
	case rule.Refuse: // this guard reports nothing
	case rule.OtherPools && !(some && all):
		rule.Refuse = true
		sites.add(site)
	case !some:
		plan.why, plan.digest = whyUnparsed, script.Digest
		sites.add(site)
		return
	case !all:
		plan.why, plan.digest = whyReflects, script.Digest
		sites.add(site)
	}
	guarded, pool := g.known.Guarded(script, rule), plan.pool
	first := string(familyPrefix(c.Snapshot.HashedPart(c.Scope, keys.First)))
	plan.Name, plan.Argument = cmd.Name, guarded.Body
	if plan.Called != nil {
		plan.Called, plan.Argument = guarded, string(guarded.Digest[:])
	}
	// Newer servers remove scripts from EVAL after a while, but never those from SCRIPT LOAD.
	if plan.Called != nil || !g.known.generated(script) {
		plan.Original = script
	}
	finder, place, runsIn := c.Finder, keys.Place, pool
	if runsIn == "" { // the guard only checks flushes
		runsIn = c.Snapshot.PoolOf(c.Scope, keys.First).Name
	}
	plan.Edit = func(reply []byte) []byte {
		own, r := cutReport(reply, s.Client().Protocol)
		if use, words := bytes.TrimSpace(r.use), r.words; r.use != nil {
			if r.showsMisplaced(finder, place, rule.Several) {
				s.Checker().Counter.List.Misplaced.addUpTo(maxMisplaced, Misplaced{pool, script.Digest})
			}
			sites.add(site)
			s.Checker().Counter.List.Pairs.add(pool, nil, nil, metric.MixedScript, script.Digest[:])
			families := &s.Checker().Counter.List.Families
			if !rule.Keyless && rule.Spread == "" {
				words = append(words, []byte(first))
			}
			for _, word := range words {
				families.add(pool, word, false, metric.MixedScript, script.Digest[:])
			}
			s.Checker().Count(pool, metric.MixedScript, script.Digest[:], func() string {
				return fmt.Sprintf("calls %q; the script begins with %.64q", use, script.Body)
			})
		}
		if resp.IsError(own) {
			g.noteRefusal(runsIn, script, own)
			reportRefusal(s, runsIn, cmd, script, own)
		}
		if servererr.OfReply(own) == servererr.NoScript { // the server has been flushed, but may have the original again
			guarded.loadAgain()
		}
		return renameScript(own, guarded, script.Digest[:])
	}
}

// CountUnchecked adds the script to list if its keys are not checked.
func (plan *Plan) CountUnchecked(list *MixedList) {
	if plan.why != "" && list.Count(plan.pool, metric.MixedScript, plan.digest[:]) {
		list.Add(MixedSource{Pool: plan.pool, Kind: metric.MixedScript, Name: string(plan.digest[:])}, plan.why)
	}
}
