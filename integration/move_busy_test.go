package integration

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The seal is shorter than a slowCommand, so a move fails if it needs that command while all clients wait.
const (
	slowCommand = 1200 * time.Millisecond
	shortSeal   = "moves: {rate: 0, max_pause: 1s, max_busy_pause: 1m}"
)

// slowing returns a relay that delays a command on a key by slowCommand.
func slowing(t *testing.T, s addresser, command, key string) *redistest.Relay {
	relay := redistest.StartRelay(t, s.Addr())
	words := fmt.Appendf(nil, "\n%s\r\n$%d\r\n%s\r\n", command, len(key), key)
	relay.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if bytes.Contains(request, words) {
				time.Sleep(slowCommand)
			}
			return request
		}
	})
	return relay
}

// keepSending repeats commands, which | separates, until stop is called. stop returns how often, and fails the test if any has failed.
func keepSending(t *testing.T, addr, commands string) (stop func() int) {
	t.Helper()
	c, err := redistest.Dial(addr, 0)
	succeed(t, err)
	var stops atomic.Bool
	var rounds atomic.Int64
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer c.Close()
		for tick := time.Tick(5 * time.Millisecond); !stops.Load(); <-tick {
			for command := range strings.SplitSeq(commands, "|") {
				var args []any
				for word := range strings.FieldsSeq(command) {
					args = append(args, word)
				}
				_ = c.SetDeadline(time.Now().Add(6 * testTimeout))
				if _, err := c.Do(args...); err != nil {
					t.Errorf("%s: %v", command, err)
					return
				}
			}
			rounds.Add(1)
		}
	}()
	stop = func() int {
		stops.Store(true)
		<-ended
		return int(rounds.Load())
	}
	t.Cleanup(func() { stop() })
	eventually(t, "the client writes", func() bool { return rounds.Load() > 0 })
	return stop
}

// executionsOf returns how often a server has executed a command.
func executionsOf(t *testing.T, s *redistest.Server, command string) (n int) {
	_, _ = fmt.Sscanf(serverinfo.Info(execute(t, s, "INFO", "commandstats").(string)).Text("cmdstat_"+command), "calls=%d", &n)
	return n
}

// storeBusyList writes a list with one element that is large enough to count as busy, but goes in one piece.
func storeBusyList(t *testing.T, p *managedPool) {
	execute(t, p.Server, "RPUSH", "{b}usy", repeat(20<<10, "x"))
}

func TestBusyKeyMovesAlthoughItsCopyTakesLongerThanThePause(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, write := range map[string]string{
		"command":        "RPUSH {b}usy 1",
		"transaction":    "MULTI|SET {b}other 1|RPUSH {b}usy 1|EXEC",
		"undeclared key": "EVAL return(redis.call('RPUSH','{b}usy',1)) 1 {b}other",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 2)
			p := startSole(t, durablePool, nodesAt(s[0]))
			storeBusyList(t, p)
			stop := keepSending(t, p.Addr(), write)
			p.change([]string{nodeAt("a", slowing(t, s[1], "RESTORE", "{b}usy"), 1)}, shortSeal)
			if written, got := stop(), execute(t, s[1], "LLEN", "{b}usy"); got != int64(1+written) {
				t.Errorf("the list has %d elements, want %d", got, 1+written)
			}
		})
	}
}

func TestOtherKeysAndReadsGoOnWhileWritesToABusyKeyWait(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storeBusyList(t, p)
	defer keepSending(t, p.Addr(), "RPUSH {b}usy 1")()
	defer keepSending(t, p.Addr(), "LLEN {b}usy|INCR {b}other")()
	// During a copy of the list in which it does not grow, the other client must get ahead.
	var seen atomic.Bool
	relay := redistest.StartRelay(t, s[1].Addr())
	relay.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if !bytes.Contains(request, []byte("RESTORE\r\n$6\r\n{b}usy")) {
				return request
			}
			state := func() (length, other any) {
				length, _ = s[0].Do("LLEN", "{b}usy")
				other, _ = s[0].Do("GET", "{b}other")
				return length, other
			}
			length, other := state()
			for end, changes := time.Now().Add(5*time.Second), 0; time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				lengthNow, otherNow := state()
				if lengthNow != length {
					break
				}
				if otherNow != other {
					other = otherNow
					changes++
				}
				if changes == 20 {
					seen.Store(true)
					break
				}
			}
			return request
		}
	})
	p.change([]string{nodeAt("a", relay, 1)}, "moves: {rate: 0, max_busy_pause: 1m, "+patientPause+"}")
	if !seen.Load() {
		t.Error("either all clients have waited for the list, or none")
	}
}

