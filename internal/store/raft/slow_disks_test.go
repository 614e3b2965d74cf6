package raftstore

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/store"
)

// hang makes the syncs of a member wait until release is called, or the test ends.
func (c *cluster) hang(i int) (release func()) {
	released := make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	c.t.Cleanup(release)
	c.slowDown(i, func() { <-released })
	return release
}

// awaitSlowDisk waits until all members name the disk of one.
func (c *cluster) awaitSlowDisk(i int) {
	c.t.Helper()
	for _, m := range c.members {
		eventually(c.t, "each member names the disk", func() bool {
			return slices.ContainsFunc(m.SlowDisks(), func(d store.SlowDisk) bool {
				return d.Member == c.sets[i].Address && d.Folder == c.sets[i].Data && d.Sync >= slowSync
			})
		})
	}
}

func TestLeaderWhoseDiskHangsGivesUpTheLead(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	release := c.hang(leader)
	if _, swapped, err := c.members[leader].Register("x").Swap(t.Context(), 0, "first"); !swapped {
		t.Fatalf("the Swap that meets the disk fails: %v", err)
	}
	put(t, c.members[leader], "x", "second")
	c.awaitSlowDisk(leader)
	release()
	c.serve()
	expect(t, c.members[leader], "x", "second")
}

func TestSlowDiskIsFoundWithoutAWriteAndItsMemberIsNotElected(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	slow := c.followers(leader)[0] // it would go first
	release := c.hang(slow)
	c.awaitSlowDisk(slow)
	eventually(t, "the disk is very slow", func() bool { return c.members[slow].journal.disk.report().Sync > time.Second })
	release()
	eventually(t, "the sync has ended", func() bool { return c.members[slow].journal.disk.report().Round != 0 })
	c.awaitSameEntries()
	var attempts atomic.Int32
	c.use(func(_ context.Context, from, to int, kind byte) error {
		if from == leader || to == leader || to == slow && kind == raftPreVote && attempts.Add(1) < 5 {
			return errSilent
		}
		return nil
	})
	if c.successorOf(leader) == slow {
		t.Error("the member with the slow disk leads")
	}
}

func TestWritesEndLateAndReadsGoOnIfAllDisksAreSlow(t *testing.T) {
	t.Parallel()
	c := startImpatient(t)
	put(t, c.members[0], "x", "old")
	leader := c.members[c.leader()]
	earlier, r := strings.Count(c.log.String(), "gives up the lead"), c.anyOf(c.leader()).Register("x")
	_, revision := load(t, r)
	var releases []func()
	for i := range c.members {
		releases = append(releases, c.hang(i))
	}
	var writer sync.WaitGroup
	writer.Go(func() {
		if _, swapped, err := r.Swap(t.Context(), revision, "new"); !swapped {
			t.Errorf("the late Swap fails: %v", err)
		}
	})
	for i := range c.members {
		c.awaitSlowDisk(i)
	}
	eventually(t, "the leader has had time to give up", func() bool { return leader.journal.disk.report().Probe > 3*slowSync })
	for _, m := range c.members {
		if text, _ := load(t, m.Register("x")); text != "old" {
			t.Errorf("during the write, the text is %q", text)
		}
	}
	if strings.Count(c.log.String(), "gives up the lead") > earlier {
		t.Error("the leader gives up")
	}
	for _, release := range releases {
		release()
	}
	writer.Wait()
}

func TestOnlyADiskThatStaysSlowIsNamed(t *testing.T) {
	for name, test := range map[string]struct {
		recent  [3]time.Duration
		pending time.Duration
		isNamed bool
	}{
		"one slow sync":            {[3]time.Duration{2 * hangingSync}, 0, false},
		"one that is still slow":   {[3]time.Duration{}, slowSync, false},
		"two slow ones":            {[3]time.Duration{slowSync, 0, slowSync}, 0, true},
		"the second is still slow": {[3]time.Duration{slowSync}, slowSync, true},
		"one that hangs":           {[3]time.Duration{}, hangingSync, true},
	} {
		m := &member{journal: &journal{disk: disk{folder: "data", recent: test.recent, writing: stopwatch{runs: test.pending > 0, began: -test.pending}}}}
		if list := m.SlowDisks(); len(list) > 0 != test.isNamed {
			t.Errorf("%s: the slow disks are %v", name, list)
		}
	}
}
