package coordination

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/state"
	"ringmain/router"
)

const refugeDatabase = 15

// fleetName is the name of a server, and its address.
func fleetName(server int) string { return string(rune('a' + (server+23)%26)) }

// firstList is the list of servers that every proxy has in its configuration.
func firstList() (list []state.Listed) {
	for i := range 3 {
		list = append(list, state.Listed{Name: fleetName(i), Address: fleetName(i), Weight: 1})
	}
	return list
}

// notice is the value of NoticeKey on a server whose process has a run id.
func notice(runID string, p state.Plan) string {
	return runID + " " + p.Fleet + " " + strconv.FormatUint(p.Epoch, 10) + " " + p.Encode()
}

// three returns the servers of firstList, for a plan in which all of them are in use.
func three() []state.Planned {
	var list []state.Planned
	for _, s := range firstList() {
		list = append(list, state.Planned{Listed: s})
	}
	return list
}

func TestFollowerUsesAPlanWhileAMajorityKnowsNoNewerOne(t *testing.T) {
	f := NewFollower(state.Hashing{}, refugeDatabase, time.Second)
	plan := state.Plan{Fleet: "f", Epoch: 4, Placement: state.Hashing{}.Placement(refugeDatabase), Servers: three()}
	check := func(step string, epoch uint64, until time.Duration) {
		t.Helper()
		got := uint64(0)
		if p := f.Plan(); p != nil {
			got = p.Epoch
		}
		if got != epoch || f.Until() != until {
			t.Errorf("%s: plan %d until %v, want %d until %v", step, got, f.Until(), epoch, until)
		}
	}
	f.Observe(fleetName(0), time.Second, "new", notice("old", plan))
	check("a notice to an earlier process does not count", 0, 0)
	f.Observe(fleetName(0), 2*time.Second, "a", notice("a", plan))
	check("one of three servers", 4, 0)
	f.Observe(fleetName(1), 3*time.Second, "b", notice("b", plan))
	check("two of three", 4, 3*time.Second)
	plan.Epoch = 3
	f.Observe(fleetName(2), 4*time.Second, "c", notice("c", plan))
	check("a server that was not told the plan yet knows no newer one", 4, 4*time.Second)
	f.Observe(fleetName(1), 5*time.Second, "b", "")
	check("a server that has lost the notice", 4, 4*time.Second)
	plan.Epoch = 5
	f.Observe(fleetName(1), 6*time.Second, "b", notice("b", plan))
	check("a newer plan", 5, 5*time.Second)
	other := state.Plan{Fleet: "g", Epoch: 9, Placement: plan.Placement, Servers: three()}
	f.Observe(fleetName(2), 7*time.Second, "c", notice("c", other))
	check("a server of another fleet", 5, 3*time.Second)
	f.Observe(fleetName(0), 7*time.Second, "a", notice("a", other))
	check("the majority has another fleet", 9, 8*time.Second)
}

// A proxy takes the role of the coordinator. The store fails for longer than the coordinator's permit and comes back. Then
// another proxy takes the role.
func TestCoordinatorActsOnlyWhileTheStoreConfirmsItsRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWorld(t)
		set := CoordinatorSettings{Pace: w, Last: state.FirstPlan(firstList()), Permit: time.Second, Margin: time.Second, Retry: time.Millisecond}
		c := TakeRole(t.Context(), set, w, "f")
		if c == nil || c.Term() != 1 {
			t.Fatal("an empty store gives nobody the role")
		}
		running := w.run(c)
		if w.Advance(time.Second); !w.mayAct() {
			t.Error("the coordinator may not act although the store has confirmed its role")
		}
		w.storeFails = true
		if w.Advance(set.Permit); w.mayAct() {
			t.Error("the coordinator acts although the store does not answer")
		}
		w.storeFails = false
		if w.Advance(set.Retry); !w.mayAct() {
			t.Error("the coordinator does not act again")
		}
		var next *Coordinator
		w.Begin(func() error {
			next = TakeRole(t.Context(), set, withoutPermit{w}, "g")
			return nil
		})
		c.Serve(context.Background(), router.View{}, make([]state.Use, 3))
		if w.Advance(0); w.mayAct() || !c.Lost() || !running.HasEnded() {
			t.Error("the former coordinator goes on")
		}
		if w.Advance(set.Permit + set.Margin); next == nil || next.Term() != 2 || next.Plan().Fleet != "f" {
			t.Fatal("another proxy cannot take the role")
		}
	})
}

// withoutPermit is the world of a second proxy, whose permit the test does not follow.
type withoutPermit struct{ FleetWorld }

func (withoutPermit) MayActUntil(time.Duration) {}
