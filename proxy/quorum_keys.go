package proxy

import "ringmain/proxy/quorumkeys"

// The types of Config.QuorumKeys and Config.Locks. See package quorumkeys.
type (
	QuorumKeys = quorumkeys.Pattern
	QuorumCall = quorumkeys.Call
	CallBuffer = quorumkeys.CallBuffer
	Executor   = quorumkeys.Executor
	LockLister = quorumkeys.LockLister
)

// The kinds of quorum keys.
const (
	KindLock    = quorumkeys.KindLock
	KindCounter = quorumkeys.KindCounter
)

// regroupKeys is called when a new configuration has changed which keys belong to quorums. If the client's transaction
// has queued commands for a pool, and their keys now belong to a quorum, the transaction fails. If the client caches
// values, Ringmain tells it to drop all of them, because Ringmain cannot tell clients when quorum keys change. If a long
// request is still arriving, all of its keys are compared with the new patterns once it is complete.
func (s *Session) regroupKeys() {
	if s.manyKeys != nil {
		s.manyKeys.RequireWhole() // nothing has been sent yet
	}
	if s.tracking != nil {
		s.tracking.Invalidate()
	}
	s.tx.Regroup(s.quorum())
}

// quorumKeysOf returns the pattern of quorum keys that a key matches, or nil for an ordinary key.
func (c *Core) quorumKeysOf(key []byte) *QuorumKeys { return quorumkeys.PatternOf(c.QuorumKeys, key) }

// quorum returns what executes the current command if it has quorum keys.
func (s *Session) quorum() quorumkeys.Client {
	return quorumkeys.NewClient(s.host(), s.core.QuorumKeys, &s.core.quorumRequests, &s.quorumRequests)
}

// OpenQuorumSlot implements quorumkeys.Session.
func (h *host) OpenQuorumSlot(size int) uint64 {
	seq := h.session().openSlot(size)
	h.replies.at(seq).ownError = true
	return seq
}
