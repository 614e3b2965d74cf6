package topology

import (
	"errors"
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

// fall is a server that must go out, with the reason.
type fall struct {
	slot int
	why  state.Condition
}

// takeOut is takeOutAll for one server.
func (c *Controller) takeOut(i int, why state.Condition) { c.takeOutAll([]fall{{i, why}}) }

// takeOutAll takes failed servers out of use. Their keys are rerouted only if all other servers have acknowledged the marker of the new
// epoch. Without these markers, a Ringmain process that starts later would trust the outdated data of the failed servers.
//
// Only a cache may pass several. They share the markers, the wait for the proxies and the next view.
// One at a time, each would wait for the markers of the others, which cannot come.
func (c *Controller) takeOutAll(falls []fall) {
	c.epoch++
	verdicts := make([]verdict, len(falls))
	for n, f := range falls {
		verdicts[n] = c.table().decide(c.failureOf(f.slot))
		s := &c.servers[f.slot]
		s.state, s.condition, s.since = unserved, f.why, c.world.Now()
		s.retry = s.since
	}
	var obstacle error
	var earlier []int // servers whose keys have waited for the marker of one that goes out now
	if slices.ContainsFunc(verdicts, func(v verdict) bool { return v.do == rerouteKeys }) {
		if obstacle = c.markForReroute(); obstacle == nil {
			earlier = c.awaitingReroute(func(i int) bool { return slices.ContainsFunc(falls, func(f fall) bool { return f.slot == i }) })
		}
	}
	for n, f := range falls {
		s := &c.servers[f.slot]
		if v := &verdicts[n]; v.do == rerouteKeys && obstacle != nil {
			v.why = obstacle.Error()
		} else if v.do == rerouteKeys {
			s.state = rerouted
		}
		switch {
		case n < len(falls)-1:
			c.agreement.beginTakeOut(f.slot)
		case c.commits.ended == c.commits.begun: // otherwise, another node's plan would undo it; serve then has the same effect
			c.world.TakeOut(f.slot, c.clause(f.slot))
		}
		c.tellOut(f.slot)
		c.beginRecord(s)
	}
	c.serveRerouted(earlier)
	for n, f := range falls {
		c.reportFall(f, verdicts[n].why)
	}
}

// markForReroute writes the markers of the present epoch to the servers in use, unless these are too few for a later start to find one.
func (c *Controller) markForReroute() error {
	if c.countOut() > c.maxOut() {
		return errors.New(c.tooMany())
	}
	return c.markOthers(-1, c.epoch)
}

// awaitingReroute returns the servers that are down, and whose keys may be rerouted now. It leaves out those for which skip is true.
func (c *Controller) awaitingReroute(skip func(slot int) bool) (slots []int) {
	for i := range c.servers {
		if !skip(i) && c.mayReroute(i) && !c.latest[i].down.IsZero() {
			slots = append(slots, i)
		}
	}
	return slots
}

// reportFall tells operators that a server has gone out. obstacle says why its keys are not rerouted, if that is so.
func (c *Controller) reportFall(f fall, obstacle string) {
	s, log := &c.servers[f.slot], c.log(f.slot).With("reason", "it "+advice.Clause(c.subject(f.slot), f.why))
	switch {
	case s.state == rerouted:
		log.Warn("server is out, its keys are rerouted", "epoch", c.epoch)
	case s.node != nil:
		log.Warn("primary is out", "replicas_in_sync", len(s.replication.InSync()))
	default:
		log.Warn("server is out, its keys are not rerouted", "because", obstacle)
	}
	c.publishStatus(f.slot)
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

// reroute reroutes the keys of a server that is out, and of all others that wait for that. Until now, commands on these keys have failed.
func (c *Controller) reroute(i int) error {
	c.epoch++
	if err := c.markOthers(i, c.epoch); err != nil {
		return err
	}
	c.serveRerouted(append(c.awaitingReroute(func(k int) bool { return k == i }), i))
	return nil
}

// serveRerouted serves a view in which the keys of some more servers are rerouted. These have been out, and the others have their markers.
func (c *Controller) serveRerouted(slots []int) {
	for _, i := range slots {
		c.servers[i].state = rerouted
	}
	c.serve()
	for _, i := range slots {
		c.log(i).Warn("the keys of a server that is out are rerouted", "reason", "it "+c.clause(i), "epoch", c.epoch)
		c.publishStatus(i)
	}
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
