package simtest

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// This file has the failovers that somebody asks for: an operator with --force, or a server that announces its stop.

// exploreWith runs play in all kinds of pools, alone and in a fleet. needs changes the case, and may be nil.
func exploreWith(t *testing.T, n int, play func(*failoverRun) error, needs func(*failoverCase)) {
	explore(t, n, func(seed uint64, trace io.Writer) error {
		c := failoverCaseOf(seed, seed%4 == 0)
		c.play = play
		c.savesUsers = false
		if needs != nil {
			needs(&c)
		}
		_, err := runFailover(seed, trace, c)
		return err
	})
}

// All servers of a node restart from a backup. The operator chooses one during the election with which the node comes back by itself.
func TestForcedFailoverIsObeyedWhileTheNodeComesBack(t *testing.T) {
	exploreWith(t, tier.Seeds(50, 2000), func(r *failoverRun) error {
		g := r.victim
		backup := g.primary().Snapshot()
		r.busily(300 * time.Millisecond)
		var restarts []func()
		for _, s := range g.listed {
			restarts = append(restarts, r.crashTo(s, backup, true))
		}
		r.pause(r.between(0, 500*time.Millisecond))
		for _, restart := range restarts {
			restart()
		}
		elects := false
		r.observe = func(host *server, id int64, args [][]byte) {
			elects = elects || r.serverAt(host.Address()).group == g && fmt.Sprintf("%s", args) == "[INFO keyspace]"
			r.executes(host, id, args)
		}
		if !r.until(func() bool { return elects }) {
			return fmt.Errorf("%w: no election begins: %s", errNoProgress, r.describe())
		}
		return r.forceAny()
	}, nil)
}

func TestForcedFailoverIsObeyedWhileServersFail(t *testing.T) {
	tier.Long(t)
	exploreWith(t, tier.Seeds(50, 2000), func(r *failoverRun) error {
		for range 1 + r.w.Rand().IntN(3) {
			m := oneOf(r, crash, crashAtOnce, crashAhead, crashAll, hang, isolate, cutLink, resetLink, lag, switchOver)
			r.inflict(m, oneOf(r, r.victim.listed...))
			r.run(r.between(0, oneOf(r, 50*time.Millisecond, r.slowness()*400*time.Millisecond)))
		}
		return r.forceAny()
	}, nil)
}

// forceAny lets an operator choose any server of the victim. The order may be refused, but must neither hang nor be dropped.
func (r *failoverRun) forceAny() error {
	g := r.victim
	chosen := oneOf(r, g.listed...)
	g.forced = true
	r.forgive(g)
	var answer error
	answered := false
	r.orderWithin(time.Minute, g, state.Failover{To: chosen.Address(), Force: true}, func(err error) {
		answer = err
		answered = true
	})
	obeyed := false
	term := g.term()
	r.w.RunUntil(func() bool {
		obeyed = obeyed || g.term() > term && g.primary() == chosen
		return answered
	}, 2*patience)
	switch {
	case !answered:
		return fmt.Errorf("%w: the operator gets no answer: %s", errNoProgress, r.describe())
	case answer == nil && !obeyed:
		return fmt.Errorf("the operator has chosen %s, but the primary is %s", chosen.Address(), g.primary().Address())
	}
	return nil
}

// An older server may be unable to load a full copy. The promotion lasts longer than the pauses between inspections, and between notices.
func TestFormerPrimaryNeedsNoFullCopyAfterASwitchover(t *testing.T) {
	explore(t, tier.Seeds(10, 200), func(seed uint64, trace io.Writer) error {
		c := failoverCaseOf(seed, seed%2 == 0)
		c.play = (*failoverRun).switchOverSlowly
		c.unequal = false
		c.request = time.Second
		_, err := runFailover(seed, trace, c)
		return err
	})
}

func (r *failoverRun) switchOverSlowly() error {
	former, candidate := r.victim.primary(), r.victim.others()[0]
	before := r.counts["full copies"]
	r.busily(r.between(0, 500*time.Millisecond))
	r.order(r.victim, state.Failover{To: candidate.Address()}, nil)
	r.until(func() bool { return candidate.Primary() == "" })
	r.stall(700*time.Millisecond, func(c *wire, _ []byte) bool { return c.to == candidate && c.kind == forControl })
	if !r.until(func() bool { return former.Primary() == candidate.Address() && former.Linked() }) {
		return fmt.Errorf("%w: the former primary does not rejoin: %s", errNoProgress, r.describe())
	}
	if copies := r.counts["full copies"] - before; copies > 0 {
		return fmt.Errorf("the switchover has cost %d full copies", copies)
	}
	return nil
}

