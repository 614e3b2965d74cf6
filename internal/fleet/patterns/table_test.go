package patterns

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/state"
	"ringmain/proxy"
)

// earlierPlan is stored without patterns, and without KnowsPatterns.
var earlierPlan = &state.Plan{}

func planAt(stage state.Stage, files ...File) *state.Plan {
	return &state.Plan{Patterns: plannedAt(stage, files...), KnowsPatterns: true}
}

func expectRefused(t *testing.T, table *Table, want string) {
	t.Helper()
	var got []string
	for _, key := range []string{"lock:a", "lock:own:a", "n:a", "page"} {
		if r := table.Refusals(); r != nil && slices.ContainsFunc(*r, func(k proxy.QuorumKeys) bool { return k.Matches([]byte(key)) }) {
			got = append(got, key)
		}
	}
	if text := strings.Join(got, " "); text != want {
		t.Errorf("it refuses [%s], want [%s]", text, want)
	}
}

func TestProxyRefusesExactlyTheKeysThatItWouldMisplace(t *testing.T) {
	locks, withOwner, replaced := fileOf("lock:*=q"), fileOf("lock:own:*=owner", "lock:*=q"), fileOf("lock:*=q")
	replaced.Patterns[0].Quorum = state.Quorum{Name: "other", Nodes: []string{"q1:1", "q2:1", "new:1"}}
	for name, c := range map[string]struct {
		own     File
		planned []File
		want    string
	}{
		"same":                 {locks, []File{locks}, ""},
		"none":                 {File{}, []File{fileOf("lock:*=q", "n:*=q")}, "lock:a lock:own:a n:a"},
		"ahead of the members": {fileOf("lock:*=q", "n:*=q"), []File{locks}, "n:a"},
		"wider":                {locks, []File{fileOf("lock:own:*=q")}, "lock:a"},
		"a quorum of its own":  {fileOf("lock:*=q", "n:*=r"), []File{locks}, ""},
		"no counters":          {locks, []File{fileOf("lock:*=q", "n:*=q")}, "n:a"},
		"other quorum":         {fileOf("lock:*=r"), []File{locks}, "lock:a lock:own:a"},
		"replaced server":      {replaced, []File{locks}, ""},
		"embedded here":        {fileOf("lock:*=toy"), []File{locks}, "lock:a lock:own:a"},
		"embedded there":       {File{}, []File{fileOf("lock:*=toy")}, ""},
		"owner here":           {withOwner, []File{locks}, "lock:own:a"},
		"owner there":          {File{}, []File{withOwner}, "lock:a"},
		"owner too late":       {File{}, []File{fileOf("lock:*=q", "lock:own:*=owner")}, "lock:a lock:own:a"},
		"narrower":             {fileOf("lock:own:*=q"), []File{locks}, "lock:a"},
		"has the older":        {locks, []File{locks, fileOf("lock:*=r")}, ""},
		"has the newer":        {fileOf("lock:*=r"), []File{locks, fileOf("lock:*=r")}, "lock:a lock:own:a"},
		"older has some keys":  {fileOf("lock:own:*=q"), []File{fileOf("lock:own:*=q"), fileOf("lock:*=r")}, "lock:a"},
	} {
		t.Run(name, func(t *testing.T) {
			table := NewTable(c.own)
			table.Follow("main", planAt(state.StageBinding, c.planned...))
			expectRefused(t, table, c.want)
			before := table.Refusals()
			if table.Follow("main", planAt(state.StageSettled, c.planned...)); table.Refusals() != before || c.want == "" && before != nil {
				t.Error("the event loops get needless refusals")
			}
		})
	}
}

func TestStartAwaitsTheNameOfAQuorumAtOtherAddresses(t *testing.T) {
	planned, moved := fileOf("lock:*=q"), fileOf("lock:*=r")
	planned.Patterns[0].Quorum.ID, moved.Patterns[0].Quorum.ID = "same", ""
	table := NewTable(moved)
	if table.AwaitsIdentity() {
		t.Error("it waits although it refuses nothing")
	}
	if table.Follow("main", planAt(state.StageSettled, planned)); !table.AwaitsIdentity() {
		t.Error("it does not wait")
	}
	moved.Patterns[0].Quorum.ID = "same"
	if table.Identify(moved); table.AwaitsIdentity() {
		t.Error("it still waits")
	}
	expectRefused(t, table, "")
}