func TestHopelessMoveIsForeseenAndPausesNobody(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storeBusyList(t, p)
	defer keepSending(t, p.Addr(), "RPUSH {b}usy 1")()
	worker := dial(t, p.Addr())
	worker.command("BLPOP", "jobs", "0") // a switch would interrupt it
	p.write([]string{nodeAt("a", slowing(t, s[1], "RESTORE", "{b}usy"), 1)}, "moves: {rate: 0, max_pause: 1s, max_busy_pause: 1s}")
	eventually(t, "the plan shows the busy key", func() bool {
		return strings.Contains(strings.Join(strings.Fields(p.prints("", "plan")), " "), "writes to 1 large, busy key wait for about")
	})
	const cause = `the key "{b}usy" on node "a" is large, and clients keep changing it`
	p.refuses("more than 1s, because "+cause+": raise moves.max_busy_pause", "reload")
	if n := executionsOf(t, s[0], "client|unblock"); n > 0 {
		t.Errorf("the worker was interrupted %d times", n)
	}
}

// manyStreams is more than a move compares while all commands wait.
const manyStreams = 120

// storeStreams writes the streams s0 and so on. Each has the entries 1-0 to 3-0, of which the group g has delivered two to the consumer c.
func storeStreams(t *testing.T, addr string, n int) {
	t.Helper()
	steps := []string{"XADD K 1 a b", "XADD K 2 a b", "XADD K 3 a b", "XGROUP CREATE K g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS K >"}
	sendAll(t, addr, n*len(steps), func(i int) string {
		return strings.Replace(steps[i%len(steps)], " K ", fmt.Sprint(" s", i/len(steps), " "), 1)
	})
}

func TestIdleStreamsAreReadOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storeStreams(t, p.Addr(), manyStreams)
	p.change(nodesAt(s[1]))
	if read, written := executionsOf(t, s[0], "dump"), executionsOf(t, s[1], "restore"); read > written+manyStreams/2 {
		t.Errorf("%d DUMPs for %d RESTOREs", read, written)
	}
}

func TestStreamsThatGoByTypeShareTheirRoundTrips(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	var trips atomic.Int64
	giver := redistest.StartRelay(t, s[0].Addr())
	giver.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		asks := false
		return func(request []byte) []byte {
			asks = asks || bytes.Contains(request, []byte("XINFO"))
			if asks && bytes.Contains(request, []byte("end-of-batch")) {
				asks = false
				trips.Add(1)
			}
			return request
		}
	})
	taker := redistest.StartRelay(t, s[1].Addr())
	taker.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		return func(request []byte) []byte { // it spoils the checksum of each DUMP
			parts := bytes.Split(request, []byte("\r\n$6\r\nABSTTL"))
			for _, part := range parts[:len(parts)-1] {
				if len(part) > 0 {
					part[len(part)-1]++
				}
			}
			return request
		}
	})
	p := startSole(t, durablePool, []string{nodeAt("a", giver, 1)})
	storeStreams(t, p.Addr(), manyStreams)
	p.change([]string{nodeAt("b", taker, 1)})
	if n := executionsOf(t, s[1], "xclaim"); n < 2*manyStreams || trips.Load() == 0 || trips.Load() > manyStreams/4 {
		t.Errorf("%d pending entries have arrived by type, after %d round trips", n, trips.Load())
	}
	for i := range manyStreams {
		if got := execute(t, s[1], "XPENDING", fmt.Sprint("s", i), "g").([]any)[0]; got != int64(2) {
			t.Errorf("stream %d has %d pending entries", i, got)
		}
	}
}

