package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/tracking"
)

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

// quorumKeysOf returns the pattern of quorum keys that a key matches, or nil for an ordinary key.
func (c *Core) quorumKeysOf(key []byte) *QuorumKeys {
	for i := range c.QuorumKeys {
		if quorumKeys := &c.QuorumKeys[i]; quorumKeys.Matches(key) {
			if quorumKeys.Executor == nil || isReserved(key) {
				return nil
			}
			return quorumKeys
		}
	}
	return nil
}

// regroupKeys is called when a new configuration has changed which keys belong to quorums. If the client's transaction
// has queued commands for a pool, and their keys now belong to a quorum, the transaction fails. If the client caches
// values, Ringmain tells it to drop all of them, because Ringmain cannot tell clients when quorum keys change. If a long
// request is still arriving, all of its keys are compared with the new patterns once it is complete.
func (s *Session) regroupKeys() {
	if s.manyKeys != nil {
		s.manyKeys.RequireWhole() // nothing has been sent yet
	}
	if s.tracking != nil && s.client.Protocol == 3 {
		s.push(tracking.InvalidateAll)
	}
	if !s.inMulti() || s.tx.QuorumKeys != nil || s.tx.LockWatch != nil {
		return
	}
	s.tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		if quorumKeys, _, _, _ := s.core.matchKeys(cmd, args); quorumKeys != nil {
			s.abortTransaction()
		}
	})
}
