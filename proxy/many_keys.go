package proxy

import (
	"ringmain/proxy/fanout"
	"ringmain/resp"
)

// beginManyKeys begins to process a long request. b is the part that has arrived. beginManyKeys returns how many bytes
// of b it has processed, or 0 if the request must be parsed in one piece.
func (s *Session) beginManyKeys(b []byte) (used int) {
	if s.needsWholeRequests() {
		return 0
	}
	if s.manyKeys, used = fanout.BeginLong(s.host(), &s.core.chunks, b, s.requestLimits, &s.core.request); s.manyKeys != nil {
		s.parser = resp.Parser{}
	}
	return used
}

// needsWholeRequests reports whether the session must parse each request in one piece. This is the case if its client
// is in a special state, for example in a transaction. It is also the case during a CLIENT PAUSE, and while any client
// uses MONITOR.
func (s *Session) needsWholeRequests() bool {
	special := s.tenant != nil || s.tx != nil || s.tracking != nil || s.monitoring || s.client.Subscribed
	return special || s.access == noAccess || s.core.Peers.intercepting.Load() != 0
}

// readManyKeys processes the next slice of a long request. b is the input that was not processed yet. Request.Read
// leaves the final CR LF of the request in the input. So after the last slice, readManyKeys is called once more. It
// then finds only these two bytes, and executes the request.
func (s *Session) readManyKeys(b []byte) (used, commands int) {
	k := s.manyKeys
	used, err := k.Read(b, &s.core.request)
	if err != nil {
		s.releaseManyKeys()
		s.malformed(err)
		return len(b), 0
	}
	s.core.watch(s)
	s.core.memory.Grew(used)
	switch {
	case !k.Complete() && used > 0:
		s.nextTurn()
	case !k.Complete():
		s.countIncomplete(len(b))
	case used > 0: // the request is complete, but this slice was enough work, so the next call executes the request
		s.nextTurn()
	case !s.windowOpen() || !s.executeManyKeys():
		s.putOff(0, len(b)-used)
	default:
		s.releaseManyKeys()
		if used, commands = len("\r\n"), 1; used < len(b) {
			s.nextTurn()
		}
	}
	return used, commands
}

// releaseManyKeys frees the memory of a long request.
func (s *Session) releaseManyKeys() {
	if s.manyKeys != nil {
		s.manyKeys.Release()
		s.manyKeys = nil
	}
}

// executeManyKeys executes a long request that is complete. done has the same meaning as in Session.execute.
func (s *Session) executeManyKeys() (done bool) {
	k := s.manyKeys
	if k.NeedsWhole() || s.core.Peers.intercepting.Load() != 0 {
		var p resp.Parser
		n, err := p.Next(k.Whole(), &s.core.Limits.Request, &s.core.request)
		if n == 0 || err != nil {
			s.malformed(resp.ProtocolError("Protocol error: invalid multibulk length")) // not expected: it was valid when it arrived
			return true
		}
		return s.execute(&s.core.request, n)
	}
	skip := s.client.ReplySkip
	s.noReply = s.client.ReplyOff || skip
	s.client.ReplySkip = false
	s.last, s.core.request.Raw = k.Command()
	s.core.request.Args, s.currentEdit, s.fastPath = nil, nil, false
	if s.core.Waits || s.outage != nil {
		done = s.patiently(nil, k.Send)
	} else {
		done = k.Send()
	}
	if !done {
		s.client.ReplySkip = skip
	}
	return done
}

// IsQuorumKey implements fanout.LongSession.
func (h *host) IsQuorumKey(key []byte) bool {
	return h.core.QuorumKeys != nil && h.core.quorumKeysOf(key) != nil
}