// The operator's member is not the coordinator, so the orders wait for each other in the store.
func TestOrdersAreTakenWhileASweepWaitsForADeadNode(t *testing.T) {
	tier.Long(t)
	exploreWith(t, tier.Seeds(5, 50), func(r *failoverRun) error {
		if r.decider() != r.processes[0] {
			slices.Reverse(r.processes)
		}
		r.busily(time.Second)
		next, p := r.groups[r.nodes], r.processes[1]
		next.listed = next.servers[:2]
		r.moves = true
		p.pace.Go(func() {
			ctx, cancel := p.pace.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			_ = p.rerouter.ChangeList(ctx, state.ListChange{
				Action: state.AddServer, Name: next.name, Weight: 1,
				Address: next.servers[0].Address(), Replicas: state.NewAddresses(next.servers[1].Address()),
			})
		})
		if !r.until(func() bool { return state.Find(r.processes[0].rerouter.Layout().Servers, next.name) >= 0 }) {
			return fmt.Errorf("%w: the move does not switch: %s", errNoProgress, r.describe())
		}
		for _, s := range next.listed {
			defer r.crashTo(s, s.Snapshot(), false)()
		}
		answered := false
		r.orderWithin(time.Minute, r.victim, state.Failover{}, func(error) { answered = true })
		if !r.soon(2*patience, func() bool { return answered }) {
			return fmt.Errorf("%w: the operator gets no answer: %s", errNoProgress, r.describe())
		}
		return nil
	}, func(c *failoverCase) {
		*c = failoverCase{proxies: 2, members: 2, nodes: 3, replicas: 1, minCopies: 1, reads: "primary", request: time.Second, play: c.play}
	})
}

// The store is away for two seconds, as in an election.
func TestOrderOutlastsAShortOutageOfTheStoreAndRunsOnce(t *testing.T) {
	for name, arrives := range map[string]bool{"the request is lost": false, "the reply is lost": true} {
		t.Run(name, func(t *testing.T) {
			exploreWith(t, tier.Seeds(10, 500), func(r *failoverRun) error { return r.orderInOutage(arrives) }, func(c *failoverCase) {
				*c = failoverCase{proxies: 2, members: 2, nodes: 1, replicas: 1, minCopies: 1, reads: "primary", request: time.Second, play: c.play}
			})
		})
	}
}

// orderInOutage asks a member that is not the coordinator for a failover. The store fails just before the order arrives, or just after.
func (r *failoverRun) orderInOutage(arrives bool) error {
	if r.decider() != r.processes[0] {
		slices.Reverse(r.processes)
	}
	interrupt := func() { r.chaos.After(2*time.Second, r.begin(storeDown, r.victim.primary())) }
	if arrives {
		r.store.ordered = interrupt
	} else {
		interrupt()
	}
	answer, copies := errNoProgress, 0
	r.order(r.victim, state.Failover{}, func(err error) { answer = err })
	r.until(func() bool {
		copies = max(copies, strings.Count(r.store.texts["orders/main"], `"id"`))
		return answer != errNoProgress
	})
	r.pause(3 * time.Second)
	if failovers := r.counts["failovers"]; answer != nil || copies != 1 || failovers != 1 {
		return fmt.Errorf("the order is stored %d times, leads to %d failovers, and has the answer %v", copies, failovers, answer)
	}
	return nil
}

// The chosen server is silent just after the operator has had the answer, and the other one returns meanwhile.
func TestForcedFailoverBeforeTheStartIsNotForgotten(t *testing.T) {
	exploreWith(t, tier.Seeds(10, 200), func(r *failoverRun) error {
		g, p := r.victim, r.processes[0]
		former, chosen := g.primary(), g.others()[0]
		r.busily(300 * time.Millisecond)
		start := r.begin(killDecider, former)
		heal := r.begin(isolate, former)
		start()
		r.pause(2 * time.Second)
		g.forced = true
		r.forgive(g)
		answer := errNoProgress
		r.order(g, state.Failover{To: chosen.Address(), Force: true}, func(err error) { answer = err })
		if r.until(func() bool { return answer != errNoProgress }); answer != nil {
			return fmt.Errorf("the order fails: %w: %s", answer, r.describe())
		}
		resume := r.begin(isolate, chosen)
		heal()
		r.pause(3 * time.Second)
		resume()
		if !r.serves(patience, p) || g.primary() != chosen {
			return fmt.Errorf("the operator has chosen %s: %s", chosen.Address(), r.describe())
		}
		return nil
	}, func(c *failoverCase) {
		*c = failoverCase{proxies: 1, nodes: 1, replicas: 1, minCopies: 1, reads: "primary", request: time.Second, play: c.play}
	})
}

