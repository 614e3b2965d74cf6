package move

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/serverinfo"
)

// Copier carries out one attempt of a Job. Its owner calls Open, Start, SwitchOver (and within it Seal) and Close, on one goroutine.
type Copier struct {
	job     Job
	host    Host
	ctx     context.Context
	cancel  context.CancelFunc
	parties []*party // by index in Job.Servers; nil for those that take no part
	all     []*party
	givers  []*party
	takers  []*party
	work    pace.Group
	wake    chan struct{}
	spares  bool // clients use the takers, so a key there may be theirs, see Homing
	// leavesOut is nil, or hears of each part of a key that is not copied.
	leavesOut func(clause string)

	// Only the goroutine of Start uses the next fields.
	dirtyBytes, silentBytes int
	found                   int           // how often inspect has found that a key exists
	largeStreams            bool          // a stream above heavyBytes has been copied
	eager                   bool          // no copy of a heavy key is put off
	skipsHeavy              bool          // each is put off, even if eager is set
	startsOver              bool          // a transfer ends as soon as its key has changed
	weight                  float64       // the share of the work that counts for the rate
	heard                   time.Duration // the time from which all proxies get the notifications of the takers
	watched                 time.Duration // the time of the latest watch
	large                   largeKeys

	mu      sync.Mutex
	ready   bool
	err     error
	seal    chan struct{} // set while Seal waits; closed when the copies are complete
	pass    *pass         // the one that is due, or nil
	hurries bool          // a seal is about to begin
	burden  string        // see State.Burden
	rest    rest
}

// party is a server with its connection.
type party struct {
	*link
	index int
	// activity is what the latest Copier.watch has seen, or nil.
	activity *activity

	// For a giver, dirty has the moving keys that have changed since they were read, and queue has their order. databases has all
	// that have had keys.
	dirty     map[string]struct{}
	queue     []string
	databases []int
	heavy     map[string]heavyKey
	// pieced has the large keys that were copied in pieces.
	pieced map[string]struct{}
	// streams and modules have its silent keys.
	streams, modules map[place]silentKey
	// epoch grows with each Copier.watch that cannot rule out a silent change of a stream, most recently at epochAt. compared is the
	// epoch of the latest Copier.compareStreams. blind is set if the latest watch has found no usable statistics.
	epoch, compared int
	epochAt         time.Duration
	blind           bool
	// noElementTTLs has the types whose elements cannot expire there.
	noElementTTLs map[string]bool
	// In a restore, savesElementTTLs is set if its file has elements that expire. ttlExcess and fileRelease are from its FileFacts.
	savesElementTTLs bool
	ttlExcess        int64
	fileRelease      string
	// noRanks is set if the account lacks ZRANGE.
	noRanks bool
	// usage is the result of usageFor.
	usage string
	// unheard has the keys whose copies expire before Copier.heard.
	unheard []string
	// suspects has the keys that may be strays.
	suspects map[string]struct{}

	// For a taker, the server's clock showed at least clock, in Unix milliseconds, at the time clockAt of this process. evicted is
	// its number of evictions when the copy began.
	clock   int64
	clockAt time.Duration
	evicted int64
	// clockLag is how much more than clock it may have shown.
	clockLag time.Duration
	// aheadOfFiles is how far its clock is ahead in a restore, see compareClocks.
	aheadOfFiles time.Duration
	// foreign has the givers whose DUMP it does not accept.
	foreign map[*party]bool
	// misreadsOf has the results of misreads.
	misreadsOf map[*party]bool
	// ownCalls counts the Copier's commands that are part of activity.streams.
	ownCalls int64
	loaded   map[string]bool // the libraries that it has got
	room     room
}

func (p *party) isDirty(key string) bool {
	_, is := p.dirty[key]
	return is
}

// place is a key in a database.
type place struct {
	database int
	key      string
}

const (
	// While the scan runs, up to deferredKeys changed keys wait, because clients may well change them again.
	deferredKeys = 20_000
	// maxDirty limits the memory for the names of changed keys, in bytes. Each name also costs nameCost.
	maxDirty = 16 << 20
	nameCost = 80
	// idlePause is the pause between two looks for changes, and the longest sleep before the next look.
	idlePause, longestSleep = 2 * time.Millisecond, 50 * time.Millisecond
	// A Copier is ready when it has copied all changes within shortRound, or has tried this maxRounds times.
	shortRound = 10 * time.Millisecond
	maxRounds  = 12
)

