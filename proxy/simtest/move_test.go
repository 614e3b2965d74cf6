package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/testkit/tier"
	"ringmain/internal/topology"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy"
)

// moveRun is a managed pool whose operator changes the layout again and again, while clients use its keys.
type moveRun struct {
	*poolRun
	moveCase
	hashing  string       // the settings in the file
	spread   string       // in the file, or ""
	watched  state.Layout // see watchAnchor
	respread int          // how often watchAnchor has seen other hash settings
	listed   []*server    // in the file
	// lossless is set as long as no key may be missing, and calm as long as no command may fail.
	lossless, calm bool
	denseUntil     time.Duration // until then, clients hardly pause
	ambushes       []*ambush
	faultsEnd      time.Duration
	crashed        map[*server]bool
	copyDelay      time.Duration // for the next RESTORE
	byCommand      bool          // the latest change began with ringmain servers
	recordLost     bool          // a wiped server was the only one with the record in the file of a sole proxy
	mayBeginAnew   bool          // a sole proxy of a cache has restarted with none of the servers that it used
	wiped          bool          // a server has come back empty, so copies of its keys may be strays
	failed         error         // the first command that should not have failed
	restoredAhead  int           // keys, while writes to busy keys have waited
	moveStats
}

// moveCase says what a run is like.
type moveCase struct {
	fleet, durable bool
	split          bool        // the pool has split_transactions, and clients send only transactions
	spreads        bool        // the operator also changes the setting spread
	forgets        bool        // the cache has moves.keys: forget
	large          bool        // those of one go in pieces
	heavy          bool        // the values of half of the hot keys are so large that their writes wait ahead of the switch
	faults         []moveFault // to choose from
	mutant         moveMutant
}

// moveStats counts the events of runs.
type moveStats struct{ restored, switches, ambushed, reads, hits int }

const hotKeys, coldKeys = 8, 16

func newMoveRun(seed uint64, trace io.Writer, c moveCase) *moveRun {
	r := &moveRun{moveCase: c, lossless: true, calm: true, hashing: "distribution: ketama", crashed: map[*server]bool{}}
	r.poolRun = newPoolServers(seed, trace, c.fleet, poolMutant{})
	r.cached, r.history, r.tap = false, history.New(), r.tapMover
	rng, mode := r.w.Rand(), "on_node_down: reroute"
	if r.listed = slices.Clone(r.servers[:3]); c.durable {
		mode, r.listed = "managed: true", r.listed[:1+rng.IntN(3)]
	}
	if c.split {
		mode += "\n    split_transactions: true"
	}
	if c.spreads {
		r.changeSpread()
	}
	// A long timeout lets a proxy accept the reply to a write that was delayed for longer than its permit.
	r.settings = func() string {
		return fmt.Sprintf("    %s\n    %s\n    spread: %s\n    moves: {rate: 300, max_pause: 100ms}\n    timeouts: {connect: 100ms, request: %s, slow: 3s}\n",
			mode, r.hashing, r.spread, []string{"200ms", "3s"}[seed/4%2])
	}
	if c.forgets {
		keeping := r.settings
		r.settings = func() string { return strings.Replace(keeping(), "moves: {", "moves: {keys: forget, ", 1) }
		r.calm = false // servers that leave keep their keys
		r.mayLose(moveForgetsKeys)
	}
	r.observe = r.executes
	r.startProcesses(r.listed)
	return r
}

// executes is called before a server executes a command.
func (r *moveRun) executes(host *server, _ int64, args [][]byte) {
	step := strings.ToUpper(string(args[0]))
	switch last := strings.ReplaceAll(string(args[len(args)-1]), `\"`, `"`); { // a marker can be inside a cover
	case step == "RESTORE" && last != "invalid":
		r.restored++
		if r.heavy && slices.ContainsFunc(r.processes[0].cores, func(c *proxy.Core) bool { return c.Servers.AnyBusy() }) {
			r.restoredAhead++
		}
	case step == "CLIENT" && last == "BCAST":
		step, r.denseUntil = "LISTEN", r.w.Now()+200*time.Millisecond
	case step == "SET" && strings.Contains(last, `"phase":"copying"`):
		step = "RECORD"
	case step == "SET" && strings.Contains(last, `"phase":"switching"`):
		step = "SWITCH"
		r.switches++
	case step == "EVAL" && strings.Contains(last, `"copies":true`) && strings.Contains(last, `"change"`):
		step = "ANNOUNCE"
	}
	r.spring(step, host)
}

