package near

import (
	"ringmain/internal/backend"
	"ringmain/router"
)

// Session is what a GET needs from a client's session. The methods without a comment are those of session.Session.
type Session interface {
	Admits(p router.Place, size int) bool
	SharedConn(p router.Place) *backend.Conn
	// InOrder reports whether a command can be sent to a node of a Redis Cluster without overtaking a redirected one.
	// Otherwise, the session waits.
	InOrder(p router.Place) bool
	// OpenGet opens the reply slot for a GET of size bytes that goes to p. The Receiver follows redirects.
	OpenGet(p router.Place, key []byte, size int) (to backend.Receiver, seq uint64)
	// RecordGet is called right before the GET of a key is sent to a refuge on conn.
	RecordGet(conn *backend.Conn, key []byte)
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
	if p.HashSlot != 0 && !s.InOrder(p) {
		return false, true
	}
	// If behind is set, the pending GET may have been sent before the client's earlier command. Then its reply can only be
	// used if the client's latest command is a GET that waits for the same reply.
	conn := s.SharedConn(p)
	if read := l.Pending(conn, key); read != nil && (!behind || read.hasLatest(s)) {
		l.stats.Shared++
		read.add(s, p, key, size)
		return true, false
	}
	if behind || conn.Refusal() != nil || s.HeavyGet(key) {
		return false, false
	}
	read := l.Read(p, key, protocol)
	if read == nil {
		return false, false
	}
	if !s.Admits(p, size) {
		return false, true
	}
	l.stats.Misses++
	read.add(s, p, key, size)
	if p.Rerouted { // this covers later hits, too, because each new view empties the cache
		s.RecordGet(conn, key)
	}
	read.send(conn)
	return true, false
}
