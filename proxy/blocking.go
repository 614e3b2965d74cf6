package proxy

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// runBlocking sends a blocking command, such as BLPOP, on a dedicated connection. As in Redis, the client's next commands
// are only executed when this command has its reply.
func (s *Session) runBlocking(p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	switch {
	case !s.caughtUp():
		return false
	case s.eof:
		s.disconnectBlocked()
		return true
	}
	if p.HashSlot != 0 {
		if handled, done := s.readStreamEnds(p, cmd, r, size); handled {
			return done
		}
	}
	p, ask := s.askedNode(p)
	d, tracks, done := s.dedicated().Reserve(p)
	if d == nil {
		return done
	}
	request := s.rawRequest(r)
	s.rememberWrite(cmd, p)
	if p.Rerouted {
		s.recordWrites(cmd, r.Args)
	}
	s.tracking.SendCaching(d.Conn())
	s.suspend()
	s.waits.add(inBlockingCommand)
	receiver := &dedicatedRequest{s: s, conn: d, keep: tracks}
	if p.HashSlot != 0 {
		receiver.blocking = s.blockingRequest(p, cmd, r.Args, request)
	}
	if ask {
		d.Conn().Send(session.Ignore{}, 0, session.RequestAsking, false, false)
	}
	d.SendBlocking(receiver, s.openSlot(size), request, cmd.MayWrite(), blockTime(cmd, r.Args))
	return true
}

// disconnectBlocked disconnects a client without waiting for its blocking command. It is usually called because the
// client has closed its sending side. Like Redis, Ringmain then assumes that the client no longer wants a reply. So a
// BLPOP, for example, must not remove an element for this client.
func (s *Session) disconnectBlocked() {
	s.gone = true
	s.conn.CloseAfterFlush()
	s.releaseServerState()
}

// blockTime returns how long a blocking command can wait. If the command's own timeout is 0, the command can wait forever,
// and the result is backend.NoTimeout.
func blockTime(cmd *command.Command, args [][]byte) (wait time.Duration) {
	if wait = cmd.BlockTime(args); wait == 0 {
		wait = backend.NoTimeout
	}
	return wait
}
