package near

import (
	"math"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/resp"
	"ringmain/router"
)

// Loop is the part of the cache that belongs to one event loop. Only this event loop may use it.
type Loop struct {
	*Cache
	loop  ioloop.Loop
	reads map[uint64]*Read // the pending reads, by the hash of the Redis key
	stats metric.Near
	// trackers has the tracking connections that this loop has opened, see Open.
	trackers []*tracker
}

// Join returns the Loop for an event loop.
func (c *Cache) Join(loop ioloop.Loop) *Loop {
	return &Loop{Cache: c, loop: loop, reads: map[uint64]*Read{}}
}

// now returns the current time by Cache.clock. It reads the clock again, because the time of the iteration is too old if the
// process was paused since the iteration began. Clients could then get a value that is no longer valid.
func (l *Loop) now() int64 { return int64(l.loop.Since(l.began)) }

// Stats returns the counters of this loop.
func (l *Loop) Stats() metric.Near { return l.stats }

// Get returns the cached reply to GET, or nil. The caller must not change the reply. Only call Get, Pending and Read if
// Caches returns true for the key.
func (l *Loop) Get(server int32, key []byte, protocol int) []byte {
	e := l.get(server, hashOf(key), key, l.now())
	if e == nil {
		return nil
	}
	l.stats.Hits++
	if e.reply == nil {
		return nullReply[protocol]
	}
	return e.reply
}

// nullReply has the reply to GET for a key that does not exist. The index is the version of the protocol.
var nullReply = [...][]byte{2: resp.AppendNull(nil, 2), 3: resp.AppendNull(nil, 3)}

// Read is a GET that Ringmain sends to a server. While its reply is pending, other clients of the loop that read the
// same key wait for this reply, too. Before the GET, Ringmain sends a PTTL for the key. Read implements
// backend.Receiver for the replies to both requests: the reply to PTTL has the number 0, and the reply to GET has the
// number 1.
type Read struct {
	l        *Loop
	entry    Entry
	hash     uint64
	protocol int
	conn     *backend.Conn // the shared connection on which the GET was sent
	caches   bool          // the reply will be cached if the key has not changed, see the method current
	sent     int64         // when the requests were sent, by Cache.clock
	maxAge   int64         // how long after that the reply may be used, in nanoseconds
	ttl      []byte
	waiting  []client
}

// client is a client that waits for the reply.
type client struct {
	session Session
	to      backend.Receiver // see Session.OpenGet
	seq     uint64
	since   int64 // when the client began to wait, by Cache.clock
}

// Pending returns the pending read of this key, if a client that sends its GET now can get the same reply. Otherwise,
// it returns nil. conn is the shared connection for the client's next commands. If the read was sent on another
// connection, the server could execute the client's next command before this read. The client's GET would then return a
// value that the client has only written afterwards.
func (l *Loop) Pending(conn *backend.Conn, key []byte) *Read {
	r := l.reads[hashOf(key)]
	if r == nil || r.conn != conn || !r.current() || r.entry.key != string(key) || l.now()-r.sent > maxShared {
		return nil
	}
	return r
}

// While a read is pending, another client can ask for the same key. This client only waits for the reply to the pending
// read if the read was sent less than maxShared nanoseconds ago. If a reply takes longer, the connection may be stuck.
const maxShared = 50e6

// hasLatest reports whether the session's latest command is the GET that began to wait last.
func (r *Read) hasLatest(s Session) bool {
	last := &r.waiting[len(r.waiting)-1]
	return last.session == s && last.seq == s.NextSlot()-1
}

// add makes a session's GET of size bytes wait for the reply.
func (r *Read) add(s Session, p router.Place, key []byte, size int) {
	to, seq := s.OpenGet(p, key, size)
	r.waiting = append(r.waiting, client{s, to, seq, r.l.now()})
}

// Read prepares to read a key from its place. It returns nil if the reply cannot be cached now.
func (l *Loop) Read(p router.Place, key []byte, protocol int) *Read {
	hash, s := hashOf(key), l.servers[p.Server]
	keys, unchanged := l.guardOf(hash).read()
	tracked, isTracked := s.read()
	if !unchanged || !isTracked || l.now() > s.validUntil.Load() {
		return nil
	}
	return &Read{l: l, hash: hash, protocol: protocol, maxAge: s.lifetime(p), entry: Entry{key: string(key), server: p.Server, keys: keys, tracked: tracked}}
}

