package pubsub

import (
	"slices"

	"ringmain/proxy/session"
	"ringmain/router"
)

// Loop has the subscriptions of a loop's clients, and the connections on which the loop subscribes on the
// servers.
type Loop struct {
	core   *session.Loop
	counts *Counts // of all loops
	pools  []*pool // those in which clients have subscribed
}

// NewLoop returns the state of an event loop without subscriptions.
func NewLoop(core *session.Loop, peers *session.Peers) Loop {
	return Loop{core: core, counts: session.Shared[Counts](peers)}
}

// Counts returns the numbers of subscriptions of all loops.
func (l *Loop) Counts() *Counts { return l.counts }

// pool returns the subscriptions in the pool whose first server has this number, or nil.
func (l *Loop) pool(first int32) *pool {
	for _, p := range l.pools {
		if p.first == first {
			return p
		}
	}
	return nil
}

// group returns the group that has the subscriptions in a pool. If there is no such group yet,
// group creates the group, and opens its connections.
func (l *Loop) group(places router.PoolPlaces) *group {
	p := l.pool(places.First)
	if p == nil {
		p = l.newPool(places)
		l.pools = append(l.pools, p)
		p.addSubscribers()
		p.update()
	}
	return p.group
}

// Leave ends the loop's subscriptions on servers that are removed. numbers are the indexes of the servers. No client needs these
// subscriptions any more. The servers will not confirm anything, so Leave treats their connections as lost. Commands that wait
// for a confirmation then get their reply at once.
func (l *Loop) Leave(numbers []int32) {
	i := slices.IndexFunc(l.pools, func(p *pool) bool { return slices.Contains(numbers, p.first) })
	if i < 0 {
		return
	}
	p := l.pools[i]
	p.ended = true
	l.pools = slices.Delete(l.pools, i, i+1)
	for _, s := range p.subscribers { // only now, because this can finish a client's command
		s.close()
	}
}

// Bytes returns roughly how much memory the loop's subscriptions take.
func (l *Loop) Bytes() (n int) {
	for _, p := range l.pools {
		n += p.group.usedBytes() + p.expiries.bytes
		for _, s := range p.subscribers {
			n += s.conn.Buffered()
		}
	}
	return n
}

// Rename is called when another server has got a server's number.
func (l *Loop) Rename(server int32, name string) {
	for _, s := range l.subscribersOf([]int32{server}) {
		s.server.rename(name)
	}
}

// Listed is called when the list of a pool's servers has changed.
func (l *Loop) Listed(places router.PoolPlaces) {
	if p := l.pool(places.First); p != nil && !p.parked {
		p.addSubscribers()
	}
}

// Moved is called when servers or the places of keys may have changed.
func (l *Loop) Moved() {
	for _, p := range slices.Clone(l.pools) {
		p.update()
	}
}

// HashSlotMoved is called when a hash slot has a new owner. first is the index of the pool's first server.
func (l *Loop) HashSlotMoved(first int32, hashSlot int) {
	if p := l.pool(first); p != nil {
		p.group.moved(hashSlot)
	}
}
