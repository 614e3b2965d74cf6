package session

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/resp"
	"ringmain/router"
)

// If a loop owes more keys than it can remember, it owes the *purge* of their servers instead. A server that is in use is flushed. One that is
// rerouted gets an incomplete record, and so returns empty.

// purge stands for all keys that a server has for the clients of one database. It implements backend.Receiver.
type purge struct {
	keyID // has a node instead of a name
	loop  *Loop
	reply []byte
}

// purgeLargestGroup replaces the debts of a group by purges of their place and their homes.
func (l *Loop) purgeLargestGroup() {
	all, snapshot := &l.debts, l.Servers.Snapshot()
	if len(all.groups) == 0 {
		return
	}
	g := slices.MaxFunc(all.groups, func(a, b *debtGroup) int { return len(a.list) - len(b.list) })
	for _, d := range g.list {
		for _, server := range [...]int32{g.place.Server, snapshot.Home(d.scope, []byte(d.name)).Server} {
			l.owePurge(keyID{pool: d.pool, database: d.database, node: l.Servers.Server(server).Name()})
		}
		delete(all.grouped, d)
		l.countDebt(d, -1)
	}
	g.list = nil
}

func (l *Loop) owePurge(id keyID) {
	if slices.ContainsFunc(l.debts.purges, func(p *purge) bool { return p.keyID == id }) {
		return
	}
	l.Log.Warn("too many writes have failed to remember their keys, so their server will be emptied", "pool", id.pool, "node", id.node, "database", id.database)
	l.Peers.unsettled.add(id, reasons{debts: 1})
	l.debts.purges = append(l.debts.purges, &purge{keyID: id, loop: l})
}

// sendPurges sends the requests whose places are usable.
func (l *Loop) sendPurges() {
	list := l.debts.purges
	l.debts.purges = nil // a request can fail at once
	for _, p := range list {
		if !p.send() {
			l.debts.purges = append(l.debts.purges, p)
		}
	}
}

// send reports whether it has sent the request, or none is needed any more.
func (p *purge) send() bool {
	set := &p.loop.Servers
	snapshot := set.Snapshot()
	pool, isThere := snapshot.ScopeOf(p.pool)
	if !isThere {
		p.end()
		return true
	}
	home, isListed := p.homeIn(snapshot.AllPlaces(pool))
	if !isListed || !p.loop.Backends[home.Server].Reroutes {
		p.end()
		return true
	}
	_, staysInPlace := p.homeIn(snapshot.PlacesToFlush(pool))
	if staysInPlace || !snapshot.Reroutes(pool, p.database) {
		conn := p.loop.readyConn(home, p.database)
		if conn != nil {
			conn.Send(p, 0, p.loop.FlushRequest(set, pool, p.database), true, true)
		}
		return conn != nil
	}
	var conn *backend.Conn
	snapshot.EachRefugeOf(pool, func(refuge router.Place) {
		if conn == nil {
			conn = p.loop.readyConn(refuge, p.database)
		}
	})
	if conn != nil {
		set.RecordAll(home.Server)
		set.SendRecords(conn, false)
		conn.Send(p, 0, resp.AppendCommand(nil, "EXISTS", p.node), false, false) // any read, which only succeeds after the record's request
	}
	return conn != nil
}

// homeIn looks for the purge's server.
func (p *purge) homeIn(homes router.PoolPlaces) (home router.Place, found bool) {
	for i := range homes.Count {
		if home = homes.Place(i); p.loop.Servers.Server(home.Server).Name() == p.node {
			return home, true
		}
	}
	return home, false
}

func (p *purge) end() { p.loop.Peers.unsettled.add(p.keyID, reasons{debts: -1}) }

// Reply implements backend.Receiver.
func (p *purge) Reply(_ uint64, b []byte, last bool) {
	if p.reply = append(p.reply, b[:min(len(b), MaxReason-len(p.reply))]...); !last {
		return
	}
	if !p.loop.endsDebt(p.reply, p.pool) {
		p.Failed(0, nil)
		return
	}
	if near := p.loop.Near; near != nil {
		near.Invalidate()
	}
	p.end()
}

// Failed implements backend.Receiver.
func (p *purge) Failed(uint64, *backend.Failure) {
	p.reply = nil
	p.loop.debts.purges = append(p.loop.debts.purges, p)
	p.loop.payAfter(paymentInterval)
}
