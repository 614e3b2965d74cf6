package topology

import (
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/resp"
	"ringmain/router"
)

// A walk is a random sequence of events with model servers, two model event loops, and a real
// Controller, which is killed from time to time. Each message waits in its connection until the
// walk delivers it. Servers pause, crash, and restart empty or with an old dump; connections break,
// and their commands arrive later; keys and markers are evicted; clients flush. The walk ends with
// the first stale read.
type walk struct {
	rng     *rand.Rand
	kind    walkRates
	mutant  string
	now     int // time, in steps
	nextID  int
	servers []*walkServer
	base    *router.Snapshot
	proxy   *walkProxy
	epochs  int                  // how many processes were started
	writes  map[string][]*walkOp // by key
	open    []*walkOp            // commands without a reply
	lie     string               // describes the stale read, "" if there was none
	trace   func(string, ...any)
	reads   int
	hits    int
	returns int

	// lists is nil unless the list of servers changes, see relist_walk_test.go. list is the present list.
	lists *rand.Rand
	list  []Listed
	// moves is nil unless servers get new addresses, see moved_walk_test.go. former has the processes at earlier addresses.
	moves  *rand.Rand
	former map[string]Process
	// maxOut is how many servers may be out at the same time.
	maxOut int
}

const (
	walkServers = 3
	walkLoops   = 2
	walkRefuge  = 15
)

var walkKeys = []string{"a", "b", "c", "d"}

// walkData is the data of a server: the values of keys in its home and refuge database, and Ringmain's own keys.
type walkData struct {
	home, refuge   map[string]int
	marker, notice string
	parts          map[string]walkPart // of records, by key
}

func (d walkData) clone() walkData {
	return walkData{maps.Clone(d.home), maps.Clone(d.refuge), d.marker, d.notice, maps.Clone(d.parts)}
}

func noData() walkData {
	return walkData{home: map[string]int{}, refuge: map[string]int{}, parts: map[string]walkPart{}}
}

type walkServer struct {
	name, address string
	fork          string // see Process
	alive, paused bool
	runID         string
	data, dump    walkData
	conns         []*walkConn
}

// walkConn is a connection to a server.
type walkConn struct {
	id      int
	server  int
	refuge  bool
	name    string // of the process that made it
	runID   string // from the handshake, "" before that
	queue   []walkMessage
	replies []func()
	closed  bool // the proxy has closed it
	dead    bool // the server has ended it
	control bool
	stalled bool // the network delays its messages
}

// walkMessage is a command on its way to a server.
type walkMessage struct {
	what string                // for the trace
	op   *walkOp               // the client's command, if it is one
	do   func(*walkServer) any // executes the command, and returns the reply
	then func(any)             // gets the reply
}

// walkOp is a client's command.
type walkOp struct {
	key        string // "": a flush
	write      bool
	value      int
	start, end int // end is the time of the acknowledgement, 0 if there is none
	over       int // when it stopped being able to take effect, 0 if it still can
	conn       *walkConn
	done       bool // the client has an answer
}

func (w *walk) id() int { w.nextID++; return w.nextID }

func newWalk(seed uint64, mutant string) *walk {
	w := &walk{rng: rand.New(rand.NewPCG(seed, 1)), kind: walkKinds[seed%uint64(len(walkKinds))], mutant: mutant, writes: map[string][]*walkOp{}, trace: func(string, ...any) {}, maxOut: 1}
	p := router.Pool{Name: "main", Distribution: router.Distributions()[w.rng.IntN(4)], Slots: walkServers, KeepOrder: true}
	for i := range walkServers {
		w.list = append(w.list, Listed{Name: string(rune('x' + i)), Weight: 1})
		w.servers = append(w.servers, &walkServer{name: string(rune('x' + i)), alive: true, runID: "r" + strconv.Itoa(w.id()), data: noData(), dump: noData()})
		p.Servers = append(p.Servers, router.Server{Name: string(rune('x' + i)), Weight: 1})
	}
	var err error
	if w.base, err = router.New(1, []router.Pool{p}, nil); err != nil {
		panic(err)
	}
	return w
}

