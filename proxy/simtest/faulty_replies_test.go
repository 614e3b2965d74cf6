package simtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/echo"
	"ringmain/resp"
)

// garbling decides what a faulty server does with its replies, and counts the faults.
type garbling struct {
	rng *rand.Rand
	// refusesPing is set while the server answers PING with an error, as one that cannot save its data.
	refusesPing           bool
	doubled, dropped, cut int
}

// alwaysAnswered has the commands in these runs whose replies stay whole: those without a token, and those of the handshake.
var alwaysAnswered = []string{"GET", "MGET", "SET", "RPUSH", "PING", "CLIENT", "HELLO", "INFO"}

// garble returns what the server sends in place of its reply to a request.
func (g *garbling) garble(request [][]byte, reply []byte) []byte {
	name := string(request[0])
	switch {
	case name == "PING" && g.refusesPing:
		return []byte("-MISCONF Errors writing to the AOF file\r\n")
	case name == "SET" && len(request) > 3:
	case slices.Contains(alwaysAnswered, name), strings.HasPrefix(name, "RINGMAIN-"):
		return reply
	}
	switch g.rng.IntN(40) {
	case 0:
		g.doubled++
		return slices.Concat(reply, reply)
	case 1:
		g.doubled++
		return slices.Concat(reply, []byte("-ERR an afterthought\r\n"))
	case 2:
		g.dropped++
		return nil
	case 3: // anywhere
		g.cut++
		return reply[:1+g.rng.IntN(len(reply)-1)]
	case 4: // before the last line, which can leave a complete element
		g.cut++
		return reply[:bytes.LastIndexByte(reply[:len(reply)-1], '\n')+1]
	}
	return reply
}

// tap makes the server behind a connection faulty.
func (g *garbling) tap(_ ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
	c := &garbledConn{g: g}
	c.rewriter = rewriter{Handler: h, change: c.noteRequests}
	return c
}

type garbledConn struct {
	rewriter
	g        *garbling
	requests [][][]byte // without a reply
	input    []byte     // the beginning of the next reply
	inMulti  bool
	tracks   bool
	spoiled  bool // the present transaction has had a fault
}

func (c *garbledConn) noteRequests(b []byte) []byte {
	for rest := bytes.Clone(b); len(rest) > 0; {
		count, after, _ := resp.ArrayHeader(rest)
		var request [][]byte
		for range count {
			var element []byte
			element, after, _ = resp.Element(after)
			word, _ := resp.Bulk(element)
			request = append(request, word)
		}
		c.requests = append(c.requests, request)
		rest = after
	}
	return b
}

// garble allows one fault in a transaction. A missing reply and a surplus error could pass for a transaction that has failed.
func (c *garbledConn) garble(request [][]byte, reply []byte) []byte {
	changed := reply
	if !c.spoiled {
		changed = c.g.garble(request, reply)
	}
	name := string(request[0])
	c.tracks = c.tracks || name == "CLIENT" && string(request[1]) == "TRACKING"
	if c.tracks && len(changed) > 0 && !bytes.HasSuffix(changed, []byte("\r\n")) {
		changed = reply // the sender's own push could complete the line, and make a valid reply
	}
	c.inMulti = name == "MULTI" || c.inMulti && name != "EXEC"
	c.spoiled = c.inMulti && (c.spoiled || !bytes.Equal(changed, reply))
	return changed
}

// Data implements ioloop.Handler. It passes the changed replies on in pieces of random sizes.
func (c *garbledConn) Data(b []byte) int {
	c.input = append(c.input, b...)
	var out []byte
	for len(c.input) > 0 {
		n, _ := element(c.input)
		if n == 0 {
			break
		}
		reply := c.input[:n]
		c.input = c.input[n:]
		if reply[0] != '>' {
			reply = c.garble(c.requests[0], reply)
			c.requests = c.requests[1:]
		}
		out = append(out, reply...)
	}
	for len(out) > 0 {
		n := min(len(out), 1+c.g.rng.IntN(1<<c.g.rng.IntN(18)))
		c.Handler.Data(out[:n])
		out = out[n:]
	}
	return len(b)
}

// errWrongReply is the error of a run in which a client has got a reply, or a part of one, that is not its own.
var errWrongReply = errors.New("wrong reply")

