package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/state"
	"ringmain/resp"
	"ringmain/router"
)

var (
	errStalled     = errors.New("a node has all that it needs, but does not serve")
	errMissingCopy = errors.New("all is repaired, but a node lacks a copy")
)

const (
	// soleFailoverTime and fleetFailoverTime are the longest pauses for a silent primary, with the default timeouts and a margin.
	soleFailoverTime  = 5 * time.Second
	fleetFailoverTime = 6 * time.Second
	// takeoverTime is added if a fleet may need another coordinator first, and joinTime if a replica may have to join for min_copies.
	takeoverTime = 3 * time.Second
	joinTime     = 2 * time.Second
	// rejoinTime is how long all copies may take to come back once everything is repaired.
	rejoinTime = 30 * time.Second
	// These are the defaults of timeouts.request and timeouts.slow.
	defaultRequestTimeout = time.Second
	defaultSlowTimeout    = 30 * time.Second
	// visitInterval is the time between two clients that try whether a node serves.
	visitInterval = 250 * time.Millisecond
)

// progressCase says what a progressRun is like.
type progressCase struct {
	members, followers int // both are 0 for a sole proxy
	nodes              int
	twoReplicas        bool
	twoCopies          bool   // min_copies: 2
	readsAny           bool   // reads: any
	spread             int    // the number of machines with servers, or 0 for a machine for each process
	sharesAddresses    bool   // a proxy has the IP address of a server on its machine
	moveRate           int    // moves.rate, or 0 for the default
	onNodeDown         string // "" for wait
	persistence        persistence
	mutant             failoverMutant
	// storm has the faults. It may choose another victim and witness.
	storm func(*progressRun)
}

// progressRun checks that a pool with replicas goes on while faults last, with the default timeouts and without an operator. The audit of
// failoverRun checks all its commands.
type progressRun struct {
	*failoverRun
	spread      int
	persistence persistence
	machines    []*machine
	homes       map[string]*machine // by host
	witness     *process            // whose clients the victim must serve

	story    []string               // the faults and repairs
	lastNote time.Duration          // the time of the last line in story
	touched  map[*replicaGroup]bool // the nodes with a fault of a server or of its links, or a planned failover
	scripts  bool                   // a client sends the victim short scripts
	// memberChanged is the time of the latest fault or repair of a member's machine or its links, or 0.
	memberChanged time.Duration

	longestPause time.Duration // of the victim, once it had what it needs
	lastRepairs  int           // the number of faults that have outlasted checkService
	// isExcused is set if a node may lack a copy, see keptCopy.
	isExcused bool
	// checkOutcome is a scene's own check, for the time when all is repaired. It may be nil.
	checkOutcome func() error
	// isOver is set by a scene that has removed the victim, and made its own checks.
	isOver bool
}

// runProgress plays a storm, and then checks the victim's service and all copies.
func runProgress(seed uint64, trace io.Writer, c progressCase) (*progressRun, error) {
	r := newProgressRun(seed, trace, c)
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.soon(time.Minute, r.isWhole) {
		return r, cmp.Or(r.fault, errors.New("the pool does not start: "+r.describe()))
	}
	for _, p := range r.processes {
		r.startClient(p, 0, false)
	}
	for _, g := range r.listedGroups() {
		r.visit(r.witness, g, func() {})
	}
	r.pause(300 * time.Millisecond)
	for _, s := range r.allServers() {
		r.tendDisk(s)
	}
	c.storm(r)
	if r.isOver {
		return r, r.fault
	}
	err := r.checkService()
	if err == nil {
		err = r.checkAllCopies()
	}
	if err == nil && r.checkOutcome != nil {
		err = r.checkOutcome()
	}
	if err = cmp.Or(r.fault, err); err != nil {
		return r, fmt.Errorf("%w\n%s%s", err, strings.Join(r.story, "\n"), r.describe())
	}
	return r, nil
}

func newProgressRun(seed uint64, trace io.Writer, c progressCase) *progressRun {
	pool := failoverCase{
		proxies: max(1, c.members+c.followers), members: c.members, nodes: c.nodes, replicas: 1, minCopies: 1, reads: "primary", mutant: c.mutant,
		moveRate: c.moveRate, onNodeDown: c.onNodeDown,
	}
	if c.twoReplicas {
		pool.replicas = 2
	}
	if c.twoCopies {
		pool.minCopies = 2
	}
	if c.readsAny {
		pool.reads = "any"
	}
	r := &progressRun{
		failoverRun: newFailoverRunWith(seed, trace, pool, startTimed), spread: c.spread, persistence: c.persistence,
		homes: map[string]*machine{}, touched: map[*replicaGroup]bool{},
	}
	r.keys = keyOfEachNode(r.listedGroups())
	r.writes = make([][]*appended, len(r.keys))
	r.witness = oneOf(r.failoverRun, r.processes...)
	r.place()
	if c.sharesAddresses {
		r.shareAddresses()
	}
	return r
}

// placeOf returns the placement of a pool with these nodes.
func placeOf(nodes []*replicaGroup) *router.Snapshot {
	pool := router.Pool{Name: "main", Distribution: "ketama"}
	for _, g := range nodes {
		pool.Servers = append(pool.Servers, router.Server{Name: g.name, Weight: 1})
	}
	placed, err := router.New(1, []router.Pool{pool}, nil)
	if err != nil {
		panic(err)
	}
	return placed
}

