package wait

import (
	"ringmain/internal/backend"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Queued limits the replies to WAIT and WAITAOF in a transaction. There they do not block, so no replica would have a
// mark in time. Instead, Ringmain reads the server's offsets just before MULTI. Queued is the backend.Receiver for them.
type Queued struct {
	s      *session.Session
	writes *session.Writes
	place  router.Place
	conn   *backend.Conn
	info   []byte
}

// NewQueued must be called before the transaction is sent to place on conn, when no other reply is pending.
func NewQueued(s *session.Session, writes *session.Writes, place router.Place, conn *backend.Conn) *Queued {
	w := &Queued{s: s, writes: writes, place: place, conn: conn}
	if !anyCommandMarks(s.Options(place.Server).Facts.Version()) {
		conn.Send(w, 0, requestOffsets, false, false)
	}
	return w
}

// Reply implements backend.Receiver.
func (w *Queued) Reply(_ uint64, b []byte, _ bool) { w.info = appendPiece(w.info, b) }

// Failed implements backend.Receiver.
func (w *Queued) Failed(uint64, *backend.Failure) { w.info = nil }

// Edit changes the reply to a queued WAIT or WAITAOF. Its result is 0 if nothing shows that the server's number covers the client's writes.
func (w *Queued) Edit(reply []byte) []byte {
	_, isWait := resp.Integer(reply) // the offsets say nothing about the AOF
	offsets, known := readOffsets(w.info)
	switch {
	case w.writes.ToOthers(w.place) || w.writes.Beyond(sources(w.s, w.place.Server, w.conn.RunID())...):
	case anyCommandMarks(w.s.Options(w.place.Server).Facts.Version()):
		return reply
	case isWait && known:
		return atMost(reply, offsets.Reached(offsets.Primary))
	}
	return atMost(reply, 0)
}