// key returns the name of a hot key.
func (r *moveRun) key() string { return fmt.Sprint("k", r.w.Rand().IntN(hotKeys)) }

// startClient starts a client that reads, writes and deletes the hot keys.
func (r *moveRun) startClient(p *process, loop int) {
	r.sessions++
	session, rng := r.sessions, r.w.Rand()
	c := &client{s: &r.scene, address: p.address(loop), think: func() time.Duration {
		if r.w.Now() < r.denseUntil {
			return r.between(0, 4*time.Millisecond)
		}
		return r.between(0, 100*time.Millisecond)
	}}
	var call *history.Call
	command := func() []string {
		args := []string{"GET", r.key()}
		switch kind := rng.IntN(12); {
		case kind < 2:
			args[0] = "DEL"
		case kind < 5:
			r.values++
			args = []string{"SET", args[1], fmt.Sprint("v", r.values)}
			if r.large && args[1] == "k0" {
				args[2] = strings.Repeat(args[2], 400<<10/len(args[2])) // so that a mix of two values shows
			}
			if r.heavy && args[1] < "k4" {
				args[2] += strings.Repeat(".", 16<<10)
			}
		}
		return args
	}
	var transaction [][]string // from MULTI to EXEC
	var conn ioloop.Conn       // that got MULTI
	sent := 0
	c.next = func() []string {
		switch {
		case r.closing:
			return nil
		case !r.split:
			args := command()
			call = r.history.Send(r.w.Now(), session, args...)
			return args
		case sent == len(transaction) || conn != c.conn:
			transaction, conn, sent, call = [][]string{{"MULTI"}, command(), command(), command(), {"EXEC"}}, c.conn, 0, nil
		case sent == len(transaction)-1:
			call = r.history.SendAll(r.w.Now(), session, transaction[1:sent])
		}
		sent++
		return transaction[sent-1]
	}
	c.done = func(args []string, reply []byte) {
		if r.calm && (reply == nil || reply[0] == '-') {
			r.failed = cmp.Or(r.failed, fmt.Errorf("without any fault, %s answers %q with %q", p.host, args, reply))
		}
		switch {
		case call == nil: // before EXEC
		case reply == nil:
			call.Lost(r.w.Now())
		default:
			call.Reply(r.w.Now(), history.Parse(reply))
		}
	}
	c.start()
}

// change lets the operator ask for another layout.
func (r *moveRun) change() {
	if r.byCommand { // files that change again before the members have agreed on them count as outdated
		r.await(func() bool { return r.w.Now() > r.faultsEnd })
		r.run(4 * time.Second)
		r.byCommand = false
	}
	if r.durable && !r.shared { // Ringmain refuses the reload of a durable pool that waits for its servers
		r.await(func() bool { return r.usesAServer() || r.settled(true) })
	}
	rng, host := r.w.Rand(), r.listed[r.w.Rand().IntN(len(r.listed))]
	others := slices.DeleteFunc(slices.Clone(r.servers), func(s *server) bool { return slices.Contains(r.listed, s) })
	least := map[bool]int{false: 1, true: 3}[r.shared && !r.durable]
	step := state.ListChange{Name: r.nameOf(host)}
	switch kind := rng.IntN(8); {
	case r.spreads && kind%3 == 0:
		r.changeSpread()
	case kind == 0:
		r.hashing = map[bool]string{true: "distribution: modula", false: "distribution: ketama"}[strings.HasSuffix(r.hashing, "ketama")]
	case kind == 1 && len(r.listed) > 1 && !r.forgets: // its drains reroute, which is no move
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error {
			return to.Drain(ctx, max(0, to.Slot(step.Name)))
		})
		return
	case kind == 2 && len(others) > 0: // as many servers as possible are replaced
		r.listed = append(others, r.listed[min(len(others), len(r.listed)):]...)
	case kind < 6 && len(r.listed) > least || len(others) == 0:
		step.Action, r.listed = state.RemoveServer, slices.DeleteFunc(r.listed, func(s *server) bool { return s == host })
	default:
		step = state.ListChange{Action: state.AddServer, Name: r.nameOf(others[0]), Address: others[0].Address(), Weight: 1}
		r.listed = append(r.listed, others[0])
	}
	if r.spreads && step.Action != "" && rng.IntN(3) == 0 {
		r.changeSpread()
	}
	// The command removes a server even if it is out, and so may lose its keys.
	if step.Action == state.AddServer && r.shared {
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.ChangeList(ctx, step) })
		r.byCommand = true
	}
	file := r.file(r.listed)
	for _, p := range r.processes {
		if p.file = file; len(r.faults) > 0 && !r.shared && rng.IntN(3) == 0 && r.listsRecord() {
			r.restartWithFile(p)
		} else {
			p.reload()
		}
	}
}

