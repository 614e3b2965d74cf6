package coordination

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
)

// restartedWorld is a fakeWorld whose servers answer by address as empty processes that have loaded a notice.
type restartedWorld struct {
	*fakeWorld
	notice   string
	replaced bool
}

func (w *restartedWorld) CallAt(ctx context.Context, address string, args ...string) ([]byte, error) {
	var text string
	switch {
	case args[0] == "INFO":
		text = "run_id:restarted\r\nrole:master\r\n"
	case args[0] == "GET" && args[1] == state.NoticeKey:
		text = w.notice
	case args[0] == "EVAL":
		w.replaced = true
	case args[0] != "GET":
		return w.fakeWorld.CallAt(ctx, address, args...)
	}
	return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(text), text), nil
}

func TestServerWithALaterNoticeKeepsItAndDoesNotStandIn(t *testing.T) {
	for _, c := range []struct {
		notice, standIn string
		replaced        bool
	}{
		{"former f 1 {}", "restarted", false},
		{"former other 99 {}", "restarted", true},
		{"former f 99 {}", "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, p := &restartedWorld{fakeWorld: newFakeWorld(t), notice: c.notice}, durablePlan("abc")
			w.value = p.Encode()
			var standIn string
			w.begin(func() {
				set := CoordinatorSettings{Pace: w, Last: &p, Permit: testPermit, Margin: testMargin, Retry: testRetry}
				coordinator := TakeRole(t.Context(), set, w, "next")
				coordinator.mon.Lock()
				defer coordinator.mon.Unlock()
				var err error
				if standIn, err = coordinator.enlist("a"); err != nil {
					t.Error(err)
				}
			})
			w.Advance(2 * testPermit)
			if standIn != c.standIn || w.replaced != c.replaced {
				t.Errorf("with the notice %q, the stand-in is %q, and the notice is replaced: %v", c.notice, standIn, w.replaced)
			}
		})
	}
}
