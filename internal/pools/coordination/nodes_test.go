package coordination

import (
	"testing"
	"time"

	"ringmain/internal/pools/state"
	"ringmain/router"
)

// willingWorld is a FleetWorld whose store and servers accept everything. The servers in deaf take no notices.
type willingWorld struct {
	FleetWorld
	now      time.Time
	value    string
	revision uint64
	deaf     map[int]bool
}

func (w *willingWorld) Now() time.Time { return w.now }

func (w *willingWorld) Wait(until time.Time) bool { w.now = until; return true }

func (w *willingWorld) MayActUntil(time.Time) {}

func (w *willingWorld) Load() (string, uint64, error) { return w.value, w.revision, nil }

func (w *willingWorld) Swap(_ uint64, value string) (uint64, bool, error) {
	w.value = value
	w.revision++
	return w.revision, true, nil
}

func (w *willingWorld) Call(server, _ int, args ...string) ([]byte, error) {
	switch {
	case args[0] == "CLIENT":
		return []byte("$0\r\n\r\n"), nil
	case w.deaf[server]:
		return []byte("-ERR no\r\n"), nil
	}
	return []byte(":1\r\n"), nil
}

func coordinate(w *willingWorld, p state.Plan) *Coordinator {
	w.value = p.Encode()
	return TakeRole(CoordinatorSettings{Last: &p, Permit: time.Second, Retry: 100 * time.Millisecond}, w, "next")
}

func usesOf(p state.Plan) []state.Use {
	_, uses, _ := p.Apply(0)
	return uses
}

// A plan without replicas lets proxies use the node without its own confirmation.
func TestNodeThatGetsReplicasAgainNeedsAMajorityAgain(t *testing.T) {
	w := &willingWorld{}
	plain, replicated := durablePlan("abc"), withReplica(durablePlan("abc"), state.ReplicaOut)
	c := coordinate(w, replicated)
	if err := c.Guard(0); err != nil {
		t.Fatal(err)
	}
	c.Serve(router.View{}, usesOf(plain))
	w.deaf = map[int]bool{1: true, 2: true}
	c.Serve(router.View{}, usesOf(replicated))
	if c.Guard(0) == nil {
		t.Error("the node is guarded, although a majority confirms the plan without replicas")
	}
}

func TestChangeOfADurableListIsGivenUpUnlessEnoughNodesHearOfIt(t *testing.T) {
	for _, test := range []struct {
		what, nodes string
		deaf        map[int]bool
		out         bool // the node b
		stopped     string
		succeeds    bool
	}{
		{"two of three", "abc", map[int]bool{1: true}, false, "", true},
		{"one of three", "abc", map[int]bool{0: true, 1: true}, true, "b", false},
		{"one of two", "ab", map[int]bool{1: true}, true, "", false},
		{"the other is stopped", "ab", map[int]bool{1: true}, true, "b", true},
		{"the word is about another node", "ab", map[int]bool{1: true}, true, "a", false},
		{"the node is in use again", "ab", map[int]bool{1: true}, false, "b", false},
	} {
		p := durablePlan(test.nodes)
		if test.out {
			p.Servers[1].Down = "does not answer"
		}
		c := coordinate(&willingWorld{deaf: test.deaf}, p)
		c.Declare(state.Declaration{Layout: p.Layout(state.Hashing{}), Intent: &state.ListChange{Name: test.stopped, Stopped: test.stopped != ""}})
		if err := c.Announce(usesOf(p), router.View{}); (err == nil) != test.succeeds {
			t.Errorf("%s: the result is %v", test.what, err)
		}
	}
}
