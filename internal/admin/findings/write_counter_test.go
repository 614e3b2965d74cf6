package findings

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/state"
)

// withReplicas makes the first pool a durable one, and gives its first node a replica in sync and others.
func withReplicas(others ...api.Replica) func(*Reading) {
	return func(r *Reading) {
		p := &r.Pools[0]
		p.Setup = api.SetupDurable
		replicas := append([]api.Replica{{Address: "r:1", State: api.ReplicaInSync}}, others...)
		p.Servers[0].Replication = &api.Replication{Copies: 2, MinCopies: 1, Replicas: replicas}
	}
}

func TestMissingWriteCounterIsAWarningOnceItLasts(t *testing.T) {
	var watch CounterWatch
	start := readingAt(0).At
	for _, step := range []struct {
		after  time.Duration
		counts bool
		kind   string
	}{{0, false, "ok"}, {4 * time.Second, false, "ok"}, {counterGrace, false, "uncounted"}, {time.Minute, true, "ok"}, {time.Hour, false, "ok"}} {
		r := readingAt(10, withReplicas())
		r.At, r.Pools[0].Servers[0].Replication.CountsWrites = start.Add(step.after), step.counts
		watch.Observe(r)
		if found := Diagnose(r, r); string(found[0].Kind) != step.kind {
			t.Errorf("%+v: %+v", step, found)
		}
	}
}

func TestTroubleOfAReplicaHasItsLevelCauseAndRunbook(t *testing.T) {
	out := func(code state.Code) api.Replica {
		return api.Replica{State: api.ReplicaOut, Reason: "has trouble", Condition: state.Condition{Code: code}}
	}
	failing := &api.Setbacks{Count: 2, Reason: "gets no copy", Condition: state.Condition{Code: state.CopyFails}, PauseSeconds: 20}
	pausing, stalling := out(state.CopyFails), out(state.DropUnstored)
	pausing.Setbacks = failing
	stalling.State, stalling.Stalls = api.ReplicaAwaited, true
	for _, c := range []struct {
		replica      api.Replica
		level        Level
		says, anchor string
	}{
		{api.Replica{State: api.ReplicaJoining, Setbacks: failing}, LevelWarning, "2 times in a row. Last cause: it gets no copy.", "a-replica-keeps-failing"},
		{pausing, LevelWarning, "2 times in a row. The pause between attempts is now 20 s.", "a-replica-keeps-failing"},
		{stalling, LevelCritical, "has trouble", "a-disk-is-full"},
		{out(state.CannotSave), LevelWarning, "has trouble", "a-disk-is-full"},
		{out(state.EchoesMissing), LevelWarning, "has trouble", "a-replica-keeps-failing"},
		{out(state.TooManyClients), LevelWarning, "`maxclients`", "a-replica-keeps-failing"},
		{out(state.Rebuilt), LevelWarning, "full copy", "rebuild-a-replica"},
	} {
		found := Diagnose(readingAt(0), readingAt(10, withReplicas(c.replica)))
		if f := found[0]; len(found) != 1 || f.Level != c.level || !strings.Contains(f.Action, c.says) || f.Runbook != "docs/runbooks.md#"+c.anchor {
			t.Errorf("%+v: %+v", c, found)
		}
	}
}
