package raftstore

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/store"
	"ringmain/internal/testkit/storetest"
)

// inMemory is a store whose registers are all in memory.
type inMemory struct{ *member }

func (m inMemory) Register(name string) store.Register { return m.InMemory(name) }

// entriesFor returns how many entries f adds to the log, in a run without a new leader.
func (c *cluster) entriesFor(f func()) (n uint64) {
	c.t.Helper()
	eventually(c.t, "the leader stays", func() bool {
		c.serve()
		r := c.members[c.leader()].raft.Load()
		term, before := r.CurrentTerm(), r.LastIndex()
		f()
		n = r.LastIndex() - before
		return r.CurrentTerm() == term
	})
	return n
}

func TestMemoryIsAStore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for i := range c.members {
		c.sets[i].silence = 5 * time.Second // an election would leave the outcome of a swap unknown
		c.start(i)
	}
	c.serve()
	storetest.Conforms(t, inMemory{c.anyOf(c.leader())})
}

func TestTextsInMemoryNeedNoDisk(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	put(t, c.members[0], "x", "first")
	write := func() {
		for i, m := range c.members {
			replace(t, m.InMemory("x"), strconv.Itoa(i))
			replace(t, m.Lease("x"), strconv.Itoa(i))
		}
	}
	if n := c.entriesFor(write); n != 0 {
		t.Errorf("%d entries", n)
	}
}

func TestOrdinarySwapKnowsTheTextInMemoryAndLasts(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	m := c.members[0]
	put(t, m, "x", "on disk")
	_, hidden := load(t, m.Register("x"))
	replace(t, m.InMemory("x"), "in memory")
	if _, swapped, err := m.Register("x").Swap(t.Context(), hidden, "wrong"); swapped || err != nil {
		t.Errorf("with the revision on the disk, swapped is %v (%v)", swapped, err)
	}
	expect(t, m, "x", "in memory")
	put(t, m, "x", "lasts")
	expect(t, m, "x", "lasts")
	replace(t, m.InMemory("x"), "is lost")
	c.stop(0)
	c.start(0)
	expect(t, c.members[0], "x", "lasts")
}

func TestNextLeaderGoesOnFromTheTextThatAFollowerHasSeen(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	reader := c.followers(leader)[0]
	put(t, c.members[leader], "reports", "on disk")
	replace(t, c.members[leader].InMemory("reports"), "in memory")
	load(t, c.members[reader].InMemory("reports"))
	c.awaitSameEntries()
	c.use(func(_ context.Context, from, to int, kind byte) error {
		if from == leader || to == leader || from == reader && kind == raftPreVote {
			return errSilent
		}
		return nil
	})
	if text, _ := load(t, c.members[c.successorOf(leader)].InMemory("reports")); text != "in memory" {
		t.Errorf("the text is %q", text)
	}
}

func TestDeposedLeaderRenewsNoLease(t *testing.T) {
	t.Parallel()
	c := startImpatient(t)
	leader := c.leader()
	lease := c.members[leader].Lease("beat")
	replace(t, lease, "holder 1")
	replace(t, lease, "holder 2")
	_, revision := load(t, lease)
	c.isolate(leader)
	replace(t, c.members[c.successorOf(leader)].Lease("beat"), "another holder")
	if _, swapped, _ := lease.Swap(t.Context(), revision, "holder 3"); swapped {
		t.Error("a deposed leader has renewed the lease")
	}
}

func TestNewLeaderAssumesThatALeaseWasJustRenewed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	holder, watcher := c.members[leader], c.anyOf(leader)
	for _, name := range []string{"renewed", "ended"} {
		replace(t, holder.Lease(name), "holder 1")
		replace(t, holder.Lease(name), "holder 2")
	}
	seen, revision := load(t, watcher.Lease("renewed"))
	load(t, watcher.Lease("ended"))
	replace(t, holder.Lease("renewed"), "holder 3") // only the leader knows this
	replace(t, holder.Lease("ended"), "")
	c.isolate(leader)
	c.successorOf(leader)
	text, _ := load(t, watcher.Lease("renewed"))
	if text == seen || !strings.HasPrefix(text, "holder ") {
		t.Errorf("the lease looks as if it had not been renewed: %q after %q", text, seen)
	}
	if _, swapped, _ := watcher.Lease("renewed").Swap(t.Context(), revision, "watcher"); swapped {
		t.Error("the lease is taken with a revision from before its renewal")
	}
	if again, _ := load(t, watcher.Lease("renewed")); again != text {
		t.Errorf("the lease is renewed without its holder: %q after %q", again, text)
	}
	for _, name := range []string{"ended", "never taken"} {
		if text, _ := load(t, watcher.Lease(name)); text != "" {
			t.Errorf("the lease %q is not free: %q", name, text)
		}
	}
}

func TestReignChangesWithTheLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	before := store.Reign(c.members[leader])
	c.stop(leader)
	for _, i := range c.followers(leader) {
		if load(t, c.members[i].InMemory("x")); store.Reign(c.members[i]) <= before {
			t.Errorf("member %d has read from the next leader, and is still in reign %d", i, before)
		}
	}
}
