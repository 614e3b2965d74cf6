//go:build unix

package integration

import (
	"errors"
	"math/rand/v2"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// outcome is what a client has received on a connection in the end.
type outcome struct {
	replies string
	closed  bool
}

// attempt is a connection on which malformed bytes were sent.
type attempt struct {
	*net.TCPConn
	seen outcome
}

// try sends malformed data on a new connection. Errors show in the outcome: the other side may close the connection
// before it has everything.
func try(addr string, m malformed) (*attempt, error) {
	c, err := net.DialTimeout("tcp", addr, testTimeout)
	if err != nil {
		return nil, err
	}
	a := &attempt{TCPConn: c.(*net.TCPConn)}
	if err := a.SetWriteDeadline(time.Now().Add(testTimeout)); err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(1, uint64(len(m.bytes))))
	for rest := m.bytes; rest != ""; {
		n := len(rest)
		if m.segment > 0 {
			n = min(n, 1+random.IntN(m.segment))
		}
		if _, err := a.Write([]byte(rest[:n])); err != nil {
			break
		}
		rest = rest[n:]
	}
	return a, nil
}

// look reads what has arrived, without waiting.
func (a *attempt) look() error {
	raw, err := a.SyscallConn()
	if err != nil {
		return err
	}
	buf := make([]byte, 16<<10)
	for !a.seen.closed {
		var n int
		var failed error
		if err := raw.Read(func(fd uintptr) bool {
			n, _, failed = unix.Recvfrom(int(fd), buf, unix.MSG_DONTWAIT)
			return true
		}); err != nil {
			return err
		}
		switch {
		case errors.Is(failed, unix.EAGAIN):
			return nil
		case errors.Is(failed, unix.EINTR):
		case failed != nil || n == 0:
			a.seen.closed = true
		default:
			a.seen.replies += string(buf[:n])
		}
	}
	return nil
}

// discard resets a connection, so that the kernel keeps nothing of it.
func (a *attempt) discard() {
	_ = a.SetLinger(0)
	_ = a.Close()
}

