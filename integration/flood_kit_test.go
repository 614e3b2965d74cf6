package integration

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const (
	mebibyte = 1 << 20
	// floodRSS limits the memory of Ringmain during a flood, with floodLimits.
	floodRSS = 200 << 10 // KiB
	// probeBound is the limit for the latency of clients that have nothing to do with a flood. It allows for a busy
	// machine.
	probeBound = 2 * time.Second
)

// floodLimits are the limits under which floods are measured.
func floodLimits(c *config.Config) {
	c.Limits.ClientOutput, c.Limits.NodeQueue = 32*mebibyte, 32*mebibyte
	c.Timeouts.ClientStall = config.Duration(2 * time.Second)
}

// peakKiB returns the largest resident memory that a process has had so far, in KiB.
func peakKiB(t testing.TB, pid int) int {
	t.Helper()
	return statusKiB(t, pid, "VmHWM")
}

// spareKiB is how much more memory than at the start a process may use some seconds after a load, in KiB.
const spareKiB = 16 << 10

// expectMemoryBack waits until a process uses hardly more resident memory than before the load. before is in KiB.
func expectMemoryBack(t testing.TB, pid, before int) {
	t.Helper()
	eventuallyWithin(t, time.Minute, fmt.Sprintf("the process uses at most %d MiB again", (before+spareKiB)>>10), func() bool {
		return statusKiB(t, pid, "VmRSS") <= before+spareKiB
	})
	t.Logf("resident memory: %d MiB before the load, %d MiB after it", before>>10, statusKiB(t, pid, "VmRSS")>>10)
}

// statusKiB returns a size from /proc/PID/status, in KiB.
func statusKiB(t testing.TB, pid int, name string) int {
	t.Helper()
	tier.Linux(t)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(status), name+":")
	fields := strings.Fields(text)
	if len(fields) == 0 {
		t.Fatalf("process %d has no %s", pid, name)
	}
	n, err := strconv.Atoi(fields[0])
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// keyOn writes keys through Ringmain until one of them is on server s, and returns it.
func keyOn(t testing.TB, through addresser, s *redistest.Server, prefix string) string {
	t.Helper()
	w := dial(t, through.Addr())
	for i := range 1000 {
		key := prefix + strconv.Itoa(i)
		expect(t, "SET", w.do("SET", key, "here"), "+OK\r\n")
		v, err := s.Do("EXISTS", key)
		if err != nil {
			t.Fatal(err)
		}
		if v == int64(1) {
			return key
		}
	}
	t.Fatal("none of 1000 keys is on that server")
	return ""
}

// probe is a client that reads one key repeatedly and measures the latency.
type probe struct {
	name  string
	took  []time.Duration
	made  atomic.Int64 // requests so far
	fault error
	ended sync.WaitGroup
	stop  chan struct{}
}

func startProbe(name, addr, key string) *probe {
	p := &probe{name: name, stop: make(chan struct{})}
	p.ended.Go(func() { p.fault = p.run(addr, key) })
	return p
}

func (p *probe) run(addr, key string) error {
	c, err := redistest.Dial(addr, 0)
	if err != nil {
		return err
	}
	defer c.Close()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		if err := c.SetDeadline(time.Now().Add(testTimeout)); err != nil {
			return err
		}
		began := time.Now()
		if _, err := c.Do("GET", key); err != nil {
			return err
		}
		p.took = append(p.took, time.Since(began))
		p.made.Add(1)
		select {
		case <-p.stop:
			return nil
		case <-tick.C:
		}
	}
}

// end stops the probe and returns the 99th percentile of the latency.
func (p *probe) end(t testing.TB) time.Duration {
	t.Helper()
	close(p.stop)
	p.ended.Wait()
	if p.fault != nil {
		t.Errorf("probe %s: %v", p.name, p.fault)
	}
	if len(p.took) == 0 {
		t.Fatalf("probe %s has measured nothing", p.name)
	}
	slices.Sort(p.took)
	p99 := p.took[len(p.took)*99/100]
	t.Logf("probe %s: %d requests, median %v, p99 %v, longest %v", p.name, len(p.took),
		p.took[len(p.took)/2].Round(10*time.Microsecond), p99.Round(10*time.Microsecond),
		p.took[len(p.took)-1].Round(10*time.Microsecond))
	return p99
}

// flood is a client that sends and never reads.
type flood struct {
	*net.TCPConn
	sent atomic.Int64
	done chan struct{} // closed once everything is sent or the connection has ended
	cut  bool          // the other side has reset the connection
}

// startFlood sends a block several times.
func startFlood(t testing.TB, addr string, block []byte, times int) *flood {
	t.Helper()
	c, err := net.DialTimeout("tcp", addr, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	f := &flood{TCPConn: c.(*net.TCPConn), done: make(chan struct{})}
	go func() {
		defer close(f.done)
		for range times {
			n, err := f.Write(block)
			f.sent.Add(int64(n))
			if err != nil {
				return
			}
		}
	}()
	return f
}

// settled waits until the flood is disconnected, or has sent nothing for the duration atLeast. It reports
// whether the flood was disconnected.
func (f *flood) settled(atLeast time.Duration) bool {
	began, sent, moved := time.Now(), int64(0), time.Now()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !f.cutOff() {
		now := <-tick.C
		if n := f.sent.Load(); n > sent {
			sent, moved = n, now
		}
		if now.Sub(began) > atLeast && now.Sub(moved) > atLeast {
			return false
		}
	}
	return true
}
