package lock

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

// expectTogether sends commands in one iteration, and compares the first bytes of their replies with want.
func (s *stage) expectTogether(p *sidecar, want string, lines ...string) {
	s.t.Helper()
	got := make([]byte, len(lines))
	for i, line := range lines {
		p.send(line, func(reply string) { got[i] = reply[0] })
	}
	if s.until(func() bool { return !slices.Contains(got, 0) }); string(got) != want {
		s.t.Errorf("the replies begin with %q, want %q", got, want)
	}
}

func TestLocksOfOneIterationShareARequest(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	p := s.proxyWith(s.file)
	s.expect("alone", p, "SET lock:b t NX PX 500", "+OK")
	s.expectTogether(p, "+$+", "SET lock:a u NX PX 500", "SET lock:b u NX PX 500", "SET lock:c u NX PX 500")
	if s.a.batches != 1 {
		t.Errorf("a server has got %d batches, want 1", s.a.batches)
	}
}

// withJobsRemoved returns a proxy that has the pattern job:*, and has yet to learn that the servers no longer have it.
func (s *stage) withJobsRemoved() *sidecar {
	withJobs := s.file
	withJobs.jobTTL = siteTTL
	s.changeAll(s.file, withJobs, s.a, s.b, s.c)
	p := s.proxyWith(withJobs)
	s.changeAll(withJobs, s.file, s.a, s.b, s.c)
	return p
}

func TestChangedKeyDoesNotFailItsBatch(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	s.expectTogether(s.withJobsRemoved(), "+-+", "SET lock:a t NX PX 500", "SET job:a t NX PX 500", "SET lock:b t NX PX 500")
}

func TestFirstCommandOnARemovedPatternGetsTheReason(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	var got string
	s.withJobsRemoved().send("SET job:a t NX PX 500", func(reply string) { got = reply })
	if s.until(func() bool { return got != "" }); !strings.HasPrefix(got, "-LOCKSET ") || !strings.Contains(got, "other settings for this key") {
		t.Errorf("the reply is %q", got)
	}
}

func TestQueuedCallHeedsAChangeOfItsIteration(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	s.iteration = 10 * time.Millisecond
	p := s.withJobsRemoved()
	p.counters.Swap("a", 0, "text", func(uint64, error) {}) // is sent at once, so the proxy learns of the change while the lock waits
	s.expectTogether(p, "-:", "SET job:a t NX PX 500", "INCR n:a")
}

func TestCountersOfOneIterationShareARequest(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	p := s.proxyWith(s.file)
	s.expect("alone", p, "SET n:b 41", "+OK")
	s.expectTogether(p, ":::", "INCR n:a", "INCR n:c", "INCR n:d")
	if s.a.batches == 0 {
		t.Error("a server has got no batch")
	}
	s.expectTogether(p, ":::", "INCR n:a", "INCR n:b", "INCR n:d")
	s.expect("after a batch", p, "INCR n:b", ":43")
}

// The replies about several texts could exceed the limit of one reply.
func TestTextsShareNoRequest(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	p := s.proxyWith(s.file)
	s.expect("alone", p, "INCR n:a", ":1")
	swapped := 0
	for _, name := range []string{"a", "b"} {
		p.counters.Swap(name, 0, "text", func(next uint64, _ error) { swapped += int(next) })
	}
	if s.until(func() bool { return swapped == 2 }); s.a.batches > 0 {
		t.Errorf("a server has got %d batches", s.a.batches)
	}
}
