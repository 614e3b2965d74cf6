package session

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/servererr"
	"ringmain/proxy/locate"
	"ringmain/resp"
	"ringmain/router"
)

// If a write to a cache is dropped, or ends without a server's reply, its keys may keep the values that it was to replace. The loop then
// *owes* the cache a request about them, which it repeats until their place answers. See "Failed writes" in proxy/DESIGN.md.

const (
	// debtOverhead is roughly how many bytes a debt takes besides its key.
	debtOverhead = 256
	// maxPayments is how many requests for forgetBatch keys are pending on a server at a time.
	maxPayments = 16
	// paymentInterval is the time between two looks for places that have become usable.
	paymentInterval = 10 * time.Millisecond
)

// debt is a key that a cache must forget.
type debt struct {
	keyID
	scope router.Scope
	// deletes is set after a plain write, whose key gets UNLINK. Other keys are only forgotten after a reroute. In a refuge, they get EXISTS,
	// which records them, so that their home deletes them when it returns. Elsewhere, deletes is set then.
	deletes bool
}

// debtGroup has the debts that one request can name.
type debtGroup struct {
	pool     string
	place    router.Place
	database int
	deletes  bool
	list     []debt
}

// awaitsReroute reports whether the keys must only be forgotten if a stall ends in a reroute.
func (g *debtGroup) awaitsReroute() bool { return !g.deletes && !g.place.Rerouted }

// debts are those of one loop.
type debts struct {
	groups   []*debtGroup     // of the debts that are in no payment
	snapshot *router.Snapshot // has found their places
	grouped  map[debt]struct{}
	payments map[int32]int // pending, by server
	bytes    int
	timer    ioloop.Timer // calls pay

	excess
}

// owe makes the caches among the client's pools forget keys.
func (s *Session) owe(database int, keys []writtenKey) {
	l, all := s.Loop, &s.Loop.debts
	for _, key := range keys {
		id, ok := l.cacheKey(s.scope, database, key.name)
		d := debt{id, s.scope, key.isPlain}
		if _, has := all.grouped[d]; has || !ok {
			continue
		}
		l.countDebt(d, 1)
		if l.Near != nil {
			l.Near.Changed([]byte(d.name))
		}
		l.group(d)
		l.payAfter(0)
	}
	l.limitDebts()
}

// countDebt is called with 1 for a new debt, and with -1 when it has ended.
func (l *Loop) countDebt(d debt, n int32) {
	l.debts.bytes += int(n) * (len(d.name) + debtOverhead)
	if d.deletes {
		l.Peers.unsettled.add(d.keyID, reasons{debts: n})
	}
}

// group adds a counted debt to the group of its present place. It ends the debt if it is there already, or its key has left the cache.
func (l *Loop) group(d debt) {
	all, snapshot := &l.debts, l.Servers.Snapshot()
	p := locate.Finder{Snapshot: snapshot, Scope: d.scope, Database: d.database}.Place([]byte(d.name))
	if !d.deletes && !p.Rerouted {
		pool, _ := snapshot.ScopeOf(d.pool) // if it is gone, the debt ends below
		l.countDebt(d, -1)
		snapshot.EachRefugeOf(pool, func(router.Place) { d.deletes = true })
		l.countDebt(d, 1)
	}
	_, has := all.grouped[d]
	if id, ok := l.cacheKey(d.scope, d.database, d.name); has || !ok || id != d.keyID {
		l.countDebt(d, -1)
		return
	}
	if all.grouped == nil {
		all.grouped, all.snapshot = map[debt]struct{}{}, snapshot
	}
	all.grouped[d] = struct{}{}
	i := slices.IndexFunc(all.groups, func(g *debtGroup) bool { return g.place == p && g.database == d.database && g.deletes == d.deletes })
	if i < 0 {
		i, all.groups = len(all.groups), append(all.groups, &debtGroup{pool: d.pool, place: p, database: d.database, deletes: d.deletes})
	}
	all.groups[i].list = append(all.groups[i].list, d)
}

// payAfter schedules pay. A pause does not put off an earlier call.
func (l *Loop) payAfter(pause time.Duration) {
	if timer := l.debts.timer; timer != nil {
		if pause > 0 {
			return
		}
		timer.Stop()
	}
	if !l.closed {
		l.debts.timer = l.After(pause, l.pay)
	}
}