// send sends the GET for which a client waits. The reply will be cached if the key has not changed by the time it arrives.
func (r *Read) send(conn *backend.Conn) {
	r.l.reads[r.hash] = r
	r.sent, r.conn, r.caches = r.waiting[0].since, conn, true
	conn.Send(r, 0, resp.AppendCommand(nil, "PTTL", r.entry.key), false, false)
	conn.Send(r, 1, resp.AppendCommand(nil, "GET", r.entry.key), false, false)
}

// current reports whether the key has not changed since the read began.
func (r *Read) current() bool {
	return r.l.guardOf(r.hash).holds(r.entry.keys) && r.l.servers[r.entry.server].holds(r.entry.tracked)
}

// Reply implements backend.Receiver.
func (r *Read) Reply(number uint64, b []byte, last bool) {
	if number == 0 {
		r.ttl = append(r.ttl, b[:min(len(b), maxTTLReply)]...)
		return
	}
	r.leave()
	if r.caches {
		r.keep(b, last)
	}
	expires := int64(math.MaxInt64)
	if ttl, ok := r.lifetime(); ok && ttl >= 0 {
		expires = r.sent + ttl
	}
	for i, c := range r.waiting {
		switch {
		case i == 0 || c.since < expires:
			c.to.Reply(c.seq, b, last)
		case last: // the key may have expired before this client sent its GET, so the client gets null
			c.to.Reply(c.seq, nullReply[r.protocol], true)
		}
	}
}

// lifetime returns the TTL of the key in nanoseconds, noTTL if the key does not expire, or missing if it does not exist. ok
// is false if the server has not returned the TTL.
func (r *Read) lifetime() (ttl int64, ok bool) {
	ttl, ok = resp.Integer(r.ttl)
	if ttl >= 0 { // in milliseconds
		ttl = min(ttl, longest) * 1e6
	}
	return ttl, ok
}

const (
	// noTTL and missing are replies to PTTL: the key does not expire, or it does not exist.
	noTTL, missing = -1, -2
	// longest is the maximum TTL in milliseconds. With this maximum, the TTL does not overflow when it is converted to
	// nanoseconds.
	longest = 1e12
)

// maxTTLReply is how many bytes of the reply to PTTL are stored. No integer is longer. If the reply is an error, its text is
// not needed.
const maxTTLReply = 32

// Failed implements backend.Receiver. After a redirect, each client repeats its GET without the cache.
func (r *Read) Failed(number uint64, f *backend.Failure) {
	if number == 0 {
		return // there is no TTL, so the value will not be cached
	}
	r.leave()
	for _, c := range r.waiting {
		c.to.Failed(c.seq, f)
	}
}

// leave is called when the reply begins to arrive, or when the read has failed. From then on, no more clients can wait
// for this read.
func (r *Read) leave() {
	if r.l.reads[r.hash] == r {
		delete(r.l.reads, r.hash)
	}
}

// keep adds a piece of the reply to the entry. After the last piece, it stores the entry in the cache, unless the key
// has changed or the reply must not be cached.
func (r *Read) keep(b []byte, last bool) {
	e := &r.entry
	if len(e.reply)+len(b) > MaxValue {
		r.caches, e.reply = false, nil
		return
	}
	if e.reply = append(e.reply, b...); !last {
		return
	}
	ttl, ok := r.lifetime()
	lifetime := r.maxAge
	switch {
	case !ok || resp.IsError(e.reply):
		return
	case resp.IsNull(e.reply):
		e.reply = nil
	case ttl == missing: // do not cache the value, because its TTL is not known: the key was created between the PTTL and the GET
		return
	case ttl != noTTL:
		lifetime = min(lifetime, ttl)
	}
	if e.expires = r.sent + lifetime; r.current() {
		cached := *e // a copy, because a pointer to e would keep the whole Read in memory
		r.l.servers[e.server].pool.Store.Set(r.hash, &cached)
	}
}
