package near

import (
	"ringmain/internal/backend"
	"ringmain/router"
)

// Session is what a GET needs from a client's session. The methods without a comment are those of package session.
type Session interface {
	backend.Receiver
	OpenSlot(size int) (seq uint64)
	Admits(p router.Place, size int) bool
	SharedConn(p router.Place) *backend.Conn
	// NextSlot returns the number that the next reply slot will get.
	NextSlot() uint64
	// Awaits reports whether the client has a pending command that can use this key.
	Awaits(key []byte) bool
	// AnswerCached answers a request of size bytes with a reply from the cache.
	AnswerCached(reply []byte, size int)
	// HeavyGet reports whether a GET of this key was heavy lately.
	HeavyGet(key []byte) bool
}

// Execute executes a GET of a key for which Caches is true. If the cache has the value, Execute answers from the cache. If another
// client's GET for the same key is pending, both clients get the reply to that GET. Otherwise, Execute reads the value
// from the server and stores it in the cache. If waits is set, the GET must be tried again later. If both results are
// false, the GET must be executed like any other command.
func (l *Loop) Execute(s Session, p router.Place, key []byte, protocol, size int) (handled, waits bool) {
	behind := s.Awaits(key) // an earlier command of the client on this key is perhaps pending, and must be executed before this GET
	if !behind {
		if reply := l.Get(p.Server, key, protocol); reply != nil {
			s.AnswerCached(reply, size)
			return true, false
		}
	}
	// If behind is set, the pending GET may have been sent before the client's earlier command. Then its reply can only be
	// used if the client's latest command is a GET that waits for the same reply.
	conn := s.SharedConn(p)
	if read := l.Pending(conn, key); read != nil && (!behind || read.Last(s, s.NextSlot()-1)) {
		read.Add(s, s.OpenSlot(size))
		return true, false
	}
	if behind || conn.Refusal() != nil || s.HeavyGet(key) {
		return false, false
	}
	read := l.Read(p.Server, key, protocol)
	if read != nil && !s.Admits(p, size) {
		return false, true
	}
	if read != nil {
		read.Send(conn, s, s.OpenSlot(size))
	}
	return read != nil, false
}
