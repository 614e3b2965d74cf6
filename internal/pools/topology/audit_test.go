package topology

import (
	"cmp"
	"slices"
	"testing"

	"ringmain/internal/pools/traits"
)

func TestAuditFindsGapsAndNeverClosesOne(t *testing.T) {
	known := Counters{Errors: 2, Evicted: 5, Commands: 100, Reset: "a"}
	equal := Audit{RunID: "1", Counters: known}
	weaker := Audit{RunID: "1", Counters: known, MaySkip: true}
	marked := Audit{RunID: "1", Counters: known, Gap: GapSkipped}
	replica := func(runID string, c Counters) standpoint {
		return standpoint{runID: runID, isReplica: true, counters: c}
	}
	for name, c := range map[string]struct {
		audit Audit
		found standpoint
		want  Gap
	}{
		"counts from before its copy":     {weaker, replica("1", Counters{2, 5, 900, ""}), NoGap},
		"an error":                        {equal, replica("1", Counters{3, 5, 101, ""}), GapSkipped},
		"an error, seen after promotion":  {equal, standpoint{runID: "1", counters: Counters{3, 5, 101, "a"}}, GapSkipped},
		"an eviction":                     {equal, replica("1", Counters{2, 6, 101, ""}), GapEvicted},
		"an eviction after promotion":     {equal, standpoint{runID: "1", counters: Counters{2, 6, 101, "a"}}, NoGap},
		"an equal one is reset":           {equal, replica("1", Counters{0, 0, 1, ""}), NoGap},
		"and then skips":                  {equal, replica("1", Counters{1, 0, 9, ""}), GapSkipped},
		"a weaker one is reset":           {weaker, replica("1", Counters{0, 0, 1, ""}), GapPossible},
		"a weaker one restarts":           {weaker, replica("2", Counters{}), GapPossible},
		"a marked one is reset":           {marked, replica("1", Counters{}), GapSkipped},
		"a marked one restarts":           {marked, replica("2", Counters{}), GapSkipped},
		"from 0.4.0, once a full primary": {Audit{}, replica("1", Counters{0, 5, 100, ""}), NoGap},
		"from 0.4.0, with an error":       {Audit{}, replica("1", Counters{1, 0, 100, ""}), GapSkipped},
	} {
		if got := c.audit.after(&c.found).Gap; got != c.want {
			t.Errorf("%s: gap %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyAProvenGapCostsACopyThatWritesNeed(t *testing.T) {
	for _, c := range []struct {
		gap       Gap
		minCopies int
		drops     bool
	}{{NoGap, 1, false}, {GapPossible, 1, true}, {GapPossible, 2, false}, {GapSkipped, 2, true}, {GapEvicted, 2, true}} {
		entry := Replica{State: ReplicaInSync, Audit: Audit{Gap: c.gap}}
		r := &Replication{MinCopies: c.minCopies, Replicas: []Replica{entry}}
		if r.dropsForGap(entry) != c.drops {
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
	r := &Replication{Setups: []Setup{{Address: "saved role", Role: RoleAtStart}}}
	for k, want := range worstFirst {
		if got := r.bestCandidates(worstFirst[:k+1], traits.Traits{Memory: unlimited}); !slices.Equal(got, []string{want.Address}) {
			t.Errorf("got %q, want %q", got, want.Address)
		}
	}
}

func TestASavedRoleIsRememberedUntilItIsCured(t *testing.T) {
	var setup Setup
	for _, step := range []struct {
		event string
		past  past
		want  SavedRole
	}{
		{"starts with --replicaof", past{runID: "1", isReplica: true}, RoleAtStart},
		{"is attached and promoted", past{runID: "1", hasReplicated: true, orders: 2}, RoleAtStart},
		{"loses its statistics", past{runID: "1", wasReset: true}, RoleAtStart},
		{"restarts without it", past{runID: "2"}, NoSavedRole},
		{"is rewritten as a replica", past{runID: "2", isReplica: true, orders: 1, rewrites: 1}, RoleInFile},
		{"restarts with that file", past{runID: "3", isReplica: true, attached: true}, RoleInFile},
		{"is rewritten as the primary", past{runID: "3", orders: 2, rewrites: 1}, NoSavedRole},
		{"is attached again", past{runID: "3", isReplica: true, orders: 3, rewrites: 1}, NoSavedRole},
		{"was rewritten unseen", past{runID: "4", isReplica: true, attached: true, orders: 1, rewrites: 1}, RolePerhapsInFile},
		{"was reset unseen", past{runID: "5", isReplica: true, wasReset: true}, NoSavedRole},
	} {
		if setup = setup.after(step.past); setup.Role != step.want {
			t.Errorf("it %s: role %q, want %q", step.event, setup.Role, step.want)
		}
	}
}

func TestElectionAfterRestartsPassesOverAGapAndPrefersTheFormerPrimary(t *testing.T) {
	for name, c := range map[string]struct {
		audit Audit
		ahead uint64 // how many records more the replica has saved
		want  string
	}{
		"a tie":                         {Audit{}, 0, "primary"},
		"the replica is ahead":          {Audit{RunID: "r"}, 1, "replica"},
		"ahead, but could have skipped": {Audit{RunID: "r", MaySkip: true}, 1, ""},
	} {
		r := &Replication{Term: 1, Primary: "p", Replicas: []Replica{{Address: "replica", State: ReplicaInSync, RunID: "r", Audit: c.audit}}}
		saved := func(serial uint64) *marker { return &marker{Replication: &Replication{Term: 1, Serial: serial}} }
		b := ballot{record: r, proven: true, servers: []standpoint{
			{address: "replica", runID: "r2", isReplica: true, neverLinked: true, keys: 1, marker: saved(c.ahead)},
			{address: "primary", runID: "p2", keys: 1, marker: saved(0)},
		}}
		if got := cmp.Or(b.elect().winner, &standpoint{}).address; got != c.want {
			t.Errorf("%s: %q wins, want %q", name, got, c.want)
		}
	}
}

func TestAResetBeforeTheFirstLookIsAPossibleGapOfAWeakerReplica(t *testing.T) {
	for reset, want := range map[string]Gap{resetIn(""): NoGap, resetIn("cmdstat_config|resetstat:calls=1"): GapPossible} {
		found := standpoint{runID: "1", isReplica: true, counters: Counters{Reset: reset}}
		if got := (Audit{}).afterComparing(&found, traits.Traits{Databases: 2}, traits.Traits{Databases: 16}).Gap; got != want {
			t.Errorf("gap %q, want %q", got, want)
		}
	}
}
