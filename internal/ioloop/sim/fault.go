package sim

import "time"

// retransmitMax is the maximum time after the end of a partition until a kernel retransmits data.
const retransmitMax = 400 * time.Millisecond

// Partition interrupts the network between two hosts in one direction, from sender to receiver. If on is false,
// Partition ends this interruption. Loop.Host returns the name of a loop's host. If nothing listens on an address, this
// address also counts as a host.
//
// During a partition, data is delayed, not lost. It arrives some time after the partition, in
// order, even if the sender has closed the socket in the meantime. Data in the other direction
// still arrives, but its sender gets no acknowledgements, and stops when its buffer is full.
// Attempts to connect get no reply.
func (w *World) Partition(sender, receiver string, on bool) {
	l := link{sender, receiver}
	if w.cuts[l] == on {
		return
	}
	w.Logf(sender, "partition to %s: %v", receiver, on)
	if on {
		w.cuts[l] = true
		return
	}
	delete(w.cuts, l)
	for _, s := range w.sockets {
		switch {
		case s.host == sender && s.peer.host == receiver && s.held:
			w.at(w.now+w.between(0, retransmitMax), func() {
				s.held = false
				s.deliver()
			})
		case s.host == receiver && s.peer.host == sender:
			s.acknowledged()
		}
	}
}

func (w *World) cut(from, to string) bool { return len(w.cuts) > 0 && w.cuts[link{from, to}] }

// Slow multiplies all delays from one host to another by factor. With factor 1, the delays are normal again.
func (w *World) Slow(from, to string, factor float64) {
	if factor == 1 {
		delete(w.slow, link{from, to})
		return
	}
	w.slow[link{from, to}] = factor
}

// Reset breaks all connections between two hosts, as a firewall can do: both ends get a reset, and
// some of the data on its way is lost. It returns the number of connections.
func (w *World) Reset(a, b string) int {
	pairs := w.connections(a, b)
	for _, s := range pairs {
		s.breakConn()
	}
	return len(pairs)
}

// ResetOne breaks one random connection between two hosts in the same way as Reset. It returns false if
// there is none.
func (w *World) ResetOne(a, b string) bool {
	pairs := w.connections(a, b)
	if len(pairs) == 0 {
		return false
	}
	pairs[w.rng.IntN(len(pairs))].breakConn()
	return true
}

// Forget loses all that sender sends to receiver on their present connections, for good and without a reset, like a firewall that has
// lost its state. New connections work.
func (w *World) Forget(sender, receiver string) {
	w.Logf(sender, "its connections to %s are forgotten", receiver)
	for _, s := range w.sockets {
		s.forgotten = s.forgotten || s.host == sender && s.peer.host == receiver
	}
}

// connections returns the client's socket of each working connection between two hosts.
func (w *World) connections(a, b string) (pairs []*socket) {
	for i, s := range w.sockets {
		p := s.peer
		broken := s.closed || p.closed || s.reset || p.reset
		peerWasFirst := i > 0 && w.sockets[i-1] == p // the two sockets of a connection are neighbours
		between := s.host == a && p.host == b || s.host == b && p.host == a
		if between && !broken && !peerWasFirst {
			pairs = append(pairs, s)
		}
	}
	return pairs
}

// breakConn sends a reset to both ends of the connection.
func (s *socket) breakConn() {
	s.w.Logf(s.host, "connection %s > %s is broken", s.local, s.remote)
	s.sendReset()
	s.peer.sendReset()
}

// Pause suspends the loop, as SIGSTOP suspends a process. No handlers and timers are called, but the kernel continues to
// accept connections and to buffer input. If one of the loop's own handlers calls Pause, the pause begins when the
// handler returns, before output is sent.
func (l *Loop) Pause() {
	l.w.Logf(l.name, "paused")
	l.paused = true
}

// Resume ends a Pause.
func (l *Loop) Resume() {
	if l.paused {
		l.w.Logf(l.name, "resumed")
		l.paused = false
		l.w.at(l.w.now, l.wakeUp)
	}
}

// Crash simulates a crash of the loop's process. No handlers are called, and timers and unsent
// output are lost. The listeners are closed, so that dials are refused. The kernel closes each
// connection, either with a reset, or with a FIN after the data that it had already accepted.
// Afterwards, the loop can be used for a new process.
func (l *Loop) Crash() {
	l.w.Logf(l.name, "crashed")
	for len(l.conns) > 0 {
		c := l.conns[0]
		if c.dial != nil {
			c.dial.canceled = true
		}
		if c.s != nil {
			c.s.close(l.w.chance(0.5))
		}
		c.detach()
	}
	l.closeListeners()
	l.ready, l.sending, l.closed, l.posted, l.atEnd = nil, nil, nil, nil, nil
	l.timers.heap = nil
	l.paused, l.stall = false, stall{}
}

// SetRoundTrip makes each round trip between two hosts take this time, however many segments it has.
func (w *World) SetRoundTrip(d time.Duration) {
	c := &w.conditions
	c.delayMin, c.delayMax, c.tail = d/2, d/2, 0
	c.buffer, c.narrow = 4<<20, 0
}
