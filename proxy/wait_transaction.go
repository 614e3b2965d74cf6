package proxy

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/replication"
	"ringmain/resp"
	"ringmain/router"
)

// waits reports whether the transaction contains WAIT or WAITAOF.
func (tx *transaction) waits() bool {
	return slices.ContainsFunc(tx.queued, func(q queuedCommand) bool { return q.cmd.Policy == command.WaitReplicas })
}

// queuedWait limits the replies to WAIT and WAITAOF in a transaction. There they do not block, so no replica would have a
// mark in time. Instead, Ringmain reads the server's offsets just before MULTI. queuedWait is the backend.Receiver for them.
type queuedWait struct {
	place router.Place
	conn  *backend.Conn
	info  []byte
}

// limitWaits must be called before a transaction is sent on conn, when no other reply is pending.
func (s *Session) limitWaits(tx *transaction, conn *backend.Conn) {
	if s.writtenServers == 0 || !tx.waits() {
		return
	}
	w := &queuedWait{place: tx.place, conn: conn}
	for i := range tx.queued {
		if q := &tx.queued[i]; q.cmd.Policy == command.WaitReplicas {
			q.edit = w.edit
		}
	}
	if !replication.AnyCommandMarks(s.core.Backends[tx.place.Server].Facts.Version()) {
		conn.Send(w, 0, replication.RequestOffsets, false, false)
	}
	s.suspend() // later writes must not count
}

// Reply implements backend.Receiver.
func (w *queuedWait) Reply(_ uint64, b []byte, _ bool) { w.info = replication.AppendPiece(w.info, b) }

// Failed implements backend.Receiver.
func (w *queuedWait) Failed(uint64, *backend.Failure) { w.info = nil }

// edit is an editFunc. Its result is 0 if nothing shows that the server's number covers the client's writes.
func (w *queuedWait) edit(s *Session, reply []byte) []byte {
	_, isWait := resp.Integer(reply) // the offsets say nothing about the AOF
	offsets, known := replication.ReadOffsets(w.info)
	switch {
	case s.wroteToOthers(w.place) || s.wroteBeyond(w.conn.RunID()):
	case replication.AnyCommandMarks(s.core.Backends[w.place.Server].Facts.Version()):
		return reply
	case isWait && known:
		return replication.AtMost(reply, offsets.Reached(offsets.Primary))
	}
	return replication.AtMost(reply, 0)
}
