package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/tier"
)

// soon is the interval that the timeouts in these tests are based on.
const soon = 100 * time.Millisecond

// Two of five servers are killed, paused, and restarted empty or with an old dump, in turn.
func TestNothingStaleIsReadWhereServersAreReroutedAndReturn(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Newer)
	for i, d := range []string{"ring", "ketama", "jump", "maglev"} {
		for n := 1; n <= 2; n++ {
			lasts := 2500 * time.Millisecond
			if torture() {
				lasts = time.Minute
			} else if i%2 == n%2 {
				continue // only torture tries each distribution with both numbers of loops
			}
			t.Run(fmt.Sprintf("%s, %d loops", d, n), func(t *testing.T) {
				t.Parallel()
				tr := newRerouteTest(t, uint64(2*i+n), 5, 2)
				tr.serve(t, loops(n), distribution(d))
				tr.awaited = "its keys are rerouted"
				tr.injectFaults(t, lasts, append(slices.Clip(pauses), crashes...))
				tr.check(t)
				if falls, returns := strings.Count(tr.proxy.log.String(), "its keys are rerouted"), strings.Count(tr.proxy.log.String(), "server is used again"); falls == 0 || returns < falls {
					t.Errorf("%d failures, %d returns", falls, returns)
				}
				tr.checkCoverage(t)
			})
		}
	}
}

// checkCoverage expects that most reads found a value, and that cold keys were written during outages.
func (tr *rerouteTest) checkCoverage(t *testing.T) {
	t.Helper()
	if l := tr.load; l.Hits.Load()*2 < l.Reads.Load() || l.Reads.Load() < leastReads {
		t.Error("too few reads found anything")
	}
	if tr.outages > 2 && tr.cold == 0 { // one or two outages may be too short for rerouting
		t.Error("no cold key was written in an outage")
	}
}

// Keys are written once in an outage, on their owner or in a refuge. They are read in the next outages and after
// them.
func TestKeysWrittenInAnOutageAreNotStaleInTheNext(t *testing.T) {
	t.Parallel()
	tr := newRerouteTest(t, 10, 5, 2)
	tr.options.Actors = 0
	tr.serve(t, loops(2), onReturn("invalidate"))
	read := func() { succeed(t, tr.load.ReadCold(0, 1, testTimeout)) }
	write := func(class int) {
		n, err := tr.load.WriteCold(class, coldClasses, testTimeout)
		succeed(t, err)
		tr.cold += n
	}
	for round, i := range []int{0, 0, 1, 0, 1, 1} {
		v := tr.faulty[i]
		succeed(t, v.Stop())
		eventually(t, "its keys are rerouted", func() bool { return stateOf(tr.addr, nodeName(i)) == "rerouted" })
		read()
		write(round)
		read()
		succeed(t, v.Continue())
		tr.awaitUp(t, v)
		read()
		write(round + 1)
		read()
	}
	tr.check(t)
	if tr.load.Hits.Load()*2 < tr.load.Reads.Load() {
		t.Error("too few reads found anything")
	}
}

// The links to two of five servers are slow, cut, or swallow data, in turn.
func TestNothingStaleIsReadWhereTheNetworkMisbehaves(t *testing.T) {
	tier.Long(t)
	lasts := 3 * time.Second
	if torture() {
		lasts = time.Minute
	}
	for n := 1; n <= 2; n++ {
		t.Run(fmt.Sprintf("%d loops", n), func(t *testing.T) {
			t.Parallel()
			tr := newRerouteTest(t, uint64(20+3*n), 5, 2)
			tr.leastFaults = len(linkFaults()) / 2 // together, the two runs inject every kind
			tr.first = (n - 1) * tr.leastFaults
			tr.addresses = append(throughToxicLinks(t, tr.faulty), tr.addresses[2:]...)
			tr.options.MayClose = true // Ringmain closes a client's connection if a server is lost in the middle of a reply
			tr.serve(t, loops(n))
			tr.injectFaults(t, lasts, append(linkFaults(), pauses...))
			tr.check(t)
			tr.checkCoverage(t)
		})
	}
}

// The proxy is killed while servers fail and return, and restarted. The other servers keep their data.
func TestNothingStaleIsReadWhereTheProxyIsKilledWhileServersAreOut(t *testing.T) {
	tier.Long(t)
	lasts := 4 * time.Second
	if torture() {
		lasts = time.Minute
	}
	for i, size := range []struct{ servers, faulty int }{{3, 1}, {5, 2}} {
		t.Run(fmt.Sprintf("%d servers", size.servers), func(t *testing.T) {
			t.Parallel()
			tr := newRerouteTest(t, uint64(30+i), size.servers, size.faulty)
			tr.options.MayDie = true
			tr.serveAsProcess(t, loops(2), onReturn([]string{"flush", "invalidate"}[i]))
			stop, killed := make(chan struct{}), make(chan int)
			go func() { killed <- tr.killProxy(t, stop) }()
			tr.injectFaults(t, lasts, append(slices.Clip(pauses), crashes...))
			close(stop)
			t.Logf("the proxy was killed %d times", <-killed)
			tr.check(t)
			tr.checkCoverage(t)
		})
	}
}

// killProxy kills and restarts the proxy until stop is closed, and returns how often. Half of the time it does so
// soon after a log message, that is, probably while a server fails or returns.
func (tr *rerouteTest) killProxy(t *testing.T, stop <-chan struct{}) (times int) {
	rng := ledger.Random(uint64(tr.first), 99)
	for {
		wait := time.Duration(rng.Int64N(int64(15 * soon)))
		if rng.IntN(2) == 0 {
			logSize := tr.logSize()
			for end := time.Now().Add(20 * soon); tr.logSize() == logSize && time.Now().Before(end); {
				<-time.After(time.Millisecond)
			}
			wait = time.Duration(rng.Int64N(int64(soon)))
		}
		select {
		case <-stop:
			return times
		case <-time.After(wait):
		}
		tr.process.Kill()
		times++
		<-time.After(time.Duration(rng.Int64N(int64(2 * soon))))
		if err := tr.process.Restart(); err != nil {
			t.Error(err)
			return times
		}
	}
}

// logSize returns how many bytes the process has logged.
func (tr *rerouteTest) logSize() int64 {
	info, err := os.Stat(filepath.Join(tr.process.Dir(), "output.log"))
	if err != nil {
		return 0
	}
	return info.Size()
}
