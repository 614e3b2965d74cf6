package lock

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/consensus/voting"
)

// proxy is one event loop of a proxy on its own machine: an Engine on a real voting.Set, whose Link is a
// simulated network.
type proxy struct {
	*machine
	n      *network
	wires  []*wire
	set    *voting.Set
	engine *Engine
	// promised is the Promise of the commands, or nil.
	promised *voting.Promise
}

// network connects proxies to servers.
type network struct {
	*world
	random   *rand.Rand
	servers  []*model
	settings Settings
	// persistence and maxTTL are settings of the Sets. A mutant has a wrong maxTTL.
	persistence voting.Persistence
	maxTTL      time.Duration
	fences      Fences
	// delay returns how long the next message takes.
	delay func() time.Duration
	// unordered is set if messages may overtake each other, as on several connections.
	unordered bool
	// hangs decides whether the connection hangs after a message: later ones in the same direction are lost, until
	// the connection is closed.
	hangs func() bool
	// holdsBack, if set, returns a further delay for a request. It needs unordered.
	holdsBack func(args []string) time.Duration
	// service is how long a server needs for each request. It executes them one by one.
	service time.Duration
	// window is the initial size of the proxies' windows. If it is zero, the default applies.
	window int
	// impatient is set if proxies do not wait for a majority.
	impatient bool
	// iteration is how long calls wait for the end of a proxy's iteration. Those in this time can form batches.
	iteration time.Duration
}

// wire is a proxy's link to one server. It has one connection at a time.
type wire struct {
	p      *proxy
	server *model
	*connection
	expect   string // run id of the process that may get requests; "" allows any
	sawClock bool   // the proxy has seen the server's clock
	cut      bool   // there is a partition: no connection can be made
	down     string // why requests fail, or "" if there is a connection
}

type connection struct {
	// runs and runID identify the server's process.
	runs   int
	runID  string
	killed bool
	// arrives is when the latest message of each direction arrives. Later messages cannot overtake it. hung is set for
	// a direction whose later messages are lost.
	arrives [2]time.Duration
	hung    [2]bool
	open    []*exchange
	watched bool // a check for timeouts is scheduled
}

// exchange is a request that waits for its reply.
type exchange struct {
	to   voting.Receiver // nil once answered
	late time.Duration   // monotonic time of the timeout
}

const connecting = "is unreachable"

// start starts a proxy on a machine.
func (n *network) start(m *machine) *proxy {
	p := &proxy{machine: m, n: n}
	hash := fmt.Sprint(n.settings)
	hash = strconv.Itoa(len(hash))
	settings := voting.Settings{
		Name: "safe", Persistence: n.persistence, Nodes: "nodes", Hash: hash, MaxTTL: n.maxTTL, Drift: 0.01,
		Timeout: n.settings.NodeTimeout, Clock: p, Link: p, AtEnd: p.atEnd, Log: slog.New(slog.DiscardHandler),
		Random: func() string { return fmt.Sprintf("%016x", n.random.Uint64()) },
	}
	for i, s := range n.servers {
		settings.Servers = append(settings.Servers, fmt.Sprintf("s%d", i))
		p.wires = append(p.wires, &wire{p: p, server: s, down: connecting})
	}
	p.set = voting.New(settings)
	p.engine = New(n.settings, p.set, p, rand.New(rand.NewPCG(n.random.Uint64(), n.random.Uint64())), n.fences)
	if n.window > 0 {
		p.engine.gate.capacity.window = voting.NewWindow(n.window)
	}
	if n.impatient {
		p.engine.gate.capacity.majorityWait = 0
	}
	p.set.Start()
	for _, w := range p.wires {
		w.connect()
	}
	return p
}

func (p *proxy) atEnd(f func()) { p.After(p.n.iteration, f) }

// crash stops a proxy. Messages that it has sent still arrive.
func (p *proxy) crash() {
	p.crashed = true
	for _, w := range p.wires {
		if c := w.connection; c != nil {
			p.n.after(p.n.delay(), func() { c.killed = c.killed || p.n.random.IntN(2) == 0 })
		}
	}
}

// Expect implements voting.Link.
func (p *proxy) Expect(server int, runID string) { p.wires[server].expect = runID }

// Down implements voting.Link.
func (p *proxy) Down(server int) string { return p.wires[server].down }

// Send implements voting.Link.
func (p *proxy) Send(server int, request []byte, to voting.Receiver) {
	w := p.wires[server]
	if w.down != "" {
		to.Failed(false, w.down)
		return
	}
	if w.expect != "" && w.expect != w.runID {
		to.Failed(false, "was restarted or replaced")
		return
	}
	w.send(words(request), to)
}

// words parses the arguments of a request.
func words(request []byte) []string {
	rest := string(request)
	header, rest, _ := strings.Cut(rest, "\r\n")
	n, _ := strconv.Atoi(header[1:])
	all := make([]string, 0, n)
	for range n {
		end := strings.IndexByte(rest, '\r')
		size, _ := strconv.Atoi(rest[1:end])
		all = append(all, rest[end+2:end+2+size])
		rest = rest[end+size+4:]
	}
	return all
}

