package topology

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"ringmain/internal/testkit/tier"
)

// In these walks, servers also get new addresses between two Controllers: the same process, a replica that has taken over with
// every write, or a copy from some earlier time.

func newMovedWalk(seed uint64, mutant string) *walk {
	w := newRelistWalk(seed, mutant)
	w.moves, w.former = rand.New(rand.NewPCG(seed, 3)), map[string]Process{}
	return w
}

// moveOne gives a server of the list a new address.
func (w *walk) moveOne() {
	i := w.moves.IntN(walkServers)
	s := w.servers[i]
	if !s.alive || w.list[i].Name == "" {
		return
	}
	if w.moves.IntN(3) > 0 {
		w.promote(s, s)
	}
	s.address = "host" + strconv.Itoa(w.id())
	w.list = slices.Clone(w.list)
	w.list[i].Address = s.address
	w.trace("%s is at %s with %v", s.name, s.address, s.data)
}

// promote makes to a new process with a copy of the data of from. The copy has the present marker, but may lack the latest writes.
func (w *walk) promote(from, to *walkServer) {
	old := Process{RunID: from.runID, Replica: true, history: "new", fork: "old " + strconv.Itoa(w.id())}
	data, fork := from.data.clone(), old.fork
	if w.moves.IntN(2) == 0 {
		for key := range data.home {
			data.home[key] = w.writes[key][0].value
		}
		if w.mutant != "any promoted replica is trusted" {
			old.fork = ""
		}
	}
	w.former[from.address] = old
	for _, c := range slices.Concat(from.conns, to.conns) {
		w.drop(c)
	}
	w.crash(from) // as a replica, it accepts no more writes
	to.alive, to.runID, to.fork, to.data = true, "r"+strconv.Itoa(w.id()), fork, data
}

func newMovedFleetWalk(seed uint64, mutant string) *fleetWalk {
	w := newFleetWalk(2*seed, mutant) // with an odd seed, the list never changes
	w.moves, w.former = rand.New(rand.NewPCG(seed, 3)), map[string]Process{}
	for _, s := range w.servers {
		s.address = s.name
	}
	return w
}

// copyFor gives the new server of a move the data of the server that it replaces, unless the move is likely to fail.
func (w *fleetWalk) copyFor(change ListChange, c *Controller) {
	clear(w.former) // these servers can join again
	if change.Action != MoveServer || slices.ContainsFunc(c.servers, func(s server) bool {
		return s.Name != "" && (s.Address == change.Address || s.state != up || s.leftovers || !w.servers[w.serverAt(s.Address)].alive)
	}) {
		return
	}
	if from := w.servers[w.serverAt(c.servers[Find(c.list(), change.Name)].Address)]; !from.paused {
		w.promote(from, w.servers[w.serverAt(change.Address)])
	}
}

// ask is the function for Settings.Ask.
func (w *walk) ask(address string) Process {
	if p, found := w.former[address]; found {
		return p
	}
	for _, s := range w.servers {
		if s.address == address && address != "" && s.alive {
			return Process{RunID: s.runID, history: "new", fork: s.fork}
		}
	}
	return Process{}
}

// adoptEmpty is an operator who gives up the data of all servers that wait.
func (w *walk) adoptEmpty() {
	w.proxy.controller.post(func(c *Controller) error { return c.adopt(true) })
}

func TestRandomHistoriesWithNewAddressesHaveNoStaleReads(t *testing.T) {
	seeds := tier.Seeds(600, 100_000)
	reads, hits := 0, 0
	for seed := range seeds {
		w := newMovedWalk(uint64(seed), "")
		w.run(walkSteps)
		if w.lie != "" {
			t.Fatalf("seed %d: %s", seed, w.lie)
		}
		reads, hits = reads+w.reads, hits+w.hits
	}
	t.Logf("%d walks: %d reads, %d hits", seeds, reads, hits)
	if hits < reads/10 {
		t.Errorf("only %d of %d reads hit", hits, reads)
	}
}

func TestFleetsWithNewAddressesHaveNoStaleReads(t *testing.T) {
	seeds := tier.Seeds(40, 10_000)
	changes := 0
	for seed := range seeds {
		w := newMovedFleetWalk(uint64(seed), "")
		w.run(fleetSteps)
		if w.lie != "" {
			t.Fatalf("seed %d: %s", seed, w.lie)
		}
		changes += w.relists
	}
	t.Logf("%d walks: %d changes of the list", seeds, changes)
	if changes < seeds/2 {
		t.Errorf("the list has changed only %d times", changes)
	}
}

func TestTrustInAnyPromotedReplicaLeadsToAStaleRead(t *testing.T) {
	const mutant = "any promoted replica is trusted"
	t.Run("alone", func(t *testing.T) {
		expectStaleReads(t, map[string]uint64{mutant: 5}, func(seed uint64, mutant string) string {
			w := newMovedWalk(seed, mutant)
			w.run(walkSteps)
			return w.lie
		})
	})
	t.Run("in a fleet", func(t *testing.T) {
		expectStaleReads(t, map[string]uint64{mutant: 23}, func(seed uint64, mutant string) string {
			w := newMovedFleetWalk(seed, mutant)
			w.run(fleetSteps)
			return w.lie
		})
	})
}