func TestBusyConsumerGroupsMoveAlthoughAllStreamsTakeLongerThanThePause(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	for name, read := range map[string]string{
		"command": "XREADGROUP GROUP g c STREAMS s1 >",
		"script":  "EVAL return(redis.call('XREADGROUP','GROUP','g','c','STREAMS',KEYS[1],'>')) 1 s1",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 2)
			p := startSole(t, durablePool, []string{nodeAt("a", slowing(t, s[0], "DUMP", "s0"), 1)})
			storeStreams(t, p.Addr(), manyStreams)
			idle := dial(t, p.Addr())
			idle.do("XGROUP", "SETID", "s2", "g", "$")
			idle.command("XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s2", ">")
			stop := keepSending(t, p.Addr(), "XADD s1 * a b|"+read)
			p.change(nodesAt(s[1]), shortSeal)
			if written, got := stop(), execute(t, s[1], "XPENDING", "s1", "g").([]any)[0]; got != int64(3+written) {
				t.Errorf("%d entries are pending, want %d", got, 3+written)
			}
			execute(t, p.Server, "XADD", "s2", 77, "a", "b")
			if got := idle.next(); !strings.Contains(got, "77-0") {
				t.Errorf("the blocked consumer gets %q", got)
			}
		})
	}
}

// silentChanges change the streams of storeStreams without a report.
var silentChanges = []string{
	"XREADGROUP GROUP g c STREAMS s0 >", "XACK s1 g 1", "XCLAIM s2 g other 0 1", "XAUTOCLAIM s3 g other 0 0", "XGROUP CREATE s4 second 0",
	"XGROUP SETID s5 g 0", "XGROUP DESTROY s6 g", "XGROUP CREATECONSUMER s7 g other", "XGROUP DELCONSUMER s8 g c", "XSETID s9 99",
	"EVAL return(redis.call('XACK',KEYS[1],'g',1)) 1 s10", "XGROUP CREATE large g 0",
}

// streamsChangedByAMove makes silentChanges after the streams have been copied, and returns the streams that differ after the move. The
// copier gets the giver's statistics with the text hidden replaced.
func streamsChangedByAMove(t *testing.T, hidden string, resets bool) (differing []string) {
	s := startRedis(t, 2)
	giver := replacing(t, s[0], redistest.ToClient, hidden, repeat(len(hidden), "-"))
	p := startSole(t, durablePool, []string{nodeAt("a", giver, 1)})
	storeStreams(t, p.Addr(), len(silentChanges))
	storeLargeStream(t, p.Addr(), "large")
	w, taken := dial(t, p.Addr()), dial(t, s[1].Addr())
	w.do("SELECT", "1") // it is copied after database 0
	w.do("SETRANGE", "brake", fmt.Sprint(16<<20), "x")
	w.do("SELECT", "0")
	p.write(nodesAt(s[1]), "moves: {rate: 300, "+patientPause+"}")
	p.hangUp()
	taken.do("SELECT", "1")
	eventually(t, "database 0 is copied", func() bool { return taken.do("EXISTS", "brake") == ":1\r\n" })
	sendAll(t, p.Addr(), len(silentChanges), func(i int) string { return silentChanges[i] })
	if resets {
		execute(t, s[0], "CONFIG", "RESETSTAT")
	}
	varies := regexp.MustCompile(`:\d{13}\r\n|radix-tree-\w+\r\n:\d+`)
	state := func(key string) string { return varies.ReplaceAllString(w.do("XINFO", "STREAM", key, "FULL"), "") }
	before := map[string]string{"large": state("large")}
	for i := range silentChanges {
		before[fmt.Sprint("s", i)] = state(fmt.Sprint("s", i))
	}
	p.finishMove()
	for key, was := range before {
		if state(key) != was {
			differing = append(differing, key)
		}
	}
	return differing
}

func TestChangesOfStreamsWithoutAReportArrive(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		hidden         string
		resets, mutant bool
	}{
		"statistics":                          {hidden: "no such text"},
		"no statistics":                       {hidden: "cmdstat_"},
		"statistics are reset":                {hidden: "cmdstat_x", resets: true},
		"mutant: commands are not looked for": {hidden: "cmdstat_x", mutant: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if differing := streamsChangedByAMove(t, c.hidden, c.resets); (differing != nil) != c.mutant {
				t.Errorf("these streams differ: %q", differing)
			}
		})
	}
}
