package topology

import (
	"errors"
	"time"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
)

// Most questions are repeated anyway, by the next attempt or inspection. This file is for those that are asked once, and whose failure
// would have a lasting effect: a server is emptied or waits for an operator, or the pool keeps an earlier format or an outdated plan.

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

// locateAgain is askAgain for locateNew. It leaves a silence, which has already cost a timeout, to the next attempt of the move.
func (c *Controller) locateAgain(slot int, new state.Listed) (server, error) {
	located, err := c.locateNew(slot, new)
	isInDoubt := func() bool { return unansweredIn(err) != nil && !restsOnSilence(err) }
	c.repeatWhile(isInDoubt, func() { located, err = c.locateNew(slot, new) })
	return located, err
}

// unansweredIn returns the error of the call that has led to a Refusal, or nil.
func unansweredIn(err error) error {
	refusal, _ := errors.AsType[state.Refusal](err)
	return refusal.Unanswered
}

// restsOnSilence reports whether a Refusal may be due to a stall, which can outlast askAgainTime. A move then begins again, so that the
// others have their turns meanwhile.
func restsOnSilence(err error) bool { return remote.IsSilence(unansweredIn(err)) }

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
