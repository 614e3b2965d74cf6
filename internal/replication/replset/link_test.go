package replset

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"ringmain/internal/state"
)

// linkScene has b joining, and no new link helps it. prepare is called once, and second each second.
type linkScene struct {
	hasStream       bool
	prepare, second func(a, b *server)
}

// replacements plays the scene for a minute, and returns the seconds in which b's link is replaced.
func (s linkScene) replacements(t *testing.T) (seconds []int) {
	w := servingWorld(t)
	a, b := w.server("a"), w.server("b")
	if s.hasStream {
		w.happen("b lags")
	} else {
		w = worldWithCopy(t)
		a, b = w.server("a"), w.server("b")
	}
	if s.prepare != nil {
		s.prepare(a, b)
	}
	for second := range 60 {
		w.sent = nil
		if w.run(time.Second); slices.ContainsFunc(w.sent, func(r Request) bool { return nameOf(r.Op) == "Relink b" }) {
			seconds = append(seconds, second)
		}
		if s.second != nil {
			s.second(a, b)
		}
	}
	return seconds
}

func TestBusyLinkIsNotReplaced(t *testing.T) {
	for what, scene := range map[string]linkScene{
		"a large value":   {hasStream: true, second: func(_, b *server) { b.ReadOffset++ }},
		"a slow command":  {hasStream: true, prepare: func(_, b *server) { b.hung = true }},
		"a late fork":     {prepare: func(a, _ *server) { a.Saving = 1 }},
		"a slow save":     {prepare: func(a, b *server) { a.Saving, b.Syncing = 1, true }},
		"a slow transfer": {prepare: func(_, b *server) { b.Syncing = true }, second: func(_, b *server) { b.Copied++ }},
		"a load":          {prepare: func(_, b *server) { b.Syncing, b.Loading = true, true }},
		"a slow save beside the stream": {
			prepare: func(a, b *server) { a.Streaming, b.Syncing = 1, true }, second: func(_, b *server) { b.Received++ },
		},
		"a stalled disk on Valkey 9": {prepare: func(_, b *server) { b.Syncing, b.MayAwaitDisk = true, true }},
		"a full buffer":              {prepare: func(a, b *server) { a.Streaming, b.Syncing, b.Buffered = 1, true, smallBuffer }},
	} {
		if got := scene.replacements(t); len(got) > 0 {
			t.Errorf("%s: the link is replaced after %v seconds", what, got)
		}
	}
}

func TestSilentLinkIsReplacedAfterAWaitThatFitsItsCost(t *testing.T) {
	stream, copied := []int{3, 9, 21, 45}, []int{9, 27}
	for what, c := range map[string]struct {
		linkScene
		want []int
	}{
		"a stream":                    {linkScene{hasStream: true}, stream},
		"a stream beyond the backlog": {linkScene{hasStream: true, prepare: func(a, _ *server) { a.BacklogFrom = 1 << 40 }}, copied},
		"a stream under load":         {linkScene{hasStream: true, prepare: writeBurst, second: writeBurst}, []int{15, 45}},
		"a transfer":                  {linkScene{prepare: func(_, b *server) { b.Syncing = true }}, copied},
		"a full socket":               {linkScene{prepare: func(a, b *server) { a.Saving, b.Syncing, b.end = 1, true, BlockedLink }}, copied},
		"a stream beside the copy":    {linkScene{prepare: func(a, b *server) { a.Streaming, b.Syncing = 1, true }}, copied},
	} {
		isNear := func(got, want int) bool { return max(got-want, want-got) <= 1 }
		if got := c.replacements(t); !slices.EqualFunc(got, c.want, isNear) {
			t.Errorf("%s: the link is replaced after %v seconds, want %v", what, got, c.want)
		}
	}
}

// writeBurst adds a twentieth of its backlog to a primary's stream.
func writeBurst(a, _ *server) { a.Offset += a.BacklogSize / 20 }

// Writes wait until the replica is dropped, so the backlog still has its position when the link has stalled for stallTime.
func TestLinkOutlastsACutUnderLoadUnlessWritesAreRefused(t *testing.T) {
	for minCopies, wantsRelink := range map[int]bool{1: false, 3: true} {
		w := servingWorld(t)
		w.view.MinCopies = minCopies
		a, b := w.server("a"), w.server("b")
		load := func(d time.Duration) {
			for range d / time.Second {
				if w.run(time.Second); w.writesPass {
					writeBurst(a, b)
				}
			}
		}
		load(5 * time.Second)
		w.run(time.Second / 2)
		w.sent = nil
		w.happen("b lags")
		load(healTime - 2*time.Second)
		if got := slices.ContainsFunc(w.sent, func(r Request) bool { return nameOf(r.Op) == "Relink b" }); got != wantsRelink {
			t.Errorf("with min_copies %d, the link is replaced: %v", minCopies, got)
		}
		w.happen("b recovers")
		w.expect("the end of the cut", "b: in_sync")
	}
}

func TestTimeInWhichWritesWaitDoesNotLowerTheirRate(t *testing.T) {
	var r writeRate
	r.observe(time.Unix(1, 0), 0, false)
	r.observe(time.Unix(2, 0), 1000, false)
	r.observe(time.Unix(9, 0), 1000, true)
	if !r.exceeds(999, time.Second) || r.exceeds(1001, time.Second) {
		t.Errorf("the rate is %+v", r)
	}
}

func TestTimeWithoutPollsAddsLittleToAStall(t *testing.T) {
	var s stall
	s.observe(time.Unix(1, 0), [3]int64{}, true)
	if s.observe(time.Unix(61, 0), [3]int64{}, true); s.length != maxStallStep {
		t.Errorf("the stall is %v long", s.length)
	}
}

// A drop for missing echoes would make the replica pause, and blame the proxies' connections.
func TestReplicaWithADeadLinkIsDroppedWithoutAPause(t *testing.T) {
	w := servingWorld(t)
	w.happen("b lags")
	w.run(missTime / 2)
	w.view.Missed = []string{"b"}
	w.run(maxLag)
	if got := w.entryOf("b").Setbacks; got.Last.Code != state.Lagging || got.Pause != 0 {
		t.Errorf("the drop is %+v", got)
	}
}

func TestFailureToConnectIsShownUntilTheReplicaHasALink(t *testing.T) {
	w := servingWorld(t)
	w.happen("b loses its link")
	w.run(stallTime + time.Second)
	for range 3 * linkTime / time.Second { // across its drops
		entry := w.entryOf("b")
		if got := cmp.Or(entry.Unconnected, entry.Condition); got.Code != state.CannotConnect || got.Cause != state.NoAnswer {
			t.Fatalf("the replica is %s with %+v", entry.State, got)
		}
		if entry.State == state.ReplicaJoining && (!entry.Condition.IsZero() || entry.Reason != "") {
			t.Fatalf("after a rollback, it would keep the condition of %+v", entry)
		}
		w.run(time.Second)
	}
	w.happen("b recovers")
	w.expect("the repair", "b: in_sync")
	if got := w.entryOf("b"); !got.Condition.IsZero() || got.Reason != "" || !got.Unconnected.IsZero() {
		t.Errorf("it is still %+v", got)
	}
}

func TestReplicaIsAttachedByTheRouteThatHasWorkedWithThisProcess(t *testing.T) {
	w := servingWorld(t)
	w.run(time.Second)
	primary := w.server("a").Status
	if got := w.node.routeTo(&primary, "b"); got != "a" {
		t.Errorf("the route is %q", got)
	}
	if primary.RunID = "another"; w.node.routeTo(&primary, "b") != "" {
		t.Error("a restarted primary may have another address")
	}
}