// withSlowReplicas breaks no rule. It lets the second half of each value from a replica arrive later, as with large values.
func withSlowReplicas(delay time.Duration) failoverMutant {
	waiting := map[*wire][][]byte{}
	return failoverMutant{gets: func(c *wire, request []string, reply []byte) {
		if len(waiting[c]) == 0 {
			if c.kind != forClients || c.to.Primary() == "" || !is(request, "GET") {
				c.Handler.Data(reply)
				return
			}
			reply = reply[c.Handler.Data(reply[:len(reply)/2]):]
			c.loop.After(delay, func() {
				for _, rest := range waiting[c] {
					if !c.closed {
						c.Handler.Data(rest)
					}
				}
				delete(waiting, c)
			})
		}
		waiting[c] = append(waiting[c], slices.Clone(reply))
	}}
}

func TestPlannedFailoverCutsNoReplyOfAReplica(t *testing.T) {
	exploreWith(t, tier.Seeds(25, 500), func(r *failoverRun) error {
		r.busily(r.slowness() * 300 * time.Millisecond)
		for range 4 {
			r.startReader(r.processes[0])
		}
		return r.switchUnnoticed()
	}, func(c *failoverCase) {
		c.replicas = 2
		c.minCopies = 1
		c.reads = "replica"
		c.request = time.Second
		c.mutant = withSlowReplicas(300 * time.Millisecond)
	})
}

func handsOver(c *failoverCase) {
	c.handsOver = true
	c.minCopies = 1 // otherwise, writes are refused while a server is away
}

// All servers announce their stop at about the same time, as when their machines are drained.
func TestAnnouncedStopsFailNoCommand(t *testing.T) {
	tier.Long(t)
	exploreWith(t, tier.Seeds(30, 2000), func(r *failoverRun) error {
		failed := func() int { return r.counts["uncertain writes"] + r.counts["refused commands"] }
		if !r.serves(patience, r.processes...) {
			return fmt.Errorf("%w before the stops: %s", errNoProgress, r.describe())
		}
		before := failed()
		for _, s := range r.victim.listed {
			r.stopWhenOut(s)
		}
		switch {
		case !r.soon(time.Minute, func() bool { return r.faults == 0 }):
			return fmt.Errorf("%w: a server may never stop: %s", errNoProgress, r.describe())
		case r.victim.orphaned:
			return fmt.Errorf("%w: the last copy has stopped", errLostWrite)
		case failed() > before:
			return fmt.Errorf("%d commands fail", failed()-before)
		}
		return nil
	}, func(c *failoverCase) {
		handsOver(c)
		c.mutant = withSlowReplicas(40 * time.Millisecond)
	})
}

func TestAnnouncedStopsLoseNoWriteInAStorm(t *testing.T) {
	tier.Long(t)
	exploreWith(t, tier.Seeds(30, 2000), func(r *failoverRun) error {
		for range 1 + r.w.Rand().IntN(2) {
			r.stopWhenOut(r.anyServer())
		}
		return r.storm()
	}, handsOver)
}

// stopWhenOut plays ringmain attend: a server soon announces its stop, and restarts shortly after a member says that it is out.
func (r *failoverRun) stopWhenOut(s *groupServer) {
	var look func()
	look = func() {
		s.SetPriority(state.StopValue)
		if s.down || !r.isReportedOut(s) {
			r.chaos.After(50*time.Millisecond, look)
			return
		}
		r.chaos.After(100*time.Millisecond, func() {
			restart := r.crash(s)
			r.chaos.After(r.between(0, time.Second), func() {
				restart()
				r.faults--
			})
		})
	}
	r.faults++
	r.chaos.After(r.between(0, r.slowness()*300*time.Millisecond), look)
}

// isReportedOut reports whether the last process says that a server is out, and that its node is in use.
func (r *failoverRun) isReportedOut(s *groupServer) bool {
	p := r.processes[len(r.processes)-1]
	isOut := func(entry state.Replica) bool {
		return entry.Address == s.Address() && entry.State == state.ReplicaOut
	}
	for _, status := range p.statuses {
		if p.runs && status.InUse && status.Replication != nil && slices.ContainsFunc(status.Replication.Replicas, isOut) {
			return true
		}
	}
	return false
}
