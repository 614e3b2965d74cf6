package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/multi"
	"ringmain/proxy/redirect"
	"ringmain/proxy/session"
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
	d, tracks := s.dedicated().TryReserve(at)
	if d == nil {
		return false
	}
	if !tx.Tracks {
		s.conns.Return(r.conn, true)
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
