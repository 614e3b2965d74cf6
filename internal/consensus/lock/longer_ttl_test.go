package lock

import (
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

// newStageWithJobs returns a stage whose servers have the file short. long gives the pattern job:* a max_ttl of 30 s.
func newStageWithJobs(t *testing.T, persistence voting.Persistence) (s *stage, short, long siteFile) {
	s = newStage(t, persistence)
	short, long = s.file, s.file
	short.jobTTL, long.jobTTL = siteTTL, 30*time.Second
	s.changeAll(s.file, short, s.a, s.b, s.c)
	return s, short, long
}

func TestProxyGoesOnWithItsOwnLimitIfTheServersHaveALongerOne(t *testing.T) {
	s, short, long := newStageWithJobs(t, voting.FsyncAlways)
	old, early := s.proxyWith(short), s.proxyWith(long)
	s.expect("a longer limit than the servers", early, "SET job:a t NX PX 500", "-LOCKSET")
	s.expect("before the change", old, "SET job:a t NX PX 1000", "+OK")
	s.changeAll(short, long, s.a, s.b, s.c)
	s.expect("at once after it", old, "RINGMAIN.EXTEND job:a t PX 1000", ":1")
	s.expect("its own limit", old, "SET job:b t NX PX 1001", "-ERR a TTL of 1.001s is more than max_ttl")
	s.expect("a proxy that starts with the old file", s.proxyWith(short), "SET job:b t NX PX 1000", "+OK")

	s.expect("the new file", s.proxyWith(long), "SET job:c t NX PX 30000", "+OK")
	s.settle()
	s.expect("a rival of the long lock", old, "SET job:c u NX PX 1000", "$-1")
	s.expect("its holder", old, "DELIFEQ job:c t", ":1")
	if got := old.set.Status().Difference; got != voting.LongerTTL {
		t.Errorf("the difference is %q", got)
	}
}

func TestLongerMaxTTLIsADifferenceWithoutPersistence(t *testing.T) {
	s, short, long := newStageWithJobs(t, voting.None)
	s.changeAll(short, long, s.a, s.b, s.c)
	holder := s.proxyWith(long)
	s.pass(time.Second)
	s.expect("the new file", holder, "SET job:a t NX PX 30000", "+OK")
	old := s.proxyWith(short)
	s.expect("the old file", old, "SET job:b t NX PX 1000", "-LOCKSET")
	s.expect("another pattern", old, "SET lock:b t NX PX 1000", "+OK")
}

// C has missed the change. A drops the long lock when its clock jumps, and would grant it with C.
func TestQuarantineOutlastsTheLongerLocksOfOtherProxies(t *testing.T) {
	for _, when := range []string{"after it has read the change", "before it has read the change", "after the change was taken back"} {
		s, short, long := newStageWithJobs(t, voting.FsyncAlways)
		old := s.proxyWith(short)
		s.cut(old, s.b)
		s.pass(time.Second)
		s.changeAll(short, long, s.a, s.b)
		s.expect("the holder", s.proxyWith(long), "SET job:a t NX PX 30000", "+OK")
		if when != "before it has read the change" {
			s.pass(time.Second)
		}
		if when == "after the change was taken back" {
			s.changeAll(long, short, s.a, s.b)
			s.pass(3 * time.Second)
		}
		s.a.step(time.Minute)
		s.expect("a vote that shows the jump", old, "SET lock:a u NX PX 1000", "-")
		s.settle()
		s.expect("a rival "+when, old, "SET job:a u NX PX 1000", "-NOQUORUM")
		s.pass(25 * time.Second)
		s.expect("once the lock has ended", old, "SET job:a u NX PX 1000", "+OK")
	}
}

func TestQuarantineIsShortAgainWhenTheLongerLocksHaveEnded(t *testing.T) {
	s, short, long := newStageWithJobs(t, voting.FsyncAlways)
	old := s.proxyWith(short)
	s.changeAll(short, long, s.a, s.b, s.c)
	s.pass(time.Second)
	s.changeAll(long, short, s.a, s.b, s.c)
	s.pass(40 * time.Second)
	s.a.step(time.Minute)
	if s.pass(4 * time.Second); old.set.Barred(0, voting.Vote) != "" {
		t.Errorf("A %s", old.set.Barred(0, voting.Vote))
	}
}

func TestProxyWithAShorterMaxTTLRepairsNoServer(t *testing.T) {
	s, short, long := newStageWithJobs(t, voting.FsyncAlways)
	old := s.proxyWith(short)
	s.changeAll(short, long, s.a, s.b, s.c)
	s.a.wipe()
	if s.settle(); s.a.value(voting.IdentityKey) != "" {
		t.Error("the proxy with the old file has repaired the server")
	}
	s.expect("with the other two", old, "SET job:a t NX PX 1000", "+OK")
	s.proxyWith(long)
	if s.settle(); s.a.value(voting.IdentityKey) == "" || old.set.Barred(0, voting.Vote) == "" {
		t.Error("with the new file, the server is not repaired, or votes too early")
	}
}
