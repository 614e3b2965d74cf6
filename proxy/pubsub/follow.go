package pubsub

// renumber gives the group the pool number and the servers of another version of its pool. servers must be servers of the group,
// in their new order. Those that are left out must be down.
func (g *group) renumber(pool int32, servers []*groupServer) {
	for t := g.first; t != nil; t = t.next {
		states := make([]state, len(servers))
		for i, s := range servers {
			states[i] = t.states[s.index]
		}
		t.states = states
		g.counts.remove(g.pool, t.kind, t.name, t.counts)
		g.counts.addClients(t.name, t.counts, -len(t.listeners))
		t.counts = g.counts.add(pool, t.kind, t.name, len(servers))
		g.counts.addClients(t.name, t.counts, len(t.listeners))
	}
	g.pool = pool
	g.servers = servers
	for i, s := range servers {
		s.index = i
		for t := g.first; t != nil; t = t.next {
			s.updateCounts(t)
		}
	}
}

// whenAnswered calls done when the server has answered the requests for all subscriptions so far, or is down. It may do so before
// it returns.
func (s *groupServer) whenAnswered(done func()) {
	s.announcing = append(s.announcing, &groupChange{g: s.g, unsettled: 1, done: done})
	s.awaitRequests()
}

// awaitsMessages reports whether this process has published more messages for the topic than the loop has received.
func (t *topic) awaitsMessages() bool { return t.counts.underway.Load() > 0 }

// giveUp stops waiting for the messages of the chosen topics, and returns the receivers that are subscribed to them. A receiver
// can occur more than once.
func (g *group) giveUp(chosen func(*topic) bool) (receivers []receiver) {
	for t := g.first; t != nil; t = t.next {
		if chosen(t) {
			receivers = t.giveUp(receivers)
		}
	}
	return receivers
}

// giveUp is group.giveUp for one topic. It appends to receivers.
func (t *topic) giveUp(receivers []receiver) []receiver {
	t.counts.underway.Store(0)
	for _, s := range t.listeners {
		receivers = append(receivers, s.client.receiver)
	}
	return receivers
}

// isSlow reports whether clients get their confirmations without waiting for this server, because it has not answered in time.
func (s *groupServer) isSlow() bool { return s.slow }

// unconfirmed reports whether the loop cannot be sure that it is subscribed to the topic on this server.
func (s *groupServer) unconfirmed(t *topic) bool {
	s.g.counts.mu.RLock()
	defer s.g.counts.mu.RUnlock()
	return !t.counts.stateOn(s.index).certain
}
