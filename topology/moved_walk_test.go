package topology

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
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
	if kind := w.moves.IntN(3); kind > 0 {
		for _, c := range slices.Clone(s.conns) {
			w.drop(c)
		}
		old := Process{RunID: s.runID, Replica: true, history: "new", fork: "old " + strconv.Itoa(w.id())}
		s.runID, s.fork = "r"+strconv.Itoa(w.id()), old.fork
		if kind == 2 { // the replica has the present marker, but lacks the latest writes
			s.data.home = s.dump.clone().home
			if w.mutant != "any promoted replica is trusted" {
				old.fork = ""
			}
		}
		w.former[s.address] = old
	}
	s.address = "host" + strconv.Itoa(w.id())
	w.list = slices.Clone(w.list)
	w.list[i].Address = s.address
	w.trace("%s is at %s with %v", s.name, s.address, s.data)
}

// ask is the function for Settings.Ask.
func (w *walk) ask(address string) Process {
	for _, s := range w.servers {
		if s.address == address && address != "" && s.alive {
			return Process{RunID: s.runID, history: "new", fork: s.fork}
		}
	}
	return w.former[address]
}

// adoptEmpty is an operator who gives up the data of all servers that wait.
func (w *walk) adoptEmpty() {
	w.proxy.controller.post(func(c *Controller) error { return c.adopt(true) })
}

func TestRandomHistoriesWithNewAddressesHaveNoStaleReads(t *testing.T) {
	seeds := 600
	if os.Getenv("RINGMAIN_TORTURE") != "" {
		seeds = 100_000
	}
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

// movedMutants are faults in the protocol, each with a seed that leads to a stale read if servers get new addresses.
var movedMutants = map[string]uint64{
	"any promoted replica is trusted": 1562,
}

func TestEveryMutantWithNewAddressesLeadsToAStaleRead(t *testing.T) {
	expectStaleReads(t, movedMutants, func(seed uint64, mutant string) string {
		w := newMovedWalk(seed, mutant)
		w.run(walkSteps)
		return w.lie
	})
}
