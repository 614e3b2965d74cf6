package coordination

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/pacetest"
	"ringmain/router"
)

func usesOf(p state.Plan) []state.Use {
	_, uses, _ := p.Apply(0)
	return uses
}

// A plan without replicas lets proxies use the node without its own confirmation.
func TestNodeThatGetsReplicasAgainNeedsAMajorityAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWorld(t)
		plain, replicated := durablePlan("abc"), withReplica(durablePlan("abc"), state.ReplicaOut)
		c := w.coordinate(replicated)
		if err := c.Guard(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		c.Serve(context.Background(), router.View{}, usesOf(plain))
		w.Advance(0)
		w.deaf = map[int]bool{1: true, 2: true}
		c.Serve(context.Background(), router.View{}, usesOf(replicated))
		if c.Guard(t.Context(), 0) == nil {
			t.Error("the node is guarded, although a majority confirms the plan without replicas")
		}
	})
}

func TestChangeOfADurableListIsGivenUpUnlessEnoughNodesHearOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
			w := newFakeWorld(t)
			w.deaf = test.deaf
			c := w.coordinate(p)
			c.Declare(state.Declaration{Layout: p.Layout(state.Hashing{}), Intent: &state.ListChange{Name: test.stopped, Stopped: test.stopped != ""}})
			if err := c.Announce(t.Context(), usesOf(p), router.View{}); (err == nil) != test.succeeds {
				t.Errorf("%s: the result is %v", test.what, err)
			}
		}
	})
}

func TestSpreadSendsThePlanThatHasOvertakenIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abc")
		c := w.coordinate(p)
		w.serve(c, p)
		arrive := w.stall(noticeRequest(0))
		var effective time.Time
		spreading := w.Begin(func() (err error) {
			effective, err = c.Spread(t.Context(), 0, "a")
			return err
		})
		w.serve(c, p)
		w.Advance(testRetry)
		if arrive(); !spreading.HasSucceeded() || effective.Sub(c.Now()) != testPermit+testMargin {
			t.Errorf("the result is %v, effective in %v", spreading.Err, effective.Sub(c.Now()))
		}
	})
}

func TestSpreadFailsIfTheServerHasALaterPlanThanTheCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWorld(t)
		c := w.coordinate(durablePlan("abc"))
		w.notices[0] = c.Plan().Epoch + 1
		if _, err := c.Spread(t.Context(), 0, "a"); err == nil {
			t.Error("it succeeds")
		}
	})
}

// replicatedPlan returns a plan of three nodes, of which the first n have a replica.
func replicatedPlan(n int) state.Plan {
	p := durablePlan("abc")
	for i := range n {
		s := &p.Servers[i]
		replica := s.Name + "2"
		s.Replicas = state.NewAddresses(replica)
		s.Replication = &state.Replication{Primary: s.RunID, Replicas: []state.Replica{{Address: replica, State: state.ReplicaOut}}}
	}
	return p
}

func (w *fakeWorld) guard(c *Coordinator, server int) *pacetest.Call {
	return w.Begin(func() error { return c.Guard(w.t.Context(), server) })
}

func TestNodesThatGetReplicasTogetherShareThePlanOfTheirGuards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWorld(t)
		c := w.coordinate(durablePlan("abc"))
		served := w.serve(c, replicatedPlan(3))
		store := w.stall(swapRequest)
		guards := []*pacetest.Call{w.guard(c, 0), w.guard(c, 1)}
		store()
		guards = append(guards, w.guard(c, 2))
		if w.Advance(testPermit + testMargin - 1); slices.ContainsFunc(guards, (*pacetest.Call).HasEnded) {
			t.Error("a node is guarded before the permits have expired")
		}
		w.Advance(1)
		for server, guard := range guards {
			if !guard.HasSucceeded() {
				t.Errorf("node %d is not guarded: %v", server, guard.Err)
			}
		}
		if p := c.Plan(); p.Moved != served+1 || p.Epoch != p.Moved+1 || p.Voters == "" { // the last plan only adds the voters
			t.Errorf("after plan %d, the epoch is %d and Moved is %d", served, p.Epoch, p.Moved)
		}
	})
}

