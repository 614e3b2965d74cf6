package lock

import (
	"strings"
	"testing"
	"time"
)

func patient(s *Settings) { s.NodeTimeout = 400 * time.Millisecond }

func TestSlowServersGrantLocksWithTheirWholeTTL(t *testing.T) {
	sc := newScene(t, 3, 1, patient)
	for _, s := range sc.servers {
		s.slowness = 300 * time.Millisecond
	}
	sc.expect(0, "SET lock:a t NX PX 30000", "+OK")
	for i, s := range sc.servers {
		if left := s.pttl("lock:a"); left < 30_300 {
			t.Errorf("server %d keeps the lock for %d ms, which leaves no room for drift", i, left)
		}
	}
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 30000", ":1")
	sc.expect(0, "DELIFEQ lock:a t", ":1")
	sc.expect(0, "SET lock:b t NX PX 1000", "-NOQUORUM")
}

func TestSplitVotesDoNotWaitForAHangingServer(t *testing.T) {
	sc := newScene(t, 3, 1, patient)
	sc.servers[2].pause()
	sc.servers[1].set("lock:a", "u", 20*time.Millisecond)
	began := sc.now
	if reply := sc.do(0, "SET lock:a t NX PX 30000"); !strings.HasPrefix(reply, "+OK") || sc.now-began > 100*time.Millisecond {
		t.Errorf("the reply %q takes %v", reply, sc.now-began)
	}
}

func TestSplitVotesWaitForASlowServer(t *testing.T) {
	sc := newScene(t, 3, 1, patient)
	sc.servers[2].slowness = 200 * time.Millisecond
	sc.pass(time.Second)
	sc.servers[1].set("lock:a", "u", time.Minute)
	sc.expect(0, "SET lock:a t NX PX 30000", "+OK")
}
