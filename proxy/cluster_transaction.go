package proxy

import (
	"bytes"
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/redirect"
	"ringmain/router"
)

// askedWatch describes the watched keys of a transaction whose WATCH was redirected to another node with an ASK. This
// other node already has the keys, but does not own their hash slot yet.
type askedWatch struct {
	server int32    // the index of this node
	keys   [][]byte // the watched keys
}

// resendWatch is called when the first WATCH of a transaction was redirected. It sends the WATCH to the node that the
// redirect names, or returns false if this is not possible.
func (r *dedicatedRequest) resendWatch(seq uint64, to *backend.Redirect) bool {
	s, tx := r.s, r.s.tx
	if r.watch == nil || to.Kind == backend.Later || tx == nil || tx.dedicated != r.conn {
		return false
	}
	redirect.Learn(&s.core.Servers, tx.place.Server, to)
	snapshot, at := s.core.Servers.Snapshot(), tx.place
	if at.Server = snapshot.NodeAt(tx.place.Server, to.Address); at.Server < 0 || s.sharedConn(at).Refusal() != nil {
		return false
	}
	d, tracks := s.connToWatch(at)
	if d == nil {
		return false
	}
	if !tx.tracks {
		s.returnConn(r.conn, true)
	}
	tx.dedicated, tx.tracks = d, tracks
	if to.Kind == backend.Ask {
		tx.asked = &askedWatch{at.Server, argumentsOf(nil, r.watch)[1:]}
		d.Conn().Send(ignoreReply{}, 0, requestAsking, false, false)
	} else {
		tx.setPlace(at, snapshot)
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

// at returns the place that executes the transaction. This is tx.place, unless an ASK redirect sent the WATCH to
// another node.
func (tx *transaction) at() router.Place {
	p := tx.place
	if tx.asked != nil {
		p.Server = tx.asked.server
	}
	return p
}

// mayMissKey reports whether the node that would execute the transaction possibly still lacks a key. This can only
// happen after an ASK redirect, while keys are moving to this node. If the transaction has several keys, the node
// itself checks that it has all of them. If it has a single key, the node does not check this, and would execute the
// transaction as if the key did not exist. But if the single key is watched, it has certainly arrived, because its old
// node has redirected the WATCH.
func (tx *transaction) mayMissKey() bool {
	if tx.asked == nil || tx.place.Server == tx.asked.server { // no ASK, or the node now owns the hash slot and has all keys
		return false
	}
	var first []byte
	several := false
	tx.eachServerCommand(func(cmd *command.Command, args [][]byte) {
		keys := cmd.KeyPositions(args)
		for i, ok := keys.Next(); ok; i, ok = keys.Next() {
			if first == nil {
				first = slices.Clone(args[i])
			}
			several = several || !bytes.Equal(first, args[i])
		}
	})
	return first != nil && !several && !slices.ContainsFunc(tx.asked.keys, func(key []byte) bool { return bytes.Equal(key, first) })
}
