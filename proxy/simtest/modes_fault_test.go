package simtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/resp"
)

// checkedClient switches modes while servers crash and connections break. It sends pipelines and never repeats a
// command; on a new connection it continues with the next pipeline. It checks that each command gets one reply, in
// order, that only faults cause errors, and that nothing is executed more often than the replies say. It implements
// ioloop.Handler.
type checkedClient struct {
	s        *scene
	outcomes *outcomes
	number   int
	address  string
	conn     ioloop.Conn
	left     int // pipelines
	awaited  []awaited
	echoes   int
	proto    string // of the connection
	known    bool   // its script was executed on the connection
	ended    bool
}

// awaited is a command that has no reply yet. If the connection breaks before the reply, check is called with nil.
type awaited struct {
	args  []string
	check func(reply []byte) error
}

// outcomes sums up the replies to all clients of a scene.
type outcomes struct {
	counts          map[string]*counter // by database and key
	pushed          map[string]bool     // elements that were sent; true: already popped
	replies, faults int
	fault           error
}

func (c *checkedClient) start() {
	c.conn, c.proto, c.known = nil, "2", false
	c.s.clients.Dial(c.address, time.Minute, c)
}

func (c *checkedClient) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.s.clients.After(10*time.Millisecond, c.start)
		return
	}
	c.conn = conn
	c.pipeline()
}

// pipeline sends the next pipeline, or ends the client.
func (c *checkedClient) pipeline() {
	if c.left == 0 {
		c.ended = true
		c.conn.CloseAfterFlush()
		return
	}
	c.left--
	for range 1 + c.s.w.Rand().IntN(5) {
		c.randomAction(c.s.w.Rand())
		c.echo()
	}
}

// send sends a command, whose reply is passed to check.
func (c *checkedClient) send(check func(reply []byte) error, args ...string) {
	c.awaited = append(c.awaited, awaited{args, check})
	c.conn.Write(resp.AppendCommand(nil, args...))
}

// echo adds an ECHO, to check that replies match their commands.
func (c *checkedClient) echo() {
	c.echoes++
	word := strconv.Itoa(c.echoes)
	c.send(func(reply []byte) error { return c.isOneOf(reply, fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)) }, "ECHO", word)
}

// isOneOf returns an error if a reply has none of the prefixes. It accepts nil, which stands for a broken connection.
func (c *checkedClient) isOneOf(reply []byte, begins ...string) error {
	if reply == nil {
		return nil
	}
	for _, b := range begins {
		if bytes.HasPrefix(reply, []byte(b)) {
			return nil
		}
	}
	return fmt.Errorf("want one of %q", begins)
}

// mayFail is like isOneOf, but also accepts the errors of commands that could not reach a server, or got no dedicated
// connection.
func (c *checkedClient) mayFail(reply []byte, begins ...string) error {
	for _, fault := range []string{"-CLUSTERDOWN ", "-UNCERTAIN ", "-ERR too many clients wait, watch keys or track them"} {
		if bytes.HasPrefix(reply, []byte(fault)) {
			c.outcomes.faults++
			return nil
		}
	}
	return c.isOneOf(reply, begins...)
}

const countScript = "return redis.call('incr',KEYS[1]) -- count"

// randomAction sends one or more random commands, with the checks of their replies.
func (c *checkedClient) randomAction(rng *rand.Rand) {
	tag := fmt.Sprintf("{%d}", rng.IntN(6))
	list := tag + "list"
	switch rng.IntN(9) {
	case 0, 1:
		c.count("INCR", tag+"plain")
	case 2:
		c.transaction(tag, "")
	case 3:
		c.transaction(tag, tag+"a")
	case 4, 5:
		c.pop("BLPOP", list, "0.03")
	case 6:
		c.echoes++
		element := fmt.Sprintf("%d.%d", c.number, c.echoes)
		c.outcomes.pushed[element] = false
		c.send(func(reply []byte) error { return c.mayFail(reply, ":") }, "RPUSH", list, element)
	case 7:
		c.proto = strconv.Itoa(2 + rng.IntN(2))
		c.send(func(reply []byte) error { return c.isOneOf(reply, "%7\r\n", "*14\r\n") }, "HELLO", c.proto)
	case 8:
		if c.known {
			c.count("EVALSHA", digest(countScript), "1", tag+"script")
		} else {
			c.known = true
			c.count("EVAL", countScript, "1", tag+"script")
		}
	}
}