// RegroupDebts is called when the places of keys may have changed.
func (l *Loop) RegroupDebts() {
	all := &l.debts
	if groups := all.groups; all.snapshot != l.Servers.Snapshot() {
		all.groups, all.grouped = nil, nil
		for _, g := range groups {
			for _, d := range g.list {
				l.group(d)
			}
		}
	}
}

// pay sends requests to the places that are usable.
func (l *Loop) pay() {
	all, silent := &l.debts, silentServers{loop: l}
	all.timer = nil
	l.RegroupDebts()
	for _, g := range all.groups {
		if g.awaitsReroute() && silent.stallPool(g.pool) {
			continue
		}
		for all.payments[g.place.Server] < maxPayments && l.payBatch(g) {
		}
	}
	l.limitDebts()
	l.sendPurges()
	l.wakeWaiting()
	if all.groups = slices.DeleteFunc(all.groups, func(g *debtGroup) bool { return len(g.list) == 0 }); len(all.groups) == 0 {
		all.grouped = nil
	}
	if len(all.groups)+len(all.purges)+len(all.waiting) > 0 {
		l.payAfter(paymentInterval)
	}
}

// payBatch sends one request for a group, and reports whether more can follow. It leaves the keys that an abandoned write may still change.
func (l *Loop) payBatch(g *debtGroup) (more bool) {
	if len(g.list) == 0 {
		return false
	}
	conn := l.readyConn(g.place, g.database)
	if conn == nil {
		return false
	}
	p, i := &payment{loop: l, server: g.place.Server}, len(g.list)
	for i > 0 && len(p.list) < forgetBatch {
		i--
		if d, last := g.list[i], len(g.list)-1; l.Peers.unsettled.of(d.keyID).writes == 0 {
			p.list = append(p.list, d)
			g.list[i], g.list = g.list[last], g.list[:last]
			delete(l.debts.grouped, d)
		}
	}
	if len(p.list) > 0 {
		p.send(g, conn)
	}
	return i > 0 && !p.failed
}

// readyConn returns the connection to a place for the clients of a database, or nil unless a request would be sent at once.
func (l *Loop) readyConn(p router.Place, database int) *backend.Conn {
	if server := l.Servers.Server(p.Server); server.Admits(0) {
		if conn := server.Conn(2, l.Servers.Snapshot().DatabaseAt(p, database)); conn.Ready() {
			return conn
		}
	}
	return nil
}

// endsDebt reports whether a server's reply is final. It logs a refusal.
func (l *Loop) endsDebt(reply []byte, pool string) bool {
	if backend.Unavailable(reply) || servererr.OfReply(reply) == servererr.Busy {
		return false
	}
	if resp.IsError(reply) {
		l.Log.Warn("a server refuses to forget the keys of failed writes", "pool", pool, "error", errorText(reply))
	}
	return true
}

// payment is a pending request about debts. It implements backend.Receiver.
type payment struct {
	loop   *Loop
	server int32
	list   []debt
	reply  []byte
	failed bool
}

func (p *payment) send(g *debtGroup, conn *backend.Conn) {
	request := p.loop.newForgetting(g.place, g.database, g.deletes, len(p.list))
	for _, d := range p.list {
		request.add(d.scope, []byte(d.name))
	}
	p.loop.debts.payments[p.server]++
	request.send(conn, p)
}

// Reply implements backend.Receiver.
func (p *payment) Reply(_ uint64, b []byte, last bool) {
	if p.reply = appendShortReply(p.reply, b); !last {
		return
	}
	l := p.loop
	if !l.endsDebt(p.reply, p.list[0].pool) {
		p.Failed(0, nil)
		return
	}
	l.debts.payments[p.server]--
	for _, d := range p.list {
		l.countDebt(d, -1)
	}
	l.payAfter(0)
}

// Failed implements backend.Receiver.
func (p *payment) Failed(uint64, *backend.Failure) {
	l := p.loop
	l.debts.payments[p.server]--
	p.failed = true
	for _, d := range p.list {
		l.group(d)
	}
	l.payAfter(paymentInterval)
}
