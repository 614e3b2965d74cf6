package layout

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/discovery"
	"ringmain/router"
)

// first is the number of the first server in all tests.
const first = 1000

// begin returns the first layout of a pool with these settings. If w is nil, its servers are those in the settings.
func begin(t *testing.T, settings string, w *Wanted) *Layout {
	t.Helper()
	cfg, err := config.Parse("test", []byte("pools: {main: {"+settings+"}}\n"))
	if err != nil {
		t.Fatal(err)
	}
	if w == nil {
		listed := FromFile(cfg.Pools["main"])
		w = &listed
	}
	l, _, err := New(router.Empty(), cfg, "main", first, *w, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// wanted returns servers whose names are their addresses.
func wanted(addresses ...string) (w Wanted) {
	for _, address := range addresses {
		w.Servers = append(w.Servers, Server{address, address, 1})
	}
	return w
}

// step changes the layout l, and checks the names of the servers that join and leave.
func step(t *testing.T, l *Layout, w Wanted, joined, left string) *Layout {
	t.Helper()
	before := slices.Clone(l.Slots)
	s, err := l.Next(w, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	names := func(l *Layout, slots []int) string {
		var list []string
		for _, slot := range slots {
			list = append(list, l.Slots[slot].Name)
		}
		return strings.Join(list, " ")
	}
	if came, gone := names(s.After, s.Joined), names(s.Before, s.Left); came != joined || gone != left {
		t.Errorf("%q have joined and %q have left, want %q and %q", came, gone, joined, left)
	}
	if !slices.Equal(before, l.Slots) {
		t.Error("the earlier layout has changed")
	}
	return s.After
}

func TestReplicasOfAClusterReadForTheirPrimary(t *testing.T) {
	const replica = first + discovery.MaxAddresses
	for _, reads := range []string{"replica", "any"} {
		l := begin(t, "discovery: cluster, nodes: ['h:1'], reads: "+reads, &Wanted{})
		expect := func(w Wanted, joined, left string, want map[int][]int32) {
			t.Helper()
			w.Owner = func(int) int { return 0 }
			l = step(t, l, w, joined, left)
			for slot, got := range l.Readers {
				readers := want[slot]
				if readers != nil && reads == "any" {
					readers = append([]int32{int32(first + slot)}, readers...)
				}
				if !slices.Equal(got, readers) {
					t.Errorf("reads: %s: the readers of slot %d are %v, want %v", reads, slot, got, readers)
				}
			}
		}
		w := wanted("h:1", "h:2")
		w.Replicas = []Replica{{"h:1/h:3", "h:3", 0}, {"h:2/h:4", "h:4", 1}, {"h:1/h:5", "h:5", 0}}
		expect(w, "h:1 h:2 h:1/h:3 h:2/h:4 h:1/h:5", "h:1", map[int][]int32{0: {replica, replica + 2}, 1: {replica + 1}})
		expect(w, "", "", map[int][]int32{0: {replica, replica + 2}, 1: {replica + 1}})
		w = wanted("h:1", "h:4")
		w.Replicas = []Replica{{"h:4/h:2", "h:2", 1}, {"h:1/h:5", "h:5", 0}}
		expect(w, "h:4 h:4/h:2", "h:2 h:1/h:3 h:2/h:4", map[int][]int32{0: {replica + 2}, 2: {replica + 3}})
	}
}

func TestPlanThatIsNotUsedTakesNoSlots(t *testing.T) {
	l := begin(t, "nodes: ['h:1', 'h:2']", nil)
	step(t, l, wanted("h:1", "h:3"), "h:3", "h:2")
	if next := step(t, l, wanted("h:1", "h:2", "h:4"), "h:4", ""); next.Slots[2].Name != "h:4" {
		t.Errorf("the slots are %v", next.Slots[:4])
	}
}

func TestServerOfSentinelKeepsItsSlotAtAnotherAddress(t *testing.T) {
	l := begin(t, "discovery: sentinel, sentinel: {addresses: ['s:1']}, nodes: [{master: a}, {master: b}]", nil)
	l = step(t, l, Wanted{Servers: []Server{{"a", "", 1}, {"b", "h:2", 1}}}, "b", "b")
	if l.Slots[1].Address != "h:2" || l.Listing != nil {
		t.Errorf("the slots are %v, and the listing is %v", l.Slots, l.Listing)
	}
}

func TestInvalidListsAreRefused(t *testing.T) {
	l := begin(t, "nodes: ['h:1']", nil)
	var many []string
	for i := range spareSlots + 2 {
		many = append(many, fmt.Sprint("h:", i+1))
	}
	for want, w := range map[string]Wanted{"at most 33 nodes": wanted(many...), "pool main: ": {}} {
		if _, err := l.Next(w, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
