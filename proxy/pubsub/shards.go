package pubsub

import (
	"bytes"
	"strconv"

	"ringmain/internal/servererr"
	"ringmain/resp"
)

// shardMap says which node of a Redis Cluster serves a shard channel. Like a key, each shard channel has a hash slot, and
// only the owner of this hash slot accepts subscriptions. When the hash slot moves, the former owner ends the
// subscriptions by itself. It then sends the same message as after an SUNSUBSCRIBE.
type shardMap interface {
	// HashSlot returns the hash slot of a channel.
	HashSlot(channel []byte) int
	// Owner returns which server of the group owns a hash slot, as an index in group.servers.
	Owner(hashSlot int) int
}

// inCluster must be called before the first subscription if the servers of the group are the nodes of a Redis Cluster.
func (g *group) inCluster(s shardMap) { g.shards = s }

// sharded reports whether the topic is a shard channel of a Redis Cluster, which only one server serves.
func (g *group) sharded(t *topic) bool { return g.shards != nil && t.kind == Shard }

// wants reports whether the loop needs a subscription to the topic on this server.
func (s *groupServer) wants(t *topic) bool {
	return t.wanted() && (!s.g.sharded(t) || s.g.shards.Owner(t.hashSlot) == s.index)
}

// mustWait reports whether the loop must wait before it subscribes to a shard channel on this server. It must wait as
// long as a subscription on another server may still exist. Replicas also send the messages of their primary. So with
// subscriptions on two servers, clients could get a message twice.
func (s *groupServer) mustWait(t *topic) bool {
	if !s.g.sharded(t) {
		return false
	}
	for i := range t.states {
		if st := &t.states[i]; i != s.index && (st.requested || st.confirmed || st.unconfirmed > 0) {
			return true
		}
	}
	return false
}

// allHashSlots stands for all hash slots.
const allHashSlots = -1

// moved is called when a hash slot may have a new owner. It moves the subscriptions to the new owner. If several hash
// slots may have moved, hashSlot is allHashSlots.
func (g *group) moved(hashSlot int) {
	if len(g.topics[Shard]) == 0 {
		return
	}
	for t := g.first; t != nil; t = t.next {
		if t.kind == Shard && (hashSlot == allHashSlots || t.hashSlot == hashSlot) {
			g.update(t)
			g.checkSettled(t)
		}
	}
}

// redirected is called when the server has answered the oldest request with a redirect, because another node serves the
// shard channel. When the caller knows the new owner of the hash slot, it must call moved.
func (s *groupServer) redirected() {
	if len(s.requests) == 0 {
		return // the reply is from a connection that was closed
	}
	r := s.takeRequest()
	if r.digit != 0 { // nodes do not redirect ordinary channels
		s.tallyAnswered(r, []byte("ERR redirected"))
	} else if s.ended(r.topic, &r.topic.states[s.index]); !r.subscribe {
		s.g.update(r.topic)
	}
	s.afterReply(r)
}

// ended records that the server has ended a subscription.
func (s *groupServer) ended(t *topic, st *state) {
	st.confirmed = false
	st.requested = st.requested && st.unconfirmed > 0
	s.updateCounts(t)
	s.sendTally(t)
}

// unrequested reports whether a reply of a node belongs to no request. There are two kinds of these replies:
//
//   - The node says that it has ended a subscription, because the hash slot has moved.
//   - The node redirects an SUNSUBSCRIBE that already counts as answered. This happens if the node ended the
//     subscription by itself just before the SUNSUBSCRIBE arrived. Ringmain has then mistaken the node's own message
//     about the end for the reply to the SUNSUBSCRIBE.
func (s *groupServer) unrequested(reply []byte) bool {
	if s.g.shards == nil {
		return false
	}
	var next request
	if len(s.requests) > 0 {
		next = s.requests[0]
	}
	isShard := next.kind == Shard
	if servererr.OfReply(reply) == servererr.Moved {
		_, rest, _ := bytes.Cut(reply, []byte(" "))
		word, _, _ := bytes.Cut(rest, []byte(" "))
		hashSlot, err := strconv.Atoi(string(word))
		return err == nil && !(isShard && next.topic.hashSlot == hashSlot)
	}
	command, name, ok := resp.ReadSubscribed(reply)
	if !ok || string(command) != Shard.UnsubscribeCommand() || isShard && !next.subscribe && next.topic.name == string(name) {
		return false
	}
	if t := s.g.topics[Shard][string(name)]; t != nil {
		s.ended(t, &t.states[s.index])
		s.g.update(t) // subscribe again; if the loop does not know the hash slot's new owner yet, this server redirects the request
		s.g.checkSettled(t)
	}
	return true
}
