package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/multi"
	"ringmain/proxy/redirect"
	"ringmain/proxy/session"
	"ringmain/router"
)

// resendWatch is called when the first WATCH of a transaction was redirected. It sends the WATCH to the node that the
// redirect names, or returns false if this is not possible.
func (r *dedicatedRequest) resendWatch(seq uint64, to *backend.Redirect) bool {
	s, tx := r.s, r.s.tx
	if r.watch == nil || to.Kind == backend.Later || tx == nil || tx.Dedicated != r.conn {
		return false
	}
	redirect.Learn(&s.core.Servers, tx.Place.Server, to)
	snapshot, at := s.core.Servers.Snapshot(), tx.Place
	if at.Server = snapshot.NodeAt(tx.Place.Server, to.Address); at.Server < 0 || s.sharedConn(at).Refusal() != nil {
		return false
	}
	d, tracks := s.connToWatch(at)
	if d == nil {
		return false
	}
	if !tx.Tracks {
		s.returnConn(r.conn, true)
	}
	tx.Dedicated, tx.Tracks = d, tracks
	if to.Kind == backend.Ask {
		tx.Asked = &multi.AskedWatch{Server: at.Server, Keys: command.ArgumentsOf(nil, r.watch)[1:]}
		d.Conn().Send(session.Ignore{}, 0, session.RequestAsking, false, false)
	} else {
		tx.SetPlace(at, snapshot)
	}
	d.Conn().Send(&dedicatedRequest{s: s, conn: d, keep: true}, seq, r.watch, false, false)
	return true
}

// connToWatch returns a dedicated connection to p, on which the session can send a WATCH. If no connection is available
// now, d is nil. tracks is set if the session also uses this connection for CLIENT TRACKING.
func (s *Session) connToWatch(p router.Place) (d *backend.Dedicated, tracks bool) {
	if d = s.tracking.Conn(p); d != nil {
		return d, true
	}
	return s.newDedicated(p), false
}
