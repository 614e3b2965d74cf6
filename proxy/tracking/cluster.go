package tracking

// In a Redis Cluster, a node reports when a key changes, or moves to another node. But there are two cases in which a
// client with CLIENT TRACKING would not learn of a change:
//   - The client has cached the fact that a key does not exist, and then the key's hash slot moves.
//   - Ringmain has sent ASKING before a read. ASKING ends the effect of CLIENT CACHING, so the node might not track the
//     key.
//
// In both cases, Ringmain tells the client to drop all cached values.

// DropCached tells the client to drop all cached values. Pending replies may still contain
// values that no server tracks. So DropCached sends the same push again after these replies.
func (t *State) DropCached() {
	s := t.s
	t.Invalidate()
	switch {
	case s.Pending() == 0 || s.Gone():
	case s.Blocked(): // do not wait for a blocking command: it can take forever, and clients do not cache its reply
	case t.Redirects():
		t.outbox.add(nil, true)
	case t.client.Protocol == 3:
		s.PushAfterReplies(InvalidateAll)
	}
}
