package coordination

import (
	"context"
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
	"ringmain/router"
)

// The servers can have a later plan than the last that this proxy has read. PutNotice only replaces it by that of another fleet.
func TestFleetThatItsFounderBeginsAgainGetsAnotherName(t *testing.T) {
	set := CoordinatorSettings{Last: &state.Plan{Fleet: "founder", Epoch: 28}}
	for range 2 {
		next := set.newFleet(&state.Plan{}, "founder")
		if next.Fleet == set.Last.Fleet {
			t.Fatalf("both fleets are called %q", next.Fleet)
		}
		set.Last = &next
	}
}

func TestLoadThatOverlapsASwapDoesNotEndTheRole(t *testing.T) {
	for _, at := range []event{loadRequest, loadReply} {
		for _, swapEndsFirst := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				w, p := newFakeWorld(t), durablePlan("abc")
				c := w.coordinate(p)
				first, second := w.stall(at), w.stall(swapReply)
				w.Advance(testPermit / 2) // Run asks the store
				serving := w.begin(func() { c.Serve(context.Background(), router.View{}, usesOf(p)) })
				if swapEndsFirst {
					first, second = second, first
				}
				first()
				second()
				if w.Advance(2 * testPermit); !serving.HasEnded() || c.Lost() || !w.mayAct() {
					t.Errorf("the role has ended with a late %s; the swap has ended first: %v", at.name, swapEndsFirst)
				}
			})
		}
	}
}

func TestRoleEndsWithoutAPlanWhenAnotherProxyTakesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWorld(t)
		c := w.coordinate(durablePlan("abc"))
		next := *c.Plan()
		next.Term++
		next.Epoch++
		w.value = next.Encode()
		w.revision++
		if w.Advance(testPermit / 2); !c.Lost() || w.mayAct() {
			t.Error("the former coordinator goes on")
		}
	})
}

func TestPlansAreStoredOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abc")
		c := w.coordinate(p)
		before := c.Plan().Epoch
		store := w.stall(swapRequest)
		for range 2 {
			w.begin(func() { c.Serve(context.Background(), router.View{}, usesOf(p)) })
		}
		if store(); c.Lost() || c.Plan().Epoch != before+2 {
			t.Errorf("after plan %d and two more, the epoch is %d; the role is lost: %v", before, c.Plan().Epoch, c.Lost())
		}
	})
}

func TestRoleLastsWhileTheStoreIsSlowToWrite(t *testing.T) {
	for _, at := range []event{swapRequest, swapReply} {
		synctest.Test(t, func(t *testing.T) {
			w, p := newFakeWorld(t), durablePlan("abc")
			c := w.coordinate(p)
			store := w.stall(at)
			w.begin(func() { c.Serve(context.Background(), router.View{}, usesOf(p)) })
			if w.Advance(5 * testPermit); !w.mayAct() {
				t.Errorf("the role runs out behind a late %s", at.name)
			}
			store()
		})
	}
}

func TestLateConfirmationNeitherLengthensTheRoleNorDelaysTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWorld(t)
		w.coordinate(durablePlan("abc"))
		answer := w.stall(loadReply)
		if w.Advance(3 * testPermit); !w.mayAct() {
			t.Error("the role runs out behind one late answer")
		}
		w.failStore(true)
		w.Advance(testPermit)
		if answer(); w.mayAct() {
			t.Error("the role counts from the answer")
		}
	})
}
