package scripts

import (
	"bytes"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/internal/servererr"
	"ringmain/proxy/locate"
	"ringmain/resp"
)

// Ringmain cannot add a guard to a function on a server. Where a guard would refuse keys, Ringmain asks the server for its
// libraries before each FCALL, because any other client can replace them. Unless the library provably keeps the rule,
// Ringmain calls it as a guarded script. It does the same in a pool of several servers if the library searches for keys, and wherever
// it would flush although the account may not. Elsewhere, functions run unchanged.

var requestLibraries = resp.AppendCommand(nil, "FUNCTION", "LIST", "WITHCODE")

// maxLibraries is the maximum size of a reply to requestLibraries, in bytes.
const maxLibraries = 16 << 20

// libraries receives a server's libraries, and finds a function in them. It implements backend.Receiver.
type libraries struct {
	name []byte
	then func() // is called when the result is known
	list []byte // the part of the reply that has arrived
	// The result is known if ended is set. Then either failure is the error reply, or function is set.
	ended    bool
	failure  []byte
	function Function
	expires  time.Duration // by loop.Elapsed()
	// In a survey, sites has those of the calls before the result, and unproven is set if the library may use undeclared keys.
	sites    []Site
	unproven bool
	// doubts has all that the latest survey that has ended has not ruled out.
	doubts doubts
	// inArguments has the flushes among the arguments of the call.
	inArguments flushSet
	// changes is Shared.libraryChanges at the beginning of the survey.
	changes uint64
}

// doubts says which commands a library may call that need a guard even without strict_keys.
type doubts struct {
	searches, flushes bool
	isGuess           bool // the library has not been examined
}

// allDoubts is for a library that is not known.
var allDoubts = doubts{searches: true, flushes: true, isGuess: true}

// Reply implements backend.Receiver.
func (l *libraries) Reply(_ uint64, b []byte, last bool) {
	if len(l.list) <= maxLibraries {
		l.list = append(l.list, b...)
	}
	var found bool
	switch {
	case !last:
		return
	case resp.IsError(l.list):
		l.failure = l.list
	case len(l.list) > maxLibraries:
		l.failure = []byte("-ERR the server has too many libraries of functions for Ringmain to check their keys\r\n")
	default:
		if l.function, found = findFunction(l.list, l.name); !found {
			l.failure = []byte("-ERR Function not found\r\n")
		}
	}
	l.end()
}

// Failed implements backend.Receiver.
func (l *libraries) Failed(_ uint64, f *backend.Failure) {
	l.failure = f.AppendReply(nil)
	l.end()
}

func (l *libraries) end() {
	l.ended, l.list = true, nil
	l.then()
}

// librariesFor is how long the libraries are valid for an FCALL that has to wait for other reasons.
const librariesFor = time.Second

// Call has the server's libraries for the FCALL that a session is executing. The zero value has none.
type Call struct {
	// Recall is the search for the text of the script if the command is an EVALSHA, or nil.
	Recall    *Recall
	notes     *noteReading // see NotesReady
	libraries *libraries
	flags     map[string]*libraries // for Planner.OnlyReads, by the name in the call
}

// LibrariesReady is called before an FCALL is executed or queued. If the call needs the server's libraries, it stores them
// in call. It returns false if the session has to wait. Functions that may use undeclared keys without a guard are
// added to unchecked.
func (g *Planner) LibrariesReady(s Session, call *Call, unchecked *MixedList, cmd *command.Command, args [][]byte) bool {
	loop := g.loop
	if l := call.libraries; l != nil && bytes.Equal(l.name, args[1]) && (!l.ended || loop.Elapsed() < l.expires) {
		if !l.ended {
			s.AwaitWritable()
		}
		return l.ended
	}
	call.libraries = nil
	var keys locate.Keys
	s.Checker().Check(&keys, cmd, args)
	if keys.Invalid || keys.Text != "" {
		return true
	}
	if !keys.Found {
		keys.Place = s.AnyPlace()
	}
	inArguments := flushesAmong(args[3:])
	if pool, rule := g.ruleFor(s, &keys); !rule.Refuse {
		may := g.survey(s, unchecked, &keys, pool, args[1])
		// For an account that may flush, the library is only needed for the log, and is not worth a wait on a guess.
		mayFlush := inArguments != 0 || may.flushes && (!may.isGuess || barredFor(s) != 0)
		if !rule.OtherPools && !mayFlush && !(may.searches && rule.Several) {
			return true
		}
	}
	if !s.Admits(keys.Place, len(requestLibraries)) {
		return false
	}
	l := &libraries{name: bytes.Clone(args[1]), then: func() {}, inArguments: inArguments}
	call.libraries = l
	s.ConnTo(keys.Place).Send(l, 0, requestLibraries, false, cmd.Slow)
	if !l.ended {
		s.AwaitWritable()
		l.then = func() {
			l.expires = loop.Elapsed() + librariesFor
			s.Writable()
		}
	}
	return l.ended
}