// restartWithFile lets a sole proxy learn of its new file by a restart.
func (r *moveRun) restartWithFile(p *process) {
	r.noteRestart(p)
	r.calm = false
	r.restart(p, 10*time.Millisecond)
}

// noteRestart updates mayBeginAnew before a process is restarted.
func (r *moveRun) noteRestart(p *process) {
	isUsed := func(s *server) bool {
		slot := slices.IndexFunc(p.rerouter.Layout().Servers, func(l state.Listed) bool { return l.Address == s.Address() })
		return slot >= 0 && p.statuses[slot].InUse
	}
	r.mayBeginAnew = r.mayBeginAnew || !r.durable && !r.shared && p.serves && !slices.ContainsFunc(r.listed, isUsed)
}

// usesAServer reports whether the first process serves the keys of any server.
func (r *moveRun) usesAServer() bool {
	for _, status := range r.processes[0].statuses {
		if status.InUse {
			return true
		}
	}
	return false
}

// listsRecord reports whether a server in the file has a marker. Otherwise, a restarted sole proxy takes the pool for a new one, or waits.
func (r *moveRun) listsRecord() bool {
	return slices.ContainsFunc(r.listed, func(s *server) bool {
		text, has := s.Get(r.processes[0].file.Pools["main"].Refuge(), state.MarkerKey)
		return has && !state.IsNote(text)
	})
}

// settled reports whether all processes use the layout in their files, and nothing is left to do. Meanwhile, it plays the operator.
func (r *moveRun) settled(undrains bool) bool {
	if slices.ContainsFunc(r.processes, func(p *process) bool { return !p.serves }) {
		return false
	}
	r.watchAnchor()
	last := r.processes[len(r.processes)-1]
	if r.w.Rand().IntN(20) == 0 { // also during a move, which can be waiting for it
		r.followAdvice(last)
	}
	if slices.ContainsFunc(r.processes, func(p *process) bool { return p.reloading || p.rerouter.Move().Active() }) {
		return false
	}
	l, file := last.rerouter.Layout(), rerouting.LayoutOf(last.file.Pools["main"])
	if state.Fingerprint(l) != state.Fingerprint(file) || len(l.WithKeys()) != len(l.InOrder()) {
		if r.w.Rand().IntN(40) == 0 {
			last.pace.Go(func() { last.rerouter.TakeUp(context.Background()) })
		}
		return false
	}
	for _, slot := range l.Vacated {
		if undrains && r.w.Rand().IntN(10) == 0 {
			r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Undrain(ctx, slot) })
		}
	}
	return !undrains || r.healthy() && !last.hasStrays()
}