func (w *walk) run(steps int) {
	w.start(nil)
	for w.now = 1; w.now <= steps && w.lie == ""; w.now++ {
		w.step()
	}
	w.proxy.stop()
}

// walkRates are the numbers of events other than messages in 4,000 steps.
type walkRates struct{ breaks, suspects, returns, pauses, resumes, dumps, crashes, restarts, evicts, flushes, kills, operates int }

// walkKinds are walks with different mixtures of events.
var walkKinds = []walkRates{
	{10, 12, 22, 6, 10, 5, 5, 15, 4, 4, 3, 1},  // of everything
	{20, 20, 40, 4, 12, 0, 0, 0, 0, 0, 0, 1},   // lost connections, with servers that stay up
	{10, 12, 22, 4, 10, 10, 4, 20, 1, 0, 6, 0}, // processes that are killed
	{20, 20, 40, 4, 12, 0, 0, 0, 0, 60, 0, 2},  // flushes
	{10, 20, 40, 8, 12, 0, 0, 0, 0, 0, 4, 0},   // killed Ringmain processes, with servers that stay up
	{4, 15, 60, 0, 0, 0, 0, 0, 0, 0, 5, 0},     // the same, but only replies are lost
}

func (w *walk) step() {
	r := w.rng
	s := w.servers[r.IntN(walkServers)]
	k := w.kind
	x := r.IntN(4000)
	is := func(rate int) bool {
		x -= rate
		return x < 0
	}
	switch {
	case is(1300):
		w.deliver()
	case is(800):
		w.answer()
	case is(800):
		w.proxy.resume()
	case is(600):
		w.proxy.loops[r.IntN(walkLoops)].client(walkKeys[r.IntN(len(walkKeys))], r.IntN(2) == 0)
	case is(300):
		w.proxy.loops[r.IntN(walkLoops)].turn()
	case is(k.breaks):
		w.proxy.breakOne()
	case is(k.suspects):
		w.proxy.suspect(r.IntN(walkServers))
	case is(k.returns):
		w.proxy.controller.HealthChanged(r.IntN(walkServers), "")
	case is(k.pauses):
		s.paused = s.alive && !s.paused
		w.trace("%s paused: %v", s.name, s.paused)
	case is(k.resumes):
		s.paused = false
	case is(k.dumps):
		s.dump = s.data.clone()
	case is(k.crashes):
		w.crash(s)
	case is(k.restarts):
		w.restart(s)
	case is(k.evicts):
		w.evict(s)
	case is(k.flushes):
		w.proxy.loops[r.IntN(walkLoops)].flush()
	case is(k.kills):
		w.start(w.end())
	case is(k.operates):
		w.proxy.operate(r.IntN(walkServers))
	case w.moves != nil && is(10):
		w.adoptEmpty()
	}
}

func (w *walk) crash(s *walkServer) {
	s.alive, s.paused = false, false
	for _, c := range s.conns {
		c.dead = true
	}
	s.conns = nil
	w.trace("%s crashes", s.name)
}

func (w *walk) restart(s *walkServer) {
	if s.alive {
		return
	}
	s.fork = ""
	s.alive, s.runID, s.data = true, "r"+strconv.Itoa(w.id()), s.dump.clone()
	if w.rng.IntN(3) == 0 {
		s.data = noData()
	}
	w.trace("%s starts with %v", s.name, s.data)
}

func (w *walk) evict(s *walkServer) {
	key := walkKeys[w.rng.IntN(len(walkKeys))]
	switch w.rng.IntN(3) {
	case 0:
		delete(s.data.home, key)
	case 1:
		delete(s.data.refuge, key)
	default:
		s.data.marker = ""
		w.trace("%s evicts its marker", s.name)
	}
}

