package multi

import (
	"slices"
	"strconv"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/cluster"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

var requestUnwatch = resp.AppendCommand(nil, "UNWATCH")

// watchKeys executes WATCH on a dedicated connection.
func watchKeys(s Client, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.Transaction().Queueing() {
		s.Fail("ERR WATCH inside MULTI is not allowed")
		return true
	}
	if s.Quorum().Configured() && watchQuorumKeys(s, cmd, r.Args) {
		return true
	}
	var keys locate.Keys
	s.Checker().Check(&keys, cmd, r.Args)
	if keys.Text == "" && s.Transaction() != nil {
		s.Transaction().updatePlace(s)
		if keys.Text = s.Transaction().crossSlot(s, keys.Place); s.Checker().RefusesInTransaction(s.Transaction().Tags(), &keys) {
			keys.Text = scripts.ErrMixedKeys
		}
	}
	if scripts.IsCrossSlot(&keys) {
		s.NoteRefused(misfit.Apart, cmd, keys.First)
	}
	if keys.Text != "" {
		s.Fail(keys.Text)
	} else if !watchAt(s, keys.Place, cmd, r, size) {
		return false
	}
	s.Checker().AddToTransaction(s.Transaction().Tags(), &keys, cmd, r.Args)
	return true
}

// watchAt sends a WATCH whose keys are at the given place.
func watchAt(s Client, place router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if !s.CaughtUp() { // the client's earlier commands may be pending on other connections
		return false
	}
	if waitsForSwitch(s, place) {
		return false
	}
	if s.Transaction() == nil {
		s.SetTx(&Transaction{})
	}
	tx := s.Transaction()
	// If an ASK redirect sent the first WATCH to another node, it is possible that this node does not have the keys of
	// the current WATCH yet. In this case, the node would not notice when these keys change.
	if tx.Asked != nil && tx.Dedicated != nil {
		tx.loseWatched(s)
		tx.Asked = nil
	}
	to := &watchRequest{s: s, tx: tx}
	if tx.Dedicated == nil {
		if place.HashSlot != 0 {
			to.text = slices.Clone(s.RawRequest(r))
		}
		if done := connectForWatch(s, place); tx.Dedicated == nil && !done {
			return false
		}
	}
	tx.watched.add(s, r.Args[1:])
	if tx.Dedicated == nil || s.Gone() { // the copies can exceed limits.memory
		return true
	}
	tx.setPlace(place, s.Servers().Snapshot())
	s.Suspend()
	to.conn = tx.Dedicated
	to.conn.SetWatcher(to)
	raw := s.RawRequest(r)
	s.SendCaching(to.conn.Conn())
	to.conn.Conn().Send(to, s.OpenSlot(size), raw, cmd.MayWrite(), cmd.Slow)
	return true
}

// waitsForSwitch holds a WATCH back if a planned change could end it. It reports whether it has done so.
func waitsForSwitch(s Client, place router.Place) bool {
	set, tx := s.Servers(), s.Transaction()
	switch server := set.Server(place.Server); {
	case server.Held():
		s.WaitFor(server)
	case tx != nil && tx.Dedicated != nil: // the change waits for this transaction
		return false
	case set.HoldsWatches(place.Server):
		s.WaitForMove(place.Server)
	case s.Tracker() != nil && set.Relisting(place.Server) != nil: // its connection ends even if the keys stay
		s.WaitFor(set.Relisting(place.Server))
	default:
		return false
	}
	return true
}

// connectForWatch sets tx.Dedicated, the connection on which a server watches keys. If no connection is available,
// tx.Dedicated stays nil. In this case, done is true if WATCH has been answered with an error, and false if WATCH has
// to wait.
func connectForWatch(s Client, place router.Place) (done bool) {
	tx := s.Transaction()
	d, tracks, done := s.Conns().Reserve(place)
	switch {
	case d != nil:
		tx.Dedicated, tx.Tracks = d, tracks
	case done:
		tx.WatchLost = true // the keys are not watched, so EXEC must not execute anything
	}
	return done
}

// watchRequest receives the reply to WATCH, and passes it on to the session.
type watchRequest struct {
	s    Client
	tx   *Transaction
	conn *backend.Dedicated
	text []byte // the first WATCH of a transaction in a Redis Cluster, which is sent again after a redirect; otherwise nil
}

// Reply implements backend.Receiver.
func (r *watchRequest) Reply(seq uint64, b []byte, last bool) {
	if last && r.conn.Stale() {
		r.s.Conns().Drop(r.conn)
	}
	r.s.Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (r *watchRequest) Failed(seq uint64, f *backend.Failure) {
	switch s := r.s; {
	case f.Redirect == nil && !r.tx.onlyLosesWatch(s, f) || s.Gone():
		s.Conns().Drop(r.conn)
		s.Failed(seq, f)
	case f.Redirect == nil || !r.resend(seq, f.Redirect): // the client hears of the lost watch from EXEC
		s.Conns().Drop(r.conn)
		s.Reply(seq, session.ReplyOK, true)
	}
}

// resend is called when the first WATCH of a transaction was redirected. It sends the WATCH to the node that the
// redirect names, or returns false if this is not possible.
func (r *watchRequest) resend(seq uint64, to *backend.Redirect) bool {
	s, tx := r.s, r.s.Transaction()
	if r.text == nil || to.Kind == backend.Later || tx == nil || tx.Dedicated != r.conn {
		return false
	}
	cluster.Learn(s.Servers(), tx.Place.Server, to)
	snapshot, at := s.Servers().Snapshot(), tx.Place
	if at.Server = snapshot.NodeAt(tx.Place.Server, to.Address); at.Server < 0 || s.SharedConn(at).Refusal() != nil {
		return false
	}
	d, tracks := s.Conns().TryReserve(at)
	if d == nil {
		return false
	}
	tx.leaveWatch()
	if !tx.Tracks {
		s.Conns().Return(r.conn, true)
	}
	tx.Dedicated, tx.Tracks = d, tracks
	if to.Kind == backend.Ask {
		tx.Asked = &askedWatch{Server: at.Server, Keys: command.ArgumentsOf(nil, r.text)[1:]}
		d.Conn().Send(session.Ignore{}, 0, session.RequestAsking, false, false)
	} else {
		tx.setPlace(at, snapshot)
	}
	again := &watchRequest{s: s, tx: tx, conn: d}
	d.SetWatcher(again)
	d.Conn().Send(again, seq, r.text, false, false)
	return true
}

// WatchesOn reports whether a server watches keys for the transaction on conn.
func (tx *Transaction) WatchesOn(conn *backend.Conn) bool {
	return tx.Dedicated != nil && tx.Dedicated.Conn() == conn
}

// OwnConn implements session.Transaction.
func (tx *Transaction) OwnConn() *backend.Dedicated {
	if tx.Tracks {
		return nil
	}
	return tx.Dedicated
}

// ShareConn returns the connection on which keys are watched at p, or nil. From now on, the session also uses it for
// CLIENT TRACKING, so that the server tracks the keys that EXEC reads.
func (tx *Transaction) ShareConn(p router.Place) *backend.Dedicated {
	if tx.Dedicated == nil || tx.At() != p {
		return nil
	}
	tx.Tracks = true
	return tx.Dedicated
}

// Lost is called when the session no longer has a connection. If keys were watched on it, EXEC will get lostReply.
func (tx *Transaction) Lost(d *backend.Dedicated) {
	if tx.Dedicated == d {
		tx.Dedicated, tx.WatchLost = nil, true
	}
}

// ProtocolChanged is called after HELLO. tx may be nil.
func (tx *Transaction) ProtocolChanged(s Client) {
	tx.updateWatchConn(s, resp.AppendCommand(nil, "HELLO", strconv.Itoa(s.Client().Protocol)))
}

// DatabaseChanged is called after SELECT. tx may be nil.
func (tx *Transaction) DatabaseChanged(s Client) {
	if tx != nil && tx.Dedicated != nil && tx.Place.Rerouted {
		tx.loseWatched(s) // SELECT would make this connection leave the refuge, where the watched keys are
	}
	tx.updateWatchConn(s, resp.AppendCommand(nil, "SELECT", strconv.Itoa(s.Client().Database)))
}

// If the client has watched keys, updateWatchConn sends a request, such as SELECT, on the connection on which the
// server watches them. After the transaction, this connection is closed, because other sessions cannot use it any more.
// If the client also uses the connection for CLIENT TRACKING, updateWatchConn sends nothing, because tracking.State
// changes or replaces the connection.
func (tx *Transaction) updateWatchConn(s Client, request []byte) {
	if tx != nil && tx.Dedicated != nil && !tx.Tracks {
		tx.ConnChanged = true
		s.Conns().Setup(tx.Dedicated, request, false)
	}
}
