package topology

import (
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// agreement has all that depends on who must agree on the places of keys: the event loops of a sole proxy (sole.go), or the
// proxies of a fleet (fleet.go). The Controller announces a change, waits and commits it through its World in both cases. But
// loops confirm a step within milliseconds. In a fleet, each step is a plan for the store and all servers, the wait lasts for a
// permit, and a proxy that was suspended can send commands long afterwards.
//
// Only New chooses the implementation. The methods need the Controller's lock, and those that wait also a turn.
type agreement interface {
	terms() terms
	succession
	changes
	company
}

// terms are the constants of an agreement.
type terms struct {
	// notices is set if each server has a notice beside its marker.
	notices bool
	// stragglers is set if a proxy can write to a place after a change, until its connections there are closed.
	stragglers bool
	// slowSteps is set if a step can take seconds.
	slowSteps bool
	// maxSeals limits how often an attempt to move makes commands wait. sealPause is the time in between.
	maxSeals  int
	sealPause time.Duration
	// copyTime is the least time from the announcement of a switch to its seal if busy keys must be copied in between.
	copyTime time.Duration
	// shortestPause is the shortest time for which a task waits, unless there are news. shortestWait is the shortest pause of a sweep
	// that it can keep.
	shortestPause, shortestWait time.Duration
	// subscribeTime is as in replset.View.
	subscribeTime time.Duration
}

// succession is how a Controller follows its predecessor, and is followed.
type succession interface {
	// resume serves the state that the predecessor has stored. If it returns false, the start must examine the servers.
	resume() bool
	// hush is told whether the start must write no notices, because it has an obstacle or has found another pool's server.
	hush(on bool)
	// awaitStart is called between two attempts to start.
	awaitStart()
	// arrange returns a recorded layout with the slots in which it can be served.
	arrange(state.Layout) state.Layout
	// findLimits returns the limits at the start. renewLimits ends those of predecessors as soon as that is safe.
	findLimits(seen []*findings) outLimits
	renewLimits()
	// wrote reports whether a marker is from this Controller, or from a predecessor whose state it has.
	wrote(*state.Marker) bool
	// hasMissed reports whether a marker may be newer than what the start has followed.
	hasMissed(*state.Marker) bool
	// isOwnNotice reports whether a notice is from this fleet.
	isOwnNotice(state.NoticeHead) bool
	// predecessorOf returns replset.Begin.IsByPredecessor for the record with which a node begins.
	predecessorOf(*state.Replication) func(*state.Marker) bool
	// mayHaveMarker reports whether a text other than server.marker can still be the right marker of a server.
	mayHaveMarker(s *server, markerText string) bool
	// lost reports whether a successor may have taken over.
	lost() bool
}

// changes is when a change may begin, and when it is committed.
type changes interface {
	// beginTakeOut is World.TakeOut for a server of a cache, but need only take effect with the call of that which follows.
	beginTakeOut(slot int)
	// findsBusy reports whether planned changes must wait, because a server executes a slow command.
	findsBusy() bool
	// othersReach reports whether most proxies reach the replica at an address, even if the Controller does not.
	othersReach(address string) bool
	// awaitPlan is called after World.Serve. It waits until the servers in use have the plan, if they get one.
	awaitPlan()
	// mayDrainDurable returns a Refusal if a durable pool needs all servers that it has in use.
	mayDrainDurable() error
	// abandonCommand returns the command with which an operator gives up the keys of a node that is not in use.
	abandonCommand(node string, next state.Layout) string
	// admit prepares an empty slot for a server. release is called before a server leaves its slot.
	admit(slot int)
	release(slot int)
	// commitRequests is called when only the requests of operators have changed, which a successor must know.
	commitRequests()
	// commitSweep is called when a server has no leftovers any more.
	commitSweep()
	// flushRefuges flushes at least the given dirty refuges, and commits that. Those that fail stay dirty.
	flushRefuges(due []int)
}

// company is what a Controller does about other Ringmain processes on its servers.
type company interface {
	// closes reports whether a connection of another process, or of an earlier version of the pool, is to be closed now. One with
	// subscriptions writes nothing, and its clients would miss messages.
	closes(peers.Conn) bool
	// othersAreBack reports whether all processes that run have connected again since then.
	othersAreBack() bool
	// inspect ends rerouting if a server of a cache has company that does not follow the Controller. It returns false then, and
	// if the server does not answer.
	inspect(server int) bool
	// checkAlone returns an error if there is such company on any server, which would not follow a switch.
	checkAlone() error
	// findOutsiders returns the proxies that do not follow the plan of a fleet. After an error, the result may lack some.
	findOutsiders() ([]state.Outsider, error)
}
