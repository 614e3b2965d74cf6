package simtest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/move"
	"ringmain/internal/testkit/tier"
)

// arrivalKey says in a Redis Cluster how far the move there has got.
const arrivalKey = config.Reserved + "arrival"

// arrivalRun is a managed pool of a sole proxy whose keys move to a Redis Cluster, while clients use them.
type arrivalRun struct {
	*moveRun
	arrivalMutant
	nodes    []*server
	recorded bool // the cluster has stored arrivalKey, so a restarted proxy finds the keys
	delays   int  // how many more writes on direct connections the network may delay
}

// arrivalMutant has mistakes that the checks must find.
type arrivalMutant struct {
	ignoresRecord bool // a restarted proxy does not find arrivalKey
	hidesSwitch   bool // the switch is not recorded
	keepsConns    bool // connections with late writes stay open
}

func newArrivalRun(seed uint64, trace io.Writer, m arrivalMutant) *arrivalRun {
	const hashSlots = 16384
	r := &arrivalRun{moveRun: newMoveRun(seed, trace, moveCase{durable: seed%4 > 0}), arrivalMutant: m}
	for i := range 2 {
		r.nodes = append(r.nodes, r.startServer(fmt.Sprintf("10.0.2.%d:6379", i+1), seed<<8+uint64(100+i)))
	}
	for _, node := range r.nodes {
		node.JoinCluster()
		for slot := range hashSlots {
			node.SetOwner(slot, r.nodes[slot*len(r.nodes)/hashSlots].Address())
		}
	}
	r.observe = func(host *server, id int64, args [][]byte) {
		if bytes.EqualFold(args[0], []byte("SET")) && string(args[1]) == arrivalKey {
			r.chaos.After(0, func() { r.hasRecord() })
			r.spring("ARRIVAL", host)
		}
		r.executes(host, id, args)
	}
	r.directTap = both(r.tapMistakes, func(loop ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
		return &lateConn{Handler: h, r: r, loop: loop}
	})
	r.processes[0].world.tap = r.directTap
	return r
}

// clusterFile returns the configuration that names only the cluster.
func (r *arrivalRun) clusterFile() *config.Config {
	cfg, err := config.Parse("simulation", fmt.Appendf(nil, `loops: 2
topology: {sole_proxy: true}
pools:
  main:
    managed: true
    discovery: cluster
    nodes: ['%s']
    health: {interval: 300ms, timeout: 100ms, fall: 2, rise: 2, hold: 50ms, hold_max: 400ms}
    moves: {rate: 300, max_pause: 100ms}
    timeouts: {connect: 100ms, request: 200ms, slow: 3s}
`, r.nodes[0].Address()))
	if err != nil {
		panic(err)
	}
	return cfg
}

// tapMistakes makes the mistakes of the mutant on a direct connection.
func (r *arrivalRun) tapMistakes(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
	return rewriteCommands(func(args []string) []string {
		last := args[len(args)-1]
		switch name := strings.ToUpper(args[0]); {
		case name == "GET" && last == arrivalKey && r.ignoresRecord:
			return []string{"GET", "{" + arrivalKey + "}none"}
		case name == "SET" && strings.Contains(last, `"switched"`) && r.hidesSwitch:
			return []string{"SET", args[1], strings.Replace(last, `"switched"`, `"copying"`, 1)}
		case name == "CLIENT" && strings.EqualFold(args[1], "KILL") && r.keepsConns:
			return []string{"DBSIZE"}
		}
		return args
	})(loop, address, h)
}

// lateConn is a direct connection on which the network can delay a write, even beyond the end of the connection.
type lateConn struct {
	ioloop.Handler
	ioConn
	r      *arrivalRun
	loop   ioloop.Loop
	late   []byte
	closed bool
}

func (c *lateConn) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.Handler.Opened(nil, err)
		return
	}
	c.ioConn = conn
	c.Handler.Opened(c, nil)
}

func (c *lateConn) Write(b []byte) {
	r := c.r
	writes := slices.ContainsFunc([]string{"\nSET\r", "\nUNLINK\r", "\nFLUSHALL\r"}, func(name string) bool {
		return bytes.Contains(bytes.ToUpper(b), []byte(name))
	})
	if c.late == nil && (!writes || r.delays == 0 || r.w.Rand().IntN(3) > 0) {
		c.ioConn.Write(b)
		return
	}
	if c.late == nil {
		lasts := r.between(0, 3*time.Second)
		r.w.Logf("chaos", "delays %.80q for %v", b, lasts)
		r.delays--
		r.calm = false
		r.faultsEnd = max(r.faultsEnd, r.w.Now()+lasts)
		c.loop.After(lasts, c.release)
	}
	c.late = append(c.late, b...)
}

func (c *lateConn) release() {
	c.ioConn.Write(c.late)
	c.late = nil
	if c.closed {
		c.ioConn.CloseAfterFlush()
	}
}

func (c *lateConn) Abort() {
	c.closed = true
	if c.late == nil {
		c.ioConn.Abort()
	}
}

