package tracking

import (
	"strconv"

	"ringmain/internal/backend"
	"ringmain/resp"
)

// Follow makes the connections use the client's present protocol and database. As on one Redis, the servers go on tracking the keys
// that it has read. A connection that cannot follow is lost. No reply may be pending, and the session must send nothing until Follow
// calls done, which can be before it returns. done is not called if the client has left.
func (t *State) Follow(done func()) {
	f := &following{t: t, done: done, pending: 1}
	for i, d := range t.dedicated {
		if d == nil {
			continue
		}
		database := t.s.Servers().Snapshot().RefugesOf(int32(i / 2)).Of(t.client.Database)
		if isRefuge := i%2 == 1; !isRefuge {
			database = int(t.s.Servers().Snapshot().DatabaseOf(int32(i/2))) + t.client.Database
		}
		f.pending++
		s := &switching{following: f, d: d, database: database}
		s.next()
	}
	f.ended()
}

// following is a call of Follow.
type following struct {
	t       *State
	done    func()
	pending int // connections that are switching, plus one until Follow has visited all
}

// ended is called once for each connection, and once by Follow.
func (f *following) ended() {
	f.pending--
	if f.pending > 0 || f.t.s.Gone() {
		return
	}
	if f.t.client.Tracking.Broadcast {
		f.t.TrackAll()
	}
	f.done()
}

// switching changes one connection, a request at a time. It implements backend.Receiver.
type switching struct {
	*following
	d        *backend.Dedicated
	database int    // the one to select
	accepted func() // records the effect of the pending request
	begun    bool   // a piece of its reply has arrived
	refused  bool
}

// next sends the next request that the connection needs, or ends.
func (s *switching) next() {
	d, client := s.d, s.t.client
	s.begun = false
	switch {
	case d.Draining() || d.Stale():
		s.lose()
	case s.t.needsInbox() && !d.HasInbox():
		s.accepted = func() {}
		request := func(inboxID int64) []byte { return client.Tracking.AppendRequest(nil, false, inboxID) }
		// A broadcast only gets another receiver together with another prefix.
		if client.Tracking.Broadcast || !d.AddInbox(request, s) {
			s.lose()
		}
	case d.Protocol() != client.Protocol:
		s.accepted = func() { d.Switched(client.Protocol, d.Database()) }
		d.Conn().Send(s, 0, resp.AppendCommand(nil, "HELLO", strconv.Itoa(client.Protocol)), false, false)
	case d.Database() != s.database:
		s.accepted = func() { d.Switched(d.Protocol(), s.database) }
		d.Conn().Send(s, 0, resp.AppendCommand(nil, "SELECT", strconv.Itoa(s.database)), false, false)
	default:
		s.ended()
	}
}

// lose gives the connection up.
func (s *switching) lose() {
	if !s.t.s.Gone() {
		s.t.Lost(s.d)
		s.t.close(s.d)
	}
	s.ended()
}

// Reply implements backend.Receiver.
func (s *switching) Reply(_ uint64, b []byte, last bool) {
	s.refused = s.refused || !s.begun && resp.IsError(b)
	s.begun = true
	switch {
	case !last:
	case s.refused || s.t.s.Gone():
		s.lose()
	default:
		s.accepted()
		s.next()
	}
}

// Failed implements backend.Receiver.
func (s *switching) Failed(uint64, *backend.Failure) { s.lose() }