// keyHolder is a client that sends pipelines of commands on keys of its own. The commands change no value, so each has one right reply.
type keyHolder struct {
	s        *scene
	number   int
	twin     *twin
	calls    [][][]string // it chooses from these; the commands of a call belong together
	greeting [][]string   // for each connection
	left     int          // pipelines
	conn     ioloop.Conn
	expected []exchange
	input    []byte // the beginning of the next reply
	right    int
	failed   int // errors and lost connections
	fault    error
}

// newKeyHolder stores the keys of a client. A plain client only sends commands that get no token.
func newKeyHolder(s *scene, number int, plain bool) *keyHolder {
	o := &keyHolder{s: s, number: number, twin: newTwin(s), left: 12}
	key := func(name string) string { return fmt.Sprintf("{%d}%s", number, name) }
	value := fmt.Sprint("value of ", number)
	store := func(name, value string) {
		s.owner(key(name)).Set(0, key(name), value)
		o.twin.server.Set(0, key(name), value)
	}
	store("short", value)
	o.calls = [][][]string{{{"GET", key("short")}}, {{"MGET", key("short"), key("none")}}, {{"SET", key("short"), value}}}
	if plain {
		return o
	}
	store("long", strings.Repeat(value, 9000))
	o.calls = append(o.calls,
		[][]string{{"GETSET", key("short"), value}},
		[][]string{{"SET", key("short"), value, "GET"}},
		[][]string{{"STRLEN", key("short")}},
		[][]string{{"TOUCH", key("short"), key("long")}},
		[][]string{{"BLPOP", key("none"), "0.01"}},
		[][]string{{"EVAL", "return redis.call('GET', KEYS[1])", "1", key("short")}},
		[][]string{{"MULTI"}, {"GETSET", key("short"), value}, {"GET", key("short")}, {"STRLEN", key("long")}, {"EXEC"}},
	)
	if number%4 == 1 { // the reply is too long to be held back
		o.calls = append(o.calls, [][]string{{"EVAL", "return redis.call('GET', KEYS[1])", "1", key("long")}})
	}
	if number%3 == 0 {
		o.greeting = [][]string{{"HELLO", "3"}}
	}
	if number%6 == 3 {
		o.greeting = append(o.greeting, []string{"CLIENT", "TRACKING", "ON"})
	}
	return o
}

func (o *keyHolder) dial() {
	o.s.clients.Dial(proxyAddress(o.number%len(o.s.loops)), time.Minute, o)
}

// Opened implements ioloop.Handler.
func (o *keyHolder) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		o.fault = err
		return
	}
	o.conn = conn
	o.send(o.greeting)
	o.sendPipeline()
}

func (o *keyHolder) send(commands [][]string) {
	for _, args := range commands {
		reply := o.twin.reply(args)
		n, _ := element(reply) // the twin's pushes follow its reply
		o.expected = append(o.expected, exchange{args: args, reply: reply[:n]})
		o.conn.Write(resp.AppendCommand(nil, args...))
	}
}

func (o *keyHolder) sendPipeline() {
	if o.left == 0 {
		return
	}
	o.left--
	rng := o.s.w.Rand()
	for range 1 + rng.IntN(5) {
		o.send(o.calls[rng.IntN(len(o.calls))])
	}
}

// Data implements ioloop.Handler.
func (o *keyHolder) Data(b []byte) int {
	o.input = append(o.input, b...)
	for len(o.input) > 0 && o.fault == nil {
		n, err := element(o.input)
		if err != nil {
			o.fault = fmt.Errorf("%w: client %d gets %.80q", errWrongReply, o.number, o.input)
		}
		if n == 0 {
			break
		}
		if reply := o.input[:n]; reply[0] != '>' {
			o.take(reply)
		}
		o.input = o.input[n:]
	}
	return len(b)
}

func (o *keyHolder) take(reply []byte) {
	if len(o.expected) == 0 {
		o.fault = fmt.Errorf("%w: client %d gets %.80q without a command", errWrongReply, o.number, reply)
		return
	}
	want := o.expected[0]
	o.expected = o.expected[1:]
	switch {
	case sameReply(want.args, reply, want.reply):
		o.right++
	case reply[0] == '-' && bytes.Contains(reply, []byte(` of pool "main" `)):
		o.failed++
	default:
		o.fault = fmt.Errorf("%w: client %d gets %.80q for %.80q", errWrongReply, o.number, reply, want.args)
	}
	if len(o.expected) == 0 {
		o.sendPipeline()
	}
}

