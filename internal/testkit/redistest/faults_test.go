//go:build unix

package redistest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

// dialRedis connects to a server or relay until the end of the test.
func dialRedis(t *testing.T, addr string) *redistest.Conn {
	t.Helper()
	c, err := redistest.Dial(addr, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestFilterGetsCompleteMessages(t *testing.T) {
	s := redistest.Start(t)
	r := redistest.StartRelay(t, s.Addr())
	var requests, replies []string
	r.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		return func(m []byte) []byte { requests = append(requests, string(m)); return m }
	})
	r.Filter(redistest.ToClient, func(*redistest.Link) redistest.Filter {
		return func(m []byte) []byte {
			replies = append(replies, string(m))
			return []byte(strings.ToUpper(string(m)))
		}
	})
	c := dial(t, r.Addr())
	sent := []string{"*2\r\n$4\r\nECHO\r\n$2\r\nhi\r\n", "*1\r\n$4\r\nPING\r\n", "*2\r\n$4\r\nECHO\r\n$3\r\nyou\r\n"}
	for _, piece := range slices.Collect(slices.Chunk([]byte(strings.Join(sent, "")), 5)) {
		send(t, c, string(piece))
	}
	expect(t, c, "$2\r\nHI\r\n+PONG\r\n$3\r\nYOU\r\n")
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	<-link(t, r, 0).Done()
	if want := []string{"$2\r\nhi\r\n", "+PONG\r\n", "$3\r\nyou\r\n"}; !slices.Equal(requests, sent) || !slices.Equal(replies, want) {
		t.Errorf("the filters saw %q and %q", requests, replies)
	}
}

func TestInlineCommandsAreNotFiltered(t *testing.T) {
	s := redistest.Start(t)
	r := redistest.StartRelay(t, s.Addr())
	r.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter { return func([]byte) []byte { return nil } })
	c := dial(t, r.Addr())
	send(t, c, "PING\r\nECHO hi\r\n")
	expect(t, c, "+PONG\r\n$2\r\nhi\r\n")
}

// incrWithLosses sends one INCR on each of many connections that lose messages. It checks that the value in the end
// matches the outcomes, and returns them as letters: "." for a reply, "q" if the request was lost, "r" if the reply was
// lost, and "l" if the request was late.
func incrWithLosses(t *testing.T, connections int) (outcomes string) {
	t.Helper()
	s := redistest.Start(t)
	r := redistest.StartRelay(t, s.Addr())
	l := r.Lose(7, 3*time.Millisecond)
	l.SetRate(0.4)
	for range connections {
		c := dialRedis(t, r.Addr())
		lostRequests, lostReplies, lateRequests := l.LostRequests.Load(), l.LostReplies.Load(), l.LateRequests.Load()
		_, err := c.Do("INCR", "k")
		switch {
		case err == nil:
			outcomes += "."
		case l.LostRequests.Load() > lostRequests:
			outcomes += "q"
		case l.LostReplies.Load() > lostReplies:
			outcomes += "r"
		case l.LateRequests.Load() > lateRequests:
			outcomes += "l"
		}
	}
	executed := fmt.Sprint(connections - strings.Count(outcomes, "q"))
	eventually(t, "late requests are executed", func() bool { return do(t, s, "GET", "k") == executed })
	l.SetRate(0)
	for range connections {
		if _, err := dialRedis(t, r.Addr()).Do("PING"); err != nil {
			t.Fatalf("at rate 0: %v", err)
		}
	}
	return outcomes
}

func TestLossesDependOnlyOnSeed(t *testing.T) {
	const connections = 100
	one, two := incrWithLosses(t, connections), incrWithLosses(t, connections)
	if one != two || len(one) != connections {
		t.Errorf("one seed gives\n%s and\n%s", one, two)
	}
	for _, outcome := range ".qrl" {
		if n := strings.Count(one, string(outcome)); n < 3 {
			t.Errorf("%q happened %d times: %s", outcome, n, one)
		}
	}
}

