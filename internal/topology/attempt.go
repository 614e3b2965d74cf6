package topology

import (
	"errors"
	"fmt"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// attempt is one try of a plannedMove. Any failure or return of a server ends it.
type attempt struct {
	c    *Controller
	move *plannedMove
	*change
	// states is the result of roster.states when the copy was planned.
	states string
	// copier is nil until the copy begins, and if the keys are forgotten.
	copier  *move.Copier
	clients clientSearch
	// needsTime is as in move.Switch.
	needsTime bool
}

// run has up to three parts: new servers join without keys, keys move to other servers, and servers without keys leave. At most one
// server joins or leaves in each plan, so each majority before it and each majority after it have a server in common.
func (a *attempt) run() error {
	c := a.c
	if err := c.mayChangeList(); err != nil {
		return err
	}
	if a.replaced < 0 { // otherwise, the new server may have the data, so that no key moves
		if err := c.checkStrays(a.next); err != nil {
			return err
		}
		if err := a.move.awaitFollowers(); err != nil {
			return err
		}
	}
	defer c.removeFormer()
	for _, i := range a.joins {
		if err := a.join(i); err != nil {
			return err
		}
	}
	heir := a.heir()
	if heir < 0 && len(a.joins) > 0 { // the new servers can have outsiders of their own
		if err := a.move.awaitFollowers(); err != nil {
			return err
		}
	}
	err := errForgets
	if a.move.keeps && heir < 0 {
		err = a.keepKeys()
	}
	if errors.Is(err, errForgets) && !a.drains {
		err = a.giveKeys()
	}
	switch {
	case errors.As(err, new(state.Refusal)), errors.Is(err, state.ErrStopping):
		return err
	case err != nil:
		return fmt.Errorf("no key has moved: %w", err)
	case heir >= 0 && c.servers[heir].unknownData:
		return unfinished{fmt.Errorf("the list has changed, but node %q is not in use yet: it %s", c.servers[heir].Name, c.clause(heir))}
	}
	return nil
}

// heir returns the slot of a server that has joined with the data of the one that it replaces, or -1.
func (a *attempt) heir() int {
	c := a.c
	if a.replaced >= 0 && !c.known[c.member(a.joins[0])] {
		return a.joins[0]
	}
	return -1
}

// mayChangeList returns an error if the list cannot be changed now. It first removes servers without keys. They are still
// in the list if an earlier change was not completed.
func (c *Controller) mayChangeList() error {
	if c.world.lists == nil {
		return state.Refused("the list of servers is in the configuration of this proxy")
	}
	if c.ended != "" {
		return state.Refused("the list cannot be changed, because " + c.whyEnded() + "; correct this, then restart Ringmain")
	}
	if c.frozen {
		return state.Refused("the list cannot be changed, because " + frozenReason)
	}
	c.removeFormer()
	for i := range c.servers {
		if s := &c.servers[i]; s.state == up && s.leftovers {
			return state.Refused(fmt.Sprintf("node %q still has copies of keys that an earlier change gave to other nodes. Ringmain is deleting them: try again later", s.Name))
		}
	}
	return nil
}

func (c *Controller) whyEnded() string {
	if c.isDurable() {
		return c.ended
	}
	return "rerouting has ended: " + c.ended
}

// makeSlot makes sure that a server slot exists.
func (c *Controller) makeSlot(i int) {
	for i >= len(c.servers) {
		c.servers = append(c.servers, server{state: unserved})
		c.latest = append(c.latest, report{})
		c.addSlot()
	}
	if c.servers[i].Name == "" {
		c.agreement.admit(i)
	}
}

// removeFormer removes all servers that must leave.
func (c *Controller) removeFormer() {
	for i := range c.servers {
		if c.servers[i].mustLeave() && !c.left {
			c.removeServer(i)
		}
	}
}

// removeServer removes a server without keys from the list. It returns false if the server must stay for now.
func (c *Controller) removeServer(i int) bool {
	gone := c.servers[i]
	c.agreement.release(i)
	c.servers[i] = server{state: unserved}
	if err := c.announce(); err != nil {
		c.servers[i] = gone
		c.servers[i].retry = c.world.Now().Add(removalRetry)
		c.serve()
		c.log(i).Warn("a server without keys stays in the list for now", "cause", err)
		return false
	}
	delete(c.sweeper.unsecured, i)
	c.stopNode(gone.node, state.Refused(fmt.Sprintf("node %q has left the list meanwhile", gone.Name)))
	if gone.strays > 0 && gone.state != up {
		c.log(i).Warn("a server with strays leaves the list. To get them, run: ringmain rehome "+c.set.Pool+" --from "+gone.Address, "keys", gone.strays)
	}
	c.serve()
	if gone.state == up && c.hasRosters() {
		_ = c.deleteRoster(i) // if it stays, only a pool without rosters takes it for data
	}
	c.world.Connect(i, state.Listed{})
	if c.records() {
		_ = c.markOthers(-1, c.epoch) // inspect tries again
	}
	c.set.Log.Info("server has left the list", "pool", c.set.Pool, "node", gone.Name, "address", gone.Address)
	return true
}

// removalRetry is the pause after a removal that has not been announced.
const removalRetry = 5 * time.Second
