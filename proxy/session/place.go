package session

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// Servers returns the loop's connections to the servers.
func (s *Session) Servers() *servers.Set { return &s.Loop.Servers }

// Options returns the current options of a server.
func (s *Session) Options(server int32) *backend.Options { return s.Loop.Backends[server] }

// Place returns the place where a key is served for this client.
func (s *Session) Place(key []byte) router.Place {
	return locate.Finder{Snapshot: s.Loop.Servers.Snapshot(), Scope: s.scope, Database: s.client.Database}.Place(key) // without Finder, so that Place is inlined
}

// Finder locates the client's keys in the current snapshot.
func (s *Session) Finder() locate.Finder {
	return locate.Finder{Snapshot: s.Loop.Servers.Snapshot(), Scope: s.scope, Database: s.client.Database}
}

// Database returns the number of the server's database that has the client's keys at a place. At a home, this is either
// the database that the pool's configuration sets, or the one that the client has selected. One of these two numbers is
// always 0, so their sum is the right number: if the configuration sets a database, clients cannot select another one
// (see settings.Select).
func (s *Session) Database(p router.Place) int {
	if p.Rerouted {
		return s.Loop.Servers.Snapshot().DatabaseAt(p, s.client.Database)
	}
	return int(p.Database) + s.client.Database
}

// Admits reports whether the session may send a request of size bytes to a place now. The session must wait if the
// server's queue is full, if the server's keys are moving, or if it is down in a pool that waits. It must also wait if its next commands need a new
// connection to the server, and replies are still pending on the old one. In these cases, Admits returns false, and the
// session resumes when it can try again.
func (s *Session) Admits(p router.Place, size int) bool {
	if server := s.Loop.Servers.Server(p.Server); !server.Admits(size) {
		s.WaitFor(server)
		return false
	}
	switch a := &s.Loop.attempt; {
	case a.s != s:
	case a.calm>>uint(p.Server)&1 != 0 && s.outage == nil && a.isOrdinary(s.Last):
		a.usesCalm(p.Server)
	case !s.serverReady(p):
		return false
	}
	if s.inSync.pending > 0 && !s.mayPassReads() {
		return false
	}
	if s.switches != s.Loop.Servers.Switches() && !s.maySwitch(p) {
		return false
	}
	return s.tracker == nil || !s.tracker.Draining(p) || s.CaughtUp()
}

// maySwitch is called if a spare connection has recently become the shared connection to some server. It reports
// whether the session may already use the new shared connection to the server of p. As long as commands are pending on
// the old one, the session must wait. Otherwise, the server could execute a new command of the session before an
// earlier one.
func (s *Session) maySwitch(p router.Place) bool {
	switch {
	case s.replies.empty():
		s.switches = s.Loop.Servers.Switches()
	case s.Loop.Servers.Server(p.Server).Switching():
		s.waits.add(forAllReplies)
		return false
	}
	return true
}

// SendRerouted sends an unchanged request to a refuge that has admitted it.
func (s *Session) SendRerouted(p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.Loop.Heavy.Any() || size >= HugeRequest {
		if sent, wait := s.SendHeavy(p, cmd, r, size); sent || wait {
			return sent
		}
	}
	conn := s.ConnTo(p)
	s.RecordKeys(conn, cmd, r.Args)
	s.Transmit(s, conn, cmd, r, size)
	return true
}

// ConnTo returns the connection on which the session sends commands to a place. Usually, this is the shared connection
// for all clients of the loop with the same protocol and database.
func (s *Session) ConnTo(p router.Place) *backend.Conn {
	if d := s.TrackedConn(p); d != nil {
		return d.Conn()
	}
	if d := s.conns.apartTo(p); d != nil {
		return d.Conn()
	}
	return s.SharedConn(p)
}

// SharedConn returns the shared connection to a place, even if the client uses CLIENT TRACKING and has a connection of
// its own.
func (s *Session) SharedConn(p router.Place) *backend.Conn {
	return s.Loop.Servers.Server(p.Server).Conn(s.client.Protocol, s.Database(p))
}

// AnyPlace returns a place of the session's default pool: the first one with a server that is not known to be down. If
// all servers are down, it returns the first place.
func (s *Session) AnyPlace() router.Place {
	places := s.Loop.Servers.Snapshot().AllPlaces(s.scope)
	for i := range places.Count {
		p := places.Place(i)
		if s.ConnTo(p).Refusal() == nil {
			return p
		}
	}
	return places.Place(0)
}

// Transmit sends an unchanged request on a connection, and opens the slot for its reply. receiver gets the reply, and
// passes it on to the session.
func (s *Session) Transmit(receiver backend.Receiver, conn *backend.Conn, cmd *command.Command, r *resp.Request, size int) {
	raw := s.RawRequest(r)
	s.SendCaching(conn)
	conn.Send(receiver, s.OpenSlot(size), raw, cmd.MayWrite(), s.IsSlow(cmd))
}

// RawRequest returns the bytes of a request in the Redis protocol. These bytes are valid until the next call of
// Scratch.
func (s *Session) RawRequest(r *resp.Request) []byte {
	if r.Raw != nil {
		return r.Raw
	}
	raw := resp.AppendCommand(s.Scratch(), r.Args...)
	s.Loop.KeepScratch(raw)
	return raw
}

// AdmitsAll reports whether the session may send a request of size bytes to each of n places now (see Admits). If not,
// the session resumes when it can try again.
func (s *Session) AdmitsAll(n int, place func(int) router.Place, size int) bool {
	for i := range n {
		if !s.Admits(place(i), size) {
			return false
		}
	}
	return true
}

// FailIfRefused is FailIfDown for a command that may write, which also fails if a node has too few copies.
func (s *Session) FailIfRefused(n int, place func(int) router.Place) bool {
	if s.FailIfDown(n, place) {
		return true
	}
	for i := range n {
		if f := s.Loop.Servers.Server(place(i).Server).WriteRefusal(); f != nil {
			s.Answer(f.AppendReply(nil))
			return true
		}
	}
	return false
}

// FailIfDown checks whether one of n places is known to be down. If so, it answers with the error
// and returns true, so that no part of the command is executed.
func (s *Session) FailIfDown(n int, place func(int) router.Place) bool {
	for i := range n {
		if f := s.ConnTo(place(i)).Reject(); f != nil {
			s.Answer(f.AppendReply(nil))
			return true
		}
	}
	return false
}
