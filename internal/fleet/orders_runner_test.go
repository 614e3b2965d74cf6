package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
)

// bubbleWorld is pace.Real with the clock of package synctest.
type bubbleWorld struct{ pace.Real }

func (bubbleWorld) Clock() time.Duration { return time.Duration(time.Now().UnixNano()) }

func (w bubbleWorld) Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) bool {
	var due <-chan time.Time
	if until != pace.Never {
		due = time.After(until - w.Clock())
	}
	select {
	case <-signal:
		return true
	case <-due:
	case <-ctx.Done():
	}
	return false
}

// sharedRegister is a textRegister for several goroutines.
type sharedRegister struct {
	mu sync.Mutex
	textRegister
	losesReplyTo string // the reply to the first write that contains this text is lost
}

func (r *sharedRegister) Load(ctx context.Context) (string, uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.textRegister.Load(ctx)
}

func (r *sharedRegister) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next, swapped, err := r.textRegister.Swap(ctx, revision, text)
	if swapped && r.losesReplyTo != "" && strings.Contains(text, r.losesReplyTo) {
		r.losesReplyTo = ""
		return 0, false, errors.New("the reply is lost")
	}
	return next, swapped, err
}

// orderScene has senders and coordinators with a store, but no controller.
type orderScene struct {
	*testing.T
	f      *Fleet
	orders sharedRegister
	plans  sharedRegister
	term   uint64

	mu       sync.Mutex
	executed []string // the nodes of the orders
}

func playOrders(t *testing.T, play func(*orderScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &orderScene{T: t}
		s.f = &Fleet{world: bubbleWorld{}, pool: "main", membership: membership{orders: &s.orders, plans: &s.plans}}
		play(s)
	})
}

func planOf(letters string) *state.Plan {
	p := &state.Plan{}
	for _, letter := range letters {
		p.Servers = append(p.Servers, state.Planned{Listed: state.Listed{Name: string(letter), Address: string(letter) + ":1", Weight: 1}, RunID: "run"})
	}
	return p
}

func failoverOf(node string, f state.Failover) order {
	return order{Action: changeList, Change: &state.ListChange{Action: state.FailOver, Name: node, Failover: f}}
}

// coordinate starts the next coordinator. Orders for the nodes in stuck never end.
func (s *orderScene) coordinate(stuck ...string) (stop func()) {
	s.term++
	p := planOf("abc")
	p.Term = s.term
	_, revision, _ := s.plans.Load(s.Context())
	_, _, _ = s.plans.Swap(s.Context(), revision, p.Encode())
	r := &orderRunner{f: s.f, term: s.term, owner: fmt.Sprint(s.term), ready: func(context.Context, *order) error { return nil }}
	r.execute = func(ctx context.Context, o *order) error {
		node := o.Node
		if o.Change != nil {
			node = o.Change.Name
		}
		s.mu.Lock()
		s.executed = append(s.executed, node)
		s.mu.Unlock()
		if slices.Contains(stuck, node) {
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	}
	ctx, cancel := context.WithCancel(s.Context())
	ended := s.f.world.Go(func() { r.run(ctx) })
	return func() {
		cancel()
		<-ended
	}
}

// ask sends an order, and lets enough time pass for the coordinator to begin it.
func (s *orderScene) ask(o order) <-chan error {
	answer := make(chan error, 1)
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	go func() {
		defer cancel()
		answer <- s.f.request(ctx, o)
	}()
	s.pass(orderLease)
	return answer
}

func (s *orderScene) pass(d time.Duration) { s.f.world.Wait(s.Context(), s.f.world.Clock()+d, nil) }

func (s *orderScene) wantExecuted(nodes ...string) {
	s.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.executed, nodes) {
		s.Errorf("the orders for %q were executed, want %q", s.executed, nodes)
	}
}

func (s *orderScene) wantUnknown(answer <-chan error) {
	s.Helper()
	if err := <-answer; err == nil || err.Error() != outcomeUnknown {
		s.Errorf("the answer is %v", err)
	}
}

func TestOrderIsNotRepeatedByTheNextCoordinator(t *testing.T) {
	playOrders(t, func(s *orderScene) {
		answer := s.ask(failoverOf("a", state.Failover{}))
		for range 2 {
			stop := s.coordinate("a")
			s.pass(orderLease)
			stop()
		}
		s.wantUnknown(answer)
		s.wantExecuted("a")
	})
}

func TestOrderRunsOnceIfTheReplyToAWriteIsLost(t *testing.T) {
	for _, write := range []string{`"id"`, `"started"`, `"done"`} {
		playOrders(t, func(s *orderScene) {
			s.orders.losesReplyTo = write
			defer s.coordinate()()
			if err := <-s.ask(order{Action: drain, Node: "a"}); err != nil {
				s.Errorf("%s: %v", write, err)
			}
			s.wantExecuted("a")
		})
	}
}

func TestReleaseLeavesTheClaimOfAnotherCoordinator(t *testing.T) {
	o := order{Action: drain}
	o.claim("second")
	if o.release("first"); o.claim("third") || o.owner() != "second" {
		t.Errorf("%+v", o)
	}
}