func TestNothingFollowsALostMessage(t *testing.T) {
	s := redistest.Start(t)
	r := redistest.StartRelay(t, s.Addr())
	l := r.Lose(1, 200*time.Millisecond)
	c := dialRedis(t, r.Addr())
	if _, err := c.Do("PING"); err != nil {
		t.Fatal(err)
	}
	l.SetRate(1)
	if err := c.Send("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if err := c.Send("PING"); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	if reply, err := c.Receive(); err == nil {
		t.Errorf("a reply arrived: %v", reply)
	}
}

// timeReplies are scripts that return the server's time in different forms. form is their whole reply as text, with %d for
// the seconds and for the microseconds.
var timeReplies = []struct{ script, form string }{
	{"return redis.call('TIME')", "[%d %d]"},
	{"local t = redis.call('TIME') return {'ok', t[1], t[2], ARGV[1], 1234567, 12}", "[ok %d %d 1700000000 1234567 12]"},
	{"local t = redis.call('TIME') return {false, {tonumber(t[1]), tonumber(t[2])}, 'x'}", "[<nil> [%d %d] x]"},
}

// expectTimeAhead executes a command that returns the server's time in this form, and checks how far it is ahead of now.
func expectTimeAhead(t *testing.T, c *redistest.Conn, want time.Duration, form string, command ...any) {
	t.Helper()
	sent := time.Now()
	reply, err := c.Do(command...)
	if err != nil {
		t.Fatal(err)
	}
	var seconds, micros int64
	if _, err := fmt.Sscanf(fmt.Sprint(reply), form, &seconds, &micros); err != nil {
		t.Fatalf("%q returns %v, want the form %s: %v", command, reply, form, err)
	}
	at := time.Unix(seconds, micros*1000)
	if least, most := time.Until(at).Round(time.Second), at.Sub(sent).Round(time.Second); want < least || want > most {
		t.Errorf("the time in the reply to %q is %v to %v ahead, want %v", command, least, most, want)
	}
}

func TestClockChangesTimesInReplies(t *testing.T) {
	s := redistest.Start(t)
	r := redistest.StartRelay(t, s.Addr())
	clock := r.Clock()
	c := dialRedis(t, r.Addr())
	for _, step := range []struct{ by, ahead time.Duration }{
		{0, 0}, {10 * time.Second, 10 * time.Second}, {-30 * time.Second, -20 * time.Second},
	} {
		if err := clock.Step(s, step.by); err != nil {
			t.Fatal(err)
		}
		expectTimeAhead(t, c, step.ahead, "[%d %d]", "TIME")
		for _, r := range timeReplies {
			expectTimeAhead(t, c, step.ahead, r.form, "EVAL", r.script, 0, 1_700_000_000)
		}
	}
}

func TestClockChangesTTLs(t *testing.T) {
	s := redistest.Start(t)
	clock := redistest.StartRelay(t, s.Addr()).Clock()
	do(t, s, "SET", "k", "v", "PX", 60_000)
	do(t, s, "SET", "short", "v", "PX", 9_000)
	do(t, s, "SET", "lasting", "v")
	for _, step := range []struct{ by, left time.Duration }{{10 * time.Second, 50 * time.Second}, {-30 * time.Second, 80 * time.Second}} {
		if err := clock.Step(s, step.by); err != nil {
			t.Fatal(err)
		}
		left := time.Duration(do(t, s, "PTTL", "k").(int64)) * time.Millisecond
		if left > step.left || left < step.left-testTimeout {
			t.Errorf("after a step by %v, the TTL is %v, want %v", step.by, left, step.left)
		}
	}
	if got := fmt.Sprint(do(t, s, "MGET", "lasting", "short", "k")); got != "[v <nil> v]" {
		t.Errorf("the values are %s", got)
	}
}
