package coordination

import (
	"context"
	"strconv"
	"time"

	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/state"
	"ringmain/resp"
)

// This file writes the plan to the servers. Each slot has its own writer, so a silent server delays no other.

// notices says which plan each server has.
type notices struct {
	slots [state.MaxSlots]noticeSlot
	// renewed is when all notices were last written again, because servers can evict them.
	renewed time.Duration
	// serves is set once a plan has been served. hushed is set while no notices are renewed, see Hush.
	serves, hushed bool
	// Until rivalUntil, another fleet certainly writes notices. Until doubtUntil, it is not known whether the fleet still runs whose
	// notice this coordinator has found.
	rivalUntil, doubtUntil time.Duration
}

type noticeSlot struct {
	// confirmed is the epoch of the latest notice that the server has confirmed, or 0 if it may have lost that. tried is the epoch
	// of the latest attempt that has ended.
	confirmed, tried uint64
	// losses counts the moments at which the server has lost its notice. A reply from before the latest one confirms nothing.
	losses int
	// written is set once this coordinator has written a notice to the server.
	written bool
	// writing is set while the slot has a writer. due is set if it must write once more.
	writing, due bool
	// handsOver is set from FinishCommands until the plan has no candidate for the slot. The server gets no notice meanwhile.
	handsOver bool
}

// Hush stops or resumes the writing of notices between two plans. Call it while the servers may be another pool's.
func (c *Coordinator) Hush(on bool) {
	c.mon.Lock()
	defer c.mon.Unlock()
	c.hushed = on
}

// Refresh begins to write the notices that are due, unless Hush forbids it. Until a plan has been served, only the start knows when
// the slots lead to the pool's own servers. So it must call Refresh between its attempts.
func (c *Coordinator) Refresh() {
	c.mon.Lock()
	defer c.mon.Unlock()
	c.renewNotices()
}

// AwaitNotices waits until each server in use has confirmed the latest plan or has failed to, or until ctx ends.
func (c *Coordinator) AwaitNotices(ctx context.Context) {
	c.mon.Lock()
	defer c.mon.Unlock()
	epoch := c.plan.Epoch
	c.mon.Await(ctx, pace.Never, func() bool {
		return c.hasTried(epoch, func(s *state.Planned) bool { return s.Down == "" })
	})
}

// Rival reports whether another fleet uses the servers, or may do so.
func (c *Coordinator) Rival() (certain, possible bool) {
	c.mon.Lock()
	defer c.mon.Unlock()
	return c.clock() < c.rivalUntil, c.clock() < c.doubtUntil
}

// hasNotice reports whether a server has confirmed the plan with an epoch, or a later one.
func (c *Coordinator) hasNotice(server int, epoch uint64) bool {
	return c.slots[server].confirmed >= epoch
}

// hasTried reports whether no server that counts is still getting the plan with an epoch.
func (c *Coordinator) hasTried(epoch uint64, counts func(*state.Planned) bool) bool {
	for server := range c.plan.Servers {
		if s := &c.slots[server]; s.writing && s.tried < epoch && counts(&c.plan.Servers[server]) {
			return false
		}
	}
	return true
}

func (c *Coordinator) forgetNotice(server int) {
	c.slots[server].confirmed = 0
	c.slots[server].losses++
}

// getsNotices reports whether the plan may be written to the server in a slot.
func (c *Coordinator) getsNotices(server int) bool {
	if server >= len(c.plan.Servers) || c.slots[server].handsOver || c.Lost() {
		return false
	}
	return c.plan.Servers[server].Name != "" && !c.plan.Servers[server].Foreign
}

// renewNotices is sendNotices, but twice in a permit also for the servers that have the plan.
func (c *Coordinator) renewNotices() {
	if c.hushed {
		return
	}
	all := c.clock()-c.renewed >= c.set.Permit/2
	if all {
		c.renewed = c.clock()
	}
	for server := range c.plan.Servers {
		if !c.slots[server].writing && (all || !c.hasNotice(server, c.plan.Epoch)) {
			c.sendNotice(server)
		}
	}
}

// sendNotices begins to write the plan to all servers that have not confirmed it.
func (c *Coordinator) sendNotices() {
	for server := range c.plan.Servers {
		if !c.hasNotice(server, c.plan.Epoch) {
			c.sendNotice(server)
		}
	}
}

func (c *Coordinator) sendNotice(server int) {
	s := &c.slots[server]
	s.due = true
	if s.writing || !c.getsNotices(server) {
		return
	}
	s.writing = true
	c.mon.Go(func() {
		for s.due && c.getsNotices(server) {
			s.due = false
			c.writeNotice(c.ctx, server)
		}
		s.writing = false
		c.mon.Changed()
	})
}

// writeNotice makes one attempt to write the latest plan to a server.
func (c *Coordinator) writeNotice(ctx context.Context, server int) {
	s, epoch := &c.slots[server], c.plan.Epoch
	losses := s.losses
	reply, err := c.call(ctx, server, c.set.Refuge, c.noticeCommand())
	switch {
	case s.losses != losses:
		s.due = true
	case err == nil && c.tookNotice(server, reply):
		s.confirmed = max(s.confirmed, epoch)
		s.tried = max(s.tried, epoch)
	default:
		s.tried = max(s.tried, epoch)
		if s.confirmed <= epoch {
			s.confirmed = 0
		}
	}
	c.mon.Changed()
}

// noticeCommand returns the command that writes the latest plan to a server.
func (c *Coordinator) noticeCommand() []string {
	return []string{"EVAL", state.PutNotice, "1", state.NoticeKey, c.plan.Fleet, strconv.FormatUint(c.plan.Epoch, 10), c.value}
}

// tookNotice evaluates the reply to noticeCommand from a server of the node in a slot. It reports whether the server has the plan now.
func (c *Coordinator) tookNotice(server int, reply []byte) bool {
	result, ok := resp.Integer(reply)
	if !ok || result == 0 {
		return false
	}
	switch replacedRival := result == 2; {
	case !replacedRival:
	case !c.slots[server].written:
		c.doubtUntil = c.clock() + 2*c.set.Permit // a coordinator renews its notices twice in a permit
	default:
		c.rivalUntil = c.clock() + 5*c.set.Permit // enough for that fleet to find a new coordinator
		if c.set.Rival != nil && server < len(c.plan.Servers) {
			c.set.Rival(c.plan.Servers[server].Name)
		}
	}
	c.slots[server].written = true
	return true
}
