package simtest

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// The scenes and mutants in this file are about the history in a node's record, which proves whose writes a primary has.

// needAllWrites fails the run unless the victim becomes whole by itself, with all acknowledged writes.
func (r *failoverRun) needAllWrites() {
	if !r.soon(2*patience, r.isWhole) {
		r.fail(errNoProgress, "the node needs an operator: %s", r.describe())
	}
	r.eachWrite(r.victim, func(w *appended) {
		if w.kept != 0 && !w.isOn(r.victim.primary()) {
			r.fail(errLostWrite, "the primary lacks the acknowledged write %s", w.token)
		}
	})
}

// lateVolumes starts all servers of a node without their volumes. They then get them back one after the other.
var lateVolumes = failoverScene{play: func(r *failoverRun) {
	r.busily(time.Second)
	everyServer(missingVolume).begin(r, r.victim.primary())()
	r.soon(patience, r.isWhole)
	for _, s := range r.victim.listed {
		r.remount(s)()
		r.pause(r.slowness() * time.Second)
	}
}}

// dumpFromBeforeARejoin restarts the primary while its replica reboots. The primary's dump is from an earlier time when that was out.
var dumpFromBeforeARejoin = failoverScene{needs: hasOneReplica, play: func(r *failoverRun) {
	primary, replica := r.victim.primary(), r.dropReplica()
	dump := primary.Snapshot()
	r.untilState(replica, state.ReplicaInSync)
	r.busily(time.Second)
	r.closing = true // the clients end, so that the primary has no write of its own
	r.pause(time.Second)
	boot := r.crashTo(replica, replica.Snapshot(), false)
	r.untilState(replica, state.ReplicaOut)
	r.pause(300 * time.Millisecond)
	r.crashTo(primary, dump, true)()
	r.pause(r.slowness() * time.Second)
	boot()
	r.needAllWrites()
}}

// promotionByAnOldStore drops a replica, and goes on with the primary alone. That dies, and the store goes back to before the drop.
var promotionByAnOldStore = failoverScene{needs: hasOneReplica, play: func(r *failoverRun) {
	primary, replica := r.victim.primary(), r.victim.others()[0]
	r.busily(500 * time.Millisecond)
	copyStore.begin(r, nil)
	heal := r.unlink(replica)
	r.untilState(replica, state.ReplicaOut)
	r.busily(3 * time.Second)
	boot := r.crashTo(primary, primary.Snapshot().AppendOnly(), false)
	heal()
	r.restoreStore(r.storeBackups[0])
	if !r.until(func() bool { return r.victim.primary() == replica }) {
		r.fail(errNoProgress, "the scene needs a promotion: %s", r.describe())
	}
	boot()
	r.pause(3 * time.Second)
}}

// dumpFromManyFailoversAgo restarts a replica with a dump from a term that the history no longer lists.
var dumpFromManyFailoversAgo = failoverScene{needs: hasOneReplica, play: func(r *failoverRun) {
	r.busily(500 * time.Millisecond)
	dump := r.victim.primary().Snapshot()
	r.switchMoreOftenThanListed()
	r.crashTo(r.victim.others()[0], dump, true)()
	r.needAllWrites()
}}

// switchMoreOftenThanListed gives the victim more terms than a history lists.
func (r *failoverRun) switchMoreOftenThanListed() { r.switchOften(state.MaxTermEnds + 4) }

// switchOften has the victim make a number of planned failovers.
func (r *failoverRun) switchOften(failovers int) {
	for range failovers {
		former := r.victim.primary()
		r.order(r.victim, state.Failover{}, nil)
		r.until(func() bool { return r.victim.primary() != former })
		r.soon(patience, r.isWhole)
	}
}

// unacknowledgedTail lets the primary die with writes that its replica never gets. It must rejoin by itself.
var unacknowledgedTail = failoverScene{needs: hasOneReplica, play: func(r *failoverRun) {
	former := r.victim.primary()
	r.busily(500 * time.Millisecond)
	heal := r.begin(cutLink, former)
	r.busily(300 * time.Millisecond)
	boot := r.crashTo(former, former.Snapshot().AppendOnly(), false)
	r.until(func() bool { return r.victim.primary() != former })
	heal()
	boot()
	r.needAllWrites()
}}

// rebootWithoutVolumes reboots the sole proxy and its servers without their volumes, so that writes go to a term with an old number.
// If isOf050 is set, the volumes have no history.
func (r *failoverRun) rebootWithoutVolumes(isOf050 bool) {
	r.pause(3 * time.Second) // for the first files
	start := r.begin(killDecider, r.victim.primary())
	if isOf050 {
		dropHistory(r.victim.listed)
	}
	everyServer(missingVolume).begin(r, r.victim.primary())()
	start()
	r.soon(patience, r.isWhole)
	r.busily(time.Second)
}

// reusedTermsScene begins with rebootWithoutVolumes. Then one volume returns, and the proxy restarts.
func reusedTermsScene(isOf050 bool) failoverScene {
	return failoverScene{needs: hasTwoSlowDisks, play: func(r *failoverRun) {
		first := r.victim.primary()
		r.switchMoreOftenThanListed()
		r.rebootWithoutVolumes(isOf050)
		r.closing = true // the clients end, so that no further term begins
		r.pause(time.Second)
		start := r.begin(killDecider, first)
		r.remount(first)()
		start()
		r.pause(5 * time.Second)
	}}
}

