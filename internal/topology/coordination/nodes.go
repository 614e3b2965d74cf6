package coordination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// This file has what nodes with replicas need from a fleet. No node waits for another one here.

// renaming is about Plan.Moved. When it changes, proxies rename their connections, so older ones can be closed without harm.
type renaming struct {
	// closable is the latest Plan.Moved that all proxies with a permit know.
	closable uint64
	// sparesUntil is the time until which CloseOlder waits for proxies to close their connections themselves.
	sparesUntil time.Duration
	// renamed is the plan with which Guard has last changed it, or nil.
	renamed *state.Plan
	// replicatedFrom has the epoch from which this coordinator's plans have had a Replication for each slot, or 0.
	replicatedFrom [state.MaxSlots]uint64
}

// noteReplicated is called with each plan before it replaces the present one.
func (c *Coordinator) noteReplicated(next *state.Plan) {
	for i, s := range next.Servers {
		if s.Replication != nil && (i >= len(c.plan.Servers) || c.plan.Servers[i].Replication == nil) {
			c.replicatedFrom[i] = next.Epoch
		}
		if !hasCandidate(next, i) {
			c.slots[i].handsOver = false
		}
	}
}

// Spread implements topology.Nodes. A node's permit needs the answer of its primary and of each awaited replica, so one of them is enough.
func (c *Coordinator) Spread(ctx context.Context, server int, address string) (time.Time, error) {
	c.mon.Lock()
	defer c.mon.Unlock()
	for {
		epoch := c.plan.Epoch
		sent := remote.Call{Args: c.noticeCommand()}
		sent.Reply, sent.Err = c.callAt(ctx, address, sent.Args)
		reply, err := sent.Result()
		switch {
		case err != nil:
			return time.Time{}, err
		case c.tookNotice(server, reply):
			return timeOf(c.permitsExpired()), nil
		case c.plan.Epoch == epoch: // otherwise, another node's plan has overtaken this one
			return time.Time{}, errors.New("the server has a newer plan than this coordinator")
		}
	}
}

// Guard implements topology.Nodes. It waits until no proxy has a permit for the node from a plan without its Replication, and closes
// the connections from that time. Nodes that get their replicas together share a plan for that.
func (c *Coordinator) Guard(ctx context.Context, server int) error {
	c.mon.Lock()
	defer c.mon.Unlock()
	if !c.mon.Await(ctx, pace.Never, func() bool { return !c.storing }) {
		return context.Cause(ctx)
	}
	if c.renamed == nil || c.renamed.Epoch < c.replicatedFrom[server] {
		c.renamed = c.storePlan(func(p *state.Plan) { p.Moved = p.Epoch })
	}
	p := c.renamed
	if p == nil {
		return errNotCoordinator
	}
	if !c.spreadBriefly(ctx, p.Epoch, func() bool { return c.hasNotice(server, p.Epoch) && c.hasQuorum(p.Epoch) }) {
		return fmt.Errorf("node %q or too many others have not taken the plan", p.Servers[server].Name)
	}
	if !c.outlastPermits(ctx, p) {
		return cmp.Or(context.Cause(ctx), errNotCoordinator)
	}
	return c.closeOlder(ctx, server)
}

// FinishCommands implements topology.Nodes. The clients' commands have had the time of a permit, and get more while pops are pending or
// machines are slow. Then only the notices remain. One that reached the primary after its candidate's promotion would cost it a full copy.
func (c *Coordinator) FinishCommands(ctx context.Context, server int) {
	c.mon.Lock()
	defer c.mon.Unlock()
	began := c.clock()
	c.awaitPops(ctx, server)
	for c.set.Slack != nil && c.clock()-began < 2*c.set.Slack() {
		if !c.mon.Sleep(ctx, c.clock()+c.set.Retry) {
			break
		}
	}
	s := &c.slots[server]
	s.handsOver = hasCandidate(c.plan, server)
	c.mon.Await(ctx, pace.Never, func() bool { return !s.handsOver || !s.writing })
}

// popPermits is the longest time of awaitPops, in permits. All commands for the node are held meanwhile, and fail after five.
const popPermits = 2

// awaitPops waits until the proxies have closed the connections of blocked pops to a held server. They do so once they have read that a pop
// has taken nothing, which takes long for thousands. A pop that is still pending at the promotion costs its client the connection.
func (c *Coordinator) awaitPops(ctx context.Context, server int) {
	for until := c.clock() + popPermits*c.set.Permit; c.clock() < until; {
		list, err := c.inSlot(ctx, server, 0).Text("CLIENT", "LIST")
		if err != nil || !slices.ContainsFunc(peers.ConnsIn(list), peers.Conn.Pops) {
			return // the next step notices if the server has failed
		}
		if !c.mon.Sleep(ctx, c.clock()+c.set.Retry) {
			return
		}
	}
}

func hasCandidate(p *state.Plan, server int) bool {
	return server < len(p.Servers) && p.Servers[server].Replication != nil && p.Servers[server].Replication.Candidate != ""
}

// maxSparedIdle is the number of seconds after which a connection without a command is not worth a wait: its proxy is probably dead.
const maxSparedIdle = 3

// CloseOlder implements topology.Lists. A proxy that has been kept from the plan by a stall still has replies to pass on, and then replaces
// its connections by itself. So these are spared for a while. Nothing goes on before they are gone.
func (c *Coordinator) CloseOlder(ctx context.Context, server int) error {
	c.mon.Lock()
	defer c.mon.Unlock()
	for c.clock() < c.sparesUntil {
		hasSpared := false
		err := c.kill(c.inSlot(ctx, server, 0), func(conn peers.Conn) bool {
			spares := c.isOlder(conn) && conn.Idle <= maxSparedIdle
			hasSpared = hasSpared || spares
			return c.isOlder(conn) && !spares
		})
		if err != nil || !hasSpared {
			return err
		}
		if !c.mon.Sleep(ctx, c.clock()+c.set.Retry) {
			return context.Cause(ctx)
		}
	}
	return c.closeOlder(ctx, server)
}

func (c *Coordinator) closeOlder(ctx context.Context, server int) error {
	return c.kill(c.inSlot(ctx, server, 0), c.isOlder)
}

// isOlder reports whether a connection may carry commands from a plan whose permits have expired.
func (c *Coordinator) isOlder(conn peers.Conn) bool {
	return conn.CarriesCommands() && conn.Moved < c.closable
}
