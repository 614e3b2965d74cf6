package coordination

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// This file has the coordinator's part of the rosters: it creates them, and ends the wait for a cache's permits when these have been
// given back. rosters_prune.go removes dead holders.

// rosters is what the coordinator knows about the servers' rosters.
type rosters struct {
	known [state.MaxSlots]knownRoster
	ids   int // how many have been made
	// whole is the id of a roster that needs no age, see state.Arrival, or "".
	whole string
}

// knownRoster is about the roster of one server.
type knownRoster struct {
	// id is the latest state.RosterID, or "". since is when it was first heard of.
	id    string
	since time.Duration
	// isChecked is set until there is a reason to ask for the id again, which is not done before retry. pause is the time until the
	// next retry: it grows while rosters do not last, as beside a proxy that cannot enter.
	isChecked    bool
	retry, pause time.Duration
	// isBusy is set while tendRosters has a goroutine for the server.
	isBusy bool
	pruning
}

// maxRosterPause is the limit of knownRoster.pause, in permits. A roster of this age has lasted.
const maxRosterPause = 30

// trustsRosters reports whether the latest plan allows rosters.
func (c *Coordinator) trustsRosters() bool {
	return c.plan.TrustsRosters() && !c.isDurable() && !c.plan.HasReplicas()
}

// forgetRosters is called after each plan. One without rosters gives permits without an entry, so no id counts any more.
func (c *Coordinator) forgetRosters() {
	if c.trustsRosters() {
		return
	}
	for server := range c.known {
		c.forgetRoster(server)
	}
}

func (c *Coordinator) forgetRoster(server int) {
	c.known[server], c.whole = knownRoster{isBusy: c.known[server].isBusy}, ""
}

// MissesRoster is called when the server at an address has shown no roster. It soon gets one.
func (c *Coordinator) MissesRoster(address string) {
	c.mon.Lock()
	defer c.mon.Unlock()
	for server, s := range c.plan.Servers {
		if s.Address == address {
			c.known[server].isChecked = false
		}
	}
}

// tendRosters begins to create and prune the rosters for which that is due.
func (c *Coordinator) tendRosters() {
	for server := range c.plan.Servers {
		k := &c.known[server]
		begins, prunes := !k.isChecked && c.clock() >= k.retry, k.id != "" && c.clock() >= k.due
		if k.isBusy || !begins && !prunes || !c.mayTendRoster(server) {
			continue
		}
		k.isBusy = true
		c.mon.Go(func() {
			if begins {
				c.beginRoster(c.ctx, server)
			} else {
				c.pruneDead(server)
			}
			k.isBusy = false
		})
	}
}

func (c *Coordinator) mayTendRoster(server int) bool {
	return c.trustsRosters() && c.getsNotices(server) && c.hasNotice(server, c.plan.Epoch)
}

// renewRoster is called after a flush of the coordinator's own, which says nothing about how long rosters last.
func (c *Coordinator) renewRoster(ctx context.Context, server int) {
	k := &c.known[server]
	k.isChecked, k.retry, k.pause = false, 0, 0
	if c.mayTendRoster(server) {
		c.beginRoster(ctx, server)
	}
}

// beginRoster learns the id of a server's roster, which it creates if necessary.
func (c *Coordinator) beginRoster(ctx context.Context, server int) {
	k, p, before := &c.known[server], c.plan, c.known[server].id
	k.isChecked = true
	id, err := c.onRoster(ctx, server, state.BeginRoster, p, c.newRosterID())
	if id == "" && !remote.IsReplyError(err) || c.plan != p {
		k.isChecked = false
		return
	}
	if id == before && err == nil {
		return
	}
	if k.id != "" && c.clock()-k.since > maxRosterPause*c.set.Permit {
		k.pause = 0
	}
	k.retry = c.clock() + k.pause
	k.pause = min(2*k.pause+c.set.Permit/4, maxRosterPause*c.set.Permit)
	k.isChecked = err == nil
	c.learnRoster(server, id)
}

func (c *Coordinator) learnRoster(server int, id string) {
	if k := &c.known[server]; k.id != id {
		k.id, k.since = id, c.clock()
		k.due = c.nextSearch(server)
	}
}

