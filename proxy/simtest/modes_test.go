package simtest

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/resp"
)

// modeClient is a client that switches modes all the time: transactions, watched keys, databases,
// protocols, blocking commands, subscriptions, tracking, scripts and CLIENT REPLY. It sends its
// commands in pipelines, cut into pieces of random size, and compares all replies and pushes with
// its plan. All replies have one order, but pushes are only ordered within a stream. There is one
// stream for each channel, pattern and key. It implements ioloop.Handler.
type modeClient struct {
	s       *scene
	address string
	conn    ioloop.Conn
	helper  *helper
	plan    *plan
	step    int            // index of the current step
	request []byte         // of the step, not sent yet
	begun   bool           // the step has begun
	helped  bool           // the helper's command of the step is done
	replies int            // received so far
	pushes  map[string]int // received so far, by stream
	flushed int            // number of replies when the client was last told to forget all keys, or -1 if it never was
	fault   error
	done    bool
}

// plan is everything that a client does, with the expected replies and pushes.
type plan struct {
	steps   []step
	replies []expected
	pushes  map[string][]expected // by stream, see streamOf
}

// step is a pipeline, or a command of another client that is answered before the next step begins.
type step struct {
	request    []byte
	background []helperCommand // commands of the helper, at any time during the step
	help       *helperCommand
	replies    int // replies that must have arrived when the step ends
}

// helperCommand is a command of the helper, the second client that changes keys, pushes elements and
// publishes messages for the client under test.
type helperCommand struct {
	args []string
	to   string // address of the proxy or of a server
	db   int
}

// expected is something that the twin has sent.
type expected struct {
	args []string // the command that caused it
	want []byte
	// prefix is true if want is only the beginning of the reply. It is used for errors that only the proxy returns.
	prefix bool
	step   int // the step during which it must arrive
	after  int // number of replies that must arrive first
	// changesSubscription is true for a reply that confirms the start or the end of a subscription. This reply also
	// belongs to a stream.
	changesSubscription bool
	// optional is true if this push may be missing, because the client may unsubscribe or end its tracking before the
	// push arrives.
	optional bool
}

func (e *expected) matches(got []byte) bool {
	if e.prefix {
		return bytes.HasPrefix(got, e.want)
	}
	return sameReply(e.args, got, e.want)
}

func (r *modeClient) start() { r.s.clients.Dial(r.address, time.Minute, r) }

func (r *modeClient) Opened(conn ioloop.Conn, err error) {
	r.conn, r.fault = conn, err
	if err == nil {
		r.begin()
	}
}

// begin begins the next step.
func (r *modeClient) begin() {
	if r.step == len(r.plan.steps) {
		r.done = true
		return
	}
	r.begun = true
	now := &r.plan.steps[r.step]
	if now.help != nil {
		r.helper.run(now.help, func() {
			r.helped = true
			r.nextStep()
		})
		return
	}
	for i := range now.background {
		r.s.clients.After(r.s.between(0, 3*time.Millisecond), func() { r.helper.run(&now.background[i], func() {}) })
	}
	r.request = now.request
	r.send()
}

// nextStep continues with the next step if the current one is over.
func (r *modeClient) nextStep() {
	if r.fault != nil || !r.begun || !r.stepOver() {
		return
	}
	r.step++
	r.begun, r.helped = false, false
	r.s.clients.After(r.s.between(0, 2*time.Millisecond), r.begin)
}

// send sends the next piece of the pipeline and schedules the rest.
func (r *modeClient) send() {
	if r.fault != nil || len(r.request) == 0 {
		return
	}
	rng := r.s.w.Rand()
	n := min(len(r.request), 1+rng.IntN(1<<(3+rng.IntN(12))))
	r.conn.Write(r.request[:n])
	if r.request = r.request[n:]; len(r.request) > 0 {
		r.s.clients.After(r.s.between(0, time.Millisecond), r.send)
	} else {
		r.nextStep() // maybe no reply is expected
	}
}

