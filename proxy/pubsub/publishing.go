package pubsub

import "bytes"

// publishing counts the receivers of a message that is being published. The server executes the PUBLISH at an unknown time
// between the calls of NewPublishing and receivers. If a subscription changes between these calls, Ringmain does not know
// whether the server executes the change or the PUBLISH first, because the two commands use different connections.
//
// So publishing only counts clients that will certainly get the message. Between the two calls, such a client was always
// subscribed, and its loop was always subscribed on the server. The server's reply to PUBLISH has a number of receivers,
// too. From this number, publishing subtracts every subscription of this process that may have existed at any moment
// between the two calls. If nothing changes in the meantime, the result is exact. Otherwise, the result can be too low,
// but never too high.
type publishing struct {
	counts  *Counts
	pool    int32
	kind    Kind
	channel []byte
	server  int
	changes uint64 // poolCounts.changes at the beginning
	topics  []topicBefore
	missed  bool // clients can miss the message, because it is not certain that their loop is subscribed on this server
}

// reachesAll reports whether all subscribed clients of this process will certainly get the message. It
// returns false if a connection for subscriptions was lost, or if the server is too slow to confirm a
// subscription.
func (m *publishing) reachesAll() bool { return !m.missed }

// topicBefore has the state of a topic at the call of NewPublishing.
type topicBefore struct {
	topic         *topicCounts
	possible      bool
	clients       int // how many clients were subscribed; 0 if it is not certain that the loop was subscribed on the server
	unsubscribed  uint64
	interruptions uint64
}

// NewPublishing must be called before a message is sent to one of the pool's servers. kind is Channel or
// Shard.
func (c *Counts) NewPublishing(pool int32, kind Kind, channel []byte, server int) *publishing {
	m := &publishing{counts: c, pool: pool, kind: kind, channel: bytes.Clone(channel), server: server}
	c.mu.RLock()
	defer c.mu.RUnlock()
	p := c.pools[pool]
	if p == nil {
		return m
	}
	m.changes = p.changes
	p.eachTopic(kind, channel, func(topic *topicCounts) {
		state := topic.stateOn(server)
		t := topicBefore{topic: topic, possible: state.possible, unsubscribed: topic.unsubscribed, interruptions: state.interruptions}
		if state.certain {
			t.clients = topic.clients
		}
		m.missed = m.missed || !state.certain && topic.clients > 0
		m.topics = append(m.topics, t)
	})
	return m
}

// sent is called when the message is sent to the server, see topic.awaitsMessages.
func (m *publishing) sent() {
	for i := range m.topics {
		m.topics[i].topic.underway.Add(1)
	}
}

// receivers returns the number for the reply to PUBLISH: how many subscriptions the message has reached. n is the
// number that the server has returned.
func (m *publishing) receivers(n int64) int64 {
	c := m.counts
	c.mu.RLock()
	defer c.mu.RUnlock()
	var clients, own int64
	for i := range m.topics {
		t := &m.topics[i]
		if t.possible {
			own++
		}
		if t.topic.stateOn(m.server).interruptions == t.interruptions {
			clients += max(0, int64(t.clients)-int64(t.topic.unsubscribed-t.unsubscribed))
		}
	}
	if p := c.pools[m.pool]; p != nil && p.changes != m.changes {
		p.eachTopic(m.kind, m.channel, func(topic *topicCounts) {
			if topic.stateOn(m.server).since > m.changes {
				own++
			}
		})
		// If a topic was added and removed again since the call of NewPublishing, it may have been this channel or a
		// matching pattern. In this case, all receivers that the server has counted may be subscriptions of this
		// process.
		if p.lastRemoved > m.changes {
			own = n
		}
	}
	return max(0, n-own) + clients
}
