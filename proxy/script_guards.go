package proxy

import (
	"bytes"
	"fmt"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
	"ringmain/proxy/mixed"
	"ringmain/proxy/scripts"
	"ringmain/router"
)

// scriptPlan says how a call of a script or function is sent. The zero value sends it unchanged.
type scriptPlan struct {
	// Unless name is empty, name and argument replace the first two arguments.
	name, argument string
	// called is the script that an EVALSHA calls, if Ringmain has it.
	called *scripts.Script
	// original is the client's script if a guarded form is called. The server gets it, too, for SCRIPT EXISTS and for the
	// clients of other proxies.
	original *scripts.Script
	// writesUndeclared is set if strict_keys lets the call write undeclared keys, all with the hash tag of its first key.
	writesUndeclared bool
	// failure is the reply if nothing is sent.
	failure []byte
	// If why is not empty, it says why the keys of the script with this digest in this pool are not checked.
	why, pool string
	digest    scripts.Digest
}

// unknownDigest is a digest that no script has. An EVALSHA with this digest makes the server return its own NOSCRIPT error.
const unknownDigest = "0000000000000000000000000000000000000000"

// The reasons why the keys of a script or function are not checked.
const (
	whyUnseen   = "Ringmain has not seen its text: after SCRIPT FLUSH, clients send it again"
	whyUnparsed = "it is larger than 128 KiB, or not valid Lua"
	whyReflects = "it uses _G or compiles code"
	whyFunction = "its library may use undeclared keys, and only strict_keys checks functions"
)

// guarding is the state that a loop needs for guards.
type guarding struct {
	// routes has scripts.Rule.Routes for each pool, as of the snapshot routesOf.
	routes   map[string]string
	routesOf *router.Snapshot
	// surveys says when the library of a function is examined again, see surveyFunction.
	surveys map[mixed.Source]*libraries
}

// ruleFor returns the pool in which a script or function with these keys runs, and the rule for its guard.
func (s *Session) ruleFor(keys *locate.Keys) (pool string, rule scripts.Rule) {
	c, snapshot := s.core, s.core.Servers.Snapshot()
	if !keys.Found {
		places := snapshot.AllPlaces(s.scope)
		return places.Pool, scripts.Rule{Keyless: true, Refuse: places.Count > 1 || c.StrictKeys[places.Pool]}
	}
	p := snapshot.PoolOf(s.scope, keys.First)
	rule = scripts.Rule{HashTag: p.HashTag, Refuse: c.StrictKeys[p.Name]}
	if s.scope != router.ByRoutes {
		return p.Name, rule
	}
	if c.routesOf != snapshot {
		c.routes, c.routesOf = map[string]string{}, snapshot
	}
	var known bool
	if rule.Routes, known = c.routes[p.Name]; !known {
		rule.Routes = scripts.Routes(snapshot.Borders(s.scope, keys.First))
		c.routes[p.Name] = rule.Routes
	}
	return p.Name, rule
}

// planScript fills plan, which must be zero, for a valid call. If the script gets a guard, planScript also sets the
// editFunc for its reply. When the call has been sent, queued or answered, the caller must call countUnchecked.
func (s *Session) planScript(plan *scriptPlan, keys *locate.Keys, cmd *command.Command, args [][]byte) {
	var script *scripts.Script
	byDigest := cmd.ID() == evalshaID || cmd.ID() == evalshaROID
	switch {
	case callsFunction(cmd):
		s.planFunction(plan, keys, cmd)
		return
	case byDigest:
		script = s.core.scripts.FindText(args[1])
		plan.called = script
	default:
		script = s.core.scripts.Keep(args[1])
	}
	if keys.Mixed || script != nil && script.Proven(!keys.Found) { // a call with mixed keys is counted anyway
		return
	}
	pool, rule := s.ruleFor(keys)
	plan.pool = pool
	switch {
	case script != nil:
		s.planGuard(plan, script, rule, cmd)
	case !byDigest:
		s.planGuard(plan, scripts.Unstored(args[1]), rule, cmd)
		plan.original = nil
	case rule.Refuse: // the server would run the script without a guard; after NOSCRIPT, the client sends its text
		plan.name, plan.argument = cmd.Name, unknownDigest
	default:
		if digest, ok := scripts.ParseDigest(args[1]); ok {
			plan.why, plan.digest = whyUnseen, digest
		}
	}
}

// planGuard adds a guard to a script, if this is possible.
func (s *Session) planGuard(plan *scriptPlan, script *scripts.Script, rule scripts.Rule, cmd *command.Command) {
	switch some, all := script.Reports(); {
	case rule.Refuse:
		plan.writesUndeclared = !rule.Keyless && cmd.MayWrite() && script.MayWrite()
	case !some:
		plan.why, plan.digest = whyUnparsed, script.Digest
		return
	case !all:
		plan.why, plan.digest = whyReflects, script.Digest
	}
	guarded, pool := s.core.scripts.Guarded(script, rule), plan.pool
	plan.name, plan.argument = cmd.Name, guarded.Body
	if plan.called != nil {
		plan.called, plan.argument = guarded, string(guarded.Digest[:])
	}
	// Newer servers remove scripts from EVAL after a while, but never those from SCRIPT LOAD.
	if plan.called != nil || !s.core.scripts.Generated(script) {
		plan.original = script
	}
	s.guarded, s.currentEdit = true, func(s *Session, reply []byte) []byte {
		own, use := scripts.CutReport(reply, s.client.Protocol)
		if use != nil {
			s.checker().Count(pool, metric.MixedScript, script.Digest[:], func() string {
				return fmt.Sprintf("calls %q; the script begins with %.64q", use, script.Body)
			})
		}
		if bytes.HasPrefix(own, noScript) { // the server has been flushed, but may have the original again
			guarded.LoadAgain()
		}
		return scripts.Rename(own, guarded, script.Digest[:])
	}
}

// countUnchecked records a script whose keys are not checked.
func (s *Session) countUnchecked(plan *scriptPlan) {
	if list := &s.core.Peers.unchecked; plan.why != "" && list.Count(plan.pool, metric.MixedScript, plan.digest[:]) {
		list.Add(mixed.Source{Pool: plan.pool, Kind: metric.MixedScript, Name: string(plan.digest[:])}, plan.why)
	}
}