// deliver makes a server execute the first message of a connection.
func (w *walk) deliver() {
	var ready []*walkConn
	for _, s := range w.servers {
		for _, c := range s.conns {
			if len(c.queue) > 0 && s.alive && !s.paused && !c.stalled {
				ready = append(ready, c)
			}
		}
	}
	if len(ready) == 0 {
		return
	}
	c := ready[w.rng.IntN(len(ready))]
	if c.closed && w.rng.IntN(8) > 0 {
		return // messages of closed connections arrive late
	}
	m := c.queue[0]
	c.queue = c.queue[1:]
	v := m.do(w.servers[c.server])
	w.trace("%s executes %s on connection %d: %v", w.servers[c.server].name, m.what, c.id, v)
	if !c.closed && m.then != nil {
		c.replies = append(c.replies, func() { m.then(v) })
	}
}

// answer delivers a reply, or the end of a connection.
func (w *walk) answer() {
	var ready []*walkConn
	for _, c := range w.proxy.conns {
		if len(c.replies) > 0 || c.dead {
			ready = append(ready, c)
		}
	}
	if len(ready) == 0 {
		return
	}
	c := ready[w.rng.IntN(len(ready))]
	if len(c.replies) == 0 {
		w.proxy.close(c)
		return
	}
	f := c.replies[0]
	c.replies = c.replies[1:]
	f()
}

// check takes the value that a read has returned, 0 for none. The read is stale if the value was
// overwritten by a write that was acknowledged before the read began.
func (w *walk) check(o *walkOp, value int) {
	if w.reads++; value == 0 {
		return
	}
	w.hits++
	var got *walkOp
	for _, x := range w.writes[o.key] {
		if x.value == value {
			got = x
		}
	}
	for _, x := range w.writes[o.key] {
		if got.over != 0 && x.end != 0 && x.end < o.start && x.start > got.over {
			w.lie = fmt.Sprintf("step %d: %q read %d (over at %d), though %d, begun at %d, was acknowledged at %d", w.now, o.key, value, got.over, x.value, x.start, x.end)
		}
	}
}

// drop ends a connection at its server: none of its commands is executed any more.
func (w *walk) drop(c *walkConn) {
	c.dead, c.queue = true, nil
	for _, s := range w.servers {
		s.conns = slices.DeleteFunc(s.conns, func(x *walkConn) bool { return x == c })
	}
	w.over(c)
}

// over records that commands of a connection can no longer take effect.
func (w *walk) over(c *walkConn) {
	for _, list := range w.writes {
		for _, o := range list {
			if o.conn == c && o.over == 0 {
				o.over = w.now
			}
		}
	}
}

// walkProxy is a Ringmain process. It implements World.
type walkProxy struct {
	w            *walk
	name         string
	controller   *Controller
	loops        [walkLoops]*walkLoop
	conns        []*walkConn
	pendingKills [walkServers][]*walkConn
	control      map[[2]int]*walkConn    // the Controller's connections, by server and database
	resumed      func() (struct{}, bool) // lets the Controller run until it calls yield
	halt         func()                  // ends the Controller: yield returns false
	yield        func(struct{}) bool
	stopped      bool
	ending       bool     // the Controller is about to end, so all methods of World return at once
	holding      bool     // between Hold and Serve
	late         []func() // actions that a mutant postpones until the next Serve
}

// walkStop is the panic that ends a Controller.
type walkStop struct{}

// start starts a Ringmain process, with its event loops and its Controller. previous has the same meaning as in Settings.
func (w *walk) start(previous *Final) {
	w.epochs++
	p := &walkProxy{w: w, name: fmt.Sprint("p", w.epochs), control: map[[2]int]*walkConn{}}
	for i := range p.loops {
		p.loops[i] = &walkLoop{p: p, snapshot: w.placed(w.list), conns: map[walkSlot]*walkConn{}}
		for s := range walkServers {
			p.loops[i].down[s] = true
			p.loops[i].missed[s] = &walkMissed{keys: map[string]bool{}}
		}
	}
	set := Settings{Pool: "main", Servers: w.list, Refuge: walkRefuge, MaxOut: func(n int) int { return min(n-1, w.maxOut) }, Owner: w.owner, Previous: previous, Incarnation: p.name, Interval: 300, Log: slog.New(slog.DiscardHandler),
		StatusChanged: func(i int, s Status) {
			if s.InUse && s.Reason == "is back" {
				w.returns++
			}
		}}
	if w.rng.IntN(5) == 0 {
		set.Flush = true
	}
	if w.moves != nil {
		set.Ask, set.Forced = w.ask, previous != nil && w.moves.IntN(3) == 0
	}
	p.controller = New(set, p)
	p.mutateMarkers()
	p.run()
	w.proxy = p
	w.trace("process %s", p.name)
}

