package pubsub

import (
	"bytes"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/resp"
	"ringmain/router"
)

// A key and its copy are twins. Each server announces the expiry of its twin when it happens to notice it, which can be minutes
// apart, and on different sides of the switch. So the owner alone can announce a key twice, or never. expiries remembers an
// announcement until the other twin has had its turn, and makes that server look at the key.

// expiries has the expiries whose second announcement may still come.
type expiries struct {
	pool      *pool
	byMessage map[string]*expiry
	queue     []*expiry // those that wait for review, the oldest first
	bytes     int
	timer     ioloop.Timer
}

// expiry is the announcement of one twin, for one topic. It implements backend.Receiver for the look at the other twin.
type expiry struct {
	all      *expiries
	message  string
	key      []byte
	database int
	fields   bool        // fields of the key have expired
	from     *subscriber // where the announcement has come from
	passed   bool        // the clients have got it
	// due is the earliest time for the next look, and since the time of the announcement, on the loop's clock.
	due, since time.Duration
	twin       *subscriber // whose server has the other twin, or nil if that is not known yet
}

const (
	// expiryShare is the part of limits.memory that a loop may use, and expiryCost what an expiry takes besides its texts, in bytes.
	expiryShare, expiryCost = 16, 200
	reviewInterval          = 10 * time.Millisecond
	// A copy expires up to twinLag before its key. If the key has longer to live, the copy was out of date.
	twinLag = 250 * time.Millisecond
	// fieldLag is how long a server can take to notice that a field has expired. No command makes it look at all fields.
	fieldLag = 300 * time.Millisecond
	// maxLook limits the attempts to ask a server.
	maxLook = 10 * time.Second
)

func (n *notification) isExpiry() bool {
	return string(n.event) == "expired" || string(n.event) == "hexpired"
}

// announces reports whether clients get the announcement of an expiry. raw is the whole message. own is set if its server owns the key.
func (x *expiries) announces(s *subscriber, n *notification, raw []byte, own bool) bool {
	e := x.byMessage[string(raw)]
	switch {
	case e == nil:
		if !own || x.pool.isSwitching() {
			x.add(s, n, raw, own)
		}
		return own
	case e.from == s: // the key was written again, and has expired again
		e.passed = e.passed || own
		return own
	case e.passed:
		x.forget(e)
		return false
	}
	if !own && s != e.twin {
		return false
	}
	x.forget(e)
	if !own || x.pool.isSwitching() { // the first twin may have been an earlier copy, and the present one is yet to expire
		x.add(s, n, raw, true)
	}
	return true
}

func (e *expiry) cost() int { return len(e.message) + len(e.key) + expiryCost }

func (x *expiries) add(s *subscriber, n *notification, raw []byte, passed bool) {
	l := x.pool.l
	e := &expiry{all: x, message: string(raw), key: bytes.Clone(n.key), database: n.database, from: s, passed: passed}
	e.since = l.core.Events.Elapsed()
	if !passed {
		e.twin = x.pool.subscriberOf(s.owners(), n.key)
	}
	if string(n.event) == "hexpired" {
		e.fields = true
		e.due = e.since + fieldLag
	}
	if x.bytes+e.cost() > l.core.Memory.Limit()/expiryShare {
		x.pool.disconnect(tooManyExpiries, getsNotifications)
		return
	}
	if x.byMessage == nil {
		x.byMessage = map[string]*expiry{}
	}
	x.byMessage[e.message] = e
	x.bytes += e.cost()
	x.reviewLater(e)
}

func (x *expiries) has(e *expiry) bool { return x.byMessage[e.message] == e }

func (x *expiries) forget(e *expiry) {
	if x.has(e) {
		delete(x.byMessage, e.message)
		x.bytes -= e.cost()
	}
}

func (x *expiries) reviewLater(e *expiry) {
	x.queue = append(x.queue, e)
	if x.timer == nil {
		x.timer = x.pool.l.core.Events.After(reviewInterval, func() {
			x.timer = nil
			x.review()
		})
	}
}

// review looks at the twins of the waiting expiries, or forgets those that have none.
func (x *expiries) review() {
	p := x.pool
	queue := x.queue
	x.queue = nil
	if len(queue) == 0 || p.ended {
		return
	}
	switching := p.isSwitching()
	for _, e := range queue {
		switch {
		case !x.has(e):
		case p.parked || p.l.core.Events.Elapsed() < e.due || switching && (e.passed || e.fields):
			x.reviewLater(e)
		default:
			e.look()
		}
	}
}

// look reads the other twin, which makes its server announce it if it has expired.
func (e *expiry) look() {
	p := e.all.pool
	if e.twin == nil {
		e.twin = p.subscriberOf(p.snapshot, e.key)
	}
	if e.fields || e.twin == e.from || !slices.Contains(p.subscribers, e.twin) || p.l.core.Events.Elapsed()-e.since > maxLook {
		e.all.forget(e)
		return
	}
	request := resp.AppendCommand(nil, []byte("PTTL"), e.key)
	p.l.core.Servers.Server(e.twin.index).Conn(2, e.database).Send(e, 0, request, false, false)
}

// subscriberOf returns the subscriber of a key's owner, or nil.
func (p *pool) subscriberOf(snapshot *router.Snapshot, key []byte) *subscriber {
	owner := p.ownerIn(snapshot, key).Server
	for _, s := range p.subscribers {
		if s.index == owner {
			return s
		}
	}
	return nil
}

// Reply implements backend.Receiver.
func (e *expiry) Reply(_ uint64, b []byte, last bool) {
	if !last {
		return
	}
	x := e.all
	if ttl, ok := resp.Integer(b); ok && !e.passed && ttl >= 0 && ttl <= twinLag.Milliseconds() {
		e.due = x.pool.l.core.Events.Elapsed() + time.Duration(ttl)*time.Millisecond
		x.reviewLater(e)
		return
	}
	e.twin.barrier(func(bool) { x.forget(e) })
}

// Failed implements backend.Receiver.
func (e *expiry) Failed(uint64, *backend.Failure) {
	e.due = e.all.pool.l.core.Events.Elapsed() + subscriptionRetry
	e.all.reviewLater(e)
}