// Function is Script for an FCALL. If a server would refuse the FCALL, the plan has the same error.
func (g *Planner) Function(s Session, call Call, plan *Plan, keys *locate.Keys, cmd *command.Command) {
	l := call.libraries
	pool, rule := g.ruleFor(s, keys)
	if rule.Spread != "" {
		s.Checker().noteAnyAnchored(pool, metric.MixedFunction, []byte(cmd.Name))
	}
	searches := false
	if l != nil && l.failure == nil {
		library := g.known.Library(&l.function)
		searches = rule.Several && library.analysed().searches
		s.Checker().noteSearch(pool, metric.MixedFunction, l.function.Name, library)
		used, barred := library.flushesWith(l.inArguments), barredFor(s)
		plan.Flushes = library.flushesToLog(l.inArguments, barred, g.loop.Elapsed())
		if used&barred != 0 || library.mayFlush(nil) && (rule.refusesKeys() || searches) {
			rule.Barred = barred
		}
		if hidden := barred & library.hiddenFlushes(); hidden != 0 {
			plan.Failure = hidden.barredReply()
			return
		}
	}
	if l == nil || !rule.refusesKeys() && !searches && rule.Barred == 0 {
		plan.Unproven = keys.Found
		return
	}
	f, readOnly := &l.function, readOnlyFunction(cmd)
	switch {
	case l.failure != nil:
		plan.Failure = l.failure
	case readOnly && !f.ReadOnly(), g.known.Library(f).proven(!keys.Found) && !searches && rule.Barred == 0: // the server refuses the former
	default:
		if !rule.refusesKeys() && !searches {
			rule = guardRule{Barred: rule.Barred, OnlyFlushes: true}
		}
		rule.OnlySearches, rule.Refuse = !rule.refusesKeys(), true
		guarded, name := g.known.guardedFunction(f, rule), bytes.Clone(f.Name)
		plan.Unproven = keys.Found && g.known.Library(f).reachesUndeclared()
		if plan.Name, plan.Argument = "EVAL", guarded.Body; readOnly {
			plan.Name = "EVAL_RO"
		}
		plan.Edit = func(reply []byte) []byte {
			if resp.IsError(reply) {
				reportRefusal(s, pool, cmd, nil, reply)
			}
			return renameFunction(reply, guarded, name)
		}
	}
}

// NoteLibraries must be called for each command that goes to all servers of a pool. It may change their libraries.
func (g *Planner) NoteLibraries(cmd *command.Command) {
	if cmd.Name == "function|load" || cmd.Name == "function|restore" {
		g.known.Shared.libraryChanges.Add(1)
	}
}

// A loop examines the library of a function again after surveyAgain, or after surveyRetry if it has not found it.
const (
	surveyAgain = time.Minute
	surveyRetry = time.Second
)

// survey examines the library of a function that runs without a guard, and warns if it may use undeclared keys.
// No client waits for this. The result is libraries.doubts.
func (g *Planner) survey(s Session, unchecked *MixedList, keys *locate.Keys, pool string, name []byte) doubts {
	loop, c, keyless := g.loop, s.Checker(), !keys.Found
	sites, site := &c.Counter.List.Sites, c.siteOf(keys)
	source := MixedSource{Pool: pool, Kind: metric.MixedFunction, Name: string(loggedName(name))}
	l, changes := g.surveys[source], g.known.Shared.libraryChanges.Load()
	isOutdated := l != nil && l.changes != changes
	switch {
	case l == nil && len(g.surveys) >= MaxSources:
		sites.add(site)
		return allDoubts
	case l == nil, isOutdated:
	case !l.ended:
		if !slices.Contains(l.sites, site) {
			l.sites = append(l.sites, site)
		}
		return l.doubts
	case loop.Elapsed() < l.expires:
		if l.unproven {
			sites.add(site)
		}
		return l.doubts
	}
	if g.surveys == nil {
		g.surveys = map[MixedSource]*libraries{}
	}
	earlier := allDoubts
	if l != nil && !isOutdated {
		earlier = l.doubts
	}
	l = &libraries{name: bytes.Clone(name[:min(len(name), 1<<10)]), sites: []Site{site}, changes: changes, doubts: earlier}
	g.surveys[source] = l
	log := c.Counter.Log
	l.then = func() {
		l.expires = loop.Elapsed() + surveyAgain
		switch {
		case l.failure != nil && servererr.OfReply(l.failure) != servererr.NoPermission:
			l.expires = loop.Elapsed() + surveyRetry
		case l.failure == nil && g.known.Library(&l.function).proven(keyless):
		default:
			l.unproven = true
			for _, site := range l.sites {
				sites.add(site)
			}
		}
		if l.failure == nil {
			c.noteSearch(pool, metric.MixedFunction, l.name, g.known.Library(&l.function))
		}
		if isOutdated { // the change may have reached the server after the survey
			l.expires, l.doubts = loop.Elapsed()+surveyRetry, allDoubts
		}
		if l.unproven && unchecked.Add(source, whyFunction) {
			log.Warn("a function may use keys that it does not declare: set strict_keys to check them", "pool", pool, "function", source.Name)
		}
		if (l.failure == nil || l.unproven) && !isOutdated { // otherwise, the library may be about to be loaded
			l.doubts = doubts{}
			if l.failure == nil {
				a := g.known.Library(&l.function).analysed()
				l.doubts = doubts{searches: a.searches, flushes: a.flushes != 0}
			}
		}
		l.function, l.failure = Function{}, nil
	}
	g.servers.Server(keys.Place.Server).Control().Send(l, 0, requestLibraries, false, true)
	return l.doubts
}