// direction is the direction of a message.
type direction int

const (
	toServer direction = iota
	toProxy
)

// carry runs f when a message arrives, unless this direction of the connection hangs.
func (w *wire) carry(c *connection, direction direction, f func()) {
	n := w.p.n
	if c.hung[direction] {
		return
	}
	at := n.now + n.delay()
	if !n.unordered {
		at = max(at, c.arrives[direction])
		c.arrives[direction] = at
	}
	n.after(at-n.now, f)
	if n.hangs != nil && n.hangs() {
		c.hung[direction] = true
		n.after(time.Duration(n.random.Int64N(int64(2*time.Second))), func() { w.p.do(func() { w.lose(c) }) })
	}
}

// send carries a request to the server, lets the server execute it, and carries the reply back. Each of the two
// messages may be lost.
func (w *wire) send(args []string, to voting.Receiver) {
	c := w.connection
	x := &exchange{to: to, late: w.p.Now().Monotonic + w.p.n.settings.NodeTimeout}
	c.open = append(c.open, x)
	w.watch(c)
	receive := func(reply []byte) {
		if w.connection == c && x.to != nil {
			w.sawClock = w.sawClock || isVote(args)
			x.to = nil
			to.Replied(reply)
		}
	}
	execute := func() {
		if c.killed || c.runs != w.server.runs || w.cut && w.p.n.random.IntN(2) == 0 {
			return
		}
		reply := []byte(w.server.execute(args))
		if !w.cut {
			w.carry(c, toProxy, func() { w.p.do(func() { receive(reply) }) })
		}
	}
	late := w.server.slowness
	if w.p.n.holdsBack != nil {
		late += w.p.n.holdsBack(args)
	}
	arrive := func() { w.server.process(w.p.n.service, execute) }
	if late == 0 {
		w.carry(c, toServer, arrive)
		return
	}
	w.carry(c, toServer, func() { w.p.n.after(late, arrive) })
}

// isVote reports whether the answer to a request contains the server's time.
func isVote(args []string) bool {
	if args[0] == "EVALSHA" {
		return findScript(args[1], "").Kind == voting.Vote
	}
	return args[0] == "EVAL" && strings.Contains(args[1], "'TIME'")
}

// watch ends exchanges at their timeout.
func (w *wire) watch(c *connection) {
	for len(c.open) > 0 && c.open[0].to == nil {
		c.open = c.open[1:]
	}
	if c.watched || len(c.open) == 0 {
		return
	}
	c.watched = true
	w.p.After(c.open[0].late-w.p.Now().Monotonic+time.Microsecond, func() {
		c.watched = false
		now := w.p.Now().Monotonic
		for len(c.open) > 0 && (c.open[0].to == nil || c.open[0].late <= now) {
			x := c.open[0]
			c.open = c.open[1:]
			x.fail("did not answer within " + w.p.n.settings.NodeTimeout.String())
		}
		w.watch(c)
	})
}

func (x *exchange) fail(reason string) {
	if to := x.to; to != nil {
		x.to = nil
		to.Failed(true, reason)
	}
}

// lose closes a connection, unless it is already closed, and makes a new one.
func (w *wire) lose(c *connection) {
	if c == nil || w.connection != c {
		return
	}
	w.connection, w.down = nil, connecting
	for _, x := range c.open {
		x.fail("closed the connection")
	}
	w.p.n.after(time.Duration(w.p.n.random.Int64N(int64(100*time.Millisecond))), func() { w.p.do(func() { w.next(c) }) })
}

// connect makes the first connection.
func (w *wire) connect() { w.next(nil) }

// next makes a connection. First it kills the old one on the server.
func (w *wire) next(old *connection) {
	n := w.p.n
	if w.cut || w.server.isStopped {
		n.after(100*time.Millisecond, func() { w.p.do(func() { w.next(old) }) })
		return
	}
	connected := func(runs int) {
		if runs != w.server.runs || w.server.isStopped { // the server was restarted in the meantime
			w.next(old)
			return
		}
		w.connection, w.down = &connection{runs: runs, runID: w.server.runID}, ""
		if w.expect != "" && w.expect != w.server.runID {
			w.p.set.Changed(w.server.index)
			return
		}
		w.p.set.Connected(w.server.index)
	}
	accept := func() {
		if old != nil {
			old.killed = true
		}
		runs := w.server.runs
		n.after(n.delay(), func() { w.p.do(func() { connected(runs) }) })
	}
	n.after(n.delay(), func() { w.server.do(accept) })
}

// restart replaces the server's process.
func (n *network) restart(s *model, keys map[string]entry, proxies []*proxy) {
	s.start(keys)
	s.resume()
	for _, p := range proxies {
		w := p.wires[s.index]
		c := w.connection
		n.after(n.delay(), func() { p.do(func() { w.lose(c) }) })
	}
}
