package session

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/internal/metric"
	"ringmain/proxy/scripts"
)

// In a pool that waits, a command that fails without having changed anything is executed again. Its reply slot
// *stalls*. When no server can answer any slot any more, the session removes all of them, and goes through their commands again:
// it executes those that have failed, and passes on the replies that the others have got.

// holdsError is called when an error begins to arrive in a slot. It reports whether the error may come from an outage. If so, the
// slot holds it back until the method stalls has seen all of it.
func (sl *slot) holdsError() bool {
	k := sl.kept
	if k == nil || k.limit == 0 || !sl.ownError && scripts.Runs(int(sl.command)) { // a script's error can have any text
		return false
	}
	k.phase = holdsError
	sl.result = metric.ResultError
	if sl.edit == nil {
		sl.edit = unchanged
	}
	return true
}

// stalls is called when the reply in a slot with a keptRequest is complete. If this is an error about an outage, the client does not
// get it, and the slot stalls.
func (s *Session) stalls(sl *slot) bool {
	k := sl.kept
	if k.phase != holdsError {
		return false
	}
	reply := sl.held.Joined()
	sl.result = resultOf(reply)
	if sl.result == metric.ResultError && !backend.Unavailable(reply) {
		s.noteFailure(sl, reply)
		return false
	}
	k.failure = s.Loop.sharedText(reply)
	k.uncertain = sl.result == metric.ResultUncertain
	s.release(sl)
	if sl.result == metric.ResultClusterDown && k.examine(s.Loop.Elapsed()-sl.startedAt, s.Loop.runningTime()-k.sent) {
		reply = guiltyReply(k.failure, k.cache)
		s.hold(sl, reply)
		s.noteFailure(sl, reply)
		return false
	}
	s.stall(k)
	if !k.blocks { // it has been awaited since then
		k.since = min(k.since, sl.startedAt)
	}
	return true
}

// sharedText is errorText without a copy for each of the many commands that fail alike.
func (l *Loop) sharedText(reply []byte) string {
	if l.lastFailure != string(bytes.TrimSpace(reply[1:])) {
		l.lastFailure = errorText(reply)
	}
	return l.lastFailure
}

// stall is called instead of completing a slot whose command has failed.
func (s *Session) stall(k *keptRequest) {
	o := s.inOutage()
	k.phase, o.closes = stalled, o.closes || !k.cache
	if k.since == 0 {
		k.since = s.Loop.Elapsed()
	}
	if k.culprit == nil {
		k.culprit = s.culpritOf(k)
	}
	o.began = min(o.began, k.since)
	o.stalled++
	o.reviewSoon()
}

// stallInReply is called when a server has failed after the client has got a part of the reply.
func (s *Session) stallInReply(sl *slot, f *backend.Failure) {
	sl.result = metric.ResultUncertain
	sl.kept.failure = f.Text
	sl.kept.uncertain = true
	s.stall(sl.kept)
}

// settled reports whether each slot is complete or has stalled. A write only fails after the fence, so no command of the client can
// be executed later.
func (s *Session) settled() bool {
	for seq := range s.replies.unfinished {
		if k := s.replies.at(seq).kept; k == nil || k.phase != stalled {
			return false
		}
	}
	return true
}

// obstacle returns why the command of a stalled slot cannot be executed again, or "".
func (s *Session) obstacle(seq uint64) (reason string) {
	k := s.replies.at(seq).kept
	waited := s.Loop.Elapsed() - k.since
	switch {
	case k.uncertain:
		return "the outcome of a command is unknown: " + k.failure
	case len(k.text) == 0 || k.state.context != s.clientState().context:
		return "a command has failed, and cannot be sent again: " + k.failure
	case s.overtaken(seq):
		return "a command has failed, and a later one may have been executed: " + k.failure
	case waited >= k.limit:
		return waitedFor(waited, k.failure)
	}
	return ""
}

// overtaken reports whether the command of a stalled slot could follow a later one on the same key, if it were executed again.
func (s *Session) overtaken(seq uint64) bool {
	q := &s.replies
	k := q.at(seq).kept
	for seq++; seq != q.tail; seq++ {
		later := q.at(seq).kept
		if later == nil && s.stoppedWaiting(k.servers) { // the slot does not say where its command went
			return true
		}
		if later == nil || later.phase == stalled && !later.uncertain {
			continue
		}
		if later.servers&k.servers != 0 && (later.mayWrite || k.mayWrite) {
			return true
		}
	}
	return false
}

// stoppedWaiting reports whether a reload has ended the waiting for one of the servers, see serverBit.
func (s *Session) stoppedWaiting(servers uint64) bool {
	for number, opt := range s.Loop.Backends {
		if serverBit(int32(number))&servers != 0 && opt.Wait == 0 {
			return true
		}
	}
	return false
}