// keyOfEachNode returns a key for each node of a pool.
func keyOfEachNode(nodes []*replicaGroup) []string {
	placed, keys := placeOf(nodes), make([]string, len(nodes))
	for i := 0; slices.Contains(keys, ""); i++ {
		keys[placed.Home(0, []byte(strconv.Itoa(i))).Server] = strconv.Itoa(i)
	}
	return keys
}

// note adds a line to the story and to the trace.
func (r *progressRun) note(format string, args ...any) {
	r.w.Logf("chaos", format, args...)
	r.lastNote = r.w.Now()
	r.story = append(r.story, fmt.Sprintf("%.2fs: %s", r.w.Now().Seconds(), fmt.Sprintf(format, args...)))
}

// visit starts a client that writes the key of a node and reads it. It calls served if both succeed.
func (r *progressRun) visit(p *process, g *replicaGroup, served func()) {
	if !p.serves {
		return
	}
	var done func(reply []byte)
	replies, failed := 0, false
	c := &client{s: &r.scene, address: p.address(r.w.Rand().IntN(2))}
	c.think = func() time.Duration {
		if c.conn == nil { // it gives up with its connection
			return time.Hour
		}
		return 0
	}
	c.next = func() (args []string) {
		if replies < 2 && !failed {
			args, done = r.command(p, g.key, replies == 0)
		}
		return args
	}
	c.done = func(_ []string, reply []byte) {
		done(reply)
		failed = reply == nil || resp.IsError(reply)
		if replies++; replies == 2 && !failed {
			served()
		}
	}
	c.start()
}

// sendScripts starts a client that sends the victim one short script after the other, as the workers of a job queue do.
func (r *progressRun) sendScripts() {
	r.note("a client sends scripts to node %s", r.victim.name)
	r.scripts = true
	c := &client{s: &r.scene, address: r.witness.address(0), done: func([]string, []byte) {}}
	c.think = func() time.Duration { return r.between(0, 100*time.Millisecond) }
	c.next = func() []string {
		return []string{"EVAL", "return redis.call('strlen',KEYS[1])", "1", r.keys[r.victim.key]}
	}
	c.start()
}

// failoverTime returns how long the victim may pause from now on.
func (r *progressRun) failoverTime() time.Duration {
	limit := soleFailoverTime
	if r.shared {
		limit = fleetFailoverTime
	}
	if r.shared && r.memberChanged > 0 {
		limit += max(0, r.memberChanged+takeoverTime-r.w.Now())
	}
	if r.minCopies > 1 {
		limit += joinTime + r.timeToNextDial()
	}
	if scriptExcuse.when(r.scripts) {
		limit += scriptTime
	}
	return limit
}

// checkService repairs what the victim needs. From then on, it must not pause for longer than its failover time. The check lasts at least
// that long, because a node can serve for a moment before a fault stops it.
func (r *progressRun) checkService() error {
	r.note("the storm ends, and %s must serve node %s", r.witness.host, r.victim.name)
	r.healNeeds()
	began, usual := r.w.Now(), r.failoverTime()
	served := began
	for r.fault == nil && served < began+usual {
		r.visit(r.witness, r.victim, func() { served = r.w.Now() })
		r.longestPause = max(r.longestPause, r.w.Now()-served)
		if r.minCopies > 1 && r.keepsOnlyCopy(r.victim) {
			r.isExcused = true
			return nil
		}
		if r.longestPause > usual {
			return fmt.Errorf("%w: node %s pauses for more than %v", errStalled, r.victim.name, usual)
		}
		r.run(visitInterval)
	}
	return nil
}

// checkAllCopies repairs everything. Each node must then get all its replicas in sync, and serve the clients of all proxies.
func (r *progressRun) checkAllCopies() error {
	r.note("everything is repaired")
	before := len(r.story)
	r.healTogether(r.machines, r.allServers()...)
	r.lastRepairs = len(r.story) - before
	lacks := func(g *replicaGroup) bool { return !r.isInSync(g) && !r.keepsOnlyCopy(g) }
	repaired := r.w.Now()
	for ; r.fault == nil && slices.ContainsFunc(r.listedGroups(), lacks); r.run(20 * time.Millisecond) {
		if r.w.Now()-repaired >= rejoinTime {
			return fmt.Errorf("%w: node %s, after %v", errMissingCopy, bestFirst(r.listedGroups(), lacks)[0].name, r.w.Now()-repaired)
		}
	}
	for _, g := range r.listedGroups() {
		if r.keepsOnlyCopy(g) {
			if r.isExcused = true; r.minCopies > 1 {
				continue
			}
		}
		for _, p := range r.processes {
			if !r.servesSoon(p, g) {
				return fmt.Errorf("%w: node %s for %s, after all repairs", errStalled, g.name, p.host)
			}
		}
	}
	return nil
}

// isInSync reports whether all proxies use a node, with all its replicas in sync.
func (r *progressRun) isInSync(g *replicaGroup) bool {
	return !slices.ContainsFunc(r.processes, func(p *process) bool {
		if !p.serves {
			return true
		}
		nodes := p.rerouter.Layout().Servers
		slot := slices.IndexFunc(nodes, func(node state.Listed) bool { return node.Name == g.name })
		return slot < 0 || !p.statuses[slot].InUse || !g.isWhole(nodes[slot], p.statuses[slot].Replication)
	})
}

// servesSoon reports whether a proxy serves a node within the failover time.
func (r *progressRun) servesSoon(p *process, g *replicaGroup) (served bool) {
	for end := r.w.Now() + r.failoverTime(); !served && r.w.Now() < end; {
		r.visit(p, g, func() { served = true })
		r.w.RunUntil(func() bool { return served }, visitInterval)
	}
	return served
}