// followAdvice does what the messages of a process ask of the operator. A durable pool with its record never needs to have a server emptied.
func (r *moveRun) followAdvice(p *process) {
	l, outlook := p.rerouter.Layout(), plain(p.rerouter.Outlook(p.Config()).Text)
	if strings.Contains(outlook, "undrain one first") && len(l.Vacated) > 0 {
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Undrain(ctx, l.Vacated[0]) })
	}
	for slot := range l.Servers {
		if p.statuses[slot].Condition.Code == state.OtherPool && fileListsFormerServers.when(r.mayBeginAnew) {
			host := r.servers[slices.IndexFunc(r.servers, func(s *server) bool { return s.Address() == l.Servers[slot].Address })]
			host.Remove(p.Config().Refuge(), state.MarkerKey)
		}
		reason := plain(p.statuses[slot].Reason)
		beginsAnew := p.statuses[slot].Condition.Code == state.NodesRetired && fileLostRecord.when(r.recordLost)
		if strings.Contains(reason, "adopt") && !r.durable || strings.Contains(reason, "would now see") && !r.lossless || beginsAnew {
			r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Adopt(ctx, !r.durable) })
		}
	}
	r.deleteStrays(p)
	if r.durable && !fileLostRecord.when(r.recordLost) {
		return
	}
	for _, host := range r.listed {
		if strings.Contains(outlook, host.Address()+" holds data") && state.Find(l.Servers, r.nameOf(host)) < 0 {
			r.restartWith(host, simredis.Snapshot{}, time.Millisecond)
		}
	}
}

// hasStrays reports whether a process knows of strays, or does not know yet.
func (p *process) hasStrays() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.statuses)), state.Status.MayHaveStrays)
}

// deleteStrays lets the operator delete strays. There must be none unless a server has lost its data.
func (r *moveRun) deleteStrays(p *process) {
	for _, slot := range slices.Sorted(maps.Keys(p.statuses)) {
		if p.statuses[slot].Strays == 0 {
			continue
		}
		if !straysAfterLoss.when(r.wiped) {
			r.failed = cmp.Or(r.failed, fmt.Errorf("no server has lost data, but the pool has strays: %s", r.describe()))
		}
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error {
			_, err := to.TendStrays(ctx, topology.StrayOrder{Delete: true})
			return err
		})
		return
	}
}

// eachCold is eachColdKey for keys without a hash tag.
func (r *moveRun) eachCold(p *process, want string, command ...string) ([]string, error) {
	return r.eachKey(p, coldKeys, func(i int) string { return fmt.Sprint("cold", i) }, want, command...)
}

// checkStoredOnce returns an error if a server has a key that belongs elsewhere.
func (r *moveRun) checkStoredOnce() error {
	l := r.processes[0].rerouter.Layout()
	owner, err := l.Owner()
	for i := 0; i < max(hotKeys, coldKeys) && err == nil; i++ {
		for _, key := range []string{fmt.Sprint("k", i), fmt.Sprint("cold", i)} {
			for _, host := range r.servers {
				// A server that was out when it left the list keeps what it has.
				if _, has := host.Get(0, key); has && l.Servers[owner([]byte(key))].Address != host.Address() && (r.calm || slices.Contains(r.listed, host)) {
					err = fmt.Errorf("%s is also on %s", key, r.nameOf(host))
				}
			}
		}
	}
	return err
}

// runMoves changes the layout a few times. Each change can run into a fault.
func runMoves(seed uint64, trace io.Writer, c moveCase) (r *moveRun, err error) {
	r = newMoveRun(seed, trace, c)
	defer r.killProcesses()
	if err := r.beginLoad(); err != nil {
		return r, err
	}
	changes := 2 + r.w.Rand().IntN(2)
	if r.shared {
		changes = 1 + r.w.Rand().IntN(2)
	}
	for i := range changes {
		r.ambushes = nil
		r.change()
		r.plantAmbushes()
		r.run(100 * time.Millisecond)
		if last := i == changes-1; !r.await(func() bool { return r.settled(last || r.w.Rand().IntN(2) == 0) }) && !r.await(func() bool { return r.settled(true) }) {
			return r, cmp.Or(r.history.Check(), fmt.Errorf("after two minutes, the keys have not moved: %s", r.describe()))
		}
	}
	return r, r.settleAndCheck()
}

func (r *moveRun) killProcesses() {
	for _, p := range r.processes {
		p.kill()
	}
}

// beginLoad waits for the pool, writes the cold keys and starts the clients.
func (r *moveRun) beginLoad() error {
	if !r.await(r.healthy) {
		return errors.New("the pool does not start")
	}
	if _, err := r.eachCold(r.processes[0], "+OK\r\n", "SET", "", "cold", "EX", "10000"); err != nil {
		return err
	}
	for i := range max(3, len(r.processes)) {
		r.startClient(r.processes[i%len(r.processes)], i)
	}
	r.run(200 * time.Millisecond)
	return nil
}