func TestRefusalOfALeavingPatternDoesNotAskForItBack(t *testing.T) {
	table, plan := NewTable(File{}), planAt(state.StageSettled, fileOf("lock:*=q"))
	plan.Patterns.List[0].Leaving = true
	table.Follow("main", plan)
	if text := (*table.Refusals())[0].Refusal; !strings.Contains(text, "until their removal is complete") {
		t.Error(text)
	}
}

func TestNewExceptionIsNotCalledTheRemovalOfItsPattern(t *testing.T) {
	narrowed := fileOf("n:rate:*=owner", "n:*=q")
	play(t, func(s *scene) {
		s.start("first", "n:*=q")
		s.pass(time.Minute)
		s.members["first"].file = narrowed
		s.pass(10 * time.Second)
		before, table := s.plan.Patterns, NewTable(narrowed)
		table.Follow("main", &s.plan)
		if text := (*table.Refusals())[0].Refusal; !strings.Contains(text, `the counters "n:rate:*" within "n:*" on its quorum "q" until their removal`) {
			t.Error(text)
		}
		s.pass(2 * time.Minute)
		var log strings.Builder
		(&Steward{Log: slog.New(slog.NewTextHandler(&log, nil))}).logChanges(before, s.plan.Patterns)
		for _, want := range []string{`out of a pattern" keys=n:rate:*`, `values from the quorum" keys=n:rate:*`} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log lacks %s:\n%s", want, &log)
			}
		}
	})
}

func TestRefusalOfAPendingPatternNamesTheStepThatMayBeMissing(t *testing.T) {
	file := fileOf("lock:*=q")
	table := NewTable(file)
	table.Follow("main", planAt(state.StageAnnounced, file))
	if text := (*table.Refusals())[0].Refusal; !strings.Contains(text, "ringmain quorum change") {
		t.Error(text)
	}
}

func TestPlanThatIsNotFollowedStillBinds(t *testing.T) {
	table, found := NewTable(fileOf("n:*=q")), Unfollowed{Patterns: plannedAt(state.StageSettled, fileOf("lock:a=q", "n:*=q")).List}
	table.Heed("main", found)
	expectRefused(t, table, "lock:a")
	found.InOtherDatabase = true
	table.Heed("main", found)
	expectRefused(t, table, "lock:a n:a")
	table.Follow("main", planAt(state.StageSettled, fileOf("n:*=q")))
	expectRefused(t, table, "")
}

func TestReloadRefusesWhatEitherFileLacks(t *testing.T) {
	table := NewTable(fileOf("n:*=q"))
	table.Follow("main", planAt(state.StageSettled, fileOf("lock:a=q", "n:*=q")))
	table.BeginReload(fileOf("lock:a=q"))
	expectRefused(t, table, "lock:a n:a")
	table.EndReload(func(string) bool { return true })
	expectRefused(t, table, "n:a")
	table.EndReload(func(string) bool { return false })
	expectRefused(t, table, "")
}

func TestPlanWithoutPatternsUnsettlesButRemovesNothing(t *testing.T) {
	table := NewTable(fileOf("lock:*=q"))
	table.Follow("main", planAt(state.StageSettled, fileOf("lock:*=q", "n:*=q")))
	table.Follow("main", earlierPlan)
	expectRefused(t, table, "n:a")
	if !table.AwaitsSettling() || table.IsSettled("main", []byte("lock:a")) {
		t.Error("the lock is still settled")
	}
	table.BeginReload(fileOf("lock:*=q", "page=q"))
	expectRefused(t, table, "n:a") // such a coordinator would never add the new pattern
	table.Follow("main", planAt(state.StageBinding))
	expectRefused(t, table, "")
}

