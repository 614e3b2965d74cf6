package coordination

import (
	"errors"
	"fmt"
	"time"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
)

// This file makes the Coordinator implement Nodes.

// CallAt implements Nodes.
func (c *Coordinator) CallAt(address string, args ...string) ([]byte, error) {
	c.keepRole()
	if c.stopped {
		return nil, errNotCoordinator
	}
	if !c.fencedAt[address] {
		call := func(args ...string) ([]byte, error) { return c.world.CallAt(address, args...) }
		if err := kill(call, c.isEarlierControl); err != nil {
			return nil, err
		}
		c.fencedAt[address] = true
	}
	return c.world.CallAt(address, args...)
}

// Spread implements Nodes. A node's permit needs the answer of its primary and of each awaited replica, so one of them is enough.
func (c *Coordinator) Spread(server int, address string) (time.Time, error) {
	sent := remote.Call{Args: c.noticeCommand()}
	sent.Reply, sent.Err = c.CallAt(address, sent.Args...)
	reply, err := sent.Result()
	if err != nil {
		return time.Time{}, err
	}
	if !c.tookNotice(server, reply) {
		return time.Time{}, errors.New("the server has a newer plan than this coordinator")
	}
	return c.permitsExpired(), nil
}

// Guard implements Nodes. Proxies rename their connections when Plan.Moved changes, so those that are older than the node's
// Replication can be closed without harm.
func (c *Coordinator) Guard(server int) error {
	if !c.renamed[server] {
		if err := c.rename(server); err != nil {
			return err
		}
	}
	return c.CloseOlder(server)
}

// rename announces a new Plan.Moved, and waits until no proxy has a permit for the node in a slot from an earlier plan.
func (c *Coordinator) rename(server int) error {
	p := *c.plan
	p.Moved = p.Epoch + 1
	if !c.storePlan(p) {
		return errNotCoordinator
	}
	c.writeNotices()
	if !c.hasNotice(server) || !c.hasQuorum() {
		return fmt.Errorf("node %q or too many others have not taken the plan", p.Servers[server].Name)
	}
	var renamed [state.MaxSlots]bool
	for i, s := range p.Servers {
		renamed[i] = s.Replication != nil && c.hasNotice(i)
	}
	if !c.waitUntil(c.permitsExpired()) {
		return errNotCoordinator
	}
	c.renamed = renamed
	return nil
}
