package pools

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

func TestOnlyLoadsThatNeverFinishAreALoop(t *testing.T) {
	// Each character is the look of one second: a process that loads, ? for a silent one, - for none, and + for one that serves.
	for looks, want := range map[string]state.Code{
		strings.Repeat("a", 900):              state.Loading,
		"aa-bb":                               state.Loading,
		"aa-bb-c":                             state.KeepsRestarting,
		"aa-??-c":                             state.Loading, // one reboot
		"aa-??-cc-d":                          state.KeepsRestarting,
		"-??-bb-??-d":                         state.KeepsRestarting,
		"a-?b-?c":                             state.KeepsRestarting,
		"-?-?-?-?-?-":                         state.RefusesConnections,
		"a?a-?b?b":                            state.Loading,
		"-?-?-a":                              state.Loading,
		"abc":                                 state.KeepsRestarting,
		"aa-bb-cc--":                          state.KeepsRestarting,
		"aa-bb-cc+":                           state.AnswersAgain,
		"aa+-bb+-cc":                          state.Loading,
		"aa-bb-" + strings.Repeat("c", 20):    state.Loading,
		"aa-bb-c" + strings.Repeat("-", 20):   state.RefusesConnections,
		"ab" + strings.Repeat("-", 300) + "c": state.KeepsRestarting,
		"ab" + strings.Repeat("-", 900) + "c": state.Loading,
	} {
		var s lastProbe
		for i, look := range looks {
			reason, info := "", serverinfo.Info("")
			if look == '-' {
				reason = "refuses connections"
			} else if look == '?' {
				reason = "does not answer"
			} else if look != '+' {
				info = serverinfo.Info("loading:1\r\nrun_id:" + string(look))
			}
			s = s.after(reason, info, time.Unix(int64(i), 0))
		}
		if s.condition.Code != want {
			t.Errorf("%.30s: %s, want %s", looks, s.condition.Code, want)
		}
	}
}