// rivalScene begins with some failovers and rebootWithoutVolumes. Then the primary gets its volume back while the proxy runs. The node
// must go on with the replica, which has what clients have last seen.
func rivalScene(failovers int) failoverScene {
	return failoverScene{needs: hasTwoSlowDisks, play: func(r *failoverRun) {
		r.switchOften(failovers)
		for range 2 { // each gives the volumes a later record in their term
			r.untilState(r.dropReplica(), state.ReplicaInSync)
		}
		r.rebootWithoutVolumes(false)
		primary, replica := r.victim.primary(), r.victim.others()[0]
		r.victim.orphaned = false // so that the volume excuses no lost write
		r.remount(primary)()
		if !r.soon(patience, func() bool { return r.victim.primary() == replica }) {
			r.fail(errLostWrite, "the replica has not taken over: %s", r.describe())
		}
		r.busily(time.Second)
	}}
}

// diskFromAForcedFailover restarts the primary with a disk from the time when an operator had just given up the data of the replica.
// That has the only copy of the writes since, on a volume that returns late.
var diskFromAForcedFailover = failoverScene{needs: hasTwoSlowDisks, play: func(r *failoverRun) {
	g, former, chosen := r.victim, r.victim.primary(), r.victim.others()[0]
	r.busily(3 * time.Second) // for the first file
	boot := r.crashToFile(former)
	r.crashToFile(chosen)()
	r.pause(r.slowness() * time.Second)
	g.forced = true
	r.forgive(g)
	r.order(g, state.Failover{To: chosen.Address(), Force: true}, nil)
	r.until(func() bool { return g.primary() == chosen })
	r.busily(time.Second)
	older := chosen.OnDisk()
	boot()
	r.soon(patience, r.isWhole)
	r.endExemptions()
	r.busily(3 * time.Second)

	former.RewriteTime = time.Minute // the consent lasts until its copy is saved
	boot = r.unmount(former)
	r.crashTo(chosen, older, true)()
	boot()
	r.until(former.Linked)
	r.pause(time.Second)
	former.RewriteTime = time.Millisecond
	r.remount(former)()
	r.pause(5 * time.Second)
}}

// dropHistory gives servers the marker that 0.5.0 would have written.
func dropHistory(servers []*groupServer) {
	for _, s := range servers {
		text, _ := s.Get(0, state.MarkerKey)
		m, _ := state.ParseMarker(text)
		m.Replication.History = nil
		s.Set(0, state.MarkerKey, m.Encode())
	}
}

// hasOneReplica makes the case one in which a node has two servers, and goes on with one.
func hasOneReplica(c *failoverCase) { c.nodes, c.replicas, c.minCopies = 1, 1, 1 }

// hasTwoSlowDisks is hasOneReplica for servers with append-only files.
func hasTwoSlowDisks(c *failoverCase) {
	hasOneReplica(c)
	c.hasSlowDisks = true
}

// misreadsMarker changes the markers that the controller reads on servers that have been restarted.
func misreadsMarker(change func(s *groupServer, r *state.Replication)) func() failoverMutant {
	return func() failoverMutant {
		return failoverMutant{gets: func(c *wire, request []string, reply []byte) {
			text, _ := resp.Bulk(reply)
			m, isMarker := state.ParseMarker(string(text))
			isOld := isMarker && m.Replication != nil && m.RunID != c.to.RunID() && c.to.Primary() == "" && c.to.ended != nil
			if c.kind == forControl && is(request, "GET", state.MarkerKey) && isOld {
				change(c.to, m.Replication)
				changed := m.Encode()
				reply = fmt.Appendf(nil, "$%d\r\n%s\r\n", len(changed), changed)
			}
			c.Handler.Data(reply)
		}}
	}
}

// isOfPresentTerm lets the data of an earlier term pass for a part of the running primary's.
func isOfPresentTerm(s *groupServer, r *state.Replication) {
	if present := s.group.marked; r.Term < present.Term && s.group.process(present.Primary) != nil {
		r.Term, r.Primary = present.Term, present.Primary
	}
}

// hasTheDrop lets a primary's file pass for one from after the latest drop.
func hasTheDrop(s *groupServer, r *state.Replication) {
	if present := s.group.marked; r.Term == present.Term && slices.Contains(s.ended, r.Primary) {
		r.Serial = present.Serial
	}
}

// awaitsItsHeir hides that a former primary has dropped its successor.
func awaitsItsHeir(s *groupServer, r *state.Replication) {
	if heir := s.group.primary(); heir != s {
		r.Set(state.Replica{Address: heir.Address(), State: state.ReplicaInSync, RunID: heir.RunID()})
	}
}

func historyHunts() []failoverHunt {
	const sole, fleet = false, true
	return []failoverHunt{
		{"a later term has later data", misreadsMarker(isOfPresentTerm), sole, lateVolumes, nil, errOverwritten},
		{"any file that shows a drop is recent", misreadsMarker(hasTheDrop), sole, dumpFromBeforeARejoin, nil, errOverwritten},
		{"the store proves that an heir has all writes", misreadsMarker(awaitsItsHeir), fleet, promotionByAnOldStore, nil, errOverwritten},
	}
}

func TestMistakesWithTheHistoryAreCaught(t *testing.T) { catchFailoverMutants(t, historyHunts()) }

func TestHistoryKeepsTheLastCopyAndLetsOthersRejoin(t *testing.T) {
	var cases []failoverCase
	for _, scene := range []failoverScene{lateVolumes, dumpFromBeforeARejoin, dumpFromManyFailoversAgo, unacknowledgedTail} {
		cases = append(cases, failoverHunt{scene: scene}.runs(), failoverHunt{scene: scene, fleet: true}.runs())
	}
	cases = append(cases, failoverHunt{scene: promotionByAnOldStore, fleet: true}.runs())
	explore(t, len(cases)*tier.Seeds(5, 50), func(seed uint64, trace io.Writer) error {
		_, err := runFailover(seed, trace, cases[int(seed)%len(cases)])
		return err
	})
}
