package topology

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"ringmain/internal/testkit/tier"
	"ringmain/router"
)

// In these walks, the list of servers changes from time to time: servers leave and return, and get other weights. A single proxy
// can only use another list after a restart, or after a reload that replaces its Controller.

func newRelistWalk(seed uint64, mutant string) *walk {
	w := newWalk(seed, mutant)
	w.lists = rand.New(rand.NewPCG(seed, 2))
	return w
}

// placed returns a snapshot in which the pool has these servers.
func (w *walk) placed(list []Listed) *router.Snapshot {
	l, err := w.base.List(0, Slots(list))
	if err != nil {
		panic(err)
	}
	return w.base.WithListing(0, l)
}

// owner is the function for Settings.Owner.
func (w *walk) owner(l Layout) (func(key []byte) int, error) {
	placed := w.placed(l.Servers)
	return func(key []byte) int { return int(placed.Home(0, key).Server) }, nil
}

// end ends the process. It is killed, or a reload replaces its Controller. In the second case, end returns the last state of the
// Controller. It also chooses the list for the next process.
func (w *walk) end() (final *Final) {
	p := w.proxy
	if w.moves != nil {
		defer w.moveOne()
	}
	if w.lists == nil || w.lists.IntN(3) == 0 {
		p.stop()
		return nil
	}
	next := w.list
	if w.lists.IntN(2) == 0 {
		next = w.otherList()
	}
	for p.ending = true; ; {
		if _, running := p.resumed(); !running {
			break
		}
	}
	final = p.controller.Final()
	final.Collect(p.missedAtEnd)
	if final != nil && w.stopsRerouting() {
		p.stop()
		w.servePlainly()
		return WithoutMarkers(final, w.list, nil, nobody)
	}
	if final != nil && w.leave(next) {
		w.list, w.maxOut = next, 1+w.lists.IntN(2)
		w.trace("the list is now %v, and up to %d servers may be out", w.list, w.maxOut)
	}
	p.stop()
	return final
}

// missedAtEnd is TakeMissed for a process whose Controller has ended.
func (p *walkProxy) missedAtEnd(server int) (whole Missed) {
	for _, l := range p.loops {
		if a := l.missed[server]; a != nil && p.w.mutant != "servers that were out are trusted" {
			whole.Keys = slices.AppendSeq(whole.Keys, maps.Keys(a.keys))
			whole.Incomplete, whole.Flushed = whole.Incomplete || a.incomplete, whole.Flushed || a.flushed
		}
	}
	return whole
}

// leave is the model of Controller.Leave. It returns false if too many servers are out, or if a server that would leave does not
// respond. A reload is then refused.
func (w *walk) leave(next []Listed) bool {
	if c := w.proxy.controller; c.countOut() > c.maxOut() {
		return false
	}
	var leaving []*walkServer
	for i, s := range w.proxy.controller.servers {
		if s.state == up && next[i].Name == "" {
			leaving = append(leaving, w.servers[i])
		}
	}
	if slices.ContainsFunc(leaving, func(s *walkServer) bool { return s.paused }) {
		return false
	}
	for _, s := range leaving {
		s.data.marker = ""
	}
	return true
}

// stopsRerouting decides whether the pool uses its servers without a Controller for a while. This is only allowed if all of them are in
// use, see Controller.Freeze.
func (w *walk) stopsRerouting() bool {
	for i, s := range w.proxy.controller.servers {
		if s.Name == "" {
			continue
		}
		if !w.servers[i].alive || w.servers[i].paused || s.runID != w.servers[i].runID || s.state != up && w.mutant != "rerouting ends while a server is out" {
			return false
		}
	}
	return w.lists.IntN(2) == 0
}

// servePlainly is the model of a pool that does not reroute. It executes some commands of clients. Then another Controller can begin.
func (w *walk) servePlainly() {
	for _, s := range w.servers {
		s.data.marker, s.data.refuge = "", map[string]int{}
		for _, c := range slices.Clone(s.conns) {
			w.drop(c) // when Ringmain connects again, it closes its earlier connections
		}
	}
	placed := w.placed(w.list)
	for range w.lists.IntN(12) {
		w.now++
		key := walkKeys[w.lists.IntN(len(walkKeys))]
		home := w.servers[placed.Home(0, []byte(key)).Server].data.home
		o := &walkOp{key: key, start: w.now, done: true}
		switch w.lists.IntN(5) {
		case 0, 1:
			w.check(o, home[key])
			continue
		case 2:
			delete(home, key)
		default:
			home[key] = w.id()
		}
		if o.write, o.value = true, home[key]; o.value == 0 {
			o.value = w.id() // no read returns this value
		}
		w.now++
		o.end, o.over = w.now, w.now
		w.writes[key] = append(w.writes[key], o)
	}
	w.trace("the pool has not rerouted for a while")
	if w.lists.IntN(3) == 0 {
		w.servers[w.lists.IntN(walkServers)].paused = true
	}
}

// otherList returns another list of servers. It has at least two of them.
func (w *walk) otherList() []Listed {
	list := make([]Listed, walkServers)
	for i := range list {
		list[i] = Listed{Name: string(rune('x' + i)), Address: w.servers[i].address, Weight: 1 + w.lists.IntN(3)}
	}
	if w.lists.IntN(2) == 0 {
		list[w.lists.IntN(walkServers)] = Listed{}
	}
	if _, err := w.base.List(0, Slots(list)); err != nil { // not all distributions support weights
		for i := range list {
			list[i].Weight = min(list[i].Weight, 1)
		}
	}
	return list
}

func TestRandomHistoriesWithOtherListsHaveNoStaleReads(t *testing.T) {
	seeds := tier.Seeds(600, 100_000)
	reads, hits := 0, 0
	for seed := range seeds {
		w := newRelistWalk(uint64(seed), "")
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

// relistMutants are faults in the protocol, each with a seed that leads to a stale read if the list of servers changes.
var relistMutants = map[string]uint64{
	"leftovers not deleted":                2951,
	"no placement in the marker":           2621,
	"no leftovers in the marker":           2621,
	"servers that were out are trusted":    1253,
	"rerouting ends while a server is out": 118,
}

func TestEveryMutantWithOtherListsLeadsToAStaleRead(t *testing.T) {
	expectStaleReads(t, relistMutants, func(seed uint64, mutant string) string {
		w := newRelistWalk(seed, mutant)
		w.run(walkSteps)
		return w.lie
	})
}
