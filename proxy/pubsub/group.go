package pubsub

import "slices"

// group has the subscriptions of one loop on the servers of one pool.
type group struct {
	counts *Counts
	pool   int32 // the pool's number in counts
	topics [kinds]map[string]*topic
	// first and last are the ends of the list of all topics, in the order of their creation. Code that goes through all
	// topics uses this order, so that simulations can be repeated.
	first, last *topic
	servers     []*groupServer
	waitedFor   int       // the number of topics for which any groupChange waits
	message     message   // the message that is being delivered
	closing     []*Client // clients to close after the delivery
	bytes       int       // of all subscriptions, roughly
	shards      shardMap  // nil unless the servers are the nodes of a Redis Cluster
}

// topic is a channel, a pattern or a shard channel. The group removes a topic when no client needs it any more, and the
// loop has ended its subscriptions on all servers.
type topic struct {
	kind      Kind
	name      string
	hashSlot  int             // the hash slot, if this is a shard channel in a Redis Cluster
	counts    *topicCounts    // this loop's numbers in group.counts
	listeners []*subscription // the subscriptions of clients
	leaving   []*subscription // subscriptions that clients have ended; they get messages until the servers have confirmed the end
	joining   int             // how many pending changes subscribe a client to this topic
	states    []state         // one for each server of the group
	waiting   []*groupChange  // changes that wait for this topic

	prev, next *topic // in the group's list
}

// state is the state of a topic on one server.
type state struct {
	requested       bool   // the last request was to subscribe
	confirmed       bool   // the server has confirmed the subscription
	queued          bool   // in groupServer.queue
	unconfirmed     int32  // requests without a confirmation
	unconfirmedEnds int32  // how many of the unconfirmed requests end the subscription
	refresh         bool   // the loop must subscribe once more although it is subscribed, see groupServer.flush
	refusal         string // the server's error, or ""
	lingers         bool   // the request to end the subscription has failed temporarily, see groupServer.retry
	tally           digits // as last sent
	failed          digits // the request for these digits has failed temporarily
	tallying        int32  // requests for the tally without a confirmation
}

// wanted reports whether a client is subscribed to the topic, or is about to subscribe. In both cases, the loop must be
// subscribed on the servers.
func (t *topic) wanted() bool { return len(t.listeners) > 0 || t.joining > 0 }

// newGroup returns a group without servers. pool is the pool's number in counts.
func newGroup(counts *Counts, pool int32) *group {
	g := &group{counts: counts, pool: pool}
	for kind := range g.topics {
		g.topics[kind] = map[string]*topic{}
	}
	return g
}

// usedBytes returns roughly how much memory all subscriptions take.
func (g *group) usedBytes() int { return g.bytes }

// topic returns the topic with this kind and name. If it does not exist, topic creates it.
func (g *group) topic(kind Kind, name []byte) *topic {
	t := g.topics[kind][string(name)]
	if t == nil {
		t = &topic{kind: kind, name: string(name), states: make([]state, len(g.servers))}
		t.counts = g.counts.add(g.pool, kind, t.name, len(g.servers))
		if g.sharded(t) {
			t.hashSlot = g.shards.HashSlot(name)
		}
		g.topics[kind][t.name] = t
		g.link(t)
	}
	return t
}

// link appends a topic to the list.
func (g *group) link(t *topic) {
	t.prev = g.last
	if g.last == nil {
		g.first = t
	} else {
		g.last.next = t
	}
	g.last = t
}

// unlink removes a topic from the list. It does not change the fields prev and next of the topic itself. So code that is
// just going through all topics can continue from the removed topic.
func (g *group) unlink(t *topic) {
	if t.prev == nil {
		g.first = t.next
	} else {
		t.prev.next = t.next
	}
	if t.next == nil {
		g.last = t.prev
	} else {
		t.next.prev = t.prev
	}
}

// update subscribes to the topic on all servers, or ends these subscriptions if no client needs them any more.
func (g *group) update(t *topic) {
	for _, s := range g.servers {
		s.update(t)
	}
	g.removeIfUnused(t)
}

// flush makes the topic unsettled until the loop has received all messages that the servers have sent on this topic so far.
// See groupServer.flush.
func (g *group) flush(t *topic) {
	for _, s := range g.servers {
		s.flush(t)
	}
}

// removeIfUnused removes a topic if no client needs it, and the loop is not subscribed to it on any server.
func (g *group) removeIfUnused(t *topic) {
	if t.wanted() || len(t.waiting) > 0 || g.topics[t.kind][t.name] != t {
		return
	}
	for i := range t.states {
		if st := &t.states[i]; st.requested || st.unconfirmed > 0 || st.queued || st.refresh ||
			st.lingers || st.tally|st.failed != 0 || st.tallying > 0 {
			return
		}
	}
	delete(g.topics[t.kind], t.name)
	g.unlink(t)
	g.counts.remove(g.pool, t.kind, t.name, t.counts)
}

// settled reports whether all servers have answered the latest requests for this topic. Servers that are unreachable or too
// slow do not count.
func (g *group) settled(t *topic) bool {
	for _, s := range g.servers {
		if s.unsettled(t) {
			return false
		}
	}
	return true
}

