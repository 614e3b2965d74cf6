package raftstore

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// block keeps a member from creating its files, until free is called.
func (c *cluster) block(i int) (free func()) {
	paths := []string{filepath.Join(c.sets[i].Data, trialName), filepath.Join(c.sets[i].Data, journalName+".new")}
	for _, path := range paths {
		eventually(c.t, "no trial runs", func() bool { return os.Mkdir(path, 0o700) == nil })
	}
	return func() {
		for _, path := range paths {
			succeed(c.t, os.Remove(path))
		}
	}
}

// fill is like block, but the member's next write fails, too.
func (c *cluster) fill(i int) (free func()) {
	j := c.members[i].journal
	j.writing.Lock()
	defer j.writing.Unlock()
	succeed(c.t, j.file.Close())
	return c.block(i)
}

// awaitUnwritable waits until each running member names exactly the given ones.
func (c *cluster) awaitUnwritable(want ...int) {
	c.t.Helper()
	for _, m := range c.members {
		if m == nil {
			continue
		}
		eventually(c.t, "each member names those that cannot write", func() bool {
			var found []int
			for _, d := range m.UnwritableDisks() {
				found = append(found, slices.IndexFunc(c.sets, func(s Settings) bool { return s.Address == d.Member && s.Data == d.Folder }))
			}
			slices.Sort(found)
			return slices.Equal(found, want)
		})
	}
}

func TestIdleMembersNameThoseThatCannotWrite(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	for _, i := range []int{c.leader(), c.followers(c.leader())[0]} {
		free := c.block(i)
		c.awaitUnwritable(i)
		free()
		c.awaitUnwritable()
	}
}

func TestFullDisksAreNamedWithoutALeaderAndRecoverUnasked(t *testing.T) {
	t.Parallel()
	c := startImpatient(t)
	frees := []func(){c.fill(0), c.fill(1), c.fill(2)}
	if _, swapped, _ := c.members[0].Register("x").Swap(t.Context(), 0, "lost"); swapped {
		t.Fatal("full disks have stored a text")
	}
	c.awaitUnwritable(0, 1, 2)
	for _, free := range frees {
		free()
	}
	put(t, c.members[0], "x", "stored")
	c.awaitSameEntries()
	c.awaitUnwritable()
}

func TestMemberGetsItsEntriesOnceItCanWriteAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for i := range c.members {
		c.sets[i].silence = testTimeout
		c.start(i)
	}
	c.serve()
	leader := c.members[c.leader()]
	full := c.followers(c.leader())[0]
	free := c.fill(full)
	put(t, leader, "x", "new")
	eventually(t, "the leader knows of the disk", func() bool { return leader.peers.diskOf(c.sets[full].Address).RefusesEntries })
	var heartbeats atomic.Int64
	c.use(func(_ context.Context, _, to int, kind byte) error {
		if kind == askHeartbeat && to == full {
			heartbeats.Add(1)
		}
		return nil
	})
	refused := make(chan error, 1)
	go func() {
		q := &raft.AppendEntriesRequest{RPCHeader: headerOf(leader.set.Address), Term: leader.raft.Load().CurrentTerm(), PrevLogEntry: 1 << 40}
		refused <- leader.wire.AppendEntries("", raft.ServerAddress(c.sets[full].Address), q, &raft.AppendEntriesResponse{})
	}()
	if eventually(t, "the member has had time to answer", func() bool { return heartbeats.Load() > 3 }); len(refused) > 0 {
		t.Error("the library has got a refusal, and lengthens its pause")
	}
	free()
	<-refused
	c.awaitSameEntries()
}

func TestSlowOrSilentMembersDoNotCountAsUnwritable(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	others := c.followers(c.leader())
	asking := c.members[c.leader()]
	c.hang(others[0])
	c.awaitSlowDisk(others[0])
	c.stop(others[1])
	if list := asking.UnwritableDisks(); len(list) > 0 {
		t.Errorf("got %v", list)
	}
}

func TestTrialsAreLimitedAndLeaveNoFile(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	var requests atomic.Int64
	c.use(func(_ context.Context, _, to int, kind byte) error {
		if kind == askTrial && to == 1 {
			requests.Add(1)
		}
		return nil
	})
	began := time.Now()
	for range 100 {
		c.members[0].UnwritableDisks()
	}
	if n := requests.Load(); n > 1+int64(time.Since(began)/trialInterval) {
		t.Errorf("%d requests within %v", n, time.Since(began))
	}
	eventually(t, "the file is gone", func() bool {
		_, err := os.Stat(filepath.Join(c.sets[1].Data, trialName))
		return os.IsNotExist(err)
	})
}

func TestFirstTrialAfterARestartIsNotLostOnAnOldConnection(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	others := c.followers(c.leader())
	asking, restarted := c.members[others[0]], others[1]
	ask := func() *trialRequest {
		q := &trialRequest{ended: make(chan struct{})}
		asking.requestTrial(c.sets[restarted].Address, q)
		return q
	}
	eventually(t, "there is an idle connection", func() bool { return !ask().isUnanswered })
	c.stop(restarted)
	c.start(restarted)
	c.awaitSameEntries()
	defer c.block(restarted)()
	if q := ask(); q.reply.Failure == "" {
		t.Errorf("the member seems able to write: %+v", q)
	}
}