func (r *modeClient) Data(b []byte) (used int) {
	for used < len(b) && r.fault == nil {
		n, err := element(b[used:])
		if err != nil {
			r.fault = err
			break
		}
		if n == 0 {
			return used
		}
		r.take(b[used : used+n])
		used += n
	}
	return len(b)
}

// take compares received data with what is expected, and continues when the step is over.
func (r *modeClient) take(got []byte) {
	stream, reply := streamOf(got)
	if stream != "" && (!reply || r.replies < len(r.plan.replies) && r.plan.replies[r.replies].changesSubscription) {
		r.takePush(stream, got)
	}
	if reply && r.fault == nil {
		r.takeReply(got)
	}
	r.nextStep()
}

// takeReply compares a reply with the next expected one.
func (r *modeClient) takeReply(got []byte) {
	if r.replies >= r.asked() {
		r.fault = fmt.Errorf("a reply without a request: %.100q", got)
		return
	}
	want := &r.plan.replies[r.replies]
	if !want.matches(got) {
		r.fault = fmt.Errorf("reply %d, to %.200q, is %.200q, want %.200q", r.replies+1, want.args, got, want.want)
	}
	r.replies++
}

// asked returns the number of replies to everything that the client has begun to send.
func (r *modeClient) asked() int {
	switch {
	case r.begun:
		return r.plan.steps[r.step].replies
	case r.step > 0:
		return r.plan.steps[r.step-1].replies
	}
	return 0
}

// takePush compares a push with the next expected one of its stream.
func (r *modeClient) takePush(stream string, got []byte) {
	list := r.plan.pushes[stream]
	at := r.pushes[stream]
	if stream == allKeys { // the proxy may send this more often than a single Redis, so only its time is recorded
		r.flushed = r.replies
		for at < len(list) && list[at].step <= r.step {
			at++
		}
		r.pushes[stream] = at
		return
	}
	// Skip optional messages that have not arrived. Invalidations of one key are all equal, so they are only counted.
	for !strings.HasPrefix(stream, allKeys) && at < len(list) && list[at].optional && !bytes.Equal(got[1:], list[at].want[1:]) {
		at++
	}
	switch {
	case at == len(list) || list[at].step > r.step:
		r.fault = fmt.Errorf("unexpected %.100q after %d replies", got, r.replies)
	case !bytes.Equal(got[1:], list[at].want[1:]): // a message may arrive on either side of a HELLO
		r.fault = fmt.Errorf("on %q: got %.200q, want %.200q, caused by %q", stream, got, list[at].want, list[at].args)
	case list[at].after > r.replies:
		r.fault = fmt.Errorf("%.200q arrived after %d replies, but is about number %d", got, r.replies, list[at].after)
	}
	r.pushes[stream] = at + 1
}

// stepOver reports whether all replies and pushes of the steps up to the current one have arrived.
func (r *modeClient) stepOver() bool {
	now := &r.plan.steps[r.step]
	return len(r.request) == 0 && (now.help == nil || r.helped) && r.replies >= now.replies && r.missing() == nil
}

// missing returns a push that should have arrived by the end of this step, or nil.
func (r *modeClient) missing() *expected {
	for stream, list := range r.plan.pushes {
		received := r.pushes[stream]
		if strings.HasPrefix(stream, allKeys) && stream != allKeys { // of a single key: only the number counts
			for i := 0; i < len(list) && list[i].step <= r.step; i++ {
				if r.excused(&list[i]) {
					continue
				}
				if received--; received < 0 {
					return &list[i]
				}
			}
			continue
		}
		for i := received; i < len(list) && list[i].step <= r.step; i++ {
			if !list[i].optional {
				return &list[i]
			}
		}
	}
	return nil
}

