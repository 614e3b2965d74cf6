package session

import (
	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/resp"
)

// LongRequest is a request with very many keys, which is processed in slices while it arrives. Package fanout implements it.
type LongRequest interface {
	// Read processes the next slice, and returns how many bytes of b this took. It overwrites r.
	Read(b []byte, r *resp.Request) (used int, err error)
	// Complete reports whether all arguments have arrived, and Bytes returns roughly how many bytes have.
	Complete() bool
	Bytes() int
	// Command returns the command, and the beginning of the request. Choice returns one of the keys, chosen at random.
	Command() (cmd *command.Command, head []byte)
	Choice() hotkeys.Choice
	// Keys returns the keys of a plain write, if any pool waits. The list stays valid after Release.
	Keys() KeyList
	// Send executes a Complete request, unless NeedsWhole is true. Then the result of Whole is executed like any other request.
	Send() (done bool)
	NeedsWhole() bool
	Whole() []byte
	// Release frees the memory.
	Release()
}

// LongRequest returns the request with very many keys that is still arriving, or nil.
func (s *Session) LongRequest() LongRequest { return s.manyKeys }

// beginManyKeys begins to process a long request. b is the part that has arrived. beginManyKeys returns how many bytes
// of b it has processed, or 0 if the request must be parsed in one piece.
func (s *Session) beginManyKeys(b []byte) (used int) {
	if s.needsWholeRequests() {
		return 0
	}
	s.manyKeys, used = s.handler.BeginLong(b, s.requestLimits)
	if s.manyKeys != nil {
		s.parser = resp.Parser{}
	}
	return used
}

// needsWholeRequests reports whether the session must parse each request in one piece. This is the case if its client
// is in a special state, for example in a transaction. It is also the case during a CLIENT PAUSE, and while any client
// uses MONITOR.
func (s *Session) needsWholeRequests() bool {
	special := s.tenant != nil || s.tx != nil || s.tracker != nil || s.monitoring || s.client.Subscribed
	return special || s.access == noAccess || s.Loop.Peers.Intercepting()
}

// readManyKeys processes the next slice of a long request. b is the input that was not processed yet. LongRequest.Read
// leaves the final CR LF of the request in the input. So after the last slice, readManyKeys is called once more. It
// then finds only these two bytes, and executes the request.
func (s *Session) readManyKeys(b []byte) (used, commands int) {
	k := s.manyKeys
	used, err := k.Read(b, &s.Loop.Request)
	if err != nil {
		s.releaseManyKeys()
		s.malformed(err)
		return len(b), 0
	}
	s.Loop.watch(s)
	s.Loop.ClientMemory.Grew(used)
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
	if k.NeedsWhole() || s.Loop.Peers.Intercepting() || s.abandoned || s.Loop.Peers.unsettled.any() {
		var p resp.Parser
		n, err := p.Next(k.Whole(), &s.Loop.Limits.Request, &s.Loop.Request)
		if n == 0 || err != nil {
			s.malformed(resp.ProtocolError("Protocol error: invalid multibulk length")) // not expected: it was valid when it arrived
			return true
		}
		return s.execute(&s.Loop.Request, n)
	}
	skip := s.client.ReplySkip
	s.NoReply = s.client.ReplyOff || skip
	s.client.ReplySkip = false
	s.Last, s.Loop.Request.Raw = k.Command()
	s.Loop.Request.Args, s.currentEdit, s.FastPath = nil, nil, false
	if s.Loop.Waits || s.outage != nil {
		s.Loop.attempt = attempt{s: s}
		done = s.endAttempt(k.Send())
	} else {
		done = k.Send()
	}
	if !done {
		s.client.ReplySkip = skip
	}
	return done
}

// Ringmain usually parses a request when it is complete. But if more than MinMissing of its arguments are still
// missing, Ringmain begins at once, and selects the server of each key while the keys arrive.
const MinMissing = 4096
