package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/coordination"
)

// findOutsiders finds none, because checkAlone refuses any other proxy.
func (*sole) findOutsiders() ([]state.Outsider, error) { return nil, nil }

func (a *fleet) findOutsiders() (found []state.Outsider, err error) {
	c := a.c
	for _, k := range c.listClients(c.inUse()) {
		list, err := k.Text()
		if err != nil {
			return found, fmt.Errorf("node %q: %w", c.servers[k.Server].Name, err)
		}
		found = coordination.MergeOutsiders(found, coordination.OutsidersIn(list))
	}
	return found, nil
}

// refuseOutsiders returns a Refusal if there are any.
func (c *Controller) refuseOutsiders() error {
	found, err := c.agreement.findOutsiders()
	if len(found) > 0 {
		return state.Refused("no key moves while " + advice.DescribeOutsiders(found) + ". " + advice.OutsiderAdvice)
	}
	return err
}

// errOutsiders ends an attempt that has met outsiders or direct clients. It does not count, and the next one waits for them.
var errOutsiders = errors.New("a proxy that does not follow the plan was connected")

// outsiderPause is the time between two searches while a move waits for outsiders.
const outsiderPause = time.Second

// allFollow reports whether no outsider is connected. Otherwise, it tells operators what the move waits for. A server that does not
// answer is left to the next steps, which end with checkFollowers.
func (m *plannedMove) allFollow() bool {
	c := m.c
	if c.world.Now().Before(m.searchOutsiders) {
		return false
	}
	found, _ := c.agreement.findOutsiders()
	if len(found) > 0 {
		m.searchOutsiders = c.world.Now().Add(outsiderPause)
	}
	if slices.EqualFunc(found, m.outsiders, state.Outsider.IsSameProxy) {
		return len(found) == 0
	}
	m.outsiders = found
	var awaited state.Condition
	if len(found) > 0 {
		awaited = state.Condition{Code: state.AwaitsOutsiders, Detail: advice.DescribeOutsiders(found)}
		c.set.Log.Warn(advice.MoveWaits(awaited), "pool", c.set.Pool, "change", m.what)
	} else {
		c.set.Log.Info("the move goes on, because all proxies follow the plan", "pool", c.set.Pool, "change", m.what)
	}
	c.set.Moves.Board.Update(func(s *move.Status) { s.Note, s.Condition = advice.MoveWaits(awaited), awaited })
	return len(found) == 0
}

// awaitFollowers returns nil if no outsider is connected. After a wait, it returns errOutsiders, because the servers may have changed.
// A move without keys cannot be cancelled, so it is refused instead.
func (m *plannedMove) awaitFollowers() error {
	if !m.keeps {
		if err := m.c.refuseOutsiders(); errors.As(err, new(state.Refusal)) {
			return err
		}
		return nil
	}
	if m.allFollow() {
		return nil
	}
	if m.c.intent != nil {
		m.c.agreement.commitRequests() // the wait can outlast this coordinator
	}
	return cmp.Or(m.await(m.allFollow), errOutsiders)
}

// checkFollowers is the last search before a switch, while commands wait.
func (m *plannedMove) checkFollowers() error {
	err := m.c.refuseOutsiders()
	if m.keeps && errors.As(err, new(state.Refusal)) {
		return errOutsiders
	}
	return err
}
