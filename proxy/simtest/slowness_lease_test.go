package simtest

import (
	"errors"
	"slices"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// In each scene of this file, a proxy stands still until its lease has ended and the fleet has gone on without it. When it continues, it
// gets no news for a while, so nothing but the end of its lease can stop it.

var errEndedLease = errors.New("a lease is used after its end")

const (
	// leaseStall is enough for a failover or a takeover.
	leaseStall = 12 * time.Second
	// newsDelay is how long a proxy gets no news after leaseStall.
	newsDelay = 1500 * time.Millisecond
)

var (
	// followerPool has a follower as its witness, whose reads need no echo.
	followerPool = progressCase{members: 1, followers: 1, nodes: 1, readsAny: true}
	membersPool  = progressCase{members: 3, nodes: 1}
)

// silenceClients ends the clients, and waits for their last commands.
func (r *progressRun) silenceClients() {
	r.closing = true
	r.pause(time.Second)
}

// withholdNotices keeps the witness from asking for the plan until newsDelay after a leaseStall that begins now.
func (r *progressRun) withholdNotices() {
	r.stall(leaseStall+newsDelay, func(c *wire, _ []byte) bool { return c.p == r.witness && c.kind == forNotices })
}

// failOverBehindTheWitness leaves the primary to the witness, which has just begun a leaseStall, and writes to its successor. It returns
// just before the witness continues.
func (r *progressRun) failOverBehindTheWitness() (heal func()) {
	former, end := r.victim.primary(), r.w.Now()+leaseStall
	r.withholdNotices()
	r.touch(former)
	heal = r.cutOff([]string{former.Address()}, r.hostsBut(former.Address(), r.witness.host))
	if !r.until(func() bool { return r.victim.primary() != former }) || !r.servesSoon(r.decider(), r.victim) || r.w.Now() > end {
		r.fail(errStalled, "the scene needs a failover while %s stands still", r.witness.host)
	}
	r.pause(end - r.w.Now() - 50*time.Millisecond)
	return heal
}

// afterData calls a function each time that its handler has got input.
type afterData struct {
	ioloop.Handler
	then func()
}

func (h afterData) Data(b []byte) int {
	defer h.then()
	return h.Handler.Data(b)
}

// The witness stands still between accepting a write and sending it.
var stallBeforeSendingScene = progressScene{followerPool, func(r *progressRun, _ bool) {
	r.silenceClients()
	p, former := r.witness, r.victim.primary()
	stall := func() { r.stallProcess(p, leaseStall) }
	p.front = func(h ioloop.Handler) ioloop.Handler { return afterData{h, func() { callOnce(&stall) }} }
	r.visit(p, r.victim, func() {})
	r.until(func() bool { return stall == nil })
	late := r.writes[r.victim.key][len(r.writes[r.victim.key])-1]
	defer r.failOverBehindTheWitness()()
	if r.pause(newsDelay); late.on == former {
		r.fail(errEndedLease, "%s sends write %s to the former primary", p.host, late.token)
	}
}}

// A follower sends a write while the replica joins, and then its tasks stand still. The write only arrives when the replica is in sync,
// and lags.
var stallBeforeTheReplyScene = failoverScene{
	needs: func(c *failoverCase) { c.request = 10 * time.Second },
	play: func(r *failoverRun) {
		const delay = 4 * time.Second
		p, replica := r.processes[0], r.dropReplica()
		r.hurry(time.Second)
		r.untilState(replica, state.ReplicaJoining)
		p.control.Stall(delay + newsDelay)
		r.stall(delay, func(c *wire, _ []byte) bool { return c.p == p && c.kind == forClients })
		end := r.w.Now() + delay
		r.untilState(replica, state.ReplicaInSync)
		r.pause(end - r.w.Now() - 50*time.Millisecond)
		replica.Lag(newsDelay)
		r.pause(newsDelay)
	},
}

// stallAfterAskingScene lets the witness stand still when the answers to its request for the plan have arrived, before it has looked at
// them. Then a client reads there. stopsClock is the mistake of a clock that stands still with its process.
func stallAfterAskingScene(stopsClock bool) progressScene {
	return progressScene{followerPool, func(r *progressRun, _ bool) {
		const arrival = 30 * time.Millisecond
		r.silenceClients()
		p, hasAsked := r.witness, false
		r.stall(time.Second, func(c *wire, _ []byte) bool {
			hasAsked = hasAsked || c.p == p && c.kind == forNotices
			return false
		})
		r.until(func() bool { return hasAsked })
		p.control.Stall(arrival)
		r.run(arrival - time.Millisecond)
		r.stallProcess(p, leaseStall)
		if stopsClock {
			p.pace.offset -= leaseStall
		}
		defer r.failOverBehindTheWitness()()
		r.startReader(p)
		r.pause(newsDelay)
	}}
}

// stalledCoordinatorScene lets the coordinator stand still when the store has confirmed its role, before it has the answer. stopsClock is
// as for stallAfterAskingScene.
func stalledCoordinatorScene(stopsClock bool) progressScene {
	return progressScene{membersPool, func(r *progressRun, _ bool) {
		r.store.raft = newModelRaft(r)
		r.silenceClients()
		p, term, isStalled := r.decider(), r.coordinators[len(r.coordinators)-1].Term, false
		r.store.loaded = func(by *process, name string) {
			if by == p && name == "plan/main" && !isStalled {
				isStalled = true
				r.stallProcess(p, leaseStall)
			}
		}
		r.until(func() bool { return isStalled })
		if p.storeCuts = 1; stopsClock {
			p.pace.offset -= leaseStall
		}
		if r.pause(leaseStall - 50*time.Millisecond); r.coordinators[len(r.coordinators)-1].Term == term {
			r.fail(errStalled, "the scene needs a takeover while %s stands still", p.host)
		}
		r.observe = func(host *server, id int64, args [][]byte) {
			_, name := host.Sender(id)
			isHandshake := slices.Contains([]string{"HELLO", "CLIENT", "PING", "SELECT"}, string(args[0])) ||
				string(args[0]) == "INFO" && len(args) == 2
			if name == peers.NamePrefix+peers.ControlName(term) && !isHandshake {
				r.fail(errEndedLease, "%s executes %.60q of the former coordinator", host.Address(), args)
			}
			r.executes(host, id, args)
		}
		r.pause(newsDelay)
		r.observe, p.storeCuts = r.executes, 0
	}}
}

func TestStallThatLengthensALeaseIsCaught(t *testing.T) {
	tier.Long(t)
	for harm, scene := range map[error]progressScene{errOldValue: stallAfterAskingScene(true), errEndedLease: stalledCoordinatorScene(true)} {
		seed, err := firstFailure(mutantSeeds, scene.run)
		if !errors.Is(err, harm) {
			t.Errorf("want %q, got %v", harm, err)
		}
		t.Logf("seed %d: %.200v", seed, err)
	}
}
