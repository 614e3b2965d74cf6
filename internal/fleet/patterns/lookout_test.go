package patterns

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

func TestLookoutsShareOnePaceAndYieldToACoordinator(t *testing.T) {
	for _, proxies := range []int{1, 100} {
		plan := &state.Plan{}
		plan.Patterns = plannedAt(state.StageSettled, fileOf("lock:*=q"))
		list := strings.Repeat("id=1 addr=new:1 name="+peers.PlansName+"\n", proxies) + "id=2 addr=old:1 name=" + outsider + "\n"
		l, looks := &Lookout{}, 0
		for now := time.Duration(0); now < time.Hour; now += time.Second {
			l.Look(plan, now, func() (string, error) { looks++; return list, nil })
		}
		if all := looks * proxies; all != int(time.Hour/peers.Pause(peers.Members, 0)) {
			t.Errorf("%d proxies look %d times in an hour", proxies, all)
		}
		if got := strings.Join(l.Ignorers(plan), " "); got != "old" {
			t.Errorf("the ignorers are %q", got)
		}
		if plan.Epoch++; len(l.Ignorers(plan)) > 0 {
			t.Error("the look overrules a later plan")
		}
	}
}
