package replset

import (
	"testing"
	"time"

	"ringmain/internal/state/traits"
)

// copyTo lets a server of a serving world look as if it had just loaded a full copy.
func (w *world) copyTo(address string) {
	w.server(w.plan.Primary).FullCopies++
	s := &w.server(address).Saves
	*s = traits.Saves{AppendOnly: true, Begun: s.Begun + 1, Running: true}
	w.run(time.Second)
}

func (w *world) expectUnsaved(what, address string, want bool) {
	w.t.Helper()
	if w.run(time.Second); w.plan.Record.IsUnsaved(address) != want {
		w.fatalf("%s: %s has %+v", what, address, w.plan.Record.Setup(address).Copy)
	}
}

func TestFirstFileEndsWithTheFirstRewriteThatSucceeds(t *testing.T) {
	w := servingWorld(t)
	w.copyTo("b")
	for _, step := range []struct {
		what    string
		saves   traits.Saves
		unsaved bool
	}{
		{"it runs", traits.Saves{Begun: 1, Running: true}, true},
		{"it has failed", traits.Saves{Begun: 1, Scheduled: true, Failed: true}, true},
		{"the second attempt runs", traits.Saves{Begun: 2, Running: true, Failed: true}, true},
		{"a later rewrite has begun between two polls", traits.Saves{Begun: 3, Running: true}, false},
	} {
		step.saves.AppendOnly = true
		w.server("b").Saves = step.saves
		w.expectUnsaved(step.what, "b", step.unsaved)
	}
	w.copyTo("c")
	w.expectUnsaved("another replica has had a copy", "b", false)
	w.expectUnsaved("it has had a copy", "c", true)
}

func TestOnlyPlannedFailoversWaitForTheFirstFile(t *testing.T) {
	w := servingWorld(t)
	w.copyTo("b")
	w.happen("switchover to b")
	w.expect("a planned failover", "answer: refused; primary: a; writes: pass")
	w.happen("switchover")
	w.expect("one to any replica", "answer: ok; primary: c; a: in_sync; b: in_sync")
	w.happen("another coordinator takes over")
	w.expectUnsaved("after a promotion and a new coordinator", "b", true)

	w.happen("a crashes")
	w.expect("the saved replica fails", "a: out (no_answer)")
	w.happen("c crashes")
	w.expect("an automatic failover", "primary: b; writes: pass")
	w.expectUnsaved("as the primary", "b", true)
	w.happen("a recovers")
	w.expect("the replica returns", "a: in_sync")
	w.happen("switchover from a")
	w.expect("the stop of the only copy on a disk", "answer: refused")
	w.server("b").Saves.Running = false
	w.expectUnsaved("the primary has its file", "b", false)
	w.happen("switchover from a")
	w.expect("the same stop", "answer: ok")
}

func TestAnnouncedStopDoesNotWaitForTheFirstFile(t *testing.T) {
	w := servingWorld(t)
	w.happen("c crashes")
	w.expect("the drop", "c: out (no_answer)")
	w.copyTo("b")
	w.expectUnsaved("the only replica", "b", true)
	w.happen("a announces its stop")
	w.expect("the handover", "primary: b; writes: pass")
}

func TestServerThatSavesNothingIsNotWaitedFor(t *testing.T) {
	w := servingWorld(t)
	w.copyTo("b")
	w.expectUnsaved("it has had a copy", "b", true)
	b := w.server("b")
	b.Saves, b.traits.Saving = traits.Saves{}, traits.SavesNothing
	w.run(2 * reviewInterval)
	w.expectUnsaved("it saves nothing", "b", false)
}

func TestOnlyPlannedStepsWaitForARewrite(t *testing.T) {
	w := servingWorld(t)
	w.view.NeedRewrite = []string{"b"}
	w.run(time.Second)
	w.happen("switchover to b")
	w.expect("a planned failover", "answer: refused; primary: a; writes: pass")
	w.happen("a crashes")
	w.expect("a failover with a choice", "primary: c; b: in_sync; writes: pass")
	w.happen("c crashes")
	w.expect("a failover without one", "primary: b; writes: pass")
}