// Open connects to the servers of a job. It writes nothing. The Copier ends with ctx at the latest. After an error, there is nothing to close.
func Open(ctx context.Context, host Host, job Job) (*Copier, error) {
	c := &Copier{job: job, host: host, parties: make([]*party, len(job.Servers)), work: pace.Group{World: host.World}, wake: make(chan struct{}, 1), weight: 1}
	c.ctx, c.cancel = context.WithCancel(ctx)
	for i, s := range job.Servers {
		if !s.Gives && !s.Takes {
			continue
		}
		p := &party{link: dial(c.ctx, host, s), index: i, dirty: map[string]struct{}{}, heavy: map[string]heavyKey{}, pieced: map[string]struct{}{},
			streams: map[place]silentKey{}, modules: map[place]silentKey{}, foreign: map[*party]bool{}, loaded: map[string]bool{},
			noElementTTLs: map[string]bool{}, misreadsOf: map[*party]bool{}}
		c.parties[i], c.all = p, append(c.all, p)
		if s.Gives {
			c.givers = append(c.givers, p)
		}
		if s.Takes {
			c.takers = append(c.takers, p)
		}
	}
	for _, p := range c.all {
		if p.logIn(); p.err != nil {
			err := p.err
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// Gives reports whether keys can leave the server with this index.
func (c *Copier) Gives(server int) bool { return c.job.Servers[server].Gives }

// Start begins to copy, on another goroutine.
func (c *Copier) Start() {
	c.work.Go(func() {
		err := c.run()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.err = err
	})
}

// State is the state of a Copier.
type State struct {
	// Ready is set once it is worth calling Seal.
	Ready bool
	// Resting is set while it writes nothing, after Rest. Crowded is set if so many keys have changed meanwhile that it must Resume.
	Resting, Crowded bool
	// Err is set if the attempt has failed.
	Err error
	// Burden says why a Seal takes long.
	Burden string
}

// State returns the present state.
func (c *Copier) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return State{Ready: c.ready, Resting: c.rest.begun, Crowded: c.rest.crowded, Err: c.err, Burden: cmp.Or(c.burden, tooManyWrites)}
}

// Seal completes the copies. No write of a moving key may reach a giver any more. If Seal returns nil, each moving key on its taker
// is equal to its last value, or absent unless the job is Lossless, and the Copier writes nothing more.
// After ErrSlow, the Copier goes on, and Seal can be called again.
func (c *Copier) Seal(limit time.Duration) error {
	sealed := make(chan struct{})
	c.mu.Lock()
	c.seal = sealed
	c.burden = ""
	c.mu.Unlock()
	c.wakeUp()
	w := c.host.World
	for end := w.Clock() + limit; !w.Wait(c.ctx, min(end, w.Clock()+longestSleep), sealed); {
		err := cmp.Or(c.State().Err, c.ctx.Err())
		if err == nil && w.Clock() < end {
			continue
		}
		if !c.withdraw(sealed) {
			break // it is complete after all
		}
		return cmp.Or(err, ErrSlow)
	}
	return c.announceSeal()
}

// beginPass asks for a pass, in place of one that has not begun.
func (c *Copier) beginPass(held hold) *pass {
	p := &pass{held: held}
	c.mu.Lock()
	c.pass = p
	c.mu.Unlock()
	c.wakeUp()
	return p
}

// hurry says whether a seal is about to begin, so that no work should be put off.
func (c *Copier) hurry(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hurries = on
}

func (c *Copier) wakeUp() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// awaits reports whether a call of Seal still waits.
func (c *Copier) awaits(sealed chan struct{}) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seal == sealed
}

// withdraw ends the wait of a call of Seal. It returns false if that has already ended.
func (c *Copier) withdraw(sealed chan struct{}) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seal != sealed {
		return false
	}
	c.seal = nil
	return true
}

// Abort makes the Copier fail at once. Any goroutine may call it. Close must follow all the same.
func (c *Copier) Abort() { c.cancel() }

// Close ends the Copier, and waits for its goroutine. The takers must close its connections before anything else touches the copies.
func (c *Copier) Close() {
	c.cancel()
	c.work.Wait()
	for _, p := range c.all {
		p.close()
	}
}

// failure returns the first error of a connection.
func (c *Copier) failure() error {
	for _, p := range c.all {
		if p.err != nil {
			return p.err
		}
	}
	return c.ctx.Err()
}

// run copies until the attempt fails or ends.
func (c *Copier) run() error {
	if c.job.SealChannel != "" {
		c.heard = c.host.World.Clock() + listenTime
	}
	c.measureServers()
	c.watch()
	for _, g := range c.givers {
		c.listen(g)
	}
	c.copyFunctions()
	c.scan()
	w := c.host.World
	for round := 0; c.failure() == nil; round++ {
		if c.takeRest() {
			round = 0
			continue
		}
		c.mu.Lock()
		sealed, p, hurries := c.seal, c.pass, c.hurries
		c.pass = nil
		c.mu.Unlock()
		c.eager = sealed != nil || p != nil || hurries
		c.startsOver = hurries && p == nil && c.host.Hold == nil // the copy that counts begins with a fleet's last write
		if p != nil {
			c.makePass(p)
			continue
		}
		if sealed != nil {
			if c.complete(sealed) && c.withdraw(sealed) {
				close(sealed)
				return nil // clients may use the takers from now on
			}
			continue
		}
		if hurries && c.hasManyStreams() && w.Clock()-c.watched > longestSleep { // while a fleet waits for its permits to expire
			c.watch()
			c.compareWatchedStreams()
		}
		began := w.Clock()
		c.weight /= 2 // the move must catch up with the clients, whatever the rate
		c.tend()
		c.copyDirty(0)
		if w.Clock()-began < shortRound || round >= maxRounds {
			c.mu.Lock()
			c.ready, c.weight = true, 0
			c.mu.Unlock()
		}
		w.Wait(c.ctx, w.Clock()+idlePause, c.wake)
	}
	return c.failure()
}

