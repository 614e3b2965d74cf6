package integration

import (
	"net"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// expectBoundedMemory checks that a Ringmain with floodLimits has never taken more memory than a flood may cause.
func expectBoundedMemory(t *testing.T, r *redistest.Server) {
	t.Helper()
	peak := peakKiB(t, r.Pid())
	t.Logf("Ringmain: at most %d MiB", peak>>10)
	if peak > floodRSS {
		t.Errorf("Ringmain took %d KiB, want at most %d", peak, floodRSS)
	}
}

func TestAClientThatAsksForLargeRepliesAfterSmallOnesIsBoundedToo(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 2)
	r := startProcess(t, servers(list...), floodLimits)
	large, same, other := keyOn(t, r, list[0], "large"), keyOn(t, r, list[0], "same"), keyOn(t, r, list[1], "other")
	if _, err := list[0].Do("SET", large, repeat(mebibyte, "x")); err != nil {
		t.Fatal(err)
	}
	warm := dial(t, r.Addr())
	warm.send(repeat(5000, array("GET", same)))
	warm.replies(5000)
	probes := []*probe{startProbe("on the same server", r.Addr(), same), startProbe("on another server", r.Addr(), other)}
	for _, p := range probes { // enough for a percentile, even if a probe has to wait later
		eventually(t, "the probe "+p.name+" has started", func() bool { return p.made.Load() >= 200 })
	}
	warm.send(repeat(1000, array("GET", large)))
	f := &flood{TCPConn: warm.stream.(*net.TCPConn), done: make(chan struct{})}
	eventually(t, "a client that never reads is cut off", f.cutOff)
	for _, p := range probes {
		if p99 := p.end(t); tier.IsTorture() && p99 > probeBound {
			t.Errorf("%s others wait %v", p.name, p99)
		}
	}
	expectBoundedMemory(t, r)
}

// sendAndRead sends a request n times, and reads the replies at the same time.
func sendAndRead(w *wire, request string, n int) error {
	sent := make(chan error, 1)
	go func() {
		for range n {
			if err := w.write([]byte(request)); err != nil {
				sent <- err
				return
			}
		}
		sent <- nil
	}()
	for range n {
		if _, err := w.receive(); err != nil {
			return err
		}
	}
	return <-sent
}

// Only a limited amount of data waits for a server that hangs. Its memory is free again some seconds later.
func TestClientsThatFloodAHungServerDoNotDisturbOthers(t *testing.T) {
	tier.Overload(t)
	const clients, perClient, value = 200, 16, 64 << 10
	list := startRedis(t, 2)
	r := startProcess(t, servers(list...), floodLimits, requestTimeout(2*time.Second), probeTimeout(hangProbeTimeout))
	before := statusKiB(t, r.Pid(), "VmRSS")
	key, other := keyOn(t, r, list[0], "flood"), keyOn(t, r, list[1], "other")
	var flooders []*wire // connected in advance, so that the queue is full before the server counts as down
	for range clients {
		flooders = append(flooders, dial(t, r.Addr()))
	}
	if err := list[0].Stop(); err != nil {
		t.Fatal(err)
	}
	p := startProbe("on another server", r.Addr(), other)
	request := array("SET", key, repeat(value, "x"))
	answered := make(chan error, clients)
	for _, w := range flooders {
		go func() { answered <- sendAndRead(w, request, perClient) }()
	}
	for range clients {
		if err := <-answered; err != nil {
			t.Errorf("a client that sends and reads: %v", err)
		}
	}
	if p99 := p.end(t); tier.IsTorture() && p99 > probeBound {
		t.Errorf("others wait %v", p99)
	}
	if err := list[0].Continue(); err != nil {
		t.Fatal(err)
	}
	w := dial(t, r.Addr())
	eventually(t, "the server serves again", func() bool { return w.do("SET", key, "v") == "+OK\r\n" })
	expectBoundedMemory(t, r)
	if peak := peakKiB(t, r.Pid()); peak < before+2*spareKiB {
		t.Errorf("the flood took only %d KiB", peak-before)
	}
	expectMemoryBack(t, r.Pid(), before)
}
