package proxy

import (
	"bytes"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/guards"
	"ringmain/proxy/locate"
	"ringmain/proxy/mixed"
	"ringmain/proxy/scripts"
	"ringmain/resp"
)

// Ringmain cannot add a guard to a function on a server. Where a guard would refuse keys, Ringmain asks the server for its
// libraries before each FCALL, because any other client can replace them. Unless the library provably keeps the rule,
// Ringmain calls it as a guarded script. Elsewhere, functions run unchanged.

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
	function scripts.Function
	expires  time.Duration // by loop.Elapsed()
}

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
		if l.function, found = scripts.FindFunction(l.list, l.name); !found {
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

// librariesReady is called before an FCALL is executed or queued. If the call needs the server's libraries, it sets
// Session.libraries. It returns false if the session has to wait.
func (s *Session) librariesReady(cmd *command.Command, args [][]byte) bool {
	c := s.core
	if l := s.libraries; l != nil && bytes.Equal(l.name, args[1]) && (!l.ended || c.loop.Elapsed() < l.expires) {
		if !l.ended {
			s.waits.add(forWritable)
		}
		return l.ended
	}
	s.libraries = nil
	var keys locate.Keys
	s.checker().Check(&keys, cmd, args)
	if keys.Invalid || keys.Mixed || keys.Text != "" {
		return true
	}
	if !keys.Found {
		keys.Place = s.anyPlace()
	}
	if pool, rule := s.core.guards.RuleFor(s.host(), &keys); !rule.Refuse {
		c.surveyFunction(keys.Place.Server, pool, args[1], rule.Keyless)
		return true
	}
	if !s.admits(keys.Place, len(requestLibraries)) {
		return false
	}
	l := &libraries{name: bytes.Clone(args[1]), then: func() {}}
	s.libraries = l
	s.connTo(keys.Place).Send(l, 0, requestLibraries, false, cmd.Slow)
	if !l.ended {
		s.waits.add(forWritable)
		l.then = func() {
			l.expires = c.loop.Elapsed() + librariesFor
			s.Writable()
		}
	}
	return l.ended
}

// planFunction is planScript for an FCALL. If a server would refuse the FCALL, the plan has the same error.
func (s *Session) planFunction(plan *guards.Plan, keys *locate.Keys, cmd *command.Command) {
	l := s.libraries
	if l == nil {
		return
	}
	f, readOnly := &l.function, scripts.ReadOnlyFunction(cmd)
	switch {
	case l.failure != nil:
		plan.Failure = l.failure
	case readOnly && !f.ReadOnly(), s.core.scripts.Library(f).Proven(!keys.Found): // the server refuses the former
	default:
		_, rule := s.core.guards.RuleFor(s.host(), keys)
		guarded, name := s.core.scripts.GuardedFunction(f, rule), bytes.Clone(f.Name)
		plan.WritesUndeclared = !rule.Keyless && !f.ReadOnly() && s.core.scripts.Library(f).MayWrite()
		if plan.Name, plan.Argument = "EVAL", guarded.Body; readOnly {
			plan.Name = "EVAL_RO"
		}
		plan.Edit = func(reply []byte) []byte { return scripts.RenameFunction(reply, guarded, name) }
	}
}

// A loop examines the library of a function again after surveyAgain, or after surveyRetry if it has not found it.
const (
	surveyAgain = time.Minute
	surveyRetry = time.Second
)

// surveyFunction examines the library of a function that runs without a guard, and warns if it may use undeclared keys.
// No client waits for this.
func (c *Core) surveyFunction(server int32, pool string, name []byte, keyless bool) {
	source := mixed.Source{Pool: pool, Kind: metric.MixedFunction, Name: string(mixed.LoggedName(name))}
	if l := c.surveys[source]; l != nil && (!l.ended || c.loop.Elapsed() < l.expires) || l == nil && len(c.surveys) >= mixed.MaxSources {
		return
	}
	if c.surveys == nil {
		c.surveys = map[mixed.Source]*libraries{}
	}
	l := &libraries{name: bytes.Clone(name[:min(len(name), 1<<10)])}
	c.surveys[source] = l
	l.then = func() {
		l.expires = c.loop.Elapsed() + surveyAgain
		switch {
		case l.failure != nil && !bytes.HasPrefix(l.failure, []byte("-NOPERM ")):
			l.expires = c.loop.Elapsed() + surveyRetry
		case l.failure == nil && c.scripts.Library(&l.function).Proven(keyless):
		case c.Peers.unchecked.Add(source, guards.WhyFunction):
			c.Log.Warn("a function may use keys that it does not declare: set strict_keys to check them", "pool", pool, "function", source.Name)
		}
		l.function, l.failure = scripts.Function{}, nil
	}
	c.Servers.Server(server).Control().Send(l, 0, requestLibraries, false, true)
}
