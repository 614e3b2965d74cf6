package coordination

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
)

// This file sends the coordinator's commands to the servers. Before its first one, it closes the connections of earlier coordinators
// there. So a server never executes a delayed command of an earlier coordinator after a command of this one.

var errOtherServer = errors.New("the node has got another server meanwhile")

// fences says on which servers these connections have been closed.
type fences struct {
	fenced   [state.MaxSlots]bool
	fencedAt map[string]bool // for CallAt, by address
	// connects counts the calls of Connect for each slot. A reply from before the latest one is about another server.
	connects [state.MaxSlots]int
}

// Connect implements topology.Lists.
func (c *Coordinator) Connect(server int, to state.Listed) {
	c.mon.Lock()
	defer c.mon.Unlock()
	c.connects[server]++
	c.fenced[server] = false
	c.forgetNotice(server)
	c.forgetRoster(server)
	c.slots[server].written = false
	c.slots[server].address = to.Address
	c.world.Connect(server, to)
}

// Call implements topology.World.
func (c *Coordinator) Call(ctx context.Context, server, database int, args ...string) ([]byte, error) {
	c.mon.Lock()
	defer c.mon.Unlock()
	reply, err := c.call(ctx, server, database, args)
	if erase.Flushes(args) {
		// The command deletes the notice. Proxies need a majority of the notices, so they cannot wait for the next plan.
		c.forgetNotice(server)
		if err == nil && server < len(c.plan.Servers) && c.plan.Servers[server].Name != "" {
			c.writeNotice(ctx, server)
			c.renewRoster(ctx, server)
		}
	}
	return reply, err
}

// CallAll implements topology.World.
func (c *Coordinator) CallAll(ctx context.Context, calls []remote.Call) {
	areSent := c.sendTogether(ctx, calls)
	work := pace.Group{World: c.set.Pace}
	for i := range calls {
		if k := &calls[i]; !areSent || errors.Is(k.Err, remote.ErrNoPermit) {
			work.Go(func() { k.Reply, k.Err = c.Call(ctx, k.Server, k.Database, k.Args...) })
		}
	}
	work.Wait()
}

// sendTogether makes calls without a goroutine for each, and reports whether it has. That needs nothing to be done before or after any.
func (c *Coordinator) sendTogether(ctx context.Context, calls []remote.Call) bool {
	c.mon.Lock()
	defer c.mon.Unlock()
	needsMore := func(k remote.Call) bool {
		return k.Server != calls[0].Server || !c.fenced[k.Server] || erase.Flushes(k.Args)
	}
	if len(calls) < 2 || c.checkRole(ctx) != nil || slices.ContainsFunc(calls, needsMore) {
		return false
	}
	c.mon.Unlocked(func() { c.world.CallAll(ctx, calls) })
	return true
}

func (c *Coordinator) call(ctx context.Context, server, database int, args []string) ([]byte, error) {
	connects, forFence, ask := c.connects[server], c.inSlot(ctx, server, 0), c.inSlot(ctx, server, database)
	if err := c.checkRole(ctx); err != nil {
		return nil, err
	}
	if !c.fenced[server] {
		if err := c.kill(forFence, c.isEarlierControl); err != nil {
			return nil, err
		}
		if c.connects[server] != connects {
			return nil, errOtherServer
		}
		c.fenced[server] = true
	}
	return ask(args...)
}

// CallAt implements topology.Nodes.
func (c *Coordinator) CallAt(ctx context.Context, address string, args ...string) ([]byte, error) {
	c.mon.Lock()
	defer c.mon.Unlock()
	return c.callAt(ctx, address, args)
}

// PipelineAt is CallAt for several commands in one round trip, see remote.Pipeline. Those that the end of the role keeps back are not
// repeated, and fail with remote.ErrNoPermit.
func (c *Coordinator) PipelineAt(ctx context.Context, address string, calls []remote.Call) {
	c.mon.Lock()
	defer c.mon.Unlock()
	if _, err := c.fenceAt(ctx, address); err != nil {
		for k := range calls {
			calls[k].Err = err
		}
		return
	}
	c.mon.Unlocked(func() { c.world.PipelineAt(ctx, address, calls) })
}

func (c *Coordinator) callAt(ctx context.Context, address string, args []string) ([]byte, error) {
	ask, err := c.fenceAt(ctx, address)
	if err != nil {
		return nil, err
	}
	return ask(args...)
}

// fenceAt waits until this coordinator may send commands to the server at an address, and returns the means to do so.
func (c *Coordinator) fenceAt(ctx context.Context, address string) (remote.Asker, error) {
	if err := c.checkRole(ctx); err != nil {
		return nil, err
	}
	ask := c.withRenewal(ctx, func(args ...string) (reply []byte, err error) {
		c.mon.Unlocked(func() { reply, err = c.world.CallAt(ctx, address, args...) })
		return reply, err
	})
	if !c.fencedAt[address] {
		if err := c.kill(ask, c.isEarlierControl); err != nil {
			return nil, err
		}
		c.fencedAt[address] = true
	}
	return ask, nil
}

// inSlot returns the means to send commands to a database of the server that a slot has now, without a fence.
func (c *Coordinator) inSlot(ctx context.Context, server, database int) remote.Asker {
	connects := c.connects[server]
	return c.withRenewal(ctx, func(args ...string) (reply []byte, err error) {
		if c.connects[server] != connects {
			return nil, errOtherServer
		}
		c.mon.Unlocked(func() { reply, err = c.world.Call(ctx, server, database, args...) })
		return reply, err
	})
}

// maxRepeats limits how often one command is kept back for lack of the role.
const maxRepeats = 10

// withRenewal returns an Asker that repeats a command which was not executed because the role had run out, once the store has confirmed
// the role again. Otherwise, a stall of this process would count against the server.
func (c *Coordinator) withRenewal(ctx context.Context, ask remote.Asker) remote.Asker {
	return func(args ...string) ([]byte, error) {
		reply, err := ask(args...)
		for repeats := range time.Duration(maxRepeats) {
			// The pause lets a connection that the expiry has cost be replaced.
			if !errors.Is(err, remote.ErrNoPermit) || !c.mon.Sleep(ctx, c.clock()+repeats*c.set.Retry/maxRepeats) {
				break
			}
			if c.checkRole(ctx) != nil {
				break
			}
			reply, err = ask(args...)
		}
		return reply, err
	}
}

// isEarlierControl reports whether a connection is from an earlier coordinator. Its term can be higher: terms begin again if the store
// is lost while no member knows a plan. A later coordinator only connects after this one has lost its role, and so can close nothing.
func (c *Coordinator) isEarlierControl(conn peers.Conn) bool {
	return conn.HasTerm && conn.Term != c.plan.Term
}

// kill closes those connections to a server for which mustClose returns true.
func (c *Coordinator) kill(ask remote.Asker, mustClose func(peers.Conn) bool) error {
	list, err := ask.Text("CLIENT", "LIST")
	if err != nil {
		return err
	}
	conns := slices.DeleteFunc(peers.ConnsIn(list), func(conn peers.Conn) bool { return !mustClose(conn) })
	for batch := range slices.Chunk(conns, remote.KillBatch) {
		left := len(batch)
		for _, conn := range batch {
			c.mon.Go(func() {
				_, failed := ask("CLIENT", "KILL", "ID", conn.ID)
				err = cmp.Or(err, failed)
				left--
				c.mon.Changed()
			})
		}
		if c.mon.Await(context.Background(), pace.Never, func() bool { return left == 0 }); err != nil {
			return err
		}
	}
	return nil
}