// count sends a command that increments the key in its last argument.
func (c *checkedClient) count(args ...string) {
	k := c.outcomes.counter(args[len(args)-1])
	c.send(func(reply []byte) error {
		k.note(reply, bytes.HasPrefix(reply, []byte(":")))
		return c.mayFail(reply, ":")
	}, args...)
}

// transaction increments two counters, which must always be equal. With a watched key, EXEC may return null.
func (c *checkedClient) transaction(tag, watched string) {
	if watched != "" {
		c.send(func(reply []byte) error { return c.mayFail(reply, "+OK\r\n") }, "WATCH", watched)
	}
	exactly := func(text string) func([]byte) error {
		return func(reply []byte) error { return c.isOneOf(reply, text) }
	}
	c.send(exactly("+OK\r\n"), "MULTI")
	c.send(exactly("+QUEUED\r\n"), "INCR", tag+"a")
	c.send(exactly("+QUEUED\r\n"), "PING")
	c.send(exactly("+QUEUED\r\n"), "INCR", tag+"b")
	a, b := c.outcomes.counter(tag+"a"), c.outcomes.counter(tag+"b")
	c.send(func(reply []byte) error {
		done := bytes.HasPrefix(reply, []byte("*3\r\n:"))
		a.note(reply, done)
		b.note(reply, done)
		switch words := strings.Split(string(reply), "\r\n"); {
		case done && (words[1] != words[3] || words[2] != "+PONG"):
			return fmt.Errorf("a transaction is not atomic")
		case watched != "":
			return c.mayFail(reply, "*3\r\n:", "*-1\r\n", "_\r\n")
		}
		return c.mayFail(reply, "*3\r\n:")
	}, "EXEC")
}

// pop sends a blocking pop. If an element is popped twice, the check of the reply fails.
func (c *checkedClient) pop(args ...string) {
	c.send(func(reply []byte) error {
		if words := elements(reply); bytes.HasPrefix(reply, []byte("*2\r\n")) {
			taken, sent := c.outcomes.pushed[words[1]]
			if taken || !sent {
				return fmt.Errorf("the element was popped before, or never pushed")
			}
			c.outcomes.pushed[words[1]] = true
		}
		return c.mayFail(reply, "*2\r\n", "*-1\r\n", "_\r\n")
	}, args...)
}

func (b *outcomes) counter(key string) *counter {
	if b.counts[key] == nil {
		b.counts[key] = &counter{}
	}
	return b.counts[key]
}

// note records the reply to an increment. done is true if the increment was executed.
func (k *counter) note(reply []byte, done bool) {
	switch {
	case done:
		k.acknowledged++
	case reply == nil || bytes.HasPrefix(reply, []byte("-UNCERTAIN ")):
		k.uncertain++
	}
}

func (c *checkedClient) Data(b []byte) (used int) {
	for used < len(b) {
		n, err := element(b[used:])
		if n == 0 && err == nil {
			return used
		}
		if err == nil && len(c.awaited) == 0 {
			err = fmt.Errorf("a reply without a request")
		}
		if err != nil {
			c.fail(err, b[used:])
			return len(b)
		}
		c.take(b[used : used+n])
		used += n
	}
	return used
}

// take checks a reply. After the last one, the next pipeline follows.
func (c *checkedClient) take(reply []byte) {
	now := c.awaited[0]
	c.awaited = c.awaited[1:]
	c.outcomes.replies++
	if err := now.check(reply); err != nil {
		c.fail(fmt.Errorf("the reply to %q: %w", now.args, err), reply)
	}
	if len(c.awaited) == 0 {
		c.s.clients.After(c.s.between(0, 100*time.Millisecond), func() {
			if c.conn != nil && len(c.awaited) == 0 && !c.ended {
				c.pipeline()
			}
		})
	}
}