// excused reports whether the invalidation of a key may be missing. This is the case if it is
// optional, or if the client was told to forget all keys after it had read this one.
func (r *modeClient) excused(e *expected) bool { return e.optional || e.after <= r.flushed }

func (r *modeClient) Drained()    {}
func (r *modeClient) HalfClosed() { r.conn.Abort() }

func (r *modeClient) Closed(err error) {
	if r.fault == nil && !r.done {
		r.fault = fmt.Errorf("the connection ends after %d replies: %w", r.replies, err)
	}
}

// awaited returns an error that says what a stuck client waits for.
func (r *modeClient) awaited() error {
	if r.replies < r.asked() {
		return fmt.Errorf("reply %d, to %.200q, is missing: want %.200q", r.replies+1, r.plan.replies[r.replies].args, r.plan.replies[r.replies].want)
	}
	if e := r.missing(); e != nil {
		return fmt.Errorf("%.200q, caused by %.200q, is missing", e.want, e.args)
	}
	return fmt.Errorf("step %d of %d does not end", r.step, len(r.plan.steps))
}

// allKeys is the stream of invalidations of all keys, and the prefix of the streams of single keys.
const allKeys = "key "

// streamOf returns the stream that received data belongs to, or "" for an ordinary reply. The confirmation of a subscription
// is a reply that also belongs to a stream.
func streamOf(b []byte) (stream string, reply bool) {
	if b[0] != '>' && b[0] != '*' {
		return "", true
	}
	words := elements(b)
	if len(words) == 0 || len(words) == 1 && words[0] != "invalidate" {
		return "", true
	}
	switch word := words[0]; word {
	case "message":
		return "channel " + words[1], false
	case "pmessage":
		return "pattern " + words[1], false
	case "smessage":
		return "shard " + words[1], false
	case "invalidate": // of some keys, or of all
		return allKeys + strings.Join(words[1:], " "), false
	case "subscribe", "unsubscribe":
		return "channel " + words[1], true
	case "psubscribe", "punsubscribe":
		return "pattern " + words[1], true
	case "ssubscribe", "sunsubscribe":
		return "shard " + words[1], true
	}
	return "", true
}

// elements returns all strings in an array, including those in arrays within it.
func elements(b []byte) (words []string) {
	lines := strings.Split(string(b), "\r\n")
	for i := 0; i+1 < len(lines); i++ {
		if strings.HasPrefix(lines[i], "$") && lines[i] != "$-1" {
			words = append(words, lines[i+1])
			i++
		}
	}
	return words
}

// helper is a second client that changes keys, pushes elements and publishes messages for the client under
// test. It executes its commands one after the other, on its own connections.
type helper struct {
	s     *scene
	conns map[string]*helperConn
	fault error
}

// helperConn is a helper's connection to one database of one address. It implements ioloop.Handler.
type helperConn struct {
	h       *helper
	conn    ioloop.Conn // nil: not open yet
	out     []byte
	waiting []func() // callbacks for the replies to come
}

// run executes a command and then calls done.
func (h *helper) run(e *helperCommand, done func()) {
	key := fmt.Sprintf("%s/%d", e.to, e.db)
	c := h.conns[key]
	if c == nil {
		c = &helperConn{h: h}
		h.conns[key] = c
		h.s.clients.Dial(e.to, time.Minute, c)
		c.send([]string{"SELECT", strconv.Itoa(e.db)}, func() {})
	}
	c.send(e.args, done)
}

func (c *helperConn) send(args []string, then func()) {
	c.out = resp.AppendCommand(c.out, args...)
	c.waiting = append(c.waiting, then)
	c.flush()
}

func (c *helperConn) flush() {
	if c.conn != nil {
		c.conn.Write(c.out)
		c.out = nil
	}
}

func (c *helperConn) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.h.fault = err
		return
	}
	c.conn = conn
	c.flush()
}

