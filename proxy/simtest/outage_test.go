package simtest

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/proxy"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// troubleTime is how long servers and the network fail in the simulations of outages.
const troubleTime = 2 * time.Second

// newOutageScene returns a scene with faults of all kinds. wait is the pool's timeouts.wait, or 0 for on_node_down: fail.
func newOutageScene(seed uint64, trace io.Writer, wait time.Duration, m mutant) *scene {
	configure := func(_ *scene, cfg *proxy.Config, pool router.Pool) {
		cfg.Snapshot = snapshotOf(pool)
		cfg.Waits = wait > 0
		for _, opt := range cfg.Backends {
			opt.Wait = wait
		}
	}
	s := newScene(seed, trace, options{servers: 2, loops: 1 + int(seed%2), dedicated: blockingClients, configure: configure, tap: m.tap})
	s.injectFaults(troubleTime, 6)
	for range 2 {
		host := s.servers[s.w.Rand().IntN(len(s.servers))]
		s.chaos.After(s.between(0, troubleTime), func() { host.Load(s.between(time.Millisecond, 3*requestTimeout)) })
	}
	for i, core := range s.cores { // as in a reload
		s.loops[i].After(s.between(0, troubleTime), func() {
			change := &proxy.Change{Change: servers.Change{Held: []int32{0, 1}, Drained: []int32{0, 1}}}
			core.Prepare(change, func() { s.loops[i].After(s.between(0, requestTimeout), func() { core.Commit(change) }) })
		})
	}
	return s
}

// workerRun is a run with clients that pop jobs while servers fail.
type workerRun struct {
	*scene
	popped       map[string]int // how often each job was popped
	acknowledged []string       // jobs
	lostPops     int            // the connection ended during the command
	over         bool
	fault        error
}

// runWorkers checks that blocked clients get no error and no early nil, and that a job is only lost together with a connection.
func runWorkers(seed uint64, trace io.Writer, m mutant) error {
	wait := time.Duration(seed/2%2) * time.Minute
	r := &workerRun{scene: newOutageScene(seed, trace, wait, m), popped: map[string]int{}}
	var all []*client
	for i := range 2 * blockingLists {
		all = append(all, r.startWorker(i))
	}
	r.startProducer()
	r.run(troubleTime + 5*time.Second)
	r.over = true
	if !r.w.RunUntil(allEnded(all), time.Minute) {
		return fmt.Errorf("after a minute workers still wait")
	}
	missing := 0
	for _, job := range r.acknowledged {
		if r.popped[job] == 0 {
			missing++
		}
	}
	if r.fault == nil && !popCutByOutage.when(missing <= r.lostPops) {
		return fmt.Errorf("%d jobs are missing, but only %d pops have lost their connection", missing, r.lostPops)
	}
	return r.fault
}

var popCutByOutage = exempt("a pop has lost its connection for each missing job",
	"docs/durable.md", "the client's connection is closed, because the pop may have taken a job.")

func (r *workerRun) startWorker(number int) *client {
	timeout := []time.Duration{100 * time.Millisecond, 2 * time.Second}[number/blockingLists]
	var sent time.Duration
	c := &client{s: r.scene, address: proxyAddress(number % len(r.loops))}
	c.think = func() time.Duration { return r.between(0, 5*time.Millisecond) }
	c.next = func() []string {
		if r.over {
			return nil
		}
		sent = r.w.Now()
		return []string{"BLPOP", "list" + strconv.Itoa(number%blockingLists), fmt.Sprint(timeout.Seconds())}
	}
	c.done = func(args []string, reply []byte) {
		switch took := r.w.Now() - sent; {
		case reply == nil:
			r.lostPops++
		case bytes.HasPrefix(reply, []byte("*2\r\n")):
			job := elements(reply)[1]
			r.popped[job]++
			if r.popped[job] > 1 {
				r.fault = fmt.Errorf("%s is popped twice", job)
			}
		case !resp.IsNull(reply), took < timeout-time.Millisecond, took > timeout+2*time.Second:
			r.fault = fmt.Errorf("reply to %q after %v: %q", args, took, reply)
		}
	}
	if r.w.Rand().IntN(2) == 0 {
		c.greeting = []string{"HELLO", "3"}
	}
	c.start()
	return c
}

func (r *workerRun) startProducer() {
	jobs := 0
	c := &client{s: r.scene, address: proxyAddress(0)}
	c.think = func() time.Duration { return r.between(0, 40*time.Millisecond) }
	c.next = func() []string {
		if r.w.Now() > troubleTime {
			return nil
		}
		jobs++
		return []string{"RPUSH", "list" + strconv.Itoa(r.w.Rand().IntN(blockingLists)), "job" + strconv.Itoa(jobs)}
	}
	c.done = func(args []string, reply []byte) {
		if bytes.HasPrefix(reply, []byte(":")) {
			r.acknowledged = append(r.acknowledged, args[2])
		}
	}
	c.start()
}

func TestBlockedClientsGetNoErrorsInOutages(t *testing.T) {
	explore(t, costlySeeds(200, 2000), func(seed uint64, trace io.Writer) error { return runWorkers(seed, trace, mutant{}) })
}

// counting is a client that sends pipelines of INCR, GET and MGET on keys of its own, so it knows each reply. It implements
// ioloop.Handler.
type counting struct {
	s       *scene
	name    string
	conn    ioloop.Conn
	keys    []string
	values  map[string]*bounds
	pending [][]string
	hungUp  bool // the proxy has closed the connection in an orderly way
	ended   bool
	replies int
	fault   error
}