// plantFaults prepares the faults of the move.
func (r *arrivalRun) plantFaults() {
	kill := func(_ *moveRun, host *server, lasts time.Duration) {
		if !r.hasRecord() {
			return
		}
		if r.w.Rand().IntN(2) == 0 {
			delayCommands(r.moveRun, host, r.between(0, 2*time.Second))
		}
		r.restart(r.processes[0], lasts/8)
	}
	cancel := func(*moveRun, *server, time.Duration) {
		if p := r.processes[0]; p.serves {
			p.pace.Go(func() { _ = p.pools.Operator().SteerMove(context.Background(), "main", move.Order{Cancel: true}) })
		}
	}
	cancelLate := func(_ *moveRun, host *server, lasts time.Duration) {
		r.copyDelay = lasts
		r.chaos.After(r.between(10*time.Millisecond, 100*time.Millisecond), func() { cancel(nil, host, 0) })
	}
	faults := []moveFault{kill, kill, kill, cancel, cancelLate, freezeCopier, freezeServer, delayCommands, delayReplies, resetConn}
	steps := []string{"ARRIVAL", "LISTEN", "SCAN", "DUMP", "RESTORE", "UNLINK", "PING", "FLUSHALL"}
	rng := r.w.Rand()
	r.delays = rng.IntN(3)
	for range 1 + rng.IntN(3) {
		r.ambushes = append(r.ambushes, &ambush{steps[rng.IntN(len(steps))], rng.IntN(3), faults[rng.IntN(len(faults))]})
	}
}

// hasRecord reports whether the cluster has arrivalKey, or has had it. Before that, a restart with the new file serves an empty cluster.
func (r *arrivalRun) hasRecord() bool {
	r.recorded = r.recorded || r.isArriving()
	return r.recorded
}

func (r *arrivalRun) isArriving() bool {
	return slices.ContainsFunc(r.nodes, func(node *server) bool {
		_, has := node.Get(0, arrivalKey)
		return has
	})
}

// runArrival moves the keys to the cluster, and restarts the proxy afterwards. A fifth of the runs have no faults.
func runArrival(seed uint64, trace io.Writer, m arrivalMutant) (*arrivalRun, error) {
	r := newArrivalRun(seed, trace, m)
	p := r.processes[0]
	defer p.kill()
	if !r.await(r.healthy) {
		return r, errors.New("the pool does not start")
	}
	if _, err := r.eachCold(p, "+OK\r\n", "SET", "", "cold", "EX", "10000"); err != nil {
		return r, err
	}
	for loop := range 3 {
		r.startClient(p, loop)
	}
	r.run(200 * time.Millisecond)
	if seed%5 > 0 {
		r.plantFaults()
	}
	p.file = r.clusterFile()
	p.reload()
	arrived := func() bool { return p.serves && !p.reloading && r.w.Now() > r.faultsEnd && p.healthy() }
	if !r.await(arrived) {
		return r, cmp.Or(r.history.Check(), fmt.Errorf("after a minute, the keys have not moved: %s", r.describe()))
	}
	r.run(300 * time.Millisecond)
	if r.calm && (r.isArriving() || slices.ContainsFunc(r.listed, r.hasColdKeys)) {
		return r, errors.New("without any fault, the former servers or the state of the move are not deleted")
	}
	r.ambushes = nil
	r.delays = 0
	r.await(arrived)
	r.calm = false
	r.restart(p, time.Millisecond)
	if !r.await(arrived) {
		return r, cmp.Or(r.history.Check(), fmt.Errorf("the proxy does not start again: %s", r.describe()))
	}
	r.run(300 * time.Millisecond)
	r.closing = true
	lost, err := r.eachCold(p, "$4\r\ncold\r\n", "GET", "")
	if r.lossless && lost != nil {
		err = fmt.Errorf("%q are lost", lost)
	}
	return r, cmp.Or(r.history.Check(), err, r.failed)
}

func (r *arrivalRun) hasColdKeys(host *server) bool {
	for i := range coldKeys {
		if _, has := host.Get(0, fmt.Sprint("cold", i)); has {
			return true
		}
	}
	return false
}

func TestKeysMoveToARedisClusterWithoutLossOrOldValues(t *testing.T) {
	var mu sync.Mutex
	var restored, ambushed int
	n := costlySeeds(60, 20_000)
	explore(t, n, func(seed uint64, trace io.Writer) error {
		r, err := runArrival(seed, trace, arrivalMutant{})
		mu.Lock()
		defer mu.Unlock()
		restored += r.restored
		ambushed += r.ambushed
		return err
	})
	t.Logf("%d copies, %d faults", restored, ambushed)
	if _, _, replay := oneSeed(t); !replay && (restored < coldKeys*n/2 || ambushed < n/3) {
		t.Error("the runs have too few copies and faults to prove anything")
	}
}

func TestMistakesInAMoveToARedisClusterAreCaught(t *testing.T) {
	tier.Long(t)
	for name, m := range map[string]arrivalMutant{
		"a restart ignores the record": {ignoresRecord: true},
		"the switch is not recorded":   {hidesSwitch: true},
		"no fence":                     {keepsConns: true},
	} {
		// Only a read of an old value or of a lost key counts.
		run := func(m arrivalMutant) func(uint64, io.Writer) error {
			return func(seed uint64, trace io.Writer) error {
				r, _ := runArrival(seed, trace, m)
				return r.history.Check()
			}
		}
		seed, err := firstFailure(2000, run(m))
		t.Logf("%s: seed %d: %.200v", name, seed, err)
		if err == nil || run(arrivalMutant{})(seed, nil) != nil {
			t.Errorf("%s: the mistake is not found, or the seed also fails without it", name)
		}
	}
}