// measureServers notes the state of their memory before the first copy.
func (c *Copier) measureServers() {
	for _, g := range c.givers {
		g.usage = usageFor(g.info("memory").Text("maxmemory_policy"))
	}
	for _, t := range c.takers {
		t.evicted = t.info("stats").Number("evicted_keys")
		t.room.buckets = hasBuckets(t.about)
		t.send("INFO", "memory")
		c.readMemory(t)
	}
}

// listen makes a giver report all changes.
func (c *Copier) listen(g *party) {
	if c.job.Embedded {
		return
	}
	g.reported = func(keys reply) {
		if keys == nil {
			g.stop(fmt.Errorf("node %q was flushed", g.Name))
		}
		for _, key := range keys.texts() {
			c.noteReport(g, key)
			c.soil(g, key)
			c.suspect(g, key)
		}
	}
	g.do("CLIENT", "TRACKING", "ON", "BCAST")
}

// soil adds a key of a giver to the changed ones, if it moves.
func (c *Copier) soil(g *party, key string) {
	if g.isDirty(key) || c.destination(g, key) < 0 {
		return
	}
	g.dirty[key], g.queue = struct{}{}, append(g.queue, key)
	if c.dirtyBytes += len(key) + nameCost; c.dirtyBytes > maxDirty {
		g.stop(Impossible("clients change keys on node %q faster than Ringmain can copy them: try again when they write less", g.Name))
	}
}

// destination returns the index of the server to which a key of a giver moves, or -1 if it stays.
func (c *Copier) destination(g *party, key string) int {
	if Belongs(key, g.index, c.job.To) || c.job.From([]byte(key)) != g.index {
		return -1
	}
	return c.job.To([]byte(key))
}

// moves reports whether a key that a giver has listed leaves it. It notes one that would be a stray.
func (c *Copier) moves(g *party, key string) bool {
	if Belongs(key, g.index, c.job.To) {
		return false
	}
	if Belongs(key, g.index, c.job.From) {
		return true
	}
	c.suspect(g, key)
	return false
}

// tend does what is due once in watchInterval.
func (c *Copier) tend() {
	if c.host.World.Clock()-c.watched >= watchInterval {
		c.watch()
		c.forgetResting()
	}
}

// readReports takes the reports that have arrived. No reply may be pending.
func (c *Copier) readReports() {
	for _, p := range c.all {
		p.read()
		p.renewLogin()
	}
	keepAlive(c.all)
}

// spend counts work, in keys, and sleeps for as long as the rate demands.
func (c *Copier) spend(keys float64) {
	w := c.host.World
	credit := shortRound + 2*stepTrips*c.roundTrip() // a step pays after its work, so the time for that must count
	for keys *= c.weight; c.failure() == nil; keys = 0 {
		c.readReports()
		pause := c.host.Board.Spend(keys, w.Clock(), credit)
		if pause < time.Millisecond || c.weight == 0 {
			return
		}
		w.Wait(c.ctx, w.Clock()+min(pause, longestSleep), nil)
	}
}

// complete does the work of Seal, and reports whether it has finished it.
func (c *Copier) complete(sealed chan struct{}) bool {
	c.weight = 0
	c.barrier()
	c.watch()
	if slices.ContainsFunc(c.givers, func(g *party) bool { return g.compared != g.epoch }) {
		c.blame(c.streamsBurden())
	}
	c.compareStreams(func(*party) bool { return true })
	c.blame(c.modulesBurden())
	c.compareModules()
	for slices.ContainsFunc(c.givers, func(g *party) bool { return len(g.queue)+len(g.suspects) > 0 }) {
		if c.failure() != nil || !c.awaits(sealed) {
			return false
		}
		found := c.found
		c.copyDirty(0)
		if c.found == found && !slices.ContainsFunc(c.givers, func(g *party) bool { return len(g.suspects) > 0 }) {
			break // all have expired or were deleted. Keys go on expiring, and their copies need no help with that
		}
		c.barrier() // a key can expire or be evicted while it is read
	}
	c.copyFunctions()
	c.checkEvictions() // it also proves that the takers are still the same processes
	return c.failure() == nil
}

// barrier waits for the reports of all changes so far. A server sends them at the end of an iteration, so the reply to the first
// PING can overtake them.
func (c *Copier) barrier() {
	for range 2 {
		ping(c.givers)
	}
}

// blame records what delays a seal, unless burden is "".
func (c *Copier) blame(burden string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ready && burden != "" {
		c.burden = burden
	}
}

// checkEvictions fails a lossless job if a taker has evicted keys.
func (c *Copier) checkEvictions() {
	sendAll(c.takers, "INFO", "stats")
	for _, t := range c.takers {
		if n := serverinfo.Info(t.expect("INFO").text()).Number("evicted_keys") - t.evicted; n > 0 && c.job.Lossless {
			t.stop(Impossible("node %q is full, and has evicted %d keys: raise its maxmemory", t.Name, n))
		}
	}
}
