package patterns

import (
	"testing"

	"ringmain/internal/state"
)

func memberFile(entries ...string) File {
	f := fileOf(entries...)
	f.hasStore = true
	return f
}

func reload(table *Table, next File) {
	table.BeginReload(next)
	table.EndReload(func(string) bool { return true })
}

func TestMemberRefusesANewPatternUntilItIsBinding(t *testing.T) {
	file := memberFile("lock:*=q", "n:*=q")
	table := NewTable(file)
	table.Follow("main", &state.Plan{KnowsPatterns: true})
	expectRefused(t, table, "lock:a lock:own:a n:a")
	reload(table, file)
	table.Follow("main", planAt(state.StageAnnounced, file))
	expectRefused(t, table, "lock:a lock:own:a n:a")
	if !table.AwaitsBinding() || len(table.Waiting("main")) != 2 {
		t.Errorf("it waits for %v", table.Waiting("main"))
	}
	table.Follow("main", planAt(state.StageBinding, file))
	expectRefused(t, table, "")
	if table.AwaitsBinding() {
		t.Error("it still waits")
	}
}

func TestFollowerRefusesAnAnnouncedPattern(t *testing.T) {
	file := fileOf("n:*=q")
	table := NewTable(file)
	table.Follow("main", planAt(state.StageAnnounced, file))
	if expectRefused(t, table, "n:a"); !table.AwaitsBinding() {
		t.Error("its start does not wait")
	}
	table.Follow("main", planAt(state.StageBinding, file))
	expectRefused(t, table, "")
}

func TestPatternsInUseAreNotInterrupted(t *testing.T) {
	file := memberFile("lock:own:*=q")
	t.Run("upgrade", func(t *testing.T) {
		table := NewTable(file)
		for _, plan := range []*state.Plan{earlierPlan, {KnowsPatterns: true}, planAt(state.StageAnnounced, file), planAt(state.StageBinding, file),
			earlierPlan, planAt(state.StageAnnounced, file)} {
			table.Follow("main", plan)
			if expectRefused(t, table, ""); table.AwaitsBinding() {
				t.Error("its status reports a wait")
			}
		}
	})
	t.Run("wider pattern", func(t *testing.T) {
		table, next := NewTable(file), memberFile("lock:*=q", "n:*=q")
		table.Follow("main", earlierPlan)
		table.Follow("main", &state.Plan{KnowsPatterns: true})
		reload(table, next)
		table.Follow("main", planAt(state.StageAnnounced, next))
		expectRefused(t, table, "lock:a n:a")
	})
	t.Run("new pool", func(t *testing.T) {
		table := NewTable(file)
		table.Follow("main", planAt(state.StageBinding, file))
		next := memberFile("lock:own:*=q", "n:*=q")
		reload(table, next)
		reload(table, next)
		table.Follow("other", &state.Plan{KnowsPatterns: true})
		table.Follow("main", planAt(state.StageBinding, next))
		expectRefused(t, table, "n:a")
	})
}

func TestPatternThatReturnsWaitsAgain(t *testing.T) {
	file := memberFile("n:*=q")
	table := NewTable(file)
	table.Follow("main", earlierPlan)
	reload(table, memberFile())
	table.Follow("main", planAt(state.StageBinding))
	reload(table, file)
	expectRefused(t, table, "n:a")
}

func TestMemberWithoutAPlanGoesByThatInTheStore(t *testing.T) {
	file := memberFile("lock:a=q", "n:*=q")
	table := NewTable(file)
	table.Heed("main", Unfollowed{})
	expectRefused(t, table, "")
	table.Heed("main", Unfollowed{Patterns: plannedAt(state.StageBinding, fileOf("lock:a=q")).List, CanBind: true})
	expectRefused(t, table, "n:a")
	reload(table, file)
	table.Follow("main", planAt(state.StageBinding, fileOf("lock:a=q")))
	expectRefused(t, table, "n:a")
}

func TestPatternWaitsForNoPoolThatCannotGetItsKeys(t *testing.T) {
	file := memberFile("n:*=q")
	table := NewTable(file)
	table.Follow("main", planAt(state.StageBinding, file))
	table.Follow("unrouted", planAt(state.StageAnnounced, file))
	expectRefused(t, table, "")
}