func (c *helperConn) Data(b []byte) (used int) {
	for used < len(b) {
		n, err := element(b[used:])
		if n == 0 || err != nil {
			return used
		}
		if b[used] == '-' {
			c.h.fault = fmt.Errorf("a helper gets %q", b[used:used+n])
		}
		used += n
		then := c.waiting[0]
		c.waiting = c.waiting[1:]
		then()
	}
	return used
}

func (c *helperConn) Drained()     {}
func (c *helperConn) HalfClosed()  { c.conn.Abort() }
func (c *helperConn) Closed(error) {}

// mutant is a mistake of the proxy. The zero value has none.
type mutant struct {
	tap   tap
	front func(ioloop.Loop, ioloop.Handler) ioloop.Handler
	plan  func(*plan) // changes the order in which commands are executed
}

// runModeClients runs clients that switch modes.
func runModeClients(seed uint64, trace io.Writer, m mutant) error {
	s := newScene(seed, trace, options{servers: 3, loops: 1 + int(seed%2), dedicated: 4, tap: m.tap, front: m.front})
	rng := s.w.Rand()
	for _, host := range s.servers {
		s.w.Slow(proxyHost, host.Loop.Host(), 1+float64(rng.IntN(4)))
		s.w.Slow(host.Loop.Host(), proxyHost, 1+float64(rng.IntN(4)))
	}
	all := startModeClients(s, seed, 1+rng.IntN(4), m)
	for i, r := range all {
		s.w.RunUntil(func() bool { return r.fault != nil || r.helper.fault != nil || r.done }, 5*time.Minute)
		switch {
		case r.fault != nil:
			return fmt.Errorf("client %d: %w", i, r.fault)
		case r.helper.fault != nil:
			return fmt.Errorf("client %d: %w", i, r.helper.fault)
		case !r.done:
			return fmt.Errorf("client %d is stuck: %w", i, r.awaited())
		}
	}
	s.run(time.Second) // to catch surplus replies
	for i, r := range all {
		if r.fault != nil {
			return fmt.Errorf("client %d: %w", i, r.fault)
		}
		r.conn.CloseAfterFlush()
		for _, c := range r.helper.conns {
			c.conn.CloseAfterFlush()
		}
	}
	s.run(time.Second)
	return s.idle()
}

// startModeClients connects n clients, each with its own plan and helper.
func startModeClients(s *scene, seed uint64, n int, m mutant) (all []*modeClient) {
	for i := range n {
		r := &modeClient{
			s: s, address: proxyAddress(i % len(s.loops)), pushes: map[string]int{}, flushed: -1,
			helper: &helper{s: s, conns: map[string]*helperConn{}},
			plan:   newPlan(s, fmt.Sprintf("%d.%d", seed, i), n == 1),
		}
		if m.plan != nil {
			m.plan(r.plan)
		}
		all = append(all, r)
		r.start()
	}
	return all
}

// idle returns an error if a proxy without clients still holds anything for them.
func (s *scene) idle() error {
	for i, core := range s.cores {
		stats := core.Stats()
		for j, server := range stats.Servers {
			if server.Dedicated > 0 {
				return fmt.Errorf("loop %d has %d dedicated connections to server %d without clients", i, server.Dedicated, j)
			}
			if server.InFlight > 0 || server.Queued > 0 {
				return fmt.Errorf("loop %d awaits %d replies of server %d, and %d bytes wait for it", i, server.InFlight, j, server.Queued)
			}
		}
		if stats.Connected > 0 {
			return fmt.Errorf("loop %d has %d clients after the last has disconnected", i, stats.Connected)
		}
	}
	if held := s.memory.Held(); held > 16<<10 {
		return fmt.Errorf("%d bytes are held without clients", held)
	}
	return nil
}

func TestClientsThatSwitchModesGetTheRepliesOfOneRedis(t *testing.T) {
	explore(t, costlySeeds(1000, 20_000), func(seed uint64, trace io.Writer) error { return runModeClients(seed, trace, mutant{}) })
}
