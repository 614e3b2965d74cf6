package proxy

import "ringmain/proxy/tracking"

// hashSlotMoved is called when a hash slot of a Redis Cluster gets a new owner.
func (c *Core) hashSlotMoved() {
	for _, s := range c.sessions {
		if s.tracking != nil && c.Servers.Snapshot().UsesCluster(s.scope) {
			s.dropCached()
		}
	}
}

// In a Redis Cluster, a node reports when a key changes, or moves to another node. But there are two cases in which a
// client with CLIENT TRACKING would not learn of a change:
//   - The client has cached the fact that a key does not exist, and then the key's hash slot moves.
//   - Ringmain has sent ASKING before a read. ASKING ends the effect of CLIENT CACHING, so the node might not track the
//     key.
//
// In both cases, Ringmain tells the client to drop all cached values.

// dropCached tells the client to drop all cached values, if it uses CLIENT TRACKING. Pending replies may still contain
// values that no server tracks. So dropCached sends the same push again after these replies.
func (s *Session) dropCached() {
	if s.tracking == nil || s.gone || s.closing {
		return
	}
	s.tracking.Invalidate()
	switch {
	case s.replies.empty() || s.waits.has(inBlockingCommand) || s.gone: // do not wait for a blocking command: it can take forever, and clients do not cache its reply
	case s.tracking.Redirects():
		s.tracking.InvalidateAfterReplies()
	case s.client.Protocol == 3:
		muted := s.noReply
		s.noReply = false // CLIENT REPLY concerns replies, but not pushes
		s.replyInOrder(tracking.InvalidateAll)
		s.noReply = muted
	}
}
