package tracking

import (
	"ringmain/internal/backend"
	"ringmain/router"
)

// A client that watches keys and tracks keys uses one connection for both, so that the server tracks the keys that EXEC reads.

// open returns a dedicated connection to p, or nil if none is available.
func (t *State) open(p router.Place) *backend.Dedicated {
	if d := t.shareWatched(p); d != nil {
		return d
	}
	return t.s.Conns().TryOpen(p)
}

// openWithInbox is open for RESP2, see backend.Server.DedicatedWithInbox.
func (t *State) openWithInbox(p router.Place, request func(inboxID int64) []byte, to backend.Receiver) *backend.Dedicated {
	if t.shareWatched(p) != nil { // EXEC would read on a connection that has no inbox
		return nil
	}
	return t.s.Conns().TryOpenWithInbox(p, request, to)
}

// shareWatched is session.Transaction.ShareConn. It returns nil if the client has no transaction.
func (t *State) shareWatched(p router.Place) *backend.Dedicated {
	if tx := t.s.Tx(); tx != nil {
		return tx.ShareConn(p)
	}
	return nil
}

// close closes a dedicated connection.
func (t *State) close(d *backend.Dedicated) {
	if tx := t.s.Tx(); tx != nil {
		tx.Lost(d)
	}
	t.s.Conns().Return(d, false)
}

// loseWatch closes the connection with the client's watched keys, unless it also tracks keys.
func (t *State) loseWatch() {
	if tx := t.s.Tx(); tx != nil && tx.OwnConn() != nil {
		t.close(tx.OwnConn())
	}
}