// newRosterID returns an id that no roster has had. Terms can repeat after the loss of a store.
func (c *Coordinator) newRosterID() string {
	c.ids++
	return fmt.Sprintf("%d.%d.%x", c.plan.Term, c.ids, int64(c.clock()))
}

// onRoster runs a script that takes the fleet and the epoch of a plan. It returns the roster's id, or "".
func (c *Coordinator) onRoster(ctx context.Context, server int, script string, p *state.Plan, more ...string) (string, error) {
	args := []string{"EVAL", script, "2", state.RosterKey, state.NoticeKey, p.Fleet, strconv.FormatUint(p.Epoch, 10)}
	return c.inRefuge(ctx, server).Text(append(args, more...)...)
}

func (c *Coordinator) inRefuge(ctx context.Context, server int) remote.Asker {
	return func(args ...string) ([]byte, error) { return c.call(ctx, server, c.set.Refuge, args) }
}

// isComplete reports whether a roster lists all who have a permit from its server: any permit from before it has expired.
func (c *Coordinator) isComplete(k *knownRoster) bool {
	return k.id != "" && (c.clock()-k.since >= c.set.Permit+c.set.Margin || k.id == c.whole)
}

// collection is the wait for the permits from before an announcement.
type collection struct {
	plan *state.Plan
	// began is when a majority had the plan, and expired is when all earlier permits have ended.
	began, expired time.Duration
	// cleared counts the servers on which all holders have given their permits back.
	cleared int
	isOver  bool
}

// awaitPermits is called when a majority has an announcement. It waits until all earlier permits have been given back or have expired,
// and returns false if ctx or the role ends first.
func (c *Coordinator) awaitPermits(ctx context.Context, p *state.Plan) bool {
	all := &collection{plan: p, began: c.clock(), expired: c.permitsExpired()}
	if c.trustsRosters() && p.Change != nil && hasBeenUsed(p) {
		for server, s := range p.Servers {
			if s.Name != "" {
				c.mon.Go(func() { c.collect(all, server) })
			}
		}
	}
	c.mon.Await(ctx, all.expired, func() bool { return c.Lost() || all.cleared >= Majority(voters(p.Servers)) })
	all.isOver = true
	if movesChannels(p) && c.clock() < all.expired {
		c.mon.Await(ctx, min(all.expired, c.clock()+c.set.Margin), c.Lost)
	}
	return !c.Lost() && ctx.Err() == nil
}

// movesChannels reports whether subscribers outlast an announced change that takes keys from a server in use. The last messages from there
// need the margin to reach all proxies.
func movesChannels(p *state.Plan) bool {
	if held := p.Held(); held >= 0 {
		return p.Servers[held].Down == ""
	}
	return p.Moves() && p.Moved == p.Epoch
}

// collect reads a server's roster until all its holders follow an announcement. It removes those that hold the change up.
func (c *Coordinator) collect(all *collection, server int) {
	k, p, hasLooked := &c.known[server], all.plan, false
	isReadable := func() bool { return c.trustsRosters() && k.id != "" && c.hasNotice(server, p.Epoch) }
	for !all.isOver {
		if id := k.id; isReadable() && c.isComplete(k) {
			if shown, _ := c.onRoster(c.ctx, server, state.ReadRoster, p); shown == id { // after an error, the permits expire
				all.cleared++
				c.mon.Changed()
				return
			}
		}
		// The roster's next id then ages during this wait, and a restart's return finds it complete sooner.
		if !hasLooked && !all.isOver && isReadable() && c.clock()-all.began > c.set.Permit*2/5 {
			hasLooked = true
			c.pruneLagging(server, p, true)
		}
		if !c.mon.Sleep(c.ctx, c.clock()+c.collectPause(k)) {
			return
		}
	}
	if all.cleared < Majority(voters(p.Servers)) && c.clock() >= all.expired && isReadable() {
		c.pruneLagging(server, p, false)
	}
}

// collectPause returns the time between two reads of a roster, which grows with their cost for the server and the coordinator.
func (c *Coordinator) collectPause(k *knownRoster) time.Duration {
	return c.set.Permit/200 + c.set.Permit/50_000*time.Duration(k.size+10*len(c.plan.Servers))
}
