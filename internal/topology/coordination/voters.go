package coordination

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ringmain/internal/state"
	"ringmain/resp"
)

// One dead machine can have a server of most nodes, which then confirm no plan until they have replaced or dropped it. So in
// a durable pool, a node is also used if it confirms the plan itself, and so does a majority of the *voters*: the listed servers of
// all nodes. This file has that rule, and the two that make it safe:
//
//   - A change of the list must be read back from so many voters that the rest is no majority, or else from each node.
//   - So must a change of the voters, because nodes get other servers without telling anybody.

// votersFor returns the voters that a plan should have.
func votersFor(p *state.Plan, durable bool) state.Addresses {
	if !durable || NodesStandAlone(p, durable) {
		return ""
	}
	var addresses []string
	for _, s := range p.Servers {
		if s.Name != "" {
			addresses = append(addresses, s.Servers()...)
		}
	}
	if len(addresses) == voters(p.Servers) { // without replicas, the nodes are the same majority
		return ""
	}
	return state.NewAddresses(addresses...)
}

// voterSets returns the sets of which a permit needs a majority each.
func voterSets(p *state.Plan) []state.Addresses {
	if p.NextVoters == nil {
		return []state.Addresses{p.Voters}
	}
	return []state.Addresses{p.Voters, *p.NextVoters}
}

// votersAsked returns the latest time at or after which enough voters have confirmed the plan p, or unanswered. Only primaries, awaited
// replicas and stand-ins do so.
func (f *Follower) votersAsked(p *state.Plan) time.Duration {
	if p.Voters == "" {
		return unanswered
	}
	confirmed := f.standInsAsked(p)
	note := func(address, runID string) {
		if a, ok := f.answers[address]; ok && a.plan.Fleet == p.Fleet && a.runID == runID {
			confirmed[address] = max(confirmed[address], a.asked)
		}
	}
	for i := range p.Servers {
		node := &p.Servers[i]
		if node.Replication == nil {
			note(node.Address, node.RunID)
			continue
		}
		note(node.Address, node.Replication.Primary)
		for _, replica := range node.Replication.Awaited() {
			note(replica.Address, replica.RunID)
		}
	}
	var earliest []time.Duration
	for _, set := range voterSets(p) {
		var times []time.Duration
		for _, address := range set.List() {
			if asked, ok := confirmed[address]; ok {
				times = append(times, asked)
			}
		}
		needed := Majority(len(set.List()))
		if len(times) < needed {
			return unanswered
		}
		slices.Sort(times)
		earliest = append(earliest, times[len(times)-needed])
	}
	return slices.Min(earliest)
}

// electorate is what a Coordinator knows about the voters.
type electorate struct {
	// readBack has the epoch of the latest notice that each replica among them has shown, by address. reading has those being asked.
	readBack map[string]uint64
	reading  map[string]bool
	// votersEpoch is the epoch of a plan with the present voters, which is 0 until tendVoters has seen one.
	votersEpoch uint64
	// storesVoters is set while a plan with other voters is being stored.
	storesVoters bool
}

// hasSilencedVoters reports whether the voters of the plan give no permit for a plan before the one with an epoch.
func (c *Coordinator) hasSilencedVoters(epoch uint64) bool {
	heard := func(address string) bool {
		for slot, s := range c.plan.Servers {
			if cmp.Or(c.slots[slot].address, s.Address) == address && c.hasNotice(slot, epoch) {
				return true
			}
		}
		return c.readBack[address] >= epoch
	}
	silenced := true
	for _, set := range voterSets(c.plan) {
		rest := slices.DeleteFunc(set.List(), heard)
		silenced = silenced && len(rest) < Majority(len(set.List()))
	}
	return silenced
}

// readVoters begins to ask the replicas that have not shown the plan with an epoch yet.
func (c *Coordinator) readVoters(epoch uint64) {
	for _, node := range c.plan.Servers {
		for _, address := range node.Replicas.List() {
			if c.readBack[address] < epoch && !c.reading[address] {
				c.reading[address] = true
				c.mon.Go(func() { c.readVoter(c.ctx, address) })
			}
		}
	}
}

func (c *Coordinator) readVoter(ctx context.Context, address string) {
	reply, _ := c.callAt(ctx, address, []string{"GET", state.NoticeKey}) // after an error, it has not shown the plan
	notice, _ := resp.Bulk(reply)
	if head, ok := state.HeadOf(string(notice)); ok && head.Fleet == c.plan.Fleet {
		c.readBack[address] = max(c.readBack[address], head.Epoch)
	}
	delete(c.reading, address)
	c.mon.Changed()
}

// tendVoters takes the next step towards the voters that the plan should have. It does not wait.
func (c *Coordinator) tendVoters() {
	p := c.plan
	wanted := votersFor(p, c.isDurable())
	switch {
	case c.storesVoters || p.Change != nil || p.NextVoters == nil && p.Voters == wanted:
	case p.NextVoters == nil && p.Voters == "": // no proxy depends on any
		c.storeVoters(wanted, nil)
	case p.NextVoters == nil:
		c.storeVoters(p.Voters, &wanted)
	case c.votersEpoch == 0:
		c.votersEpoch = p.Epoch
	case c.hasQuorum(c.votersEpoch) && (c.hasSilencedVoters(c.votersEpoch) || c.checkEachNode(c.votersEpoch) == nil):
		c.storeVoters(*p.NextVoters, nil)
	default:
		c.readVoters(c.votersEpoch)
	}
}

func (c *Coordinator) storeVoters(voters state.Addresses, next *state.Addresses) {
	c.storesVoters = true
	c.mon.Go(func() {
		c.storePlan(func(p *state.Plan) { p.Voters, p.NextVoters = voters, next })
		c.storesVoters, c.votersEpoch = false, 0
		c.sendNotices()
	})
}