// Proxies may use a connection until their permit from its plan expires. Closing it earlier fails commands.
func TestConnectionsStayUntilThePermitsOfTheirMovedHaveExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWorld(t)
		c := w.coordinate(durablePlan("abc"))
		w.serve(c, replicatedPlan(1))
		first := w.guard(c, 0)
		const client = "id=%d addr=proxy:1 name=" + peers.NamePrefix + "ab12@%d db=0\n"
		w.clients[0] = fmt.Sprintf(client, 7, 0) + fmt.Sprintf(client, 8, c.Plan().Moved)
		closesOlder := func(when string, want ...string) {
			t.Helper()
			w.killed = nil
			if err := c.CloseOlder(t.Context(), 0); err != nil || !slices.Equal(slices.Sorted(slices.Values(w.killed)), want) {
				t.Errorf("%s, CloseOlder closes %v (%v), want %v", when, w.killed, err, want)
			}
		}
		w.Advance(testPermit / 2)
		closesOlder("before any permit has expired")
		w.serve(c, replicatedPlan(2))
		w.guard(c, 1)
		if w.Advance(testPermit/2 + testMargin); !first.HasSucceeded() || !slices.Equal(w.killed, []string{"7"}) {
			t.Errorf("the first Guard closes %v (%v)", w.killed, first.Err)
		}
		closesOlder("during the second Guard", "7")
		w.Advance(testPermit / 2)
		closesOlder("after it", "7", "8")
	})
}

// A proxy that a stall has kept from the plan still has replies to pass on.
func TestSwitchWaitsBrieflyForAProxyToReplaceItsConnections(t *testing.T) {
	for name, test := range map[string]struct {
		idle     int
		replaces bool
		ends     time.Duration // 0 for at once
		killed   []string
	}{
		"it replaces them": {idle: 1, replaces: true, ends: testPermit/2 + testRetry},
		"it stays frozen":  {idle: 1, ends: testPermit + testRetry, killed: []string{"7"}},
		"it is long gone":  {idle: 60, killed: []string{"7"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, next := newFakeWorld(t), durablePlan("abcd")
			c := w.coordinate(durablePlan("abc"))
			c.Declare(state.Declaration{Layout: next.Layout(state.Hashing{})})
			if err := c.Announce(t.Context(), usesOf(next), router.View{}); err != nil {
				t.Fatal(err)
			}
			w.clients[0] = fmt.Sprintf("id=7 addr=proxy:1 name=%sab12@0 idle=%d db=0\n", peers.NamePrefix, test.idle)
			closing := w.Begin(func() error { return c.CloseOlder(t.Context(), 0) })
			if test.ends > 0 {
				if w.Advance(testPermit / 2); closing.HasSucceeded() || len(w.killed) > 0 {
					t.Fatalf("%s: the switch does not wait, and closes %v", name, w.killed)
				}
				if test.replaces {
					w.clients[0] = ""
				}
			}
			if w.Advance(max(1, test.ends-testPermit/2)); !closing.HasSucceeded() || !slices.Equal(w.killed, test.killed) {
				t.Errorf("%s: the switch goes on: %v (%v), and closes %v", name, closing.HasSucceeded(), closing.Err, w.killed)
			}
		})
	}
}

func TestSwitchoverWaitsBrieflyForProxiesToEndTheirPops(t *testing.T) {
	const proxy = "name=" + peers.NamePrefix + "ab12@0 "
	for name, test := range map[string]struct {
		conn   string
		closes bool          // after one permit
		ends   time.Duration // 0 for at once
	}{
		"the pop is blocked":       {conn: proxy + "flags=b cmd=brpop", closes: true, ends: testPermit + testRetry},
		"its reply is unread":      {conn: proxy + "flags=N cmd=xreadgroup", closes: true, ends: testPermit + testRetry},
		"its proxy stays frozen":   {conn: proxy + "flags=b cmd=blmove", ends: popPermits*testPermit + testRetry},
		"it is not from a proxy":   {conn: "name=worker flags=b cmd=brpop"},
		"a read can be repeated":   {conn: proxy + "flags=b cmd=xread"},
		"the pop does not block":   {conn: proxy + "flags=N cmd=rpop"},
		"there was no command yet": {conn: proxy + "flags=N cmd=NULL"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newFakeWorld(t)
			c := w.coordinate(durablePlan("abc"))
			w.clients[0] = "id=7 addr=proxy:1 idle=60 db=0 " + test.conn + "\n"
			finishing := w.Begin(func() error {
				c.FinishCommands(t.Context(), 0)
				return nil
			})
			if test.ends > 0 {
				if w.Advance(testPermit); finishing.HasSucceeded() {
					t.Fatalf("%s: the switchover does not wait", name)
				}
				if test.closes {
					w.clients[0] = ""
				}
			}
			if w.Advance(max(1, test.ends-testPermit)); !finishing.HasSucceeded() || len(w.killed) > 0 {
				t.Errorf("%s: the switchover goes on: %v, and closes %v", name, finishing.HasSucceeded(), w.killed)
			}
		})
	}
}