// mutateMarkers changes how the Controller writes and reads markers, if the walk has such a mutant.
func (p *walkProxy) mutateMarkers() {
	switch p.w.mutant {
	case "trust from too few servers":
		p.controller.markersNeeded = func(*marker) int { return 1 }
	case "the returning server's marker first":
		p.controller.acknowledge = func(c *Controller, i int) (acknowledgement, error) {
			if err := c.writeMarker(i, c.epoch); err != nil {
				return unknown, err
			}
			if err := c.markOthers(i, c.epoch); err != nil {
				return refused, err
			}
			return acknowledged, nil
		}
	case "an unknown marker ignored":
		p.controller.acknowledge = func(c *Controller, i int) (acknowledgement, error) {
			got, err := c.markBack(i)
			return min(got, refused), err
		}
	}
}

// run prepares the Controller to run as a coroutine. Each call of resumed lets it continue until it has to wait again.
func (p *walkProxy) run() {
	p.resumed, p.halt = iter.Pull(func(yield func(struct{}) bool) {
		p.yield = yield
		defer func() {
			if r := recover(); r != nil && r != (walkStop{}) {
				panic(r)
			}
		}()
		p.controller.Run()
	})
}

func (p *walkProxy) resume() { p.resumed() }

// stop kills the process. Its commands may still arrive.
func (p *walkProxy) stop() {
	p.stopped = true
	p.halt()
	for _, c := range p.conns {
		c.closed, c.replies = true, nil
	}
	p.w.open = nil
}

// until waits for a condition, for at most the given number of turns. If turns is 0, it waits forever.
func (p *walkProxy) until(turns int, condition func() bool) bool {
	for i := 0; turns == 0 || i < turns; i++ {
		if condition() {
			return true
		}
		if p.ending {
			return false
		}
		if !p.yield(struct{}{}) {
			panic(walkStop{})
		}
	}
	return condition()
}

// suspect reports a server as down if it does not respond, and sometimes even if it does.
func (p *walkProxy) suspect(i int) {
	if s := p.w.servers[i]; !s.alive || s.paused || p.w.rng.IntN(3) == 0 {
		p.controller.HealthChanged(i, "does not answer")
	}
	if p.w.rng.IntN(400) == 0 {
		p.controller.post(func(c *Controller) error { c.endRerouting("at random"); return nil })
	}
}

func (p *walkProxy) operate(i int) {
	p.controller.post(func(c *Controller) error {
		if c.servers[i].drained {
			return c.undrain(i)
		}
		return c.drain(i)
	})
}

// post adds a request without waiting for it.
func (c *Controller) post(do func(*Controller) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, newRequest(do, false))
}

func (p *walkProxy) Now() time.Time { return time.Unix(0, int64(p.w.now)) }

func (p *walkProxy) Wait(until time.Time) bool {
	first := true
	p.until(0, func() bool {
		was := first
		first = false
		return !was
	})
	return !p.ending
}

func (p *walkProxy) dial(server int, refuge bool) *walkConn {
	s := p.w.servers[server]
	if !s.alive {
		return nil
	}
	c := &walkConn{id: p.w.id(), server: server, refuge: refuge, name: p.name}
	s.conns = append(s.conns, c)
	p.conns = append(p.conns, c)
	owed := slices.Clone(p.pendingKills[server])
	c.queue = append(c.queue, walkMessage{what: "handshake", do: func(s *walkServer) any {
		p.kill(server, owed)
		return s.runID
	}, then: func(v any) {
		c.runID = v.(string)
		p.settled(server, owed)
	}})
	return c
}