func TestEachPoolSettlesByItsPlanOrElseByItsRecord(t *testing.T) {
	file, key := fileOf("lock:*=q"), []byte("lock:a")
	table := NewTable(file)
	table.UseRecord("main", plannedAt(state.StageSettled, file).List)
	if !table.IsSettled("main", key) || !table.FleetSearches("main") || table.AwaitsSettling() {
		t.Error("the record does not count")
	}
	if table.Follow("other", earlierPlan); table.IsSettled("other", key) || table.FleetSearches("other") {
		t.Error("the record counts for another pool")
	}
	if table.Follow("main", planAt(state.StageBinding, file)); table.IsSettled("main", key) || !table.AwaitsSettling() {
		t.Error("the record overrules the plan")
	}
	for _, further := range []string{"job:*=q", "job:*=toy"} {
		table.BeginReload(file)
		if table.BeginReload(fileOf("lock:*=q", further)); table.FleetSearches("main") {
			t.Errorf("nobody searches for %s", further)
		}
	}
}

func TestRecordOnTheQuorumFollowsThePlanOfItsOwnPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, text := fileOf("lock:*=q"), &register{}
		plan, other := state.FirstPlan([]state.Listed{{Name: "a", Address: "a:1"}}), state.FirstPlan([]state.Listed{{Name: "a", Address: "b:1"}})
		write := func(p *state.Plan, decides bool) {
			r := Recorder{World: bubble{}, Open: text.open}
			for range 100 {
				r.Write(t.Context(), file, p, decides)
				time.Sleep(time.Second)
			}
		}
		expect := func(what string, p *state.Plan, want int) {
			if got, _ := (&Recorder{Open: text.open}).Read(t.Context(), file, p.List()); len(got) != want {
				t.Errorf("%s: %d patterns are settled", what, len(got))
			}
		}
		plan.Patterns = plannedAt(state.StageSettled, file)
		if write(plan, false); text.calls != 1 {
			t.Errorf("a follower has read the record %d times", text.calls)
		}
		write(other, true)
		expect("own pool", plan, 1)
		expect("other pool", other, 0)
		plan.Patterns = plannedAt(state.StageBinding, file)
		write(plan, true)
		expect("unsettled", plan, 0)

		plan.Patterns = plannedAt(state.StageSettled, file)
		successor := Recorder{World: bubble{}, Open: text.open}
		successor.Write(t.Context(), file, plan, false)
		successor.Write(t.Context(), file, plan, true)
		expect("a new coordinator", plan, 1)

		late, before := Recorder{World: bubble{}, Open: text.open}, *plan
		before.Patterns = plannedAt(state.StageBinding, file)
		for calls := text.calls; text.calls == calls; time.Sleep(time.Second) {
			late.Write(t.Context(), file, &before, false)
		}
		late.Write(t.Context(), file, plan, false)
		expect("a follower that had an older plan", plan, 1)
	})
}

func FuzzTextsFromOutsideGiveValidPatterns(f *testing.F) {
	list := plannedAt(state.StageSettled, fileOf("lock:own:*=owner", "lock:*=q")).List
	f.Add(encode(tally{Proposed: list, Votes: []vote{{}}}))
	f.Add(encode(records{{Settled: list}}))
	f.Add(`{"proposed":[{"id":"a b"}]}`)
	f.Add("id=1 addr=x name=ringmain-follower:format-3+5,keeps.1\n")
	f.Fuzz(func(t *testing.T, text string) {
		b, table := decodeTally(text), NewTable(File{})
		planned := &state.Patterns{List: merged(nil, b.Proposed, 0), Ignorers: someHosts(takeCensus([]string{text}).ignorers)}
		if !planned.IsValid() {
			t.Fatalf("the plan would get %+v", planned)
		}
		table.Follow("main", &state.Plan{Patterns: planned, KnowsPatterns: true})
		for _, r := range *decodeRecords(text) {
			table.UseRecord("other", r.Settled)
		}
		table.IsSettled("other", []byte(text))
	})
}
