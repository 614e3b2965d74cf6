package coordination

import (
	"context"
	"crypto/sha1"
	"fmt"
	"strconv"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/resp"
)

// This file writes the plan to the servers. Each slot has its own writer, so a silent server delays no other.

// notices says which plan each server has.
type notices struct {
	slots [state.MaxSlots]noticeSlot
	// renewed is when all notices were last checked, because servers can evict them.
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
	// address is that of the latest call of Connect, or "". During a failover, the plan may still have the former primary.
	address string
	// losses counts the moments at which the server has lost its notice. A reply from before the latest one confirms nothing.
	losses int
	// written is set once this coordinator has written a notice to the server.
	written bool
	// writing is set while the slot has a writer. due is set if it must write once more.
	writing, due bool
	// isMissed is set if a replica lacks the notice, which it only gets with the next write.
	isMissed bool
	// hidesScripts is set once the server has refused SCRIPT EXISTS.
	hidesScripts bool
	// skipsScript is set if the latest check has left that out. Every other one does, which pays for the search for dead holders.
	skipsScript bool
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

// MissesNotice is called when the server at an address has shown no notice. If it is an awaited replica, its primary soon gets the plan again.
func (c *Coordinator) MissesNotice(address string) {
	c.mon.Lock()
	defer c.mon.Unlock()
	for slot, s := range c.plan.Servers {
		if s.Replication != nil && s.Replication.Replica(address).IsAwaited() {
			c.slots[slot].isMissed = true
		}
	}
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

// getsNotices reports whether the plan may be written to the server in a slot, unless that is a stranger.
func (c *Coordinator) getsNotices(server int) bool {
	if server >= len(c.plan.Servers) || c.slots[server].handsOver || c.Lost() {
		return false
	}
	s := &c.plan.Servers[server]
	return s.Name != "" && (!s.Foreign || s.Condition.StrangerID != "")
}

// mayBeStranger reports whether the stranger in the plan may still have the address of a slot. Its successor must get notices before the
// controller has judged it, because that may be waiting for a majority.
func (c *Coordinator) mayBeStranger(ctx context.Context, server int) bool {
	stranger := c.plan.Servers[server].Condition.StrangerID
	if stranger == "" {
		return false
	}
	info, err := c.inSlot(ctx, server, 0).Text("INFO", "server")
	return err != nil || serverinfo.Info(info).RunID() == stranger
}

// renewNotices is sendNotices, and twice in a permit also checks the servers that have the plan.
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
			if epoch := c.plan.Epoch; c.mayBeStranger(c.ctx, server) {
				s.confirmed, s.tried = 0, max(s.tried, epoch)
			} else if c.getsNotices(server) {
				c.writeNotice(c.ctx, server)
			}
		}
		s.writing = false
		c.mon.Changed()
	})
}

// writeNotice makes one attempt to write the latest plan to a server.
func (c *Coordinator) writeNotice(ctx context.Context, server int) {
	s, epoch := &c.slots[server], c.plan.Epoch
	losses := s.losses
	has, err := c.stillHasNotice(ctx, server)
	if !has && err == nil && !s.handsOver {
		var reply []byte
		reply, err = c.call(ctx, server, c.set.Refuge, c.noticeCommand())
		has = err == nil && s.losses == losses && c.tookNotice(server, reply)
	}
	switch {
	case s.losses != losses:
		s.due = true
	case has:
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

// putDigest is the SHA-1 of state.PutNotice.
var putDigest = fmt.Sprintf("%x", sha1.Sum([]byte(state.PutNotice)))

// stillHasNotice reports whether a server that has confirmed the latest plan need not get it again, which would make its append-only file
// grow. Sidecars find a fleet by the script, so the server must also have that.
func (c *Coordinator) stillHasNotice(ctx context.Context, server int) (bool, error) {
	s := &c.slots[server]
	if !c.hasNotice(server, c.plan.Epoch) || s.isMissed {
		s.isMissed = false
		return false, nil
	}
	check := []string{"EVAL", state.HasNotice, "1", state.NoticeKey, c.plan.Fleet, strconv.FormatUint(c.plan.Epoch, 10)}
	reply, err := c.call(ctx, server, c.set.Refuge, check)
	if has, _ := resp.Integer(reply); has != 1 || s.hidesScripts {
		return has == 1, err
	}
	if s.skipsScript = c.trustsRosters() && !s.skipsScript; s.skipsScript {
		return true, nil
	}
	reply, err = c.call(ctx, server, c.set.Refuge, []string{"SCRIPT", "EXISTS", putDigest})
	text, isError := resp.ErrorText(reply)
	s.hidesScripts = isError && resp.IsUnsupported(string(text))
	return err == nil && string(reply) != "*1\r\n:0\r\n", err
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
	c.known[server].isChecked = false // it may be another process
	return true
}
