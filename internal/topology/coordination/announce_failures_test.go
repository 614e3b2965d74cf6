package coordination

import (
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
)

func TestServerIsOnlyListedAsOutOnceAMajorityHasHadItsAnnouncement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abcde")
		p.Refuge = refugeDatabase
		w.value = p.Encode()
		c := TakeRole(t.Context(), CoordinatorSettings{Pace: w, Last: &p, Refuge: p.Refuge, Permit: testPermit, Margin: testMargin, Retry: testRetry}, w, "f")
		w.run(c)
		w.deaf = map[int]bool{0: true, 1: true}
		answer := w.stall(noticeRequest(2))
		both := w.begin(func() {
			c.BeginTakeOut(0, "does not answer", state.Condition{Code: state.NoAnswer})
			c.TakeOut(1, "does not answer")
		})
		if w.Advance(2 * testPermit); c.Plan().Servers[0].Down != "" {
			t.Fatal("a successor would reroute the first server while permits for it are granted")
		}
		answer()
		if p := c.Plan(); p.Servers[0].Down == "" || p.Servers[0].Condition.Code != state.NoAnswer || !p.Servers[0].Pending || p.Servers[1].Down != "" || p.Change.Server != 1 {
			t.Errorf("the second announcement is %s", p.Encode())
		}
		if w.Advance(testPermit + testMargin); !both.HasEnded() {
			t.Error("it waits for the permits twice")
		}
	})
}