// kill makes a server end the connections in owed, which have a pending kill.
func (p *walkProxy) kill(server int, owed []*walkConn) {
	for _, c := range owed {
		if p.w.mutant != "no fence" {
			p.w.drop(c)
		}
	}
}

func (p *walkProxy) settled(server int, owed []*walkConn) {
	p.pendingKills[server] = slices.DeleteFunc(p.pendingKills[server], func(c *walkConn) bool { return slices.Contains(owed, c) })
	for _, c := range owed {
		p.w.over(c)
	}
}

func (p *walkProxy) close(c *walkConn) {
	if c.closed {
		return
	}
	c.closed, c.replies = true, nil
	p.conns = slices.DeleteFunc(p.conns, func(x *walkConn) bool { return x == c })
	for _, o := range p.w.open {
		o.done = o.done || o.conn == c
	}
	dedicated := false
	for _, l := range p.loops {
		for slot, x := range l.conns {
			if x == c {
				delete(l.conns, slot)
				dedicated = slot.dedicated
			}
		}
	}
	for k, x := range p.control {
		if x == c {
			delete(p.control, k)
		}
	}
	if dedicated && p.w.mutant == "leases not fenced" {
		p.w.over(c)
		return
	}
	p.pendingKills[c.server] = append(p.pendingKills[c.server], c)
}

func (p *walkProxy) breakOne() {
	if len(p.conns) > 0 {
		p.close(p.conns[p.w.rng.IntN(len(p.conns))])
	}
}

func (p *walkProxy) Call(server, database int, args ...string) ([]byte, error) {
	if args[0] == "SET" && p.w.mutant == "markers after rerouting began" && !p.holding {
		p.late = append(p.late, func() { _, _ = p.call(server, database, args...) })
		return []byte("+OK\r\n"), nil
	}
	return p.call(server, database, args...)
}

func (p *walkProxy) call(server, database int, args ...string) ([]byte, error) {
	if p.ending {
		return nil, fmt.Errorf("the process is stopping")
	}
	slot := [2]int{server, database}
	c := p.control[slot]
	if c == nil {
		if c = p.dial(server, database == walkRefuge); c == nil {
			return nil, fmt.Errorf("is unreachable")
		}
		c.control = true
		p.control[slot] = c
	}
	owed := slices.Clone(p.pendingKills[server])
	var reply []byte
	done := false
	// Replies are lost more often in the critical steps of a return.
	lost := p.w.rng.IntN(40) == 0 || (args[0] == "SET" && p.holding || args[0] == "EVAL" && args[4] != "") && p.w.rng.IntN(4) == 0
	args = p.mutated(args)
	c.queue = append(c.queue, walkMessage{what: strings.Join(args, " "), do: func(s *walkServer) any {
		if p.w.mutant != "pending kills are not carried out" {
			p.kill(server, owed)
		}
		return s.execute(p.w, c, args)
	}, then: func(v any) {
		p.settled(server, owed)
		if lost {
			p.close(c)
			return
		}
		reply, done = []byte(v.(string)), true
	}})
	p.until(25, func() bool { return done || c.closed })
	if !done {
		p.close(c)
		return nil, fmt.Errorf("no reply")
	}
	return p.seen(server, args, reply), nil
}

// mutated returns a command of the Controller with the changes that the mutant makes.
func (p *walkProxy) mutated(args []string) []string {
	out := ""
	switch {
	case p.w.mutant == "FLUSHALL for nothing" && args[0] == "FLUSHALL",
		p.w.mutant == "refuges not flushed" && args[0] == "EVAL" && args[4] != "",
		p.w.mutant == "own refuge not flushed" && args[0] == "EVAL" && args[4] == "":
		out = "ECHO"
		if args[0] == "EVAL" {
			out = "ONE"
		}
	case p.w.mutant == "leftovers not deleted" && args[0] == "SCAN":
		out = "NONE"
	default:
		return args
	}
	return []string{out}
}

