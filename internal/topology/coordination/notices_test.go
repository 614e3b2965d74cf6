package coordination

import (
	"context"
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
	"ringmain/router"
)

// serve serves a plan, which must take no time, and returns its epoch.
func (w *fakeWorld) serve(c *Coordinator, p state.Plan) uint64 {
	w.t.Helper()
	if !w.begin(func() { c.Serve(context.Background(), router.View{}, usesOf(p)) }).HasEnded() {
		w.t.Fatal("Serve waits")
	}
	return c.Plan().Epoch
}

func isConfirmed(c *Coordinator, server int) bool {
	c.mon.Lock()
	defer c.mon.Unlock()
	return c.hasNotice(server, c.plan.Epoch)
}

func TestSilentServerDelaysNoPlanAndNoOtherNotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abc")
		c := w.coordinate(p)
		answer := w.stall(noticeRequest(0))
		var epoch uint64
		for range 3 {
			if epoch = w.serve(c, p); w.notices[1] != epoch || w.notices[2] != epoch {
				t.Errorf("after plan %d, the notices are %v", epoch, w.notices)
			}
		}
		if w.notices[0] != 0 {
			t.Error("the silent server has a second writer")
		}
		if answer(); w.notices[0] != epoch {
			t.Errorf("the server answers again, and has plan %d, want %d", w.notices[0], epoch)
		}
	})
}

func TestAwaitNoticesWaitsOnlyForServersInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abc")
		p.Servers[0].Down = "does not answer"
		c := w.coordinate(p)
		w.stall(noticeRequest(0))
		answer := w.stall(noticeRequest(1))
		w.deaf = map[int]bool{2: true}
		w.serve(c, p)
		waiting := w.begin(func() { c.AwaitNotices(t.Context()) })
		if waiting.HasEnded() {
			t.Error("it does not wait for a server in use")
		}
		if answer(); !waiting.HasEnded() {
			t.Error("it waits for a server that is out, or has refused")
		}
	})
}

func TestReplyFromBeforeTheLossOfANoticeConfirmsNothing(t *testing.T) {
	for what, lose := range map[string]func(*testing.T, *Coordinator){
		"Connect": func(_ *testing.T, c *Coordinator) { c.Connect(0, state.Listed{Name: "a", Address: "r"}) },
		"flush":   func(t *testing.T, c *Coordinator) { _, _ = c.Call(t.Context(), 0, 0, "FLUSHALL") },
	} {
		synctest.Test(t, func(t *testing.T) {
			w, p := newFakeWorld(t), durablePlan("abc")
			c := w.coordinate(p)
			reply := w.stall(noticeReply(0))
			epoch := w.serve(c, p)
			w.deaf = map[int]bool{0: true}
			lose(t, c)
			retry := w.stall(noticeRequest(0))
			if reply(); isConfirmed(c, 0) {
				t.Errorf("%s: the late reply counts", what)
			}
			w.deaf = nil
			if retry(); !isConfirmed(c, 0) || w.notices[0] != epoch {
				t.Errorf("%s: the notice is not written again", what)
			}
		})
	}
}

func TestOnlyRefreshWritesNoticesBeforeTheFirstServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWorld(t)
		c := w.coordinate(durablePlan("abc"))
		if w.Advance(3 * testPermit); len(w.notices) > 0 {
			t.Errorf("unasked, the notices are %v", w.notices)
		}
		c.Hush(true)
		c.Refresh()
		if w.Advance(0); len(w.notices) > 0 {
			t.Errorf("hushed, the notices are %v", w.notices)
		}
		c.Hush(false)
		c.Refresh()
		if w.Advance(0); len(w.notices) != 3 {
			t.Errorf("after Refresh, the notices are %v", w.notices)
		}
	})
}

func TestEvictedNoticeIsBackWithinAPermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abc")
		epoch := w.serve(w.coordinate(p), p)
		for range 3 {
			delete(w.notices, 1)
			if w.Advance(testPermit/2 + testRetry); w.notices[1] != epoch {
				t.Fatalf("the notices are %v", w.notices)
			}
		}
	})
}

func TestCommandsOfACacheWaitWhileItsFirstPlanIsAnnounced(t *testing.T) {
	for _, refuge := range []int{0, 15} {
		synctest.Test(t, func(t *testing.T) {
			w, served := newFakeWorld(t), durablePlan("abc")
			served.Servers[2].Down = "is down"
			first := state.Plan{Fleet: "f", Hashing: served.Hashing, Refuge: refuge, Servers: state.UnusedServers(state.Layout{Servers: served.List()})}
			w.value = first.Encode()
			c := TakeRole(t.Context(), CoordinatorSettings{Pace: w, Last: &first, Refuge: refuge, Permit: testPermit, Margin: testMargin, Retry: testRetry}, w, "f")
			w.run(c)
			w.begin(func() { c.Serve(context.Background(), router.View{}, usesOf(served)) })
			p := c.Plan()
			if p.Change == nil || p.Servers[0].Pending != (refuge != 0) || p.Servers[2].Pending {
				t.Errorf("with refuge %d, the plan is %s", refuge, p.Encode())
			}
			w.Advance(3 * testPermit)
		})
	}
}
