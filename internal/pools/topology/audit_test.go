package topology

import (
	"cmp"
	"slices"
	"testing"

	"ringmain/internal/pools/state"
	"ringmain/internal/pools/traits"
)

func TestAuditFindsGapsAndNeverClosesOne(t *testing.T) {
	known := state.Counters{Errors: 2, Evicted: 5, Commands: 100, Reset: "a"}
	equal := state.Audit{RunID: "1", Counters: known}
	weaker := state.Audit{RunID: "1", Counters: known, MaySkip: true}
	marked := state.Audit{RunID: "1", Counters: known, Gap: state.GapSkipped}
	replica := func(runID string, c state.Counters) replicationStatus {
		return replicationStatus{runID: runID, isReplica: true, counters: c}
	}
	for name, c := range map[string]struct {
		audit state.Audit
		found replicationStatus
		want  state.Gap
	}{
		"counts from before its copy":     {weaker, replica("1", counters(2, 5, 900, "")), state.NoGap},
		"an error":                        {equal, replica("1", counters(3, 5, 101, "")), state.GapSkipped},
		"an error, seen after promotion":  {equal, replicationStatus{runID: "1", counters: counters(3, 5, 101, "a")}, state.GapSkipped},
		"an eviction":                     {equal, replica("1", counters(2, 6, 101, "")), state.GapEvicted},
		"an eviction after promotion":     {equal, replicationStatus{runID: "1", counters: counters(2, 6, 101, "a")}, state.NoGap},
		"an equal one is reset":           {equal, replica("1", counters(0, 0, 1, "")), state.NoGap},
		"and then skips":                  {equal, replica("1", counters(1, 0, 9, "")), state.GapSkipped},
		"a weaker one is reset":           {weaker, replica("1", counters(0, 0, 1, "")), state.GapPossible},
		"a weaker one restarts":           {weaker, replica("2", state.Counters{}), state.GapPossible},
		"a marked one is reset":           {marked, replica("1", state.Counters{}), state.GapSkipped},
		"a marked one restarts":           {marked, replica("2", state.Counters{}), state.GapSkipped},
		"from 0.4.0, once a full primary": {state.Audit{}, replica("1", counters(0, 5, 100, "")), state.NoGap},
		"from 0.4.0, with an error":       {state.Audit{}, replica("1", counters(1, 0, 100, "")), state.GapSkipped},
	} {
		if got := auditAfter(c.audit, &c.found).Gap; got != c.want {
			t.Errorf("%s: gap %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyAProvenGapCostsACopyThatWritesNeed(t *testing.T) {
	for _, c := range []struct {
		gap       state.Gap
		minCopies int
		drops     bool
	}{{state.NoGap, 1, false}, {state.GapPossible, 1, true}, {state.GapPossible, 2, false}, {state.GapSkipped, 2, true}, {state.GapEvicted, 2, true}} {
		entry := state.Replica{State: state.ReplicaInSync, Audit: state.Audit{Gap: c.gap}}
		r := &state.Replication{MinCopies: c.minCopies, Replicas: []state.Replica{entry}}
		if dropsForGap(r, entry) != c.drops {
			t.Errorf("%+v does not hold", c)
		}
	}
}

func TestTheBestCandidateIsChosen(t *testing.T) {
	unlimited := traits.Memory{Policy: traits.NoEviction}
	worstFirst := []traits.Server{
		{Address: "never", Traits: traits.Traits{Priority: new(0)}},
		{Address: "unsaved", Traits: traits.Traits{StopsWrites: true, Priority: new(1)}},
		{Address: "small", Traits: traits.Traits{Used: 9, Memory: traits.Memory{Limit: 5, Policy: "allkeys-lru"}}},
		{Address: "saved role"},
		{Address: "weaker", Traits: traits.Traits{Databases: 4}},
		{Address: "plain", Traits: traits.Traits{Databases: 16}},
		{Address: "preferred", Traits: traits.Traits{Priority: new(10)}},
	}
	r := &state.Replication{Setups: []state.Setup{{Address: "saved role", Role: state.RoleAtStart}}}
	for k, want := range worstFirst {
		if got := bestCandidates(r, worstFirst[:k+1], traits.Traits{Memory: unlimited}); !slices.Equal(got, []string{want.Address}) {
			t.Errorf("got %q, want %q", got, want.Address)
		}
	}
}

func TestASavedRoleIsRememberedUntilItIsCured(t *testing.T) {
	var setup state.Setup
	for _, step := range []struct {
		event string
		past  past
		want  state.SavedRole
	}{
		{"starts with --replicaof", past{runID: "1", isReplica: true}, state.RoleAtStart},
		{"is attached and promoted", past{runID: "1", hasReplicated: true, orders: 2}, state.RoleAtStart},
		{"loses its statistics", past{runID: "1", wasReset: true}, state.RoleAtStart},
		{"restarts without it", past{runID: "2"}, state.NoSavedRole},
		{"is rewritten as a replica", past{runID: "2", isReplica: true, orders: 1, rewrites: 1}, state.RoleInFile},
		{"restarts with that file", past{runID: "3", isReplica: true, attached: true}, state.RoleInFile},
		{"is rewritten as the primary", past{runID: "3", orders: 2, rewrites: 1}, state.NoSavedRole},
		{"is attached again", past{runID: "3", isReplica: true, orders: 3, rewrites: 1}, state.NoSavedRole},
		{"was rewritten unseen", past{runID: "4", isReplica: true, attached: true, orders: 1, rewrites: 1}, state.RolePerhapsInFile},
		{"was reset unseen", past{runID: "5", isReplica: true, wasReset: true}, state.NoSavedRole},
	} {
		if setup = setupAfter(setup, step.past); setup.Role != step.want {
			t.Errorf("it %s: role %q, want %q", step.event, setup.Role, step.want)
		}
	}
}

func TestElectionAfterRestartsPassesOverAGapAndPrefersTheFormerPrimary(t *testing.T) {
	for name, c := range map[string]struct {
		audit state.Audit
		ahead uint64 // how many records more the replica has saved
		want  string
	}{
		"a tie":                         {state.Audit{}, 0, "primary"},
		"the replica is ahead":          {state.Audit{RunID: "r"}, 1, "replica"},
		"ahead, but could have skipped": {state.Audit{RunID: "r", MaySkip: true}, 1, ""},
	} {
		r := &state.Replication{Term: 1, Primary: "p", Replicas: []state.Replica{{Address: "replica", State: state.ReplicaInSync, RunID: "r", Audit: c.audit}}}
		saved := func(serial uint64) *state.Marker {
			return &state.Marker{Replication: &state.Replication{Term: 1, Serial: serial}}
		}
		b := ballot{record: r, proven: true, servers: []replicationStatus{
			{address: "replica", runID: "r2", isReplica: true, neverLinked: true, keys: 1, marker: saved(c.ahead)},
			{address: "primary", runID: "p2", keys: 1, marker: saved(0)},
		}}
		if got := cmp.Or(b.elect().winner, &replicationStatus{}).address; got != c.want {
			t.Errorf("%s: %q wins, want %q", name, got, c.want)
		}
	}
}

func TestAResetBeforeTheFirstLookIsAPossibleGapOfAWeakerReplica(t *testing.T) {
	for reset, want := range map[string]state.Gap{resetIn(""): state.NoGap, resetIn("cmdstat_config|resetstat:calls=1"): state.GapPossible} {
		found := replicationStatus{runID: "1", isReplica: true, counters: state.Counters{Reset: reset}}
		if got := auditAfterComparing((state.Audit{}), &found, traits.Traits{Databases: 2}, traits.Traits{Databases: 16}).Gap; got != want {
			t.Errorf("gap %q, want %q", got, want)
		}
	}
}

func counters(errors, evicted, commands int64, reset string) state.Counters {
	return state.Counters{Errors: errors, Evicted: evicted, Commands: commands, Reset: reset}
}
