package raftstore

import (
	"context"
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/storetest"
)

func TestRaftIsAStore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for i := range c.members {
		c.sets[i].silence = 5 * time.Second // an election would leave the outcome of a swap unknown
		c.start(i)
	}
	c.serve()
	storetest.Conforms(t, c.anyOf(c.leader()))
}

func TestOneMemberIsAStore(t *testing.T) {
	t.Parallel()
	storetest.Conforms(t, startCluster(t, 1).members[0])
}

func TestMemberStartsWhileItsNameDoesNotResolve(t *testing.T) {
	c := newCluster(t, 1)
	set := &c.sets[0]
	set.Listen, set.Address, set.Members = set.Address, "member.invalid:1", []string{"member.invalid:1"}
	c.start(0)
	c.serve()
}

func TestNothingIsLostWhenTheLeaderStops(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	put(t, c.members[0], "x", "before")
	first := c.leader()
	other := c.anyOf(first)
	c.stop(first)
	expect(t, other, "x", "before")
	put(t, other, "x", "after")
	c.start(first)
	c.serve()
	expect(t, c.members[first], "x", "after")
}

func TestWipedMemberRejoins(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	put(t, c.members[0], "x", "kept")
	for i := range c.members {
		c.stop(i)
		succeed(t, os.RemoveAll(c.sets[i].Data))
		c.start(i)
		c.serve()
		expect(t, c.members[i], "x", "kept")
	}
}

func TestMembersUseTLS(t *testing.T) {
	t.Parallel()
	server, client, err := certtest.MutualTLS()
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 3)
	c.withTLS(server, client)
	for i := range c.members {
		c.start(i)
	}
	c.serve()
	put(t, c.members[0], "x", "secret")
	expect(t, c.members[1], "x", "secret")
	stranger := client.Clone()
	stranger.Certificates = nil
	c.sets[0].ClientTLS = func(string) *tls.Config { return stranger }
	w := newWire(&c.sets[0], &atomic.Uint64{}, nil)
	defer w.close()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := w.call(ctx, c.sets[1].Address, askStatus, nil, &status{}); err == nil {
		t.Error("a member answers a client without a certificate")
	}
}

func TestClusterBeginsWhenAllMembersHaveStarted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.sets[2].Timeout = 100 * time.Millisecond
	c.start(2)
	c.start(0)
	eventually(t, "the error names the missing member", func() bool {
		_, _, err := c.members[2].Register("x").Load(t.Context())
		return err != nil && strings.Contains(err.Error(), "begins when all members have started: "+c.sets[1].Address)
	})
	c.start(1)
	c.serve()
}

func TestClusterGoesOnWhenTheMajorityIsBack(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	put(t, c.members[0], "x", "kept")
	c.stop(0)
	c.stop(1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if text, _, err := c.members[2].Register("x").Load(ctx); err == nil {
		t.Errorf("one of three members answers %q", text)
	}
	c.start(0)
	eventually(t, "two of three members serve", func() bool {
		text, _, err := c.members[2].Register("x").Load(t.Context())
		return err == nil && text == "kept"
	})
}

func TestJournalStaysSmall(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	text := strings.Repeat("x", 8<<10)
	const writes = 400
	for i := range writes {
		put(t, c.members[i%3], "x", text)
	}
	put(t, c.members[0], "x", "last")
	for i := range c.members {
		eventually(t, "old entries are deleted", func() bool {
			info, err := os.Stat(filepath.Join(c.sets[i].Data, journalName))
			return err == nil && info.Size() < writes*int64(len(text))
		})
	}
	c.stop(0)
	succeed(t, os.RemoveAll(c.sets[0].Data)) // this member will need the snapshot
	c.start(0)
	c.serve()
	for i := range c.members {
		c.stop(i)
	}
	for i := range c.members {
		c.start(i)
	}
	c.serve()
	expect(t, c.members[0], "x", "last")
}

func TestLongestTextIsReplicated(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	text, leader := strings.Repeat("x", maxText), c.leader()
	other := c.anyOf(leader)
	put(t, other, "x", text)
	c.stop(leader)
	c.serve()
	expect(t, other, "x", text)
}

// Raft keeps the latest entries beside a snapshot. If there are no others, it deletes none.
func TestSnapshotsEndAfterFewLongEntries(t *testing.T) {
	t.Parallel()
	m := startCluster(t, 1).members[0]
	for range 8 {
		put(t, m, "x", strings.Repeat("x", mostGrowth/8))
	}
	eventually(t, "no further snapshot is due", func() bool { return !m.journal.isBloated() })
	if snapshots, err := m.journal.List(); len(snapshots) == 0 || err != nil {
		t.Errorf("there is no snapshot (%v)", err)
	}
}

// Member 3 replaces member 0. It starts with the new list of members, and members 1 and 2 are restarted with this list, one
// after the other. Then member 0 stops.
func TestMemberIsReplacedByRestartingAll(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	old := c.sets[0].Members[:3]
	list := append(slices.Clone(old[1:]), c.sets[3].Address)
	for i := range old {
		c.sets[i].Members = old
		c.start(i)
	}
	c.serve()
	put(t, c.members[0], "x", "kept")
	c.sets[3].Members = list
	c.start(3)
	for i := 1; i < 3; i++ {
		c.stop(i)
		c.sets[i].Members = list
		c.start(i)
	}
	c.stop(0)
	eventually(t, "the old member is removed, and the new one has a vote", func() bool {
		r := c.members[3].raft.Load()
		if r == nil {
			return false
		}
		_, known := suffrageOf(r, old[0])
		s, _ := suffrageOf(r, c.sets[3].Address)
		return !known && s == raft.Voter && len(r.GetConfiguration().Configuration().Servers) == 3
	})
	c.serve()
	expect(t, c.members[3], "x", "kept")
}

// A member is restarted with the folder of another cluster. It must not take part until this folder is deleted.
func TestMemberWithDataOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	c, other := startCluster(t, 3), newCluster(t, 1)
	put(t, c.members[0], "x", "ours")
	other.sets[0].Address, other.sets[0].Members = c.sets[2].Address, []string{c.sets[2].Address}
	c.stop(2)
	other.start(0)
	other.serve()
	put(t, other.members[0], "x", "theirs")
	other.stop(0)
	c.sets[2].Data = other.sets[0].Data
	c.start(2)
	eventually(t, "the error tells what to do", func() bool {
		why := c.members[2].trouble.Load()
		return why != nil && strings.Contains(*why, other.sets[0].Data+" (topology.raft.data) has data of another Raft cluster")
	})
	expect(t, c.members[0], "x", "ours")
	succeed(t, os.RemoveAll(other.sets[0].Data))
	c.stop(2)
	c.start(2)
	c.serve()
	expect(t, c.members[2], "x", "ours")
}

func TestClusterGrowsAndShrinksByRestartingAll(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 5)
	five := c.sets[0].Members
	three := five[:3]
	for i := range three {
		c.sets[i].Members = three
		c.start(i)
	}
	c.serve()
	put(t, c.members[0], "x", "kept")
	restart := func(members []string) {
		for i := range three {
			c.stop(i)
			c.sets[i].Members = members
			c.start(i)
		}
	}
	c.start(3)
	c.start(4)
	restart(five)
	c.serve() // all five have a vote
	expect(t, c.members[4], "x", "kept")
	c.stop(4)
	c.stop(3)
	restart(three)
	eventually(t, "only the configured members take part", func() bool {
		r := c.members[0].raft.Load()
		return r != nil && len(r.GetConfiguration().Configuration().Servers) == 3
	})
	expect(t, c.members[0], "x", "kept")
}
