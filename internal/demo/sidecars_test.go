package demo

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
)

func TestLoadCatchesSidecarsThatShareNothing(t *testing.T) {
	first, second := miniredis.RunT(t), miniredis.RunT(t)
	for _, m := range []*miniredis.Miniredis{first, second} {
		succeed(t, m.Server().Register("RINGMAIN.UNLOCK", func(c *server.Peer, _ string, args []string) {
			m.Del(args[0])
			c.WriteInt(1)
		}))
	}
	succeed(t, second.Set("demo:0", "demo:0 version 1"))
	l := startSidecarLoad(t.Context(), first.Addr(), second.Addr())
	defer l.close()
	succeed(t, await(t.Context(), "finding all faults", func() error {
		if c := l.checker.counts(); c.wrong < 2 || c.secondHolders == 0 || c.repeated == 0 || c.verdict() == nil {
			return fmt.Errorf("%+v", c)
		}
		return nil
	}))
}

func TestLoadCountsFailedCommandsByUseAndKeepsTheLongestWait(t *testing.T) {
	m := miniredis.RunT(t)
	var refusals atomic.Int64
	m.Server().SetPreHook(func(c *server.Peer, command string, _ ...string) bool {
		refuses := command == "GET" && refusals.Add(1) <= 3
		if refuses {
			c.WriteError("CLUSTERDOWN not now")
		} else if command == "RINGMAIN.UNLOCK" {
			c.WriteInt(1)
			return true
		}
		return refuses
	})
	l := startSidecarLoad(t.Context(), m.Addr(), m.Addr())
	defer l.close()
	succeed(t, await(t.Context(), "a round of both clients", func() error {
		if l.rounds[cacheUse][0].Load() == 0 || l.rounds[cacheUse][1].Load() == 0 {
			return errors.New("it has not ended")
		}
		return nil
	}))
	l.close()
	l.checker.takePauses()
	if c := l.checker.counts(); c.failed != [useCount]int64{cacheUse: 3} || c.longestWait[cacheUse] < 2*retryPause || c.verdict() != nil {
		t.Errorf("%+v", c)
	}
}

func TestCacheMayForgetButNotGoBack(t *testing.T) {
	var c sidecarChecker
	k := &key{name: "k", known: 2, sent: 2}
	if c.read(k, nil); c.seen.forgotten != 1 || c.seen.verdict() != nil {
		t.Errorf("after a miss: %+v", c.seen)
	}
	if c.read(k, k.value(1)); c.seen.wrong != 1 {
		t.Errorf("after an old value: %+v", c.seen)
	}
}

func TestConcurrentNumbersMayArriveInAnyOrderButOnlyOnce(t *testing.T) {
	for late, repeated := range map[int64]int64{1: 0, 2: 1, 3: 1, 4: 0} {
		var c sidecarChecker
		c.drawing(0)
		for _, n := range []int64{2, 3} {
			c.drawing(1)
			c.drawn(1, n)
		}
		if c.drawn(0, late); c.seen.repeated != repeated {
			t.Errorf("%d after 2 and 3: %+v", late, c.seen)
		}
	}
}

func TestExpiredLockHasNoHolder(t *testing.T) {
	var c sidecarChecker
	c.granted(0, time.Now().Add(-lockTTL))
	if c.granted(1, time.Now()); c.seen.secondHolders != 0 {
		t.Errorf("%+v", c.seen)
	}
}

func TestFailedScriptsAreCountedApartAndNotRepeated(t *testing.T) {
	m := miniredis.RunT(t)
	var calls atomic.Int64 // on the first key
	m.Server().SetPreHook(func(c *server.Peer, command string, args ...string) bool {
		switch {
		case command == "EVAL" && args[2] == "limit:0" && calls.Add(1) == 1:
			c.WriteError("UNCERTAIN the command may have been executed")
		case command == "RINGMAIN.UNLOCK":
			c.WriteInt(1)
		default:
			return false
		}
		return true
	})
	l := startSidecarLoad(t.Context(), m.Addr(), m.Addr())
	defer l.close()
	succeed(t, await(t.Context(), "a round without a failure", func() error {
		if l.rounds[limiterUse][0].Load() == 0 {
			return errors.New("it has not ended")
		}
		return nil
	}))
	l.close()
	if c := l.checker.counts(); c.failed[limiterUse] != 1 || c.failures() != 0 || c.scripts < 2*limiterKeys-1 || c.verdict() != nil {
		t.Errorf("%+v", c)
	}
}

func TestLimiterMayForgetButNotCountTwice(t *testing.T) {
	var c sidecarChecker
	if c.limited(1, 3); c.seen.verdict() != nil {
		t.Errorf("after a lost count: %+v", c.seen)
	}
	if c.limited(5, 4); c.seen.verdict() == nil {
		t.Errorf("after a count too many: %+v", c.seen)
	}
}
