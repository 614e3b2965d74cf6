package replset

import (
	"cmp"
	"slices"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

func TestAuditFindsGapsAndNeverClosesOne(t *testing.T) {
	known := state.Counters{Errors: 2, Evicted: 5, Commands: 100, Reset: "a"}
	equal := state.Audit{RunID: "1", Counters: known}
	weaker := state.Audit{RunID: "1", Counters: known, MaySkip: true}
	marked := state.Audit{RunID: "1", Counters: known, Gap: state.GapSkipped}
	replica := func(runID string, c state.Counters) Status {
		return Status{RunID: runID, IsReplica: true, Counters: c}
	}
	for name, c := range map[string]struct {
		audit state.Audit
		found Status
		want  state.Gap
	}{
		"counts from before its copy":     {weaker, replica("1", counters(2, 5, 900, "")), state.NoGap},
		"an error":                        {equal, replica("1", counters(3, 5, 101, "")), state.GapSkipped},
		"an error, seen after promotion":  {equal, Status{RunID: "1", Counters: counters(3, 5, 101, "a")}, state.GapSkipped},
		"an eviction":                     {equal, replica("1", counters(2, 6, 101, "")), state.GapEvicted},
		"an eviction after promotion":     {equal, Status{RunID: "1", Counters: counters(2, 6, 101, "a")}, state.NoGap},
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
		if got := bestCandidates(r, worstFirst[:k+1], traits.Traits{Memory: unlimited}, nil); !slices.Equal(got, []string{want.Address}) {
			t.Errorf("got %q, want %q", got, want.Address)
		}
	}
}

func TestASavedRoleIsRememberedUntilItIsCured(t *testing.T) {
	var setup state.Setup
	for _, step := range []struct {
		event string
		past  Past
		want  state.SavedRole
	}{
		{"starts with --replicaof", Past{RunID: "1", IsReplica: true}, state.RoleAtStart},
		{"is attached and promoted", Past{RunID: "1", HasReplicated: true, Orders: 2}, state.RoleAtStart},
		{"loses its statistics", Past{RunID: "1", WasReset: true}, state.RoleAtStart},
		{"restarts without it", Past{RunID: "2"}, state.NoSavedRole},
		{"is rewritten as a replica", Past{RunID: "2", IsReplica: true, Orders: 1, Rewrites: 1}, state.RoleInFile},
		{"restarts with that file", Past{RunID: "3", IsReplica: true, Attached: true}, state.RoleInFile},
		{"is rewritten as the primary", Past{RunID: "3", Orders: 2, Rewrites: 1}, state.NoSavedRole},
		{"is attached again", Past{RunID: "3", IsReplica: true, Orders: 3, Rewrites: 1}, state.NoSavedRole},
		{"was rewritten unseen", Past{RunID: "4", IsReplica: true, Attached: true, Orders: 1, Rewrites: 1}, state.RolePerhapsInFile},
		{"was reset unseen", Past{RunID: "5", IsReplica: true, WasReset: true}, state.NoSavedRole},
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
		b := ballot{record: r, proven: true, servers: []Status{
			{Address: "replica", RunID: "r2", IsReplica: true, NeverLinked: true, Keys: 1, Marker: saved(c.ahead)},
			{Address: "primary", RunID: "p2", Keys: 1, Marker: saved(0)},
		}}
		if got := cmp.Or(b.elect().winner, &Status{}).Address; got != c.want {
			t.Errorf("%s: %q wins, want %q", name, got, c.want)
		}
	}
}

func TestAResetBeforeTheFirstLookIsAPossibleGapOfAWeakerReplica(t *testing.T) {
	for reset, want := range map[string]state.Gap{state.ShortHash(""): state.NoGap, state.ShortHash("calls=1"): state.GapPossible} {
		found := Status{RunID: "1", IsReplica: true, Counters: state.Counters{Reset: reset}}
		if got := auditAfterComparing(state.Audit{}, &found, traits.Traits{Databases: 2}, traits.Traits{Databases: 16}).Gap; got != want {
			t.Errorf("gap %q, want %q", got, want)
		}
	}
}

func counters(errors, evicted, commands int64, reset string) state.Counters {
	return state.Counters{Errors: errors, Evicted: evicted, Commands: commands, Reset: reset}
}