// refusal returns the error of a server that has refused the subscription, or "".
func (t *topic) refusal() string {
	for i := range t.states {
		if text := t.states[i].refusal; text != "" {
			return text
		}
	}
	return ""
}

// groupChange is a command that changes the subscriptions of one client. It is finished when every server that is up has
// confirmed the change.
type groupChange struct {
	g *group
	// topics are the new subscriptions, in the order of the command.
	topics     []*topic
	unsettled  int // how many topics are not settled yet or, after announce, how many servers have not answered
	done       func()
	finished   bool
	expired    bool
	tallied    bool           // the change can affect a tally
	announcing []*groupServer // those that announce waits for
}

// subscribe is the first of two steps in which a client subscribes to names: it makes the loop subscribe on the servers.
// When the servers have confirmed this, subscribe calls done, perhaps before it returns. The second step is finish, which
// the caller must then call.
func (g *group) subscribe(kind Kind, names [][]byte, done func(*groupChange)) *groupChange {
	c := &groupChange{g: g, tallied: kind != Pattern}
	c.done = func() { done(c) }
	for _, name := range names {
		t := g.topic(kind, name)
		t.joining++
		for i := range t.states {
			t.states[i].refusal = ""
		}
		g.update(t)
		c.topics = append(c.topics, t)
	}
	c.await(c.topics)
	return c
}

// Unsubscribe ends the client's subscriptions to names. It calls f(name) for every name, even if there was no
// subscription. From this call on, the client does not count as subscribed. But it still gets messages until the
// servers have confirmed the end of the subscriptions. When they have confirmed this, done is called, perhaps before
// Unsubscribe returns.
func (c *Client) Unsubscribe(kind Kind, names []string, f func(name string), done func()) *groupChange {
	if c == nil {
		for _, name := range names {
			f(name)
		}
		done()
		return nil
	}
	var topics []*topic
	var ended []*subscription
	for _, name := range names {
		if s := c.remove(kind, name); s != nil {
			topics, ended = append(topics, s.topic), append(ended, s)
			s.topic.leaving = append(s.topic.leaving, s)
		}
		f(name)
	}
	ch := &groupChange{g: c.g, tallied: kind != Pattern && len(topics) > 0}
	ch.done = func() {
		for _, s := range ended {
			s.topic.removeLeaving(s)
		}
		ch.announce(done)
	}
	for _, t := range topics {
		c.g.update(t)
		if t.wanted() {
			c.g.flush(t)
		}
	}
	ch.await(topics)
	return ch
}

// removeLeaving stops the delivery to a client that has unsubscribed.
func (t *topic) removeLeaving(s *subscription) {
	t.leaving = slices.DeleteFunc(t.leaving, func(other *subscription) bool { return other == s })
}

// await makes the change finish as soon as all topics are settled.
func (c *groupChange) await(topics []*topic) {
	c.unsettled = 1 // so that the change cannot finish before all topics are checked
	for _, t := range topics {
		if !c.g.settled(t) {
			c.unsettled++
			if len(t.waiting) == 0 {
				c.g.waitedFor++
			}
			t.waiting = append(t.waiting, c)
		}
	}
	c.partDone()
}

// partDone is called for each topic or server that the change no longer waits for. After the last one, it is finished.
func (c *groupChange) partDone() {
	if c.unsettled--; c.unsettled == 0 && !c.finished {
		c.finished = true
		c.done()
	}
}

// expire finishes the change after a timeout, although some servers have not confirmed it. Until such a server answers,
// other changes do not wait for it either.
func (c *groupChange) expire() {
	if c.finished {
		return
	}
	c.expired = true
	for _, s := range slices.Clone(c.announcing) {
		s.slow = true
		s.announced([]*groupChange{c})
	}
	for t := c.g.first; t != nil; t = t.next {
		if !slices.Contains(t.waiting, c) {
			continue
		}
		for _, s := range c.g.servers {
			s.slow = s.slow || s.unsettled(t)
		}
	}
	c.g.checkAllSettled()
}

// refusal returns the error of a server that has refused one of the subscriptions, or "".
func (c *groupChange) refusal() string {
	for _, t := range c.topics {
		if text := t.refusal(); text != "" {
			return text
		}
	}
	return ""
}

// finish subscribes the client to the topics of a finished change, and calls f(name) for each topic. If client is nil, it
// subscribes no client. The loop then also ends its subscriptions on the servers, unless other clients need them.
func (c *groupChange) finish(client *Client, f func(name string)) {
	for _, t := range c.topics {
		t.joining--
		if client != nil {
			client.add(t)
			f(t.name)
		}
	}
	for _, t := range c.topics {
		c.g.update(t)
	}
	c.topics = nil
}

// checkSettled checks whether a topic is settled. If so, the changes that wait for it can continue.
func (g *group) checkSettled(t *topic) {
	if len(t.waiting) == 0 || !g.settled(t) {
		return
	}
	waiting := t.waiting
	t.waiting = nil
	g.waitedFor--
	for _, c := range waiting {
		c.partDone()
	}
	g.removeIfUnused(t)
}

// checkAllSettled calls checkSettled for all topics.
func (g *group) checkAllSettled() {
	for t := g.first; t != nil && g.waitedFor > 0; t = t.next {
		g.checkSettled(t)
	}
}
