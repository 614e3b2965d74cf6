package replset

import (
	"testing"
	"time"

	"ringmain/internal/state"
)

func TestForcedFailoverIsOnlyAdvisedAfterLastingSilenceOfAllMissingServers(t *testing.T) {
	w := servingWorld(t)
	w.happen("b crashes; c crashes")
	w.expect("the drops", "b: out (no_answer); c: out (no_answer)")
	w.happen("a crashes; the health checks find a down; b recovers")
	for _, step := range []struct {
		what, events string
		time         time.Duration
		choice       string
		trouble      state.Code
	}{
		{"a short silence", "", state.LastingSilence - time.Second, "", ""},
		{"a lasting one", "", 3 * time.Second, "b", ""},
		{"a third server shows life", "c recovers; c refuses commands", 2 * state.LastingSilence, "", ""},
		{"it has just fallen silent again", "c crashes", time.Second, "", ""},
		{"it stays silent", "", state.LastingSilence, "b", ""},
		{"the primary shows life", "a recovers; a refuses commands", 2 * state.LastingSilence, "", state.RefusesCommand},
	} {
		if step.events != "" {
			w.happen(step.events)
		}
		w.run(step.time)
		if got := w.plan.Waits; got.Code != state.AwaitsServer || got.Choice != step.choice || got.Trouble != step.trouble {
			t.Errorf("%s: %+v", step.what, got)
		}
	}
}