// bounds are the values that a counter can have. They differ after a connection was lost.
type bounds struct{ low, high int64 }

func (c *counting) dial() {
	if !c.hungUp { // commands of the former connection may still be executed
		c.name += "'"
		c.keys = nil
		c.values = map[string]*bounds{}
		for i := range 4 {
			key := c.name + strconv.Itoa(i)
			c.keys = append(c.keys, key)
			c.values[key] = &bounds{}
		}
	}
	c.hungUp = false
	c.s.clients.Dial(proxyAddress(c.s.w.Rand().IntN(len(c.s.loops))), time.Minute, c)
}

func (c *counting) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.dial()
		return
	}
	c.conn = conn
	c.send()
}

func (c *counting) send() {
	if c.s.w.Now() > troubleTime+time.Second {
		c.ended = true
		c.conn.CloseAfterFlush()
		return
	}
	random := c.s.w.Rand()
	key := func() string { return c.keys[random.IntN(len(c.keys))] }
	for range 1 + random.IntN(6) {
		args := [][]string{{"INCR", key()}, {"GET", key()}, {"GET", key()}, {"MGET", key(), key()}, {"ECHO", key()}}[random.IntN(5)]
		c.pending = append(c.pending, args)
		c.conn.Write(resp.AppendCommand(nil, args...))
	}
}

func (c *counting) Data(b []byte) (used int) {
	for len(c.pending) > 0 {
		n, _ := element(b[used:])
		if n == 0 {
			return used
		}
		args, reply := c.pending[0], b[used:used+n]
		if !c.allows(args, reply) && c.fault == nil {
			c.fault = fmt.Errorf("reply to %q: %q", args, reply)
		}
		c.pending = c.pending[1:]
		c.replies++
		used += n
	}
	conn := c.conn
	c.s.clients.After(c.s.between(0, 20*time.Millisecond), func() {
		if c.conn == conn {
			c.send()
		}
	})
	return len(b)
}

// allows reports whether a reply is possible, and learns from it.
func (c *counting) allows(args []string, reply []byte) bool {
	is := func(key string, value int64) bool {
		b := c.values[key]
		ok := b.low <= value && value <= b.high
		*b = bounds{value, value}
		return ok
	}
	switch args[0] {
	case "ECHO":
		text, _ := resp.Bulk(reply)
		return string(text) == args[1]
	case "INCR":
		value, ok := resp.Integer(reply)
		c.values[args[1]].low++
		c.values[args[1]].high++
		return ok && is(args[1], value)
	case "MGET":
		_, reply, _ = resp.ArrayHeader(reply)
	}
	for _, key := range args[1:] {
		one, rest, err := resp.Element(reply)
		if err != nil || resp.IsError(one) {
			return false
		}
		text, _ := resp.Bulk(one)
		value, _ := resp.ParseInteger(text)
		if !is(key, value) {
			return false
		}
		reply = rest
	}
	return true
}

func (c *counting) Drained() {}

func (c *counting) HalfClosed() {
	c.hungUp = true
	c.conn.Abort()
}

func (c *counting) Closed(error) {
	for _, args := range c.pending {
		if args[0] == "INCR" {
			c.values[args[1]].high++
		}
	}
	c.pending = nil
	c.conn = nil
	if !c.ended {
		c.dial()
	}
}

// runCounting checks that clients of a pool get no error, that their commands are executed in order and at most once, and that none is
// executed after the proxy has closed their connection and they have seen the key again.
func runCounting(seed uint64, trace io.Writer, wait time.Duration, m mutant) error {
	s := newOutageScene(seed, trace, wait, m)
	var all []*counting
	for i := range 4 {
		c := &counting{s: s, name: "client" + strconv.Itoa(i)}
		c.dial()
		all = append(all, c)
	}
	for _, c := range all {
		if !s.w.RunUntil(func() bool { return c.ended }, time.Minute) {
			return fmt.Errorf("after a minute %s still waits for %q", c.name, c.pending)
		}
		if c.fault != nil {
			return c.fault
		}
		if c.replies == 0 {
			return fmt.Errorf("%s has got no reply", c.name)
		}
	}
	s.w.RunUntil(func() bool { return s.idle() == nil }, time.Minute)
	return s.idle()
}

func TestPipelinesInAPoolThatWaitsGetNoErrorsAndKeepTheirOrder(t *testing.T) {
	explore(t, costlySeeds(300, 2000), func(seed uint64, trace io.Writer) error {
		wait := []time.Duration{time.Minute, time.Minute, requestTimeout}[seed%3]
		return runCounting(seed, trace, wait, mutant{})
	})
}

func TestMistakesInOutagesAreCaught(t *testing.T) {
	impatient := mutant{tap: rewrite(func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("$1\r\n2\r\n"), []byte("$1\r\n1\r\n")) })}
	for name, run := range map[string]func(uint64, io.Writer) error{
		"returns errors":         func(seed uint64, _ io.Writer) error { return runCounting(seed, nil, 0, mutant{}) },
		"shortens the timeout":   func(seed uint64, _ io.Writer) error { return runWorkers(seed, nil, impatient) },
		"loses the jobs it gets": func(seed uint64, _ io.Writer) error { return runWorkers(seed, nil, replacePushes(pushElsewhere)) },
	} {
		if _, err := firstFailure(10, run); err == nil {
			t.Errorf("a proxy that %s is not caught", name)
		}
	}
}

func pushElsewhere(_, job string) []string { return []string{"RPUSH", "elsewhere", job} }
