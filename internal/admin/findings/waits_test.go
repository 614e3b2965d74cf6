package findings

import (
	"cmp"
	"maps"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/admin/dashboard"
	"ringmain/internal/api"
	"ringmain/internal/move"
)

func durably(r *Reading) { r.Pools[0].Setup, r.Pools[0].Managed = api.SetupDurable, true }

func withReplica(state string) func(*Reading) {
	return func(r *Reading) {
		r.Pools[0].Servers[0].Replication = &api.Replication{Copies: 2, Replicas: []api.Replica{
			{Address: "r:1", State: api.ReplicaInSync}, {Address: "r:2", State: state}}}
	}
}

func TestWaitingCommandsAreAFindingWithTheirCause(t *testing.T) {
	for _, c := range []struct {
		wait  api.Wait
		level Level
		says  string
	}{
		{api.Wait{Cause: "replica", Replica: "r:1", Commands: 3, Seconds: 7.5}, LevelCritical, "3 commands have waited for up to 7 s, because replica r:1"},
		{api.Wait{Cause: "permit", Commands: 1, Seconds: 1}, LevelWarning, "1 command has waited for 1 s, because this proxy has no permit"},
		{api.Wait{Cause: "held", Commands: 1, Seconds: 2}, LevelWarning, "a switchover"},
		{api.Wait{Cause: "down", Commands: 1, Seconds: 2}, LevelWarning, "cannot use b (b:6379)"},
		{api.Wait{Cause: "queue", Commands: 1, Seconds: 2}, LevelWarning, "queue is full"},
		{api.Wait{Cause: "reply", Commands: 1, Seconds: 2}, LevelWarning, "has not answered"},
	} {
		f := Diagnose(readingAt(0), readingAt(10, reporting("b", ServerReading{Waits: []api.Wait{c.wait}})))[0]
		if f.Text != "Commands wait for node b of pool main." || f.Level != c.level || !strings.Contains(f.Action, c.says) ||
			f.Runbook != "docs/runbooks.md#commands-wait" {
			t.Errorf("%+v: %+v", c.wait, f)
		}
	}
}

func TestWaitsThatOwnStallsExplainBlameNoServer(t *testing.T) {
	for _, cause := range []string{"reply", "replica", "permit"} {
		waiting := reporting("b", ServerReading{Waits: []api.Wait{{Cause: cause, Commands: 1, Seconds: 1}}})
		findings := Diagnose(readingAt(0), readingAt(10, waiting, stalling(manyStalls, 600*time.Millisecond)))
		if !slices.ContainsFunc(findings, func(f Finding) bool { return strings.Contains(f.Action, "because this proxy has stood still") }) {
			t.Errorf("%s: %+v", cause, findings)
		}
	}
}

func TestReplicaThatStaysOutOfSyncBecomesAWarning(t *testing.T) {
	var w JoinWatch
	for _, step := range []struct {
		second int
		state  string
		level  Level
	}{
		{0, api.ReplicaJoining, LevelNotice}, {100, api.ReplicaOut, LevelWarning}, {299, api.ReplicaJoining, LevelNotice},
		{300, api.ReplicaAwaited, LevelWarning}, {310, api.ReplicaInSync, LevelNotice}, {320, api.ReplicaJoining, LevelNotice},
	} {
		r := readingAt(step.second, withReplica(step.state))
		w.Observe(r)
		if f := Diagnose(readingAt(0), r)[0]; f.Level != step.level && step.state != api.ReplicaInSync {
			t.Errorf("%+v: %+v", step, f)
		}
	}
}

func TestFindingsAboutADurablePoolNameARunbookAndPromiseNoEnd(t *testing.T) {
	promise := regexp.MustCompile(`(?i)nothing to do|all is well`)
	for _, edit := range []func(*Reading){
		inState(1, "down", "is loading its data"), inState(1, "down", "is dead"), inState(1, "rerouted", "is drained"),
		withReplica(api.ReplicaJoining), withReplica(api.ReplicaOut), withMove(move.Status{Phase: move.Switching}),
		func(r *Reading) { r.Pools[0].View = &api.View{} },
	} {
		for _, f := range Diagnose(readingAt(0), readingAt(10, durably, edit)) {
			if promise.MatchString(f.Text+f.Action) || f.Runbook == "" || strings.Count(f.Action, "docs/runbooks.md") != 1 {
				t.Errorf("%+v", f)
			}
		}
	}
}

func TestDashboardServesTheRunbookOfEachKind(t *testing.T) {
	const path = "/dashboard/runbooks.html"
	w := httptest.NewRecorder()
	dashboard.Files()[path].ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	sections := slices.Collect(maps.Values(replicaRunbooks))
	for _, r := range allRows() {
		sections = append(sections, cmp.Or(r.runbook, changeRunbook))
	}
	for _, section := range sections {
		if !strings.Contains(w.Body.String(), `id="`+dashboard.Anchor(section)+`"`) {
			t.Errorf("there is no runbook %q", section)
		}
	}
}