// seen returns a reply to the Controller with the changes that the mutant makes.
func (p *walkProxy) seen(server int, args []string, reply []byte) []byte {
	if args[0] != "GET" || len(reply) < 10 {
		return reply
	}
	text, _, _ := strings.Cut(string(reply), "\r\n")
	value := string(reply[len(text)+2 : len(reply)-2])
	m, ok := readMarker(value, "main")
	if !ok {
		return reply
	}
	switch p.w.mutant {
	case "no run id in the marker":
		m.RunID = p.w.servers[server].runID
	case "no incarnation in the marker":
		if m.Incarnation != p.name {
			m.Incarnation = "any"
		}
	case "no placement in the marker":
		m.Placement = Layout{Servers: p.w.list}.placement(walkRefuge)
	case "no leftovers in the marker":
		m.Leftovers = false
	default:
		return reply
	}
	return walkBulk(m.encode())
}

func walkBulk(text string) []byte { return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(text), text) }

// infoKeyspace is the reply to INFO keyspace.
func (s *walkServer) infoKeyspace() string {
	refuge := len(s.data.refuge)
	if s.data.marker != "" {
		refuge++
	}
	if s.data.notice != "" {
		refuge++
	}
	return string(walkBulk(fmt.Sprintf("db0:keys=%d,expires=0\r\ndb15:keys=%d,expires=0\r\n", len(s.data.home), refuge)))
}

// clientList is the reply to CLIENT LIST.
func (s *walkServer) clientList() string {
	var list strings.Builder
	for _, x := range s.conns {
		database := homeDatabase
		if x.refuge {
			database = walkRefuge
		}
		fmt.Fprintf(&list, "id=%d name=ringmain-%s db=%d\n", x.id, x.name, database)
	}
	return string(walkBulk(list.String()))
}

// clientKill closes the connection with this id.
func (s *walkServer) clientKill(w *walk, id string) {
	for _, x := range slices.Clone(s.conns) {
		if strconv.Itoa(x.id) != id {
			continue
		}
		if w.mutant == "first connection not fenced" || w.mutant == "no connections closed" {
			w.over(x)
		} else {
			w.drop(x)
		}
	}
}

// scan is the reply to SCAN, with up to two keys.
func (s *walkServer) scan(cursor string) string {
	at, _ := strconv.Atoi(cursor)
	next := (at + 2) % len(walkKeys)
	var keys []string
	for _, key := range walkKeys[at : at+2] {
		if s.data.home[key] != 0 {
			keys = append(keys, key)
		}
	}
	return string(resp.AppendCommand(fmt.Appendf(nil, "*2\r\n$1\r\n%d\r\n", next), keys...))
}

// execute is the model of a server that executes a command of the controller.
func (s *walkServer) execute(w *walk, c *walkConn, args []string) string {
	switch args[0] {
	case "ECHO":
		return "$0\r\n\r\n"
	case "ONE":
		return ":1\r\n"
	case "NONE":
		return "*2\r\n$1\r\n0\r\n*0\r\n"
	case "INFO":
		if args[1] == "server" {
			return string(walkBulk("run_id:" + s.runID + "\r\n"))
		}
		return s.infoKeyspace()
	case "CLIENT":
		if args[1] == "LIST" {
			return s.clientList()
		}
		s.clientKill(w, args[3])
		return ":0\r\n"
	case "GET":
		if s.data.marker == "" {
			return "$-1\r\n"
		}
		return string(walkBulk(s.data.marker))
	case "SET":
		s.data.marker = args[2]
		return "+OK\r\n"
	case "FLUSHALL":
		s.data = noData()
		return "+OK\r\n"
	case "EVAL":
		s.data.refuge = map[string]int{}
		if args[4] != "" {
			s.data.marker = args[4]
		}
		return ":1\r\n"
	case "SCAN":
		return s.scan(args[1])
	case "UNLINK":
		for _, key := range args[1:] {
			if key == MarkerKey {
				s.data.marker = ""
			}
			delete(s.data.home, key)
		}
		return ":1\r\n"
	case "DBSIZE":
		n := len(s.data.refuge)
		if s.data.marker != "" {
			n++
		}
		return fmt.Sprintf(":%d\r\n", n)
	}
	panic("unknown: " + args[0])
}
