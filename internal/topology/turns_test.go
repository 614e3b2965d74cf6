package topology

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/testkit/pacetest"
)

// A turnScene has tasks and nodes that keep their turn or share until the test ends it.
type turnScene struct {
	t     *testing.T
	pace  *pacetest.World
	mon   pace.Monitor
	turns turns
	all   []*claimant
}

type claimant struct {
	name             string
	urgent, needless bool // set by the test
	release          func()
	inside, gaveUp   bool
	ctx              context.Context // of a task's turn
}

func withTurns(t *testing.T, f func(*testing.T, *turnScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &turnScene{t: t, pace: pacetest.New()}
		s.mon.World, s.turns.mon = s.pace, &s.mon
		f(t, s)
	})
}

// change calls f with the lock, and lets all react.
func (s *turnScene) change(f func()) {
	s.mon.Lock()
	f()
	s.mon.Changed()
	s.mon.Unlock()
	s.pace.Advance(0)
}

func (s *turnScene) add(k *claimant, enter func() bool, leave func()) *claimant {
	released, release := context.WithCancel(s.t.Context())
	k.release = release
	s.all = append(s.all, k)
	s.change(func() {
		s.mon.Go(func() {
			if k.gaveUp = !enter(); k.gaveUp {
				return
			}
			k.inside = true
			s.mon.Unlocked(func() { <-released.Done() })
			k.inside = false
			leave()
		})
	})
	return k
}

func (s *turnScene) task(name string) *claimant {
	k := &claimant{name: name}
	return s.add(k, func() bool {
		s.turns.begin(context.Background())
		k.ctx = s.turns.current.ctx
		return true
	}, s.turns.end)
}

func (s *turnScene) node(name string, urgent bool) *claimant {
	k := &claimant{name: name, urgent: urgent}
	return s.add(k, func() bool {
		return s.turns.share(func() bool { return !k.needless }, func() bool { return k.urgent })
	}, s.turns.unshare)
}

// end ends a turn or a share. The others learn of that only from turns itself.
func (s *turnScene) end(k *claimant) {
	k.release()
	s.pace.Advance(0)
}

// expect checks who has a turn or a share.
func (s *turnScene) expect(want string) {
	s.t.Helper()
	var names []string
	for _, k := range s.all {
		if k.inside {
			names = append(names, k.name)
		}
	}
	if got := strings.Join(names, " "); got != want {
		s.t.Fatalf("inside are %q, want %q", got, want)
	}
}

func TestTasksGetTheirTurnsInOrder(t *testing.T) {
	withTurns(t, func(_ *testing.T, s *turnScene) {
		for _, name := range strings.Fields("a b c d e f") {
			s.task(name)
		}
		for _, k := range s.all {
			s.expect(k.name)
			s.end(k)
		}
	})
}

func TestTaskThatPausesLetsThoseWhoWaitGoFirst(t *testing.T) {
	withTurns(t, func(_ *testing.T, s *turnScene) {
		busy := s.add(&claimant{name: "busy"}, func() bool {
			s.turns.begin(context.Background())
			return true
		}, func() {
			s.turns.end()
			s.turns.begin(context.Background())
			s.mon.Sleep(s.t.Context(), pace.Never)
			s.turns.end()
		})
		node := s.node("node", false)
		s.task("task")
		s.end(busy)
		s.expect("node")
		s.end(node)
		s.expect("task")
	})
}

func TestSharesOverlapButExcludeATurn(t *testing.T) {
	withTurns(t, func(_ *testing.T, s *turnScene) {
		a, b := s.node("a", false), s.node("b", false)
		s.task("task")
		s.expect("a b")
		s.end(a)
		s.expect("b")
		s.end(b)
		s.node("c", false)
		s.expect("task")
	})
}

func TestOnlyUrgentNodesOvertakeATaskThatWaits(t *testing.T) {
	withTurns(t, func(_ *testing.T, s *turnScene) {
		first := s.node("first", false)
		task := s.task("task")
		s.node("calm", false)
		urgent := s.node("urgent", true)
		s.expect("first urgent")
		s.end(first)
		s.end(urgent)
		s.expect("task")
		s.end(task)
		s.expect("calm")
	})
}

func TestUrgentNodeGoesBeforeTheNextTurn(t *testing.T) {
	withTurns(t, func(t *testing.T, s *turnScene) {
		first, next := s.task("first"), s.task("next")
		urgent := s.node("urgent", true)
		s.end(first)
		s.expect("urgent")
		s.end(urgent)
		if s.pace.Advance(time.Minute); next.ctx.Err() != nil {
			t.Error("the next turn is interrupted")
		}
	})
}

func TestNodeInterruptsATurnOnlyAfterItHasBeenUrgentForAWhile(t *testing.T) {
	withTurns(t, func(t *testing.T, s *turnScene) {
		task, aborts := s.task("task"), 0
		s.turns.current.onInterrupt = func() { aborts++ }
		node := s.node("node", false)
		s.pace.Advance(time.Minute + patience/2)
		s.change(func() { node.urgent = true })
		if s.pace.Advance(patience - 1); task.ctx.Err() != nil || s.turns.isInterrupted() {
			t.Fatal("the turn is interrupted early")
		}
		if s.pace.Advance(1); !errors.Is(context.Cause(task.ctx), errInterrupted) || !s.turns.isInterrupted() {
			t.Fatal("the turn is not interrupted")
		}
		if s.pace.Advance(time.Minute); aborts != 1 {
			t.Errorf("onInterrupt is called %d times", aborts)
		}
		s.expect("task") // it has yet to back out
		s.end(task)
		s.expect("node")
	})
}

func TestNodeThatIsNoLongerUrgentInterruptsNothing(t *testing.T) {
	withTurns(t, func(t *testing.T, s *turnScene) {
		task, node := s.task("task"), s.node("node", true)
		s.pace.Advance(patience / 2)
		s.change(func() { node.urgent = false })
		if s.pace.Advance(time.Minute); task.ctx.Err() != nil {
			t.Error("the turn is interrupted")
		}
	})
}

func TestClaimThatIsNoLongerNeededDelaysNobody(t *testing.T) {
	withTurns(t, func(t *testing.T, s *turnScene) {
		task, node := s.task("task"), s.node("node", true)
		s.task("next")
		s.pace.Advance(patience / 2)
		s.change(func() { node.needless = true })
		if s.pace.Advance(time.Minute); !node.gaveUp || task.ctx.Err() != nil {
			t.Errorf("the node has given up: %v; the turn has the error %v", node.gaveUp, task.ctx.Err())
		}
		s.end(task)
		s.expect("next")
	})
}
