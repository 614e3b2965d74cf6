package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/blocking"
	"ringmain/proxy/multi"
	"ringmain/proxy/wait"
	"ringmain/proxy/wholepool"
	"ringmain/resp"
	"ringmain/router"
)

// waitForReplicas executes WAIT and WAITAOF. It asks each server to which the client has written, or all servers if the
// client has written nothing.
func (s *Session) waitForReplicas(cmd *command.Command, r *resp.Request, size int) (done bool) {
	switch {
	case !s.caughtUp():
		return false
	case s.eof:
		s.disconnectBlocked()
		return true
	}
	used := s.core.Servers.Snapshot().UsedPlaces(s.scope, true)
	places := s.writtenPlaces()
	if len(places) == 0 {
		for i := range used.Count {
			places = append(places, used.Place(i))
		}
	}
	if len(places) == 0 {
		wholepool.FailNoServers(s.host(), used)
		return true
	}
	dedicated, done := s.dedicated().OpenAll(places)
	if dedicated == nil {
		return done
	}
	w := wait.New(s.host(), &s.written, cmd, r.Args, blocking.Time(cmd, r.Args))
	s.currentEdit = func(_ *Session, reply []byte) []byte { return w.Conclude(reply) }
	m := wholepool.NewParts(s.host(), s.openSlot(size), cmd, used, len(places), func(part int) router.Place { return places[part] })
	s.suspend()
	s.waits.add(inBlockingCommand)
	w.Send(m.Merge, places, dedicated)
	return true
}

// rememberWrite is called when a command is sent to p. Published messages do not count as writes.
func (s *Session) rememberWrite(cmd *command.Command, p router.Place) {
	if !s.written.Recorded(p.Server) && cmd.Replicated() && cmd.Policy != command.Publish {
		s.recordServer(p)
	}
}

// recordServer notes that a write is sent to p.
func (s *Session) recordServer(p router.Place) {
	s.written.Record(p.Server, s.sharedConn(p), s.core.Backends[p.Server].Facts)
}

// writtenPlaces is wait.Writes.Places for the current snapshot.
func (s *Session) writtenPlaces() []router.Place {
	return s.written.Places(s.core.Servers.Snapshot(), s.scope)
}

// limitWaits must be called before a transaction is sent on conn, when no other reply is pending.
func (s *Session) limitWaits(tx *multi.Transaction, conn *backend.Conn) {
	if !s.written.Any() || !tx.Waits() {
		return
	}
	w := wait.NewQueued(s.host(), &s.written, tx.Place, conn)
	for i := range tx.Queued {
		if q := &tx.Queued[i]; q.Cmd.Policy == command.WaitReplicas {
			q.Edit = w.Edit
		}
	}
	s.suspend() // later writes must not count
}
