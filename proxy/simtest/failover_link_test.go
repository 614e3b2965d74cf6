package simtest

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/testkit/tier"
)

// In these runs, a firewall loses its state for the link of a replica, or the link is merely busy.

var errNeedlessCopy = errors.New("a replica asks for a full copy that it does not need")

// linkRun is a run in which the pool must be whole within a time after begin, with so many full copies.
type linkRun struct {
	begin  func(r *failoverRun, primary, replica *groupServer)
	within time.Duration
	copies int
}

func (l linkRun) run(seed uint64, trace io.Writer) error {
	c := failoverHunt{fleet: seed%2 == 1}.runs()
	c.minCopies = 1 + int(seed/2%2)
	c.play = func(r *failoverRun) error {
		primary, replica := r.victim.primary(), r.victim.others()[0]
		r.busily(500 * time.Millisecond)
		before := primary.FullCopies()
		l.begin(r, primary, replica)
		began := r.w.Now()
		isDropped := func() bool { return r.stateOf(replica) != state.ReplicaInSync }
		if !r.soon(l.within, isDropped) || !r.soon(l.within-(r.w.Now()-began), r.isWhole) {
			return fmt.Errorf("%w within %v: %s", errNoProgress, l.within, r.describe())
		}
		if copies := primary.FullCopies() - before; copies > l.copies {
			return fmt.Errorf("%w: %d in all", errNeedlessCopy, copies)
		}
		return nil
	}
	return errorOf(runFailover(seed, trace, c))
}

// forgetLink loses what the primary sends, and sometimes what the replica sends, too.
func (r *failoverRun) forgetLink(primary, replica *groupServer) {
	r.w.Forget(primary.Address(), replica.Address())
	if r.w.Rand().IntN(2) == 0 {
		r.w.Forget(replica.Address(), primary.Address())
	}
}

// emptyReplica restarts a replica without its data, and returns when it has asked for a copy.
func (r *failoverRun) emptyReplica(primary, replica *groupServer) {
	before := primary.FullCopies()
	r.crashTo(replica, simredis.Snapshot{}, true)()
	r.until(func() bool { return primary.FullCopies() > before })
}

var (
	deadStream = linkRun{within: 7 * time.Second, begin: func(r *failoverRun, primary, replica *groupServer) {
		r.hurry(time.Second)
		r.forgetLink(primary, replica)
	}}
	deadIdleStream = linkRun{within: 10 * time.Second, begin: func(r *failoverRun, primary, replica *groupServer) {
		r.closing = true // the clients end
		r.pause(2 * time.Second)
		r.w.Forget(primary.Address(), replica.Address())
		r.w.Forget(replica.Address(), primary.Address())
	}}
	deadHandshake = linkRun{within: 7 * time.Second, begin: func(r *failoverRun, primary, replica *groupServer) {
		// The firewall may also lose the old link's reset. Until an offset is confirmed, that link would look like one with a copy.
		r.busily(time.Second)
		logins := primary.Executed("auth")
		replica.DropLink()
		r.until(func() bool { return primary.Executed("auth") > logins })
		r.forgetLink(primary, replica)
	}}
	deadCopy = linkRun{within: 15 * time.Second, copies: 2, begin: func(r *failoverRun, primary, replica *groupServer) {
		primary.SyncDelay = time.Second
		r.emptyReplica(primary, replica)
		r.forgetLink(primary, replica)
	}}
	lateCopy = linkRun{within: 20 * time.Second, copies: 1, begin: func(r *failoverRun, primary, replica *groupServer) {
		primary.SyncDelay = 15 * time.Second
		r.emptyReplica(primary, replica)
	}}
	longLoad = linkRun{within: 20 * time.Second, copies: 1, begin: func(r *failoverRun, primary, replica *groupServer) {
		replica.SyncLoad = 15 * time.Second
		r.emptyReplica(primary, replica)
	}}
)

func exploreLinks(t *testing.T, runs map[string]linkRun) {
	for name, l := range runs {
		t.Run(name, func(t *testing.T) { explore(t, tier.Seeds(4, 200), l.run) })
	}
}

func TestDeadLinkIsReplacedWithinSeconds(t *testing.T) {
	exploreLinks(t, map[string]linkRun{"stream": deadStream, "idle": deadIdleStream, "handshake": deadHandshake, "copy": deadCopy})
}

func TestLinkThatIsBusyWithACopyStays(t *testing.T) {
	exploreLinks(t, map[string]linkRun{"fork": lateCopy, "load": longLoad})
}
