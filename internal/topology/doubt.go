package topology

import (
	"errors"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// Most questions are repeated anyway, by the next attempt or inspection. This file is for those that are asked once, and whose failure
// would have a lasting effect: a server is emptied or waits for an operator, or the pool keeps an outdated plan.

// askAgainTime is enough to replace a broken connection. It is short, because a dead server delays a start by as much.
const askAgainTime = 300 * time.Millisecond

// askAgain calls ask until the server answers, or askAgainTime has passed since the first failure. It returns the last error. The caller
// keeps its turn.
func (c *Controller) askAgain(ask func() error) error {
	err := ask()
	c.repeatWhile(func() bool { return err != nil && !remote.IsRefusal(err) }, func() { err = ask() })
	return err
}

// examineAgain is askAgain for the examination of a server.
func (c *Controller) examineAgain(examine func() (*findings, error)) (g *findings, err error) {
	err = c.askAgain(func() (err error) {
		g, err = examine()
		return err
	})
	return g, err
}

// RestsOnSilence reports whether err is a Refusal that may be due to a stall of a new server, or of this process. A stall can outlast
// askAgainTime, so the move begins again, and the others have their turns meanwhile.
func RestsOnSilence(err error) bool {
	refusal, _ := errors.AsType[state.Refusal](err)
	return remote.IsSilence(refusal.Unanswered)
}

// silencePause is the pause before such an attempt. Without it, all would fail within one stall, because calls to a silent server fail at once.
const silencePause = time.Second

// sitOutSilence waits for silencePause. Primaries that have announced their stop hand over meanwhile. It also waits for them,
// because the next attempt does not know of their handovers, and could switch in the middle of one.
func (m *plannedMove) sitOutSilence() error {
	until := m.c.world.Now().Add(silencePause)
	return m.await(func() bool {
		m.admitStops()
		return !m.c.world.Now().Before(until) && !m.isHandingOver()
	})
}

// repeatWhile calls ask after each pause while a doubt lasts, for at most askAgainTime.
func (c *Controller) repeatWhile(isInDoubt func() bool, ask func()) {
	giveUp := c.world.Now().Add(askAgainTime)
	for isInDoubt() && c.world.Now().Before(giveUp) && c.mon.Sleep(c.context(), c.set.Pace.Clock()+startRetry) {
		ask()
	}
}

// peekAgain completes the result of peek with the servers that have only missed a question. It waits for none that is known to be down.
func (u *startup) peekAgain(seen []*findings) {
	c := u.c
	missing := func() (slots []int) {
		for _, i := range u.locatedSlots() {
			if seen[i] == nil && c.down(i).IsZero() && !c.wasOutBeforeReload(i) {
				slots = append(slots, i)
			}
		}
		return slots
	}
	c.repeatWhile(func() bool { return len(missing()) > 0 }, func() { u.peekAt(missing(), seen) })
}

// wasOutBeforeReload reports whether the previous Controller had the server in a slot, but not in use.
func (c *Controller) wasOutBeforeReload(i int) bool {
	previous := c.set.Previous
	return previous != nil && previous.runIDs != nil && previous.known[c.member(i)] && previous.runIDs[c.member(i)] == ""
}
