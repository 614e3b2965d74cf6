package raftstore

import (
	"bytes"
	"context"
	"crypto/tls"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/store"
	"ringmain/internal/testkit/redistest"
)

// testTimeout is the limit for things that should take no time: only a failing test waits so long.
const testTimeout = 30 * time.Second

// eventually waits until a condition holds.
func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(testTimeout); !condition(); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("timeout waiting until %s", what)
		}
	}
}

// succeed ends the test if there is an error.
func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster has members that run until the end of the test.
type cluster struct {
	t       *testing.T
	sets    []Settings
	members []*member // nil: does not run
	log     *logBuffer
	network atomic.Pointer[network] // nil: all requests arrive at once
}

// network decides the fate of a request between two members, as Settings.network does.
type network func(ctx context.Context, from, to int, kind byte) error

func (c *cluster) use(n network) { c.network.Store(&n) }

// isolate loses all requests from and to a member, and no others.
func (c *cluster) isolate(i int) {
	c.use(func(_ context.Context, from, to int, _ byte) error {
		if from == i || to == i {
			return errSilent
		}
		return nil
	})
}

// slowDown makes each sync of a member call f first.
func (c *cluster) slowDown(i int, f func()) {
	d := &c.members[i].journal.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slowDown = f
}

// successorOf waits until another member than i leads, and returns its index.
func (c *cluster) successorOf(i int) (found int) {
	c.t.Helper()
	eventually(c.t, "another member leads", func() bool {
		found = slices.IndexFunc(c.members, func(m *member) bool { return m != nil && m != c.members[i] && m.leader() == m.set.Address })
		return found >= 0
	})
	return found
}

// followers returns the indexes of the other members than the leader, in the alphabetical order of their addresses.
func (c *cluster) followers(leader int) (list []int) {
	for i := range c.members {
		if i != leader {
			list = append(list, i)
		}
	}
	slices.SortFunc(list, func(a, b int) int { return strings.Compare(c.sets[a].Address, c.sets[b].Address) })
	return list
}

// awaitSameEntries waits until no member is a better candidate than another.
func (c *cluster) awaitSameEntries() {
	c.t.Helper()
	eventually(c.t, "all members have the same entries", func() bool {
		last := c.members[0].raft.Load().LastIndex()
		return !slices.ContainsFunc(c.members, func(m *member) bool { return m.raft.Load().LastIndex() != last })
	})
}

// startImpatient starts three members whose operations only wait briefly for a leader, and waits until they serve.
func startImpatient(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 3)
	for i := range c.members {
		c.sets[i].Timeout = 100 * time.Millisecond
		c.start(i)
	}
	c.serve()
	return c
}

// newCluster prepares n members, and starts none.
func newCluster(t *testing.T, n int) *cluster {
	t.Helper()
	c := &cluster{t: t, members: make([]*member, n), log: &logBuffer{}}
	dir := t.TempDir()
	var addresses []string
	for range n {
		addresses = append(addresses, redistest.FreeAddress(t))
	}
	for i, address := range addresses {
		log := slog.New(slog.NewTextHandler(c.log, &slog.HandlerOptions{Level: slog.LevelDebug})).With("of", i)
		c.sets = append(c.sets, Settings{Address: address, Members: addresses, Data: filepath.Join(dir, strconv.Itoa(i)), Timeout: testTimeout / 2, Log: log})
		c.sets[i].network = func(ctx context.Context, to string, kind byte) error {
			if n := c.network.Load(); n != nil {
				return (*n)(ctx, i, slices.Index(addresses, to), kind)
			}
			return nil
		}
	}
	t.Cleanup(func() {
		for i := range c.members {
			c.stop(i)
		}
		if t.Failed() {
			t.Log(c.log.String())
		}
	})
	return c
}

// startCluster starts n members, and waits until they serve.
func startCluster(t *testing.T, n int) *cluster {
	t.Helper()
	c := newCluster(t, n)
	for i := range c.members {
		c.start(i)
	}
	c.serve()
	return c
}

func (c *cluster) start(i int) {
	c.t.Helper()
	s, err := Open(c.sets[i])
	if err != nil {
		c.t.Fatal(err)
	}
	c.members[i] = s.(*member)
}

func (c *cluster) stop(i int) {
	if m := c.members[i]; m != nil {
		c.members[i] = nil
		if err := m.Close(); err != nil {
			c.t.Error(err)
		}
	}
}

// serve waits until each running member can load a text, and all running members have a vote.
func (c *cluster) serve() {
	c.t.Helper()
	for _, m := range c.members {
		if m == nil {
			continue
		}
		eventually(c.t, "all members serve", func() bool {
			_, _, err := m.Register("x").Load(c.t.Context())
			return err == nil
		})
		eventually(c.t, "the member has a vote", func() bool {
			for _, other := range c.members {
				if other == nil {
					continue
				}
				if r := other.raft.Load(); r == nil {
					return false
				} else if s, known := suffrageOf(r, m.set.Address); !known || s != 0 {
					return false
				}
			}
			return true
		})
	}
}

// leader returns the index of the leader.
func (c *cluster) leader() int {
	c.t.Helper()
	found := -1
	eventually(c.t, "there is a leader", func() bool {
		for i, m := range c.members {
			if m != nil && m.leader() == m.set.Address {
				found = i
			}
		}
		return found >= 0
	})
	return found
}

// anyOf returns a running member other than i.
func (c *cluster) anyOf(i int) *member {
	for k, m := range c.members {
		if k != i && m != nil {
			return m
		}
	}
	return nil
}

// put replaces the text of a register, whatever it is.
func put(t *testing.T, s store.Store, name, text string) {
	t.Helper()
	replace(t, s.Register(name), text)
}

// load returns the text of a register, as soon as it can be read.
func load(t *testing.T, r store.Register) (text string, revision uint64) {
	t.Helper()
	eventually(t, "the text can be read", func() bool {
		var err error
		text, revision, err = r.Load(t.Context())
		return err == nil
	})
	return text, revision
}

// replace is like put.
func replace(t *testing.T, r store.Register, text string) {
	t.Helper()
	eventually(t, "the text is replaced", func() bool {
		_, revision, err := r.Load(t.Context())
		if err != nil {
			return false
		}
		_, swapped, err := r.Swap(t.Context(), revision, text)
		return swapped && err == nil
	})
}

// expect checks the text of a register.
func expect(t *testing.T, s store.Store, name, want string) {
	t.Helper()
	if text, _, err := s.Register(name).Load(t.Context()); text != want || err != nil {
		t.Errorf("%s is %.50q (%v), want %.50q", name, text, err, want)
	}
}

// withTLS makes all members use certificates.
func (c *cluster) withTLS(server, client *tls.Config) {
	for i := range c.sets {
		c.sets[i].ServerTLS = func() *tls.Config { return server }
		c.sets[i].ClientTLS = func(string) *tls.Config { return client }
	}
}

// logBuffer is a log that several goroutines may write.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