// barrier waits until Ringmain or Redis has processed the data that was sent to addr earlier. It relies on the order in
// which an event loop and its servers process data. Each round takes another iteration of the event loop.
func barrier(addr string) error {
	for range 4 {
		c, err := redistest.Dial(addr, testTimeout)
		if err != nil {
			return err
		}
		_, err = c.Do("MGET", "barrier-1", "barrier-2", "barrier-3", "barrier-4", "barrier-5", "barrier-6", "barrier-7", "barrier-8")
		_ = c.SetDeadline(time.Now())
		_ = c.Conn.(*net.TCPConn).SetLinger(0)
		_ = c.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// outcomes sends each case on its own connection, all at the same time.
func outcomes(addr string, cases []malformed) ([]outcome, error) {
	out := make([]outcome, len(cases))
	attempts := make([]*attempt, 0, len(cases))
	defer func() {
		for _, a := range attempts {
			a.discard()
		}
	}()
	for _, m := range cases {
		a, err := try(addr, m)
		if err != nil {
			return nil, err
		}
		attempts = append(attempts, a)
	}
	if err := barrier(addr); err != nil {
		return nil, err
	}
	for i, a := range attempts {
		if err := a.look(); err != nil {
			return nil, err
		}
		out[i] = a.seen
	}
	return out, nil
}

// awaitAlike sends a case once more to Ringmain and to Redis, and waits until the outcomes are alike. After a timeout, it
// returns the outcomes as they are.
func awaitAlike(t *testing.T, m malformed, proxy, redis string) (got, want outcome) {
	t.Helper()
	var sides [2]*attempt
	for i, addr := range []string{proxy, redis} {
		a, err := try(addr, m)
		if err != nil {
			t.Fatal(err)
		}
		defer a.discard()
		sides[i] = a
	}
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(testTimeout / 3); time.Now().Before(end); <-tick.C {
		for _, a := range sides {
			if err := a.look(); err != nil {
				t.Fatal(err)
			}
		}
		if got, want = sides[0].seen, sides[1].seen; alike(m, got, want) != different {
			break
		}
	}
	return got, want
}

type likeness int

const (
	different likeness = iota
	equal
	byLimit          // different because of a limit of Ringmain
	byDroppedReplies // different because Redis drops pending replies when it closes an HTTP connection
	byProtocol       // different because Redis accepts more of HTTP and TLS as requests
	byVersion        // different because the server is newer than Redis 7.0, and parses malformed requests in another way
)

// lengthInRequest matches the number of arguments in a request (after *), and the size of an argument (after $).
var lengthInRequest = regexp.MustCompile(`[*$]([0-9]+)\r`)

// overLimit reports whether a request exceeds Ringmain's default limits of 1,048,576 arguments and 64 MiB, but not
// the limits of Redis.
func overLimit(m malformed) bool {
	for _, found := range lengthInRequest.FindAllStringSubmatch(m.bytes, -1) {
		n, err := strconv.Atoi(found[1])
		if err == nil && (found[0][0] == '*' && n > 1<<20 && n < 1<<31 || found[0][0] == '$' && n > 64<<20-64 && n <= 512<<20) {
			return true
		}
	}
	return false
}

var (
	// crossProtocol matches what may be an HTTP request, for which both Redis and Ringmain close the connection.
	crossProtocol = regexp.MustCompile(`(?i)post|host:`)
	// otherProtocol matches what only Ringmain recognises as HTTP or TLS.
	otherProtocol = regexp.MustCompile(`^\x16\x03|[^\s]+\s+[^\s]+\s+"?HTTP/1\.`)
)

// alike compares two outcomes. Unlike Redis, Ringmain always refuses a line of 64 to about 160 KiB without a line break, sends the
// earlier replies before it closes a connection for POST or Host:, and closes one that speaks HTTP or TLS to a plain listener.
func alike(m malformed, got, want outcome) likeness {
	if got.closed == want.closed && withoutIdentity(got.replies) == withoutIdentity(want.replies) {
		return equal
	}
	for _, text := range []string{"-ERR Protocol error: request exceeds 67108864 bytes\r\n", "-ERR Protocol error: invalid multibulk length\r\n"} {
		before, refused := strings.CutSuffix(got.replies, text)
		if refused && got.closed && overLimit(m) && strings.HasPrefix(want.replies, before) {
			return byLimit
		}
	}
	if got.closed && want.closed && crossProtocol.MatchString(m.bytes) && strings.HasPrefix(got.replies, want.replies) {
		return byDroppedReplies
	}
	if got.closed && otherProtocol.MatchString(m.bytes) && strings.HasPrefix(want.replies, got.replies) {
		return byProtocol
	}
	if newer() && readDifferently(m, got, want) {
		return byVersion
	}
	return different
}

// unusualInline matches what Valkey parses differently in inline requests: quotes, control characters, bytes beyond
// ASCII, and lines that end with two carriage returns.
var unusualInline = regexp.MustCompile(`\r\r|["'\x00-\x08\x0b\x0c]|[^\x00-\x7f]`)

// readDifferently reports whether two outcomes differ in a way in which Valkey is known to differ from Redis 7.0.
// Valkey refuses lengths with a NUL byte, and lines and values without a proper end.
func readDifferently(m malformed, got, want outcome) bool {
	before, _, refused := strings.Cut(want.replies, "-ERR Protocol error: ")
	return refused && strings.HasPrefix(got.replies, before) || unusualInline.MatchString(m.bytes)
}

func TestMalformedRequestsAreAcceptedOrRefusedAsByRedis(t *testing.T) {
	tier.Long(t)
	const (
		batch   = 100
		workers = 2
	)
	total := 12_000
	if torture() {
		total = 100_000
	}
	redis := redistest.Start(t)
	r := start(t, servers(startRedis(t, 3)...))
	cases := (&corpus{Rand: rand.New(rand.NewPCG(7, 0))}).cases(total)
	got, want := make([]outcome, total), make([]outcome, total)
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() {
			for from := w * batch; from < total; from += workers * batch {
				for _, side := range []struct {
					addr string
					out  []outcome
				}{{r.Addr(), got}, {redis.Addr(), want}} {
					out, err := outcomes(side.addr, cases[from:from+batch])
					if err != nil {
						t.Errorf("%s: %v", side.addr, err)
						return
					}
					copy(side.out[from:], out)
				}
			}
		})
	}
	all.Wait()
	if t.Failed() {
		return
	}
	compareOutcomes(t, cases, got, want, r.Addr(), redis.Addr())
	expect(t, "PING afterwards", dial(t, r.Addr()).do("PING"), "+PONG\r\n")
}

