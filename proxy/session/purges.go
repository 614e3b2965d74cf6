package session

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/resp"
	"ringmain/router"
)

// A loop only remembers so many keys. When half of the room is used, abandoned pipelines wait. When all is, the loop owes the *purge* of a
// server that does not answer instead. If it comes back in place, it is flushed. If it is rerouted, its record becomes incomplete.

const (
	// maxDebts limits a loop's debts, in bytes. They also get no more than a part of limits.memory.
	maxDebts, debtsPart = 16 << 20, 16
	// crowdedPatience limits how long abandoned pipelines wait for a server whose debts take half of the room.
	crowdedPatience = 10 * time.Second
)

// excess is what a loop does about too many debts.
type excess struct {
	crowdedSince time.Duration // when they began to take half of the room, or 0
	waiting      []*Session    // see awaitsRoomForDebts
	purges       []*purge      // that are in no request
}

// purge stands for all keys that a server has for the clients of one database. It implements backend.Receiver.
type purge struct {
	keyID // has a node instead of a name
	// flushes is false if the keys must only be forgotten after a reroute.
	flushes bool
	loop    *Loop
	reply   []byte
}

func (l *Loop) debtsLimit() int { return min(maxDebts, l.Memory.Limit()/debtsPart) }

// debtsAreCrowded reports whether abandoned pipelines must add no debts for now.
func (l *Loop) debtsAreCrowded() bool {
	since := l.debts.crowdedSince
	return since != 0 && l.Elapsed()-since < crowdedPatience || l.debts.bytes > l.debtsLimit()
}

// awaitsRoomForDebts makes the session wait before it drops a write whose keys are not owed yet, and reports whether it does.
func (s *Session) awaitsRoomForDebts() bool {
	if r := s.rest; r == nil || r.ahead > 0 || s.outage != nil && s.outage.repeated != nil || !s.Loop.debtsAreCrowded() {
		return false
	}
	s.waits.add(forWritable)
	s.Loop.debts.waiting = append(s.Loop.debts.waiting, s)
	s.Loop.payAfter(paymentInterval)
	return true
}

// wakeWaiting ends the waits of awaitsRoomForDebts if it can.
func (l *Loop) wakeWaiting() {
	if list := l.debts.waiting; !l.debtsAreCrowded() {
		l.debts.waiting = nil
		for _, s := range list {
			s.Writable()
		}
	}
}

// limitDebts is called when the debts have changed. It purges no group that is being paid.
func (l *Loop) limitDebts() {
	all, silent := &l.debts, silentServers{loop: l}
	for all.bytes > l.debtsLimit() {
		var largest *debtGroup
		for _, g := range all.groups {
			isStuck := g.awaitsReroute() || silent.among(serverBit(g.place.Server)) || l.readyConn(g.place, g.database) == nil
			if isStuck && len(g.list) > 0 && (largest == nil || len(g.list) > len(largest.list)) {
				largest = g
			}
		}
		if largest == nil {
			break
		}
		l.purgeGroup(largest)
	}
	if all.bytes <= l.debtsLimit()/2 {
		all.crowdedSince = 0
	} else if all.crowdedSince == 0 {
		all.crowdedSince = l.Elapsed()
	}
}

// purgeGroup replaces the debts of a group by purges of their place and their homes.
func (l *Loop) purgeGroup(g *debtGroup) {
	for _, d := range g.list {
		for _, server := range [...]int32{g.place.Server, l.Servers.Snapshot().Home(d.scope, []byte(d.name)).Server} {
			l.owePurge(keyID{pool: d.pool, database: d.database, node: l.Servers.Server(server).Name()}, d.deletes)
		}
		delete(l.debts.grouped, d)
		l.countDebt(d, -1)
	}
	g.list = nil
}

func (l *Loop) owePurge(id keyID, flushes bool) {
	if slices.ContainsFunc(l.debts.purges, func(p *purge) bool { return p.keyID == id && (p.flushes || !flushes) }) {
		return
	}
	if flushes {
		l.Log.Warn("too many writes have failed to remember their keys, so their server will be emptied", "pool", id.pool, "node", id.node, "database", id.database)
		l.Peers.unsettled.add(id, reasons{debts: 1})
	}
	l.debts.purges = append(l.debts.purges, &purge{keyID: id, flushes: flushes, loop: l})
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
	server := set.Server(home.Server)
	if server.Held() { // a return may already have read the record
		return false
	}
	_, staysInPlace := p.homeIn(snapshot.PlacesToFlush(pool))
	if staysInPlace || !snapshot.Reroutes(pool, p.database) {
		conn := p.loop.readyConn(home, p.database)
		if conn == nil || !p.flushes {
			return conn != nil && !server.KeepsWaiting(HoldUp) // the stall has ended without a reroute
		}
		conn.Send(p, 0, p.loop.FlushRequest(set, pool, p.database), true, true)
		return true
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

func (p *purge) end() {
	if p.flushes {
		p.loop.Peers.unsettled.add(p.keyID, reasons{debts: -1})
	}
}

// Reply implements backend.Receiver.
func (p *purge) Reply(_ uint64, b []byte, last bool) {
	if p.reply = appendShortReply(p.reply, b); !last {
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
