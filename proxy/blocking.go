package proxy

import (
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/blocking"
	"ringmain/proxy/locate"
	"ringmain/router"
)

// disconnectBlocked disconnects a client without waiting for its blocking command. It is usually called because the
// client has closed its sending side. Like Redis, Ringmain then assumes that the client no longer wants a reply. So a
// BLPOP, for example, must not remove an element for this client.
func (s *Session) disconnectBlocked() {
	s.gone = true
	s.conn.CloseAfterFlush()
	s.releaseServerState()
}

// SetCall implements blocking.Session.
func (h *host) SetCall(c *blocking.Call) { h.call = c }

// PlaceIn implements blocking.Session.
func (h *host) PlaceIn(snapshot *router.Snapshot, cmd *command.Command, args [][]byte) (p router.Place, refusal string) {
	f := locate.Finder{Snapshot: snapshot, Scope: h.listenerScope, Database: h.client.Database}
	var keys locate.Keys
	f.Find(&keys, cmd, args)
	switch {
	case !keys.Found:
		return h.session().anyPlace(), ""
	case h.IsQuorumKey(keys.First):
		return p, "a key is now a lock or a counter"
	}
	return keys.Place, keys.Text
}

// HangUp implements blocking.Session.
func (h *host) HangUp(seq uint64, reason string) {
	s := h.session()
	if s.gone {
		return
	}
	sl := s.replies.at(seq)
	sl.result = metric.ResultUncertain
	s.count(seq, sl)
	s.dropSlots()
	s.hangUp(reason)
}

// dropSlots removes all reply slots. No server may still answer any of them.
func (s *Session) dropSlots() {
	s.releaseReplies()
	s.pendingRequests = 0
	s.waits.remove(forReply | inBlockingCommand)
}

// hangUp closes the connection after the pending replies, because the next command can get no correct reply. Libraries try again
// after a lost connection, but not after an error that Redis would not send.
func (s *Session) hangUp(reason string) {
	s.core.stats.Cut[metric.CutServer]++
	s.core.Log.Warn("client disconnected", "reason", reason, "client", s.conn.RemoteAddr(), "id", s.client.ID, "name", s.client.Name)
	s.end()
}

// Received implements blocking.Session.
func (h *host) Received(seq uint64) int { return h.replies.at(seq).received }