func (c *checkedClient) fail(err error, reply []byte) {
	if c.outcomes.fault == nil {
		c.outcomes.fault = fmt.Errorf("client %d: %w (%.200q)", c.number, err, reply)
	}
}

func (c *checkedClient) Drained()    {}
func (c *checkedClient) HalfClosed() { c.conn.Abort() }

func (c *checkedClient) Closed(error) {
	lost := c.awaited
	c.conn, c.awaited = nil, nil
	for _, a := range lost {
		_ = a.check(nil)
	}
	if !c.ended {
		c.s.clients.After(c.s.between(0, 20*time.Millisecond), c.start)
	}
}

// runCheckedClients runs eight checkedClients in a scene with faults, and returns their outcomes.
func runCheckedClients(seed uint64, trace io.Writer, m mutant) (*outcomes, error) {
	s := newScene(seed, trace, options{servers: 3, loops: 1 + int(seed%2), dedicated: 3, tap: m.tap, front: m.front})
	b := &outcomes{counts: map[string]*counter{}, pushed: map[string]bool{}}
	var all []*checkedClient
	for i := range 8 {
		c := &checkedClient{s: s, outcomes: b, number: i, address: proxyAddress(i % len(s.loops)), left: 6}
		all = append(all, c)
		c.start()
	}
	s.injectFaults(time.Second, 2+s.w.Rand().IntN(5))
	for _, host := range s.servers { // only a lost reply shows that a command is sent twice
		s.chaos.After(s.between(0, 300*time.Millisecond), func() { s.fault(losesReply, host, 0) })
	}
	over := func() bool {
		for _, c := range all {
			if !c.ended && b.fault == nil {
				return false
			}
		}
		return true
	}
	if !s.w.RunUntil(over, time.Minute) {
		return b, fmt.Errorf("after a minute a client still waits for a reply")
	}
	s.run(3 * time.Second) // lets everything in flight arrive
	if b.fault != nil {
		return b, b.fault
	}
	for key, k := range b.counts {
		text, _ := s.owner(key).Get(0, key)
		if n, _ := strconv.Atoi(text); n < k.acknowledged || n > k.acknowledged+k.uncertain {
			return b, &miscount{key, n, k.acknowledged, k.uncertain}
		}
		if twin, ok := strings.CutSuffix(key, "a"); ok && strings.HasSuffix(twin, "}") {
			if other, _ := s.owner(key).Get(0, twin+"b"); other != text {
				return b, fmt.Errorf("%s is %q, the counter of the same transactions %q", key, text, other)
			}
		}
	}
	return b, s.idle()
}

func TestClientsThatSwitchModesUnderFaultsGetConsistentReplies(t *testing.T) {
	var replies, faults atomic.Int64
	explore(t, costlySeeds(1000, 20_000), func(seed uint64, trace io.Writer) error {
		b, err := runCheckedClients(seed, trace, mutant{})
		replies.Add(int64(b.replies))
		faults.Add(int64(b.faults))
		return err
	})
	t.Logf("%d replies, %d of them errors because of faults", replies.Load(), faults.Load())
	if _, _, replay := oneSeed(t); !replay && faults.Load() < replies.Load()/200 {
		t.Error("the runs have too few faults to prove anything")
	}
}

func TestAProxyThatResendsIsCaughtByClientsThatSwitchModes(t *testing.T) {
	const within = 100
	seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
		_, err := runCheckedClients(seed, trace, mutant{tap: resend})
		return err
	})
	var twice *miscount
	if !errors.As(err, &twice) || twice.stored <= twice.acknowledged+twice.uncertain {
		t.Fatalf("in %d seeds: %v", within, err)
	}
	t.Logf("seed %d: %v", seed, err)
}
