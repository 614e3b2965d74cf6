package proxy

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/blocking"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// place returns the place where a key is served for this client.
func (s *Session) place(key []byte) router.Place {
	return locate.Finder{Snapshot: s.core.Servers.Snapshot(), Scope: s.scope, Database: s.client.Database}.Place(key) // without finder, so that place is inlined
}

// finder locates the client's keys in the current snapshot.
func (s *Session) finder() locate.Finder {
	return locate.Finder{Snapshot: s.core.Servers.Snapshot(), Scope: s.scope, Database: s.client.Database}
}

// See package locate.
const (
	reserved    = locate.Reserved
	errReserved = locate.ErrReserved
)

func isReserved(key []byte) bool { return locate.IsReserved(key) }

// database returns the number of the server's database that has the client's keys at a place. At a home, this is either
// the database that the pool's configuration sets, or the one that the client has selected. One of these two numbers is
// always 0, so their sum is the right number: if the configuration sets a database, clients cannot select another one
// (see selectDatabase).
func (s *Session) database(p router.Place) int {
	if p.Rerouted {
		return int(p.Database)
	}
	return int(p.Database) + s.client.Database
}

// admits reports whether the session may send a request of size bytes to a place now. The session must wait if the
// server's queue is full, if the server's keys are moving, or if it is down in a pool that waits. It must also wait if its next commands need a new
// connection to the server, and replies are still pending on the old one. In these cases, admits returns false, and the
// session resumes when it can try again.
func (s *Session) admits(p router.Place, size int) bool {
	if server := s.core.Servers.Server(p.Server); !server.Admits(size) {
		s.waitFor(server)
		return false
	}
	if s.core.attempt.s == s && !s.serverReady(p) {
		return false
	}
	if s.switches != s.core.Servers.Switches() && !s.maySwitch(p) {
		return false
	}
	return s.tracking == nil || !s.tracking.Draining(p) || s.caughtUp()
}

// maySwitch is called if a spare connection has recently become the shared connection to some server. It reports
// whether the session may already use the new shared connection to the server of p. As long as commands are pending on
// the old one, the session must wait. Otherwise, the server could execute a new command of the session before an
// earlier one.
func (s *Session) maySwitch(p router.Place) bool {
	switch {
	case s.replies.empty():
		s.switches = s.core.Servers.Switches()
	case s.core.Servers.Server(p.Server).Switching():
		s.waits.add(forAllReplies)
		return false
	}
	return true
}

// recordWrites is called right before a command is sent to a refuge on conn. If the command can write, recordWrites records
// its keys. The owner of these keys is out, and still has their old values. Ringmain must remove the old values before the
// owner returns to service.
func (s *Session) recordWrites(conn *backend.Conn, cmd *command.Command, args [][]byte) {
	if !cmd.MayWrite() {
		return
	}
	keys := cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		s.recordWrite(args[i])
	}
	s.core.Servers.SendRecords(conn, cmd.Slow)
}

// recordWrite records a key that is about to be written in a refuge, see recordWrites.
func (s *Session) recordWrite(key []byte) {
	s.core.Servers.RecordWrite(s.core.Servers.Snapshot().Home(s.scope, key).Server, key)
}

// sendRerouted is the rest of sendWhole for a refuge.
func (s *Session) sendRerouted(p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.core.heavy.Any() || size >= hugeRequest {
		if sent, wait := s.sendHeavy(p, cmd, r, size); sent || wait {
			return sent
		}
	}
	conn := s.connTo(p)
	s.recordWrites(conn, cmd, r.Args)
	s.transmit(s, conn, cmd, r, size)
	return true
}

// connTo returns the connection on which the session sends commands to a place. Usually, this is the shared connection
// for all clients of the loop with the same protocol and database.
func (s *Session) connTo(p router.Place) *backend.Conn {
	if s.tracking != nil {
		if d := s.tracking.Conn(p); d != nil {
			return d.Conn()
		}
	}
	return s.sharedConn(p)
}

// sharedConn returns the shared connection to a place, even if the client uses CLIENT TRACKING and has a connection of
// its own.
func (s *Session) sharedConn(p router.Place) *backend.Conn {
	return s.core.Servers.Server(p.Server).Conn(s.client.Protocol, s.database(p))
}

// protocolChanged makes the client's dedicated connections use its new protocol, too, and answers its HELLO or RESET.
func (s *Session) protocolChanged(reply []byte) {
	s.tx.ProtocolChanged(s.host())
	if s.tracking == nil || !s.tracking.Redirects() {
		s.answer(reply)
		if s.tracking != nil {
			s.tracking.Restart()
		}
		return
	}
	reply = bytes.Clone(reply)
	seq := s.openSlot(0)
	s.suspend()
	s.tracking.Follow(func() { s.Reply(seq, reply, true) })
}

// databaseChanged makes the client's dedicated connections use its new database, too. Then it answers SELECT in slot seq.
func (s *Session) databaseChanged(seq uint64) {
	s.tx.DatabaseChanged(s.host())
	answer := func() { s.Reply(seq, session.ReplyOK, true) }
	if s.tracking == nil {
		answer()
		return
	}
	s.suspend()
	s.tracking.Follow(answer)
}

// sameServer executes a command whose keys must all be at one place.
func (s *Session) sameServer(cmd *command.Command, r *resp.Request, size int) (done bool) {
	var keys locate.Keys
	s.checker().Check(&keys, cmd, r.Args)
	if done = s.sendTogether(&keys, cmd, r, size); done && keys.Mixed {
		s.checker().CountKeys(&keys, cmd, r.Args)
	}
	return done
}

// sendTogether sends a command to the place of its keys, or answers with their error.
func (s *Session) sendTogether(keys *locate.Keys, cmd *command.Command, r *resp.Request, size int) (done bool) {
	place := keys.Place
	switch {
	case keys.Text != "":
		s.fail(keys.Text)
		return true
	case !keys.Found:
		place = s.anyPlace()
	case cmd.Blocks(r.Args):
	case s.core.Readers != nil:
		place = s.chooseReplica(cmd, place, keysOf(cmd, r.Args))
	}
	switch {
	case scripts.Runs(cmd.ID()) && !keys.Invalid:
		return s.callScript(place, keys, cmd, r, size)
	case !keys.Found && s.core.Servers.Snapshot().IsCluster(place.Server): // follow redirects, because the node may find keys that Ringmain has not found
		return s.sendToNode(place, s, cmd, r, size)
	case cmd.Blocks(r.Args):
		return blocking.Execute(s.host(), place, cmd, r, size)
	case cmd.MayBlockUnannounced():
		return s.sendApart(place, cmd, r, size)
	}
	return s.sendWhole(place, cmd, r, size)
}

// anyPlace returns a place of the session's default pool: the first one with a server that is not known to be down. If
// all servers are down, it returns the first place.
func (s *Session) anyPlace() router.Place {
	places := s.core.Servers.Snapshot().AllPlaces(s.scope)
	for i := range places.Count {
		p := places.Place(i)
		if s.connTo(p).Refusal() == nil {
			return p
		}
	}
	return places.Place(0)
}

// keysOf returns the number of keys of a request. It stops counting at 2, because callers only need to know whether there
// are several.
func keysOf(cmd *command.Command, args [][]byte) (n int) {
	if cmd.Policy == command.Forward {
		return 1
	}
	keys := cmd.KeyPositions(args)
	for n < 2 {
		if _, ok := keys.Next(); !ok {
			break
		}
		n++
	}
	return n
}
