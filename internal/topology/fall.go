package topology

import (
	"fmt"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/router"
)

// maxOut returns how many servers may be out at the same time, see Settings.MaxOut and outLimits.
func (c *Controller) maxOut() int { return min(c.set.MaxOut(c.count()), c.limits.lowest) }

// view returns the current view, for event loops.
func (c *Controller) view() router.View {
	v := router.View{Refuge: int32(c.set.Refuge)}
	var out, reroutedServers, dirty []int
	for i := range c.servers {
		s := &c.servers[i]
		if s.state != up && s.Name != "" {
			out = append(out, i)
		}
		if s.state == rerouted {
			reroutedServers = append(reroutedServers, i)
		}
		if s.dirty {
			dirty = append(dirty, i)
		}
	}
	v.Out, v.Rerouted, v.Dirty = router.NewServerSet(out...), router.NewServerSet(reroutedServers...), router.NewServerSet(dirty...)
	return v
}

// serverUses returns how event loops use each server in the current view. It also sets refugeUsed for each refuge to
// which event loops can write in this view.
func (c *Controller) serverUses() []state.Use {
	anyRerouted := slices.ContainsFunc(c.servers, func(s server) bool { return s.state == rerouted })
	uses := make([]state.Use, len(c.servers))
	for i := range c.servers {
		s := &c.servers[i]
		s.refugeUsed = s.refugeUsed || anyRerouted && s.state == up && !s.dirty
		uses[i] = state.Use{Listed: s.Listed, RunID: s.runID, Leftovers: s.leftovers, Recorded: s.state == rerouted && s.isRecorded()}
		uses[i].Drained = s.drained
		uses[i].Holdings = s.holdings()
		uses[i].Replication = s.replication
		if s.state != up && s.Name != "" {
			uses[i].Condition, uses[i].Down = s.published(), c.clause(i)
			uses[i].Pending = c.getsPlaceSoon(i)
		}
	}
	return uses
}

// getsPlaceSoon reports whether the keys of a cache's server have no place, but get one without an operator or a repair: they can be
// rerouted, perhaps after the return of another server that already answers, or their own server can return.
func (c *Controller) getsPlaceSoon(i int) bool {
	if c.isDurable() || c.servers[i].state != unserved {
		return false
	}
	returning := 0
	for k := range c.servers {
		if c.servers[k].Name != "" && c.mayReturn(k) {
			returning++
		}
	}
	makesRoom := returning > 0 && c.ended == "" && !c.servers[i].unknownData && c.countOut()-returning <= c.maxOut()
	return c.mayReroute(i) || c.mayReturn(i) || makesRoom
}

// takeOut takes a failed server out of use. Its keys are rerouted only if all other servers have
// acknowledged the marker of the new epoch. Without these markers, a Ringmain process that starts
// later would trust the outdated data of the failed server.
func (c *Controller) takeOut(i int, why state.Condition) {
	s, reason := &c.servers[i], advice.Clause(c.subject(i), why)
	c.epoch++
	v := c.table().decide(c.failureOf(i))
	next := unserved
	if v.do == rerouteKeys {
		if err := c.markOthers(i, c.epoch); err != nil {
			v.why = err.Error()
		} else {
			next = rerouted
		}
	}
	s.state, s.condition, s.since = next, why, c.world.Now()
	s.retry = s.since
	if c.commits.ended == c.commits.begun { // otherwise, another node's plan would undo it; serve then has the same effect
		c.world.TakeOut(i, reason)
	}
	c.tellOut(i)
	c.beginRecord(s)
	c.serve()
	switch {
	case next == rerouted:
		c.log(i).Warn("server is out, its keys are rerouted", "reason", "it "+reason, "epoch", c.epoch)
	case s.node != nil:
		c.log(i).Warn("primary is out", "reason", "it "+reason, "replicas_in_sync", len(s.replication.InSync()))
	default:
		c.log(i).Warn("server is out, its keys are not rerouted", "reason", "it "+reason, "because", v.why)
	}
	c.publishStatus(i)
}

// beginRecord begins a new record for a server that is taken out of use. From now on, clients write the keys of this
// server on other servers, and the names of these keys are added to the record.
func (c *Controller) beginRecord(s *server) {
	s.complete, s.record, s.recordLost = true, nil, ""
	s.cleaning = nil
	if c.agreement.terms().stragglers {
		s.killed = false // before the server returns, the connections of other proxies must be closed again
	}
	c.recorder.begin(s)
}

// tooMany returns the reason why the keys of one more server cannot be rerouted.
func (c *Controller) tooMany() string {
	return fmt.Sprintf("too many nodes are out already (%d of %d): the keys of at most %d can be rerouted (health.max_down_percent)", c.countOut(), c.count(), c.maxOut())
}

// reroute reroutes the keys of a server that is out. Until now, commands on these keys have failed.
func (c *Controller) reroute(i int) error {
	s := &c.servers[i]
	c.epoch++
	if err := c.markOthers(i, c.epoch); err != nil {
		return err
	}
	s.state = rerouted
	c.serve()
	c.log(i).Warn("the keys of a server that is out are rerouted", "reason", "it "+c.clause(i), "epoch", c.epoch)
	c.publishStatus(i)
	return nil
}

const frozenReason = "a reload is changing this pool"

// endRerouting ends rerouting until the program is restarted. From then on, commands on the keys of a server that is
// out fail until the server is back and its old values are deleted. This is safer than the setting `on_node_down:
// fail`, with which Ringmain does not delete the old values of a returning server.
func (c *Controller) endRerouting(reason string) {
	if c.ended != "" {
		return
	}
	c.ended = reason
	message := "rerouting has ended: commands on the keys of failed servers return errors; restart Ringmain to reroute again"
	if c.isDurable() {
		message = "no key can move until Ringmain is restarted"
	}
	c.set.Log.Error(message, "pool", c.set.Pool, "reason", reason)
	if c.set.Ended != nil {
		c.set.Ended(reason)
	}
	c.ending = true // step calls unserveAll later, because endRerouting can be called in the middle of another change
}

// unserveAll ends the rerouting of all keys. After that, commands on these keys fail.
func (c *Controller) unserveAll() {
	c.ending = false
	moved := false
	for i := range c.servers {
		if s := &c.servers[i]; s.state == rerouted {
			s.state, s.complete, moved = unserved, false, true
			c.publishStatus(i)
		}
	}
	if moved {
		c.serve()
	}
}
