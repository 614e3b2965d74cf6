package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestMemberStandsByOnlyWhileAnotherServesInItsPlace(t *testing.T) {
	// Each letter is a probe, 2 s after the one before: s if this member serves, o if only another does, and n if none does. The result
	// has - where the member is not ready.
	for name, c := range map[string]struct{ probes, want string }{
		"a new member waits for its first key":     {"oooos", "----+"},
		"an update proceeds during an outage":      {"nnnn", "++++"},
		"a failover leaves it in":                  {"sonnos", "++++++"},
		"it leaves after some seconds":             {"sooooos", "++++--+"},
		"it returns when the others fail":          {"soooon", "++++-+"},
		"after an outage, it has time to catch up": {"nooos", "+++++"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var s standby
				got := ""
				for _, probe := range c.probes {
					got += map[bool]string{true: "-", false: "+"}[s.applies(probe == 's', func() bool { return probe == 'o' })]
					pass(2 * time.Second)
				}
				if got != c.want {
					t.Errorf("%s gives %s, want %s", c.probes, got, c.want)
				}
			})
		})
	}
}

func TestOneLostAnswerDoesNotEndAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s standby
		asked := 0
		for probe := range 3 {
			if !s.applies(false, func() bool { asked++; return asked%2 == 0 }) {
				t.Errorf("probe %d finds the member ready", probe)
			}
			pass(2 * time.Second)
		}
	})
}

func TestFloodOfProbesDoesNotReachTheOtherMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s standby
		asked := 0
		for range 300 {
			s.applies(false, func() bool { asked++; return true })
			pass(10 * time.Millisecond)
		}
		if asked != 3 {
			t.Errorf("they are asked %d times in 3 s", asked)
		}
	})
}

func TestReadinessAmongMembersAsksTheOthers(t *testing.T) {
	member := func(status int) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path != "/servez":
				http.NotFound(w, r)
			case status == 0:
				<-r.Context().Done()
			default:
				w.WriteHeader(status)
			}
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	serving, failing, hanging := member(http.StatusOK), member(http.StatusServiceUnavailable), member(0)
	for name, c := range map[string]struct {
		path   string
		others []string
		want   string
	}{
		"one serves":       {"/readyz?among=members", []string{hanging, serving}, "another member serves, but no keys"},
		"none serves":      {"/readyz?among=members", []string{hanging, failing}, "ok"},
		"there is no peer": {"/readyz?among=members", nil, "ok"},
		"the plain probe":  {"/readyz", []string{serving}, "ok"},
	} {
		a := newAdmin()
		a.opt.Unserved, a.opt.OtherMembers = func() string { return "no keys" }, func() []string { return c.others }
		a.SetReady()
		if w := get(a, c.path); strings.TrimSpace(w.Body.String()) != c.want || (w.Code == http.StatusOK) != (c.want == "ok") {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
}

func TestOnlyTheProbeWithAnOptionalPlanPassesWithoutOne(t *testing.T) {
	a := newAdmin()
	a.opt.Awaited = func() string { return "no plan" }
	expect := func(path, want string) {
		t.Helper()
		if w := get(a, path); strings.TrimSpace(w.Body.String()) != want || (w.Code == http.StatusOK) != (want == "ok") {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	expect("/readyz?plan=optional", "starting")
	a.SetReady()
	expect("/readyz?plan=optional", "ok")
	expect("/readyz", "no plan")
	a.SetDraining()
	expect("/readyz?plan=optional", "draining")
}
