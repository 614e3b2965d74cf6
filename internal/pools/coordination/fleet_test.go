package coordination

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"ringmain/internal/pools/state"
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

// fakeWorld is a FleetWorld whose store can fail. Its servers reply 1 to every command.
type fakeWorld struct {
	now   time.Time
	value string
	rev   uint64
	fails bool
	calls int
	until time.Time
}

func (w *fakeWorld) MayActUntil(t time.Time) { w.until = t }

func (w *fakeWorld) mayAct() bool { return w.now.Before(w.until) }

func (w *fakeWorld) Now() time.Time { return w.now }

func (w *fakeWorld) Wait(until time.Time) bool {
	w.now = until
	return true
}

func (w *fakeWorld) Connect(int, state.Listed) {}

func (w *fakeWorld) Call(int, int, ...string) ([]byte, error) {
	w.calls++
	return []byte(":1\r\n"), nil
}

func (w *fakeWorld) CallAt(string, ...string) ([]byte, error) { return w.Call(0, 0) }

func (w *fakeWorld) Load() (string, uint64, error) {
	if w.fails {
		return "", 0, errors.New("unreachable")
	}
	return w.value, w.rev, nil
}

func (w *fakeWorld) Swap(revision uint64, value string) (uint64, bool, error) {
	if w.fails {
		return 0, false, errors.New("unreachable")
	}
	if revision != w.rev {
		return w.rev, false, nil
	}
	w.value = value
	w.rev++
	return w.rev, true, nil
}

// A proxy takes the role of the coordinator. The store fails for longer than the coordinator's permit and comes back. Then
// another proxy takes the role.
func TestCoordinatorActsOnlyWhileTheStoreConfirmsItsRole(t *testing.T) {
	set := CoordinatorSettings{Last: state.FirstPlan(firstList()), Permit: time.Second, Margin: time.Second, Retry: time.Millisecond}
	w := &fakeWorld{now: time.Unix(1, 0)}
	c := TakeRole(set, w, "f")
	if c == nil || c.Term() != 1 {
		t.Fatal("an empty store gives nobody the role")
	}
	c.Wait(w.now.Add(time.Second))
	if !w.mayAct() {
		t.Error("the coordinator may not act although the store has confirmed its role")
	}
	w.fails = true
	w.now = w.now.Add(set.Permit)
	if c.keepRole(); w.mayAct() {
		t.Error("the coordinator acts although the store does not answer")
	}
	w.fails = false
	if c.keepRole(); !w.mayAct() {
		t.Error("the coordinator does not act again")
	}
	if next := TakeRole(set, w, "g"); next == nil || next.Term() != 2 || next.plan.Fleet != "f" {
		t.Fatal("another proxy cannot take the role")
	}
	c.Serve(router.View{}, make([]state.Use, 3))
	if w.mayAct() || c.Wait(w.now) {
		t.Error("the former coordinator goes on")
	}
}