// Drained implements ioloop.Handler.
func (o *keyHolder) Drained() {}

// HalfClosed implements ioloop.Handler.
func (o *keyHolder) HalfClosed() { o.conn.Abort() }

// Closed implements ioloop.Handler. Even the part of a reply before the end must be the client's own.
func (o *keyHolder) Closed(error) {
	if len(o.input) > 0 && o.input[0] != '>' && len(o.expected) > 0 && !bytes.HasPrefix(o.expected[0].reply, o.input) {
		o.fault = fmt.Errorf("%w: client %d gets a part that ends in %q", errWrongReply, o.number, o.input[max(0, len(o.input)-80):])
	}
	o.failed++
	o.input, o.expected = nil, nil
	o.twin = twinClient(o.twin.server, o.twin.loop)
	o.dial()
}

func (o *keyHolder) ended() bool { return o.fault != nil || o.left == 0 && len(o.expected) == 0 }

// serveFaultyReplies runs clients on servers that double, drop and truncate replies. With every third seed, the servers also
// refuse PING at times. mutant, unless it is nil, sits between the proxy and these servers.
func serveFaultyReplies(seed uint64, trace io.Writer, mutant tap) (*garbling, error) {
	g := &garbling{rng: rand.New(rand.NewPCG(seed, 1))}
	faulty := tap(g.tap)
	if mutant != nil {
		faulty = both(mutant, faulty)
	}
	s := newScene(seed, trace, options{servers: 2, loops: 1 + int(seed%2), dedicated: 64, clientOutput: 16 << 20, tap: faulty})
	sometimesRefuses := seed%3 == 0
	if sometimesRefuses {
		begin := s.between(0, 30*time.Millisecond)
		s.chaos.After(begin, func() { g.refusesPing = true })
		s.chaos.After(begin+s.between(0, 100*time.Millisecond), func() { g.refusesPing = false })
	}
	var holders []*keyHolder
	for i := range 12 {
		o := newKeyHolder(s, i, i >= 8)
		holders = append(holders, o)
		o.dial()
	}
	for i, o := range holders {
		ended := s.w.RunUntil(o.ended, time.Minute)
		switch {
		case o.fault != nil:
			return g, o.fault
		case !ended:
			return g, fmt.Errorf("client %d still waits for a reply to %.80q", i, o.expected[0].args)
		case i >= 8 && o.failed > 0 && !sometimesRefuses:
			return g, fmt.Errorf("client %d has sent only plain commands, but %d have failed", i, o.failed)
		case o.right == 0:
			return g, fmt.Errorf("client %d has got no right reply", i)
		}
	}
	return g, nil
}

func TestFaultyRepliesHarmOnlyTheirSender(t *testing.T) {
	var doubled, dropped, cut atomic.Int64
	n := costlySeeds(500, 20_000)
	explore(t, n, func(seed uint64, trace io.Writer) error {
		g, err := serveFaultyReplies(seed, trace, nil)
		doubled.Add(int64(g.doubled))
		dropped.Add(int64(g.dropped))
		cut.Add(int64(g.cut))
		return err
	})
	t.Logf("%d replies were doubled, %d dropped and %d truncated", doubled.Load(), dropped.Load(), cut.Load())
	if _, _, replay := oneSeed(t); !replay && min(doubled.Load(), dropped.Load(), cut.Load()) < int64(n) {
		t.Error("the runs have too few faults to prove anything")
	}
}

// The mutant makes up each echo after the next reply, so the proxy trusts the server's count.
func TestAProxyThatTrustsTheNumberOfRepliesIsCaught(t *testing.T) {
	trusting := func(_ ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler { return echo.Tokens(h) }
	const within = 20
	seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
		if _, err := serveFaultyReplies(seed, trace, trusting); errors.Is(err, errWrongReply) {
			return err
		}
		return nil
	})
	if !errors.Is(err, errWrongReply) {
		t.Fatalf("in %d seeds: %v", within, err)
	}
	t.Logf("seed %d: %v", seed, err)
}