// compareOutcomes compares the outcomes of all cases, and checks that the corpus has cases of all kinds.
func compareOutcomes(t *testing.T, cases []malformed, got, want []outcome, proxy, redis string) {
	t.Helper()
	count, again, refused, closed, answered := map[likeness]int{}, 0, 0, 0, 0
	for i, m := range cases {
		like := alike(m, got[i], want[i])
		if like == different {
			again++
			for _, addr := range []string{proxy, redis} { // the workers may have run the cases in another order
				expect(t, "FLUSHALL", dial(t, addr).do("FLUSHALL"), "+OK\r\n")
			}
			got[i], want[i] = awaitAlike(t, m, proxy, redis)
			like = alike(m, got[i], want[i])
		}
		if count[like]++; like == different {
			t.Errorf("case %d, in pieces of %d: %q\n Ringmain: %q, closed %v\n    Redis: %q, closed %v", i, m.segment, clip(m.bytes),
				clip(got[i].replies), got[i].closed, clip(want[i].replies), want[i].closed)
		}
		switch {
		case count[different] == 20:
			t.Fatal("there may be more differences")
		case strings.Contains(want[i].replies, "-ERR Protocol error"):
			refused++
		case want[i].closed:
			closed++
		case want[i].replies != "":
			answered++
		}
	}
	t.Logf("%d equal, %d refused only by Ringmain's limits, %d where Redis drops replies; repeated: %d; "+
		"Redis: %d protocol errors, %d closed without, %d answered and open",
		count[equal], count[byLimit], count[byDroppedReplies], again, refused, closed, answered)
	n := len(cases)
	least := n * 9 / 10
	if newer() { // Valkey 9.1 refuses a quarter of the cases that Redis 7.0 accepts
		least = n * 2 / 3
	}
	if count[equal] < least || count[byLimit] < n/500 || refused < n/5 || closed < n/100 || answered < n/5 {
		t.Error("the corpus has too few cases of some kind")
	}
}

func TestHugeLengthsAndDeepNestingDoNotCrashTheProcess(t *testing.T) {
	r := start(t, servers(startRedis(t, 1)...))
	for _, s := range []string{
		"*1\r\n$-2\r\n", "*2\r\n$9223372036854775807\r\nx", "*9223372036854775807\r\n", "$18446744073709551617\r\n",
		"*2147483647\r\n$2147483647\r\n", strings.Repeat("*1\r\n", 10_000), strings.Repeat("*0\r\n", 10_000) + "PING\r\n",
	} {
		w := dial(t, r.Addr())
		w.send(s)
		_ = w.CloseWrite()
		// Redis ignores empty arrays, so the PING after them is answered.
		if got := w.rest(); strings.Contains(got, "PONG") != strings.HasSuffix(s, "PING\r\n") {
			t.Errorf("%q returns %q", clip(s), clip(got))
		}
	}
	expect(t, "PING afterwards", dial(t, r.Addr()).do("PING"), "+PONG\r\n")
}
