package pubsub

import (
	"cmp"
	"slices"
)

// receiver gets the messages for a client. Receive must not change any subscriptions, with one exception: it may call the
// method Close of any Client.
type receiver interface {
	Receive(m *message)
}

// Client has the subscriptions of one client. A nil *Client has no subscriptions.
type Client struct {
	g             *group
	receiver      receiver
	subscriptions [kinds]map[string]*subscription
	nextOrder     uint64
	bytes         int // see Bytes
}

// subscription is a client's subscription to a topic.
type subscription struct {
	client *Client
	topic  *topic
	index  int    // in topic.listeners
	order  uint64 // higher for later subscriptions of the client
}

// newClient returns a client without subscriptions.
func (g *group) newClient(to receiver) *Client { return &Client{g: g, receiver: to} }

// Count returns the number of the client's subscriptions of a kind.
func (c *Client) Count(kind Kind) int {
	if c == nil {
		return 0
	}
	return len(c.subscriptions[kind])
}

// When a client subscribes or unsubscribes, the confirmation contains the number of its subscriptions. ReplyCount returns
// this number. As in Redis, channels and patterns are counted together, and shard channels separately.
func (c *Client) ReplyCount(kind Kind) int {
	if kind == Shard {
		return c.Count(Shard)
	}
	return c.Count(Channel) + c.Count(Pattern)
}

// Subscribed reports whether the client has any subscription.
func (c *Client) Subscribed() bool { return c.ReplyCount(Channel)+c.ReplyCount(Shard) > 0 }

// Bytes returns roughly how much memory the client's subscriptions take.
func (c *Client) Bytes() int {
	if c == nil {
		return 0
	}
	return c.bytes
}

// add subscribes the client to a topic, unless it is already subscribed.
func (c *Client) add(t *topic) {
	if c.subscriptions[t.kind] == nil {
		c.subscriptions[t.kind] = map[string]*subscription{}
	}
	if c.subscriptions[t.kind][t.name] != nil {
		return
	}
	s := &subscription{client: c, topic: t, index: len(t.listeners), order: c.nextOrder}
	c.nextOrder++
	c.subscriptions[t.kind][t.name] = s
	t.listeners = append(t.listeners, s)
	c.bytes += cost(t.name)
	c.g.bytes += cost(t.name)
	c.g.counts.addClients(t.name, t.counts, 1)
}

// remove ends the client's subscription with this kind and name. It returns the subscription, or nil if there was none.
func (c *Client) remove(kind Kind, name string) *subscription {
	s := c.subscriptions[kind][name]
	if s == nil {
		return nil
	}
	delete(c.subscriptions[kind], name)
	t := s.topic
	last := len(t.listeners) - 1
	t.listeners[s.index] = t.listeners[last]
	t.listeners[s.index].index = s.index
	t.listeners[last] = nil
	t.listeners = t.listeners[:last]
	c.bytes -= cost(name)
	c.g.bytes -= cost(name)
	c.g.counts.addClients(name, t.counts, -1)
	return s
}

// Names returns the names of all topics of a kind that the client is subscribed to, in the order in which it
// subscribed.
func (c *Client) Names(kind Kind) []string {
	if c == nil {
		return nil
	}
	list := make([]*subscription, 0, c.Count(kind))
	for _, s := range c.subscriptions[kind] {
		list = append(list, s)
	}
	slices.SortFunc(list, func(a, b *subscription) int { return cmp.Compare(a.order, b.order) })
	names := make([]string, len(list))
	for i, s := range list {
		names[i] = s.topic.name
	}
	return names
}

// UnsubscribeAll ends all of the client's subscriptions. It calls done when the servers have confirmed this. Sometimes,
// this happens before UnsubscribeAll returns.
func (c *Client) UnsubscribeAll(done func()) *groupChange {
	ch := &groupChange{g: c.g, tallied: true}
	ch.done = func() { ch.announce(done) }
	var topics []*topic
	for kind := range Kind(kinds) {
		for _, name := range c.Names(kind) {
			topics = append(topics, c.remove(kind, name).topic)
		}
	}
	for _, t := range topics {
		c.g.update(t)
	}
	ch.await(topics)
	return ch
}

// MoveTo returns a new client with the same subscriptions in another group, and closes c. It does not wait until the servers of
// the other group have confirmed the subscriptions. Messages that are published before that can be lost.
func (c *Client) MoveTo(g *group) *Client {
	next := g.newClient(c.receiver)
	for kind := range Kind(kinds) {
		var names [][]byte
		for _, name := range c.Names(kind) {
			names = append(names, []byte(name))
		}
		g.subscribe(kind, names, func(*groupChange) {}).finish(next, func(string) {})
	}
	c.Close()
	return next
}

// In reports whether the client's subscriptions are in the group g.
func (c *Client) In(g *group) bool { return c.g == g }

// Close ends all of the client's subscriptions. If group.deliver is just delivering a message, the subscriptions end when
// this message has been delivered.
func (c *Client) Close() {
	if c.g.message.array != nil {
		c.g.closing = append(c.g.closing, c)
		return
	}
	for kind := range Kind(kinds) {
		for _, name := range c.Names(kind) {
			c.g.update(c.remove(kind, name).topic)
		}
	}
}
