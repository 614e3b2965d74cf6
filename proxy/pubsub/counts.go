package pubsub

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Counts has the numbers of subscriptions on all event loops (loops for short), for each pool. Pools are identified by the
// index of their first server. The zero value is ready; any goroutine may use it.
type Counts struct {
	used  atomic.Bool  // at least one client has subscribed since the start
	bytes atomic.Int64 // of all subscriptions, roughly
	mu    sync.RWMutex
	pools map[int32]*poolCounts
}

// poolCounts counts the subscriptions in one pool. Counts.mu guards it.
type poolCounts struct {
	// topics has the counts of each topic by its kind and name. Each loop has its own topicCounts.
	topics [kinds]map[string][]*topicCounts
	// changes is a counter. It grows each time a loop of this process begins to subscribe on a server. The field
	// serverState.since and the type publishing use it as a clock.
	changes uint64
	// lastRemoved is the highest serverState.since of all topics that have been removed. It shows whether a topic was
	// added and removed again while a message was being published, see publishing.receivers.
	lastRemoved uint64
}

// topicCounts counts the subscriptions of one loop to one topic. Counts.mu guards it.
type topicCounts struct {
	clients      int
	unsubscribed uint64 // how many clients have unsubscribed so far
	// underway is how many messages this process has published for the topic, minus those that have arrived. It needs no lock.
	underway atomic.Int64
	// servers has an entry for each of the pool's servers. It can be too short: if a server joins the pool, some loops
	// learn this later than others. So use stateOn to read an entry.
	servers []serverState
}

// stateOn returns the state for one of the pool's servers. If server is not the index of such a server, the state is zero.
func (t *topicCounts) stateOn(server int) (state serverState) {
	if server >= 0 && server < len(t.servers) {
		state = t.servers[server]
	}
	return state
}

// serverState says whether a loop is subscribed to a topic on a server.
type serverState struct {
	possible      bool   // the loop is possibly subscribed, or a request is pending
	certain       bool   // the loop is subscribed, and no pending request ends the subscription
	untallied     bool   // the server refuses the loop's tallies
	since         uint64 // when the field possible last became true, as a value of poolCounts.changes
	interruptions uint64 // how often the field certain has changed to false
}

// Used reports whether any client has ever subscribed to anything.
func (c *Counts) Used() bool { return c.used.Load() }

// Bytes returns roughly how much memory all subscriptions take.
func (c *Counts) Bytes() int { return int(c.bytes.Load()) }

// add begins to count a topic for a loop.
func (c *Counts) add(pool int32, kind Kind, name string, servers int) *topicCounts {
	c.used.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pools == nil {
		c.pools = map[int32]*poolCounts{}
	}
	p := c.pools[pool]
	if p == nil {
		p = &poolCounts{}
		for k := range p.topics {
			p.topics[k] = map[string][]*topicCounts{}
		}
		c.pools[pool] = p
	}
	t := &topicCounts{servers: make([]serverState, servers)}
	p.topics[kind][name] = append(p.topics[kind][name], t)
	return t
}

// remove stops counting a topic for a loop. It is called when no client of the loop is subscribed to the topic any
// more, and the loop is no longer subscribed to it on any server.
func (c *Counts) remove(pool int32, kind Kind, name string, t *topicCounts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.pools[pool]
	for i := range t.servers {
		p.lastRemoved = max(p.lastRemoved, t.servers[i].since)
	}
	rest := slices.DeleteFunc(p.topics[kind][name], func(other *topicCounts) bool { return other == t })
	if p.topics[kind][name] = rest; len(rest) == 0 {
		delete(p.topics[kind], name)
	}
}

// addClients is called when a client subscribes to a topic or unsubscribes. change is 1 if the client subscribes, and
// -1 if it unsubscribes.
func (c *Counts) addClients(name string, t *topicCounts, change int) {
	c.bytes.Add(int64(change * cost(name)))
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.clients += change; change < 0 {
		t.unsubscribed++
	}
}

// setServer stores whether the loop is subscribed to a topic on a server. In the parameter state, the caller sets only the
// fields possible, certain and untallied.
func (c *Counts) setServer(pool int32, t *topicCounts, server int, state serverState) {
	before := t.stateOn(server)
	state.since, state.interruptions = before.since, before.interruptions
	if state == before { // this needs no lock, because only this loop changes t
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if state.possible && !before.possible {
		p := c.pools[pool]
		p.changes++
		state.since = p.changes
	}
	if before.certain && !state.certain {
		state.interruptions++
	}
	for len(t.servers) <= server {
		t.servers = append(t.servers, serverState{})
	}
	t.servers[server] = state
}

// eachTopic calls f(t) for the counts t of every topic that gets the messages of a channel: the channel itself, and all
// patterns that match the channel. kind is Channel or Shard. Counts.mu must be held.
func (p *poolCounts) eachTopic(kind Kind, channel []byte, f func(*topicCounts)) {
	for _, t := range p.topics[kind][string(channel)] {
		f(t)
	}
	if kind != Channel || len(channel) > maxChannel {
		return
	}
	for pattern, topics := range p.topics[Pattern] {
		if matches(pattern, channel) {
			for _, t := range topics {
				f(t)
			}
		}
	}
}

// Untallied returns what the tallies on the servers lack of a channel or shard channel, because the servers refuse them or
// a loop is not connected. clients is how many subscribed clients of this process are in no tally. own is how many
// subscriptions of this process may be in the servers' numbers without a tally.
func (c *Counts) Untallied(pool int32, kind Kind, name []byte) (clients, own int) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if p := c.pools[pool]; p != nil {
		for _, t := range p.topics[kind][string(name)] {
			tallied := false
			for _, state := range t.servers {
				if state.possible && state.untallied {
					own++
				}
				tallied = tallied || state.possible && !state.untallied
			}
			if !tallied {
				clients += t.clients
			}
		}
	}
	return clients, own
}

// Names returns the number of different names of a kind that the clients of this process are subscribed to.
func (c *Counts) Names(pool int32, kind Kind) int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	total := 0
	if p := c.pools[pool]; p != nil {
		for _, topics := range p.topics[kind] {
			if slices.ContainsFunc(topics, func(t *topicCounts) bool { return t.clients > 0 }) {
				total++
			}
		}
	}
	return total
}

// Patterns returns two numbers. clients is the number of different patterns that the clients of this process are
// subscribed to. own is how many patterns of this process are included in the number that a server returns.
// While subscriptions change, own can be too high, but never too low.
func (c *Counts) Patterns(pool int32) (clients, own int) {
	clients = c.Names(pool, Pattern)
	c.mu.RLock()
	defer c.mu.RUnlock()
	if p := c.pools[pool]; p != nil {
		for _, topics := range p.topics[Pattern] {
			if slices.ContainsFunc(topics, (*topicCounts).possible) {
				own++
			}
		}
	}
	return clients, own
}

// possible reports whether the loop may be subscribed on any server.
func (t *topicCounts) possible() bool {
	return slices.ContainsFunc(t.servers, func(state serverState) bool { return state.possible })
}
