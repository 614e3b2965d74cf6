package pools

import (
	"testing"
	"time"

	"ringmain/internal/state"
)

func TestOwnLookWithholdsAdviceThatLosesData(t *testing.T) {
	longAgo := time.Now().Add(-2 * state.LastingSilence)
	dead := lastProbe{}.after("refuses connections", "", longAgo)
	waits := state.Condition{Code: state.AwaitsServer, Address: "a", Choice: "b"}
	for name, c := range map[string]struct {
		a       lastProbe
		trouble state.Code
	}{
		"dead":            {dead.after("does not answer", "", time.Now()), ""},
		"reset":           {dead.after("cannot be reached (EOF)", "", time.Now()), ""},
		"loading":         {dead.after("", "loading:1\r\n", time.Now()), state.Loading},
		"its password":    {dead.after("refuses the proxy's login (wrong user or password)", "", time.Now()), state.WrongPassword},
		"our certificate": {dead.after("cannot be reached (remote error: tls: unknown certificate authority)", "", time.Now()), state.TLSFails},
		"its certificate": {dead.after("cannot be reached (x509: certificate has expired)", "", time.Now()), state.TLSFails},
	} {
		got := withLastProbes(waits, map[string]lastProbe{"a": c.a, "b": lastProbe{}.after("", "", longAgo)})
		if isDead := c.trouble == ""; got.Trouble != c.trouble || (got.Choice == "b") != isDead || got.MayReturn == isDead {
			t.Errorf("%s: %+v", name, got)
		}
	}
	crashedAgain := dead.after("", "loading:1\r\n", longAgo).after("refuses connections", "", time.Now())
	if !crashedAgain.mayReturn() || dead.mayReturn() {
		t.Error("a sign of life does not begin the silence anew")
	}
}
