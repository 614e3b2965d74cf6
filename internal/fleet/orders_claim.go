package fleet

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"ringmain/internal/state"
)

// An order runs at most once: a coordinator claims it in the store before it executes it, and nobody executes an order that
// somebody else has claimed. DESIGN.md has the reasons.

// A claimed order has the Action "<action> begun by <owner>". All members read this spelling, so it is frozen.
const claimSeparator = " begun by "

// outcomeUnknown is the answer to an order whose coordinator has left without one.
const outcomeUnknown = "the coordinator has changed before it answered, so the outcome is unknown: " +
	"check with ringmain status whether the request was executed, and repeat it if not"

// action returns Action without the claim.
func (o *order) action() string {
	action, _, _ := strings.Cut(o.Action, claimSeparator)
	return action
}

// owner returns who has claimed the order, or "" if Action has no claim.
func (o *order) owner() string {
	_, owner, _ := strings.Cut(o.Action, claimSeparator)
	return owner
}

func (o *order) isFailover() bool {
	return o.action() == changeList && o.Change != nil && o.Change.Action == state.FailOver
}

func (o *order) isRebuild() bool { return o.action() == rebuildReplica && o.Change != nil }

// runsAtOnce reports whether the order goes to a node, without waiting for other orders.
func (o *order) runsAtOnce() bool { return o.isFailover() || o.isRebuild() }

// claim reserves the order for owner. It reports false if the order is claimed or answered already.
func (o *order) claim(owner string) bool {
	if o.Started || o.Done {
		return false
	}
	o.Started = true
	o.Action += claimSeparator + owner
	return true
}

// release withdraws the claim of an owner that has not executed the order. Other claims stay.
func (o *order) release(owner string) {
	if o.owner() == owner && !o.Done {
		o.Action, o.Started, o.Primary = o.action(), false, ""
	}
}

// setAnswer takes the answer from result, unless the order has one, which the sender may have read.
func (o *order) setAnswer(result *order) {
	if !o.Done {
		o.Action = o.action()
		o.Done, o.Refused, o.Error, o.Strays = true, result.Refused, result.Error, result.Strays
	}
}

// outcome is what a plan tells about an order that an earlier coordinator has claimed and not answered.
type outcome int

const (
	unknown   outcome = iota
	underWay          // this coordinator continues the work from the plan
	fulfilled         // the pool is as the order demands
)

func (o *order) outcomeIn(p *state.Plan) outcome {
	name := o.Node
	if o.Change != nil {
		name = o.Change.Name
	}
	if name == "" || o.isRebuild() { // the plan proves no adoption, search for strays or rebuild
		return unknown
	}
	list := p.List()
	slot := state.Find(list, name)
	if o.isFailover() {
		if slot < 0 {
			return unknown
		}
		return o.failoverOutcome(&p.Servers[slot])
	}
	if p.Intent != nil && p.Intent.Name == name {
		return underWay
	}
	done := false
	switch action := o.action(); {
	case action == changeList && o.Change != nil:
		next, _, _, err := o.Change.Apply(list)
		refusal, _ := errors.AsType[state.Refusal](err)
		done = refusal.Done || err == nil && slices.Equal(next, list)
	case action == drain && slot >= 0:
		done = p.Servers[slot].Drained
	case action == undrain && slot >= 0:
		s := &p.Servers[slot]
		done = !s.Drained && !s.Rerouted && s.Down == "" && !slices.Contains(p.Vacated, slot)
	}
	if done {
		return fulfilled
	}
	return unknown
}

func (o *order) failoverOutcome(node *state.Planned) outcome {
	f := o.Change.Failover
	former := cmp.Or(f.From, o.Primary)
	switch {
	case node.Replication != nil && node.Replication.Candidate != "":
		return underWay
	case f.Force, node.Down != "": // the address does not tell whose data a forced failover has kept
		return unknown
	case f.To == node.Address, f.To == "" && former != "" && former != node.Address:
		return fulfilled
	}
	return unknown
}