func TestFailoverWaitsForNoOtherOrder(t *testing.T) {
	playOrders(t, func(s *orderScene) {
		defer s.coordinate("a", "b")()
		s.ask(order{Action: drain, Node: "a"})
		s.ask(order{Action: drain, Node: "waits"})
		s.ask(failoverOf("b", state.Failover{}))
		if err := <-s.ask(failoverOf("c", state.Failover{})); err != nil {
			s.Error(err)
		}
		s.wantExecuted("a", "b", "c")
	})
}

func TestRunningOrdersAreBoundedAlthoughTheirSendersLeave(t *testing.T) {
	playOrders(t, func(s *orderScene) {
		defer s.coordinate("a")()
		for range maxOrders + 5 {
			ctx, cancel := context.WithTimeout(s.Context(), orderLease)
			_ = s.f.request(ctx, failoverOf("a", state.Failover{}))
			cancel()
		}
		s.wantExecuted(slices.Repeat([]string{"a"}, maxOrders)...)
	})
}

func TestDeposedCoordinatorLeavesTheOrdersOfTheNextAlone(t *testing.T) {
	playOrders(t, func(s *orderScene) {
		deposed := &orderRunner{f: s.f}
		defer s.coordinate("a")()
		answer := s.ask(order{Action: drain, Node: "a"})
		deposed.poll(s.Context())
		if s.pass(orderLease); len(answer) > 0 {
			s.Errorf("the answer is %v", <-answer)
		}
	})
}

func TestOutcomeOfAnOrphanFollowsFromThePlan(t *testing.T) {
	change := func(c state.ListChange) order { return order{Action: changeList, Change: &c} }
	had := func(primary string, o order) order {
		o.Primary = primary
		return o
	}
	same := func(*state.Plan) {}
	drained := func(p *state.Plan) { p.Servers[0].Drained = true }
	for name, c := range map[string]struct {
		order order
		plan  func(*state.Plan)
		want  outcome
	}{
		"adopt":                   {order{Action: adoptEmpty}, same, unknown},
		"drain, in use":           {order{Action: drain, Node: "a"}, same, unknown},
		"drain, drained":          {order{Action: drain, Node: "a"}, drained, fulfilled},
		"drain, keys move":        {order{Action: drain, Node: "a"}, func(p *state.Plan) { p.Intent = &state.ListChange{Name: "a"} }, underWay},
		"drain, no such node":     {order{Action: drain, Node: "x"}, drained, unknown},
		"undrain, in use":         {order{Action: undrain, Node: "a"}, same, fulfilled},
		"undrain, drained":        {order{Action: undrain, Node: "a"}, drained, unknown},
		"undrain, without keys":   {order{Action: undrain, Node: "a"}, func(p *state.Plan) { p.Vacated = []int{0} }, unknown},
		"add, listed":             {change(state.ListChange{Action: state.AddServer, Name: "a", Address: "a:1"}), same, fulfilled},
		"add, listed elsewhere":   {change(state.ListChange{Action: state.AddServer, Name: "a", Address: "x:1"}), same, unknown},
		"remove, listed":          {change(state.ListChange{Action: state.RemoveServer, Name: "a"}), same, unknown},
		"remove, gone":            {change(state.ListChange{Action: state.RemoveServer, Name: "x"}), same, fulfilled},
		"weigh, this weight":      {change(state.ListChange{Action: state.WeighServer, Name: "a", Weight: 1}), same, fulfilled},
		"weigh, another weight":   {change(state.ListChange{Action: state.WeighServer, Name: "a", Weight: 2}), same, unknown},
		"failover, same primary":  {had("a:1", failoverOf("a", state.Failover{})), same, unknown},
		"failover, new primary":   {had("a:2", failoverOf("a", state.Failover{})), same, fulfilled},
		"failover, field dropped": {failoverOf("a", state.Failover{}), same, unknown},
		"failover, from":          {failoverOf("a", state.Failover{From: "a:2"}), same, fulfilled},
		"failover, to":            {failoverOf("a", state.Failover{To: "a:1"}), same, fulfilled},
		"failover, to another":    {had("a:2", failoverOf("a", state.Failover{To: "a:3"})), same, unknown},
		"failover, forced":        {failoverOf("a", state.Failover{To: "a:1", Force: true}), same, unknown},
		"failover, node is out":   {failoverOf("a", state.Failover{To: "a:1"}), func(p *state.Plan) { p.Servers[0].Down = "is down" }, unknown},
		"failover, candidate": {failoverOf("a", state.Failover{}),
			func(p *state.Plan) { p.Servers[0].Replication = &state.Replication{Candidate: "a:2"} }, underWay},
	} {
		p := planOf("abc")
		c.plan(p)
		c.order.claim("earlier")
		if got := c.order.outcomeIn(p); got != c.want {
			t.Errorf("%s: outcome %d, want %d", name, got, c.want)
		}
	}
}