// settleAndCheck waits until the pool has recovered and swept, stops the clients, and checks their history and the servers' keys.
func (r *moveRun) settleAndCheck() error {
	r.ambushes = nil
	if !r.await(func() bool { return r.w.Now() > r.faultsEnd && r.settled(true) }) {
		return fmt.Errorf("the pool does not recover: %s", r.describe())
	}
	r.run(600 * time.Millisecond)
	r.closing = true
	lost, err := r.eachCold(r.processes[0], "$4\r\ncold\r\n", "GET", "")
	if r.lossless && lost != nil {
		err = fmt.Errorf("%q are lost", lost)
	}
	stats := r.history.Stats()
	r.reads, r.hits = stats.Reads, stats.Hits
	if r.shared && !r.copier().rerouter.View().Decides { // after the loss of the store, the sweep waits for the next coordinator
		r.await(func() bool { return r.copier().rerouter.View().Decides })
		r.run(3 * time.Second)
	}
	if !r.await(func() bool { return r.settled(true) }) {
		err = errors.New("the sweep does not end")
	}
	return cmp.Or(r.history.Check(), err, r.failed, r.checkStoredOnce())
}

// mayLose is called when keys may be missing from now on.
func (r *moveRun) mayLose(why *exemption) {
	if r.lossless {
		r.w.Logf("audit", "keys may be missing: %v", why)
		r.lossless = false
		r.history.Forget(r.w.Now()-3*time.Second, math.MaxInt64) // a read can be pending for that long
	}
}

// caseOf returns the kind of pool for a seed. A fifth of the runs have no faults.
func caseOf(seed uint64) moveCase {
	c := moveCase{fleet: seed%4 >= 2, durable: seed%2 == 0}
	if seed%5 > 0 {
		c.faults = allMoveFaults
	}
	return c
}

func TestKeysMoveWithoutOldValuesAndDurablePoolsLoseNone(t *testing.T) {
	var mu sync.Mutex
	var total moveStats
	n := costlySeeds(150, 20_000)
	explore(t, n, func(seed uint64, trace io.Writer) error {
		r, err := runMoves(seed, trace, caseOf(seed))
		mu.Lock()
		defer mu.Unlock()
		total = moveStats{total.restored + r.restored, total.switches + r.switches, total.ambushed + r.ambushed, total.reads + r.reads, total.hits + r.hits}
		return err
	})
	t.Logf("%+v", total)
	if _, _, replay := oneSeed(t); !replay && (total.restored < 10*n || total.switches < n || total.ambushed < n/2 || total.hits < total.reads/3) {
		t.Error("the runs have too few moves and faults, or too many, to prove anything")
	}
}

func TestSoleProxyThatForgetsTheKeysThatMoveHasNoOldValues(t *testing.T) {
	explore(t, costlySeeds(75, 20_000), func(seed uint64, trace io.Writer) error {
		step := []string{"", "SWITCH", "SELECT"}[seed%3] // SELECT is in the handshake with a server that joins
		_, err := runMoves(seed, trace, moveCase{forgets: true, faults: allMoveFaults, mutant: moveMutant{step: step}})
		return err
	})
}

func TestLargeKeysMoveWithoutMixedValuesOrLosses(t *testing.T) {
	tier.Long(t)
	explore(t, tier.Seeds(8, 1000), func(seed uint64, trace io.Writer) error {
		c := caseOf(seed)
		c.large = true
		_, err := runMoves(seed, trace, c)
		return err
	})
}

func TestBusyKeysMoveWithoutOldValuesOrLosses(t *testing.T) {
	tier.Long(t)
	var ahead atomic.Int64
	n := tier.Seeds(30, 5000)
	explore(t, n, func(seed uint64, trace io.Writer) error {
		c := caseOf(seed)
		c.heavy = true
		r, err := runMoves(seed, trace, c)
		ahead.Add(int64(r.restoredAhead))
		return err
	})
	t.Logf("%d keys were copied ahead of a seal", ahead.Load())
	if _, _, replay := oneSeed(t); !replay && n >= 30 && ahead.Load() == 0 {
		t.Error("the runs prove nothing")
	}
}
