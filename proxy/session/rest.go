package session

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/resp"
)

// rest looks ahead in the input that a client has abandoned. Its commands only get their errors in order, which can take until a
// reroute. But the client may read their keys again at once, so these must be owed now.
type rest struct {
	parser   resp.Parser
	unparsed []byte // the beginning of a request; it counts as the session's copies
	ahead    int    // how many requests were scanned, but not executed yet
	// ended is set once the meaning of later requests depends on a command that was not executed yet, or the loop owes too much. Their
	// keys are owed when they are dropped.
	ended bool

	// The client's state after the scanned requests.
	database int
	inMulti  bool
	queued   []writtenKey // of its transaction
}

// beginRest scans the backlog, and makes all further input pass through it.
func (s *Session) beginRest() {
	r := &rest{database: s.client.Database, inMulti: s.InMulti(), ended: s.manyKeys != nil}
	s.rest = r
	if r.inMulti {
		s.tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { r.queued = s.appendWritten(r.queued, cmd, args, nil) })
	}
	if s.backlog == nil {
		s.parser = resp.Parser{} // the backlog's first piece can be shorter than what it has seen
	} else {
		s.backlog.Each(s.scanRest)
	}
	s.conn.Resume()
}

// scanRest takes the next piece of the input, if the client has abandoned it.
func (s *Session) scanRest(b []byte) {
	r := s.rest
	if r == nil || r.ended {
		return
	}
	before := len(r.unparsed)
	r.unparsed = append(r.unparsed, b...)
	var request resp.Request
	for !r.ended {
		n, err := r.parser.Next(r.unparsed, s.requestLimits, &request)
		if r.ended = err != nil || n > 0 && s.Loop.debtsAreCrowded(); n == 0 || r.ended {
			break
		}
		if len(request.Args) > 0 {
			if r.ended = !s.scanRequest(request.Args); !r.ended {
				r.ahead++
			}
		}
		r.unparsed = r.unparsed[n:]
	}
	if r.ended || len(r.unparsed) == 0 {
		r.unparsed = nil
	}
	s.CountCopy(len(r.unparsed) - before)
}

// scanRequest owes the keys that a request would write. It returns false if later requests cannot be understood.
func (s *Session) scanRequest(args [][]byte) (goesOn bool) {
	r, cmd := s.rest, command.Lookup(args)
	if cmd == nil || !cmd.ArityOK(len(args)) || !s.Permits(cmd) && !local.ChangesUser(cmd) {
		return true
	}
	switch id := cmd.ID(); {
	case cmd.Name == "hello" && len(args) <= 2: // without a login
	case local.ChangesUser(cmd), cmd.Name == "quit":
		return false
	case cmd.Policy == command.Select:
		n, text := local.DatabaseNumber(args[1])
		snapshot := s.Loop.Servers.Snapshot()
		r.database = n
		return text == "" && !r.inMulti && (n == 0 || snapshot.Reroutes(s.scope, n) && snapshot.MaySelect(s.scope, n))
	case id == multiID:
		r.inMulti = true
	case id == discardID:
		r.inMulti, r.queued = false, nil
	case r.inMulti && id != execID:
		r.queued = s.appendWritten(r.queued, cmd, args, s.keyPrefix())
	default:
		s.owe(r.database, s.appendWritten(r.queued, cmd, args, s.keyPrefix()))
		r.inMulti, r.queued = false, nil
	}
	return true
}

// passesScanned is called when a command is done. It reports whether scanRest has seen it, so that its keys are already owed.
func (s *Session) passesScanned() bool {
	if r := s.rest; r != nil && r.ahead > 0 && (s.outage == nil || s.outage.repeated == nil) {
		r.ahead--
		return true
	}
	return false
}

func (s *Session) releaseRest() {
	if s.rest != nil {
		s.CountCopy(-len(s.rest.unparsed))
		s.rest = nil
	}
}
