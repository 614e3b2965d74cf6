package topology

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// sole is the agreement of a proxy whose servers no other one uses. Its successor has only the markers, or Final.
type sole struct {
	c *Controller
	// othersReturn is when the other proxies whose connections were closed have connected again.
	othersReturn time.Time
}

// reconnectTime is how long a running proxy can need to connect to a server again.
const reconnectTime = 2500 * time.Millisecond

func (*sole) terms() terms {
	return terms{maxSeals: 20, sealPause: 250 * time.Millisecond, shortestWait: poll}
}

func (*sole) hush(bool)                           {}
func (*sole) awaitStart()                         {}
func (*sole) awaitPlan()                          {}
func (*sole) resume() bool                        { return false }
func (*sole) arrange(l state.Layout) state.Layout { return l }
func (*sole) mayHaveMarker(*server, string) bool  { return false }
func (*sole) isOwnNotice(state.NoticeHead) bool   { return false }
func (*sole) lost() bool                          { return false }

func (a *sole) wrote(m *state.Marker) bool {
	return state.ProcessOf(m.Incarnation) == state.ProcessOf(a.c.set.Incarnation)
}

func (a *sole) hasMissed(m *state.Marker) bool { return !a.wrote(m) && m.Epoch >= a.c.startup.followed }

func (*sole) predecessorOf(*state.Replication) func(*state.Marker) bool { return nil }

func (*sole) findsBusy() bool                            { return false }
func (*sole) mayDrainDurable() error                     { return nil }
func (*sole) abandonCommand(string, state.Layout) string { return "ringmain reload --force" }
func (*sole) commitRequests()                            {}
func (a *sole) commitSweep()                             { a.c.serve() }

func (*sole) othersReach(string) bool { return false }

func (a *sole) beginTakeOut(slot int) { a.c.world.TakeOut(slot, a.c.clause(slot)) }

// admit forgets what the health checks have said about the slot's former server.
func (a *sole) admit(slot int) { a.c.clearSlot(slot) }

// release replaces the server's marker by a note, or deletes it, so that no later process trusts its data.
func (a *sole) release(slot int) {
	c := a.c
	s := &c.servers[slot]
	delete(c.known, c.member(slot))
	if s.keepsData { // without its note, the marker says that it has left
		c.retire(slot)
		return
	}
	// If a move has failed, the servers in the file keep their record, which leads a restarted proxy to the keys.
	if s.state != up || c.records() && state.HasAddress(c.file, s.Address) {
		return
	}
	if s.hadKeys && c.retire(slot) {
		return
	}
	if err := c.leave(slot); err != nil && !c.turns.isInterrupted() { // the server then stays for now
		c.log(slot).Warn("a server that leaves the pool may still have a marker: empty it before it joins again")
		if !c.isDurable() {
			c.epoch++ // or that marker would be of the latest view, and a start would trust the server's old values
		}
	}
}

// flushRefuges uses each refuge again at once.
func (a *sole) flushRefuges(due []int) {
	for _, i := range due {
		if a.c.cleanRefuge(i) {
			a.c.serve()
		}
	}
}

func (a *sole) closes(conn peers.Conn) bool {
	if !a.isOtherProcess(conn) {
		return !conn.Subscribes
	}
	a.othersReturn = a.c.world.Now().Add(reconnectTime)
	return true
}

func (a *sole) othersAreBack() bool { return !a.c.world.Now().Before(a.othersReturn) }
func (a *sole) inspect(server int) bool {
	c := a.c
	conns, err := c.foreignConns(server, allDatabases)
	if err != nil {
		return false
	}
	if slices.ContainsFunc(conns, a.isOtherProcess) {
		c.endRerouting(fmt.Sprintf("another proxy is connected to node %q, although topology.sole_proxy is true", c.servers[server].Name))
		return false
	}
	return true
}

func (a *sole) checkAlone() error {
	c := a.c
	for _, k := range c.listClients(c.inUse()) {
		node := c.servers[k.Server].Name
		list, err := k.Text()
		if err != nil {
			return fmt.Errorf("node %q: %w", node, err)
		}
		if slices.ContainsFunc(c.foreignIn(list, allDatabases), a.isOtherProcess) {
			return state.Refused(fmt.Sprintf("no key moves while another proxy is connected to node %q, because topology.sole_proxy is true: "+
				"stop that proxy", node))
		}
	}
	return nil
}

// isOtherProcess reports whether a connection of Ringmain is from another process. During a reload, another pool of this process can
// still be connected to a server that has just joined.
func (a *sole) isOtherProcess(conn peers.Conn) bool {
	return conn.Owner != state.ProcessOf(a.c.set.Incarnation)
}
