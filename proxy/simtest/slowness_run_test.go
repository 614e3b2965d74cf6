package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"ringmain/resp"
)

var (
	errFailedCommand = errors.New("a command fails although machines are only slow")
	errRepeatedRead  = errors.New("a costly read is repeated")
	errRedialling    = errors.New("connections are dialled over and over")
)

const (
	// usualSlowFailover is the pause of a node whose primary dies among slow machines, in nine of ten runs. It is a sum of random waits
	// for moments in which two machines run, so a single run only has to keep longestSlowFailover.
	usualSlowFailover, longestSlowFailover = 15 * time.Second, 45 * time.Second
	// maxDials is how many connections an event loop may open to one server in a slowSpan, on average, while machines are only slow.
	maxDials = 4
)

// slowCase says what a slowRun is like.
type slowCase struct {
	pool progressCase
	// play has the slowness and the faults. What it leaves running ends when it returns.
	play func(*slowRun)
}

// slowRun is a progressRun whose machines can be slow. Each proxy has a client for each node.
type slowRun struct {
	*progressRun
	slowFigures
	users      []*slowUser
	costlyRead []string // until it has its reply
	asked      *simPace // the process in which an operator waits for a planned failover, or nil
	// isStarving is set once all machines starve, and isCalm once all slowness has ended.
	isStarving, isCalm bool
	hasHiccups         bool // one machine, from the beginning on
	// mayFail is set once there is more than the slowness that the pool must ride out, and mayPromote also by a planned failover.
	mayFail, mayPromote bool
	// hasLongStalls is set if the pool need not get anything done until the slowness ends.
	hasLongStalls bool
}

// slowFigures are the results of a slowRun.
type slowFigures struct {
	answered int
	failed   map[string]int // commands by their error, without numbers
	// longestWait is that of a command for its reply, and failover that of a node for a write after a machine has died, or 0.
	longestWait, failover time.Duration
	// hasSlowStore is set if each plan, and each step of Raft's election, has taken two slow syncs.
	hasSlowStore bool
	// These count from the first slowness on.
	promotions, drops, takeovers, redials int
}

// slowUser is a client that writes and reads the key of one node through one proxy.
type slowUser struct {
	p     *process
	sent  time.Duration // the time of the latest command
	waits bool          // that has no reply yet
	write *appended     // its latest write, or nil
	// isMeasured is set until a server has executed a write from now on, and the client has the acknowledgement. It then sends only writes.
	isMeasured bool
	executed   *appended // the write that had already been executed at that time, or nil
}

// runSlow plays a case, and then demands that the pool becomes whole by itself.
func runSlow(seed uint64, trace io.Writer, c slowCase) (slowFigures, error) {
	c.pool.sharesAddresses = seed%4 != 0
	r := &slowRun{progressRun: newProgressRun(seed, trace, c.pool), slowFigures: slowFigures{failed: map[string]int{}}}
	r.prepareSpare()
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if r.shared {
		r.store.raft = newModelRaft(r.progressRun)
	}
	if !r.soon(time.Minute, r.isWhole) {
		return r.slowFigures, cmp.Or(r.fault, errors.New("the pool does not start: "+r.describe()))
	}
	for _, p := range r.processes {
		for _, opt := range p.pool().Options {
			opt.Facts.SetIdleTimeout(0) // as a real probe finds; otherwise, a spare connection would not last until the next stall
		}
		for _, g := range r.groups {
			r.startUser(p, g)
		}
	}
	r.pause(r.between(time.Second, 2*time.Second))
	err := r.playAndCheck(c.play)
	if err = cmp.Or(r.fault, err); err != nil {
		err = fmt.Errorf("%w\n%s%s", err, strings.Join(r.story, "\n"), r.describe())
	}
	return r.slowFigures, err
}

// prepareSpare gives the node that may join a key, which another node has until then, and machines.
func (r *slowRun) prepareSpare() {
	r.keys = keyOfEachNode(r.groups)
	r.writes = make([][]*appended, len(r.keys))
	for k, s := range r.groups[r.nodes].servers[:r.replicas+1] {
		m := r.machineOf(r.groups[0].listed[k])
		m.servers = append(m.servers, s)
		r.homes[s.Address()] = m
	}
}

func (r *slowRun) playAndCheck(play func(*slowRun)) error {
	clear(r.counts)
	began, coordinators, dials := r.w.Now(), len(r.coordinators), r.dials
	play(r)
	r.calmDown()
	calmed := r.w.Now()
	r.healTogether(r.machines)
	r.soon(rejoinTime, r.isAnswered) // after long stalls, these may hold commands for longer than checkAllCopies allows
	err := r.checkMove()
	if err == nil {
		err = r.checkAllCopies()
	}
	isWaiting := func(u *slowUser) bool { return u.waits && u.sent <= calmed }
	if err == nil && !r.soon(rejoinTime, func() bool { return !slices.ContainsFunc(r.users, isWaiting) }) {
		err = fmt.Errorf("%w: a command never gets its reply", errStalled)
	}
	r.promotions, r.drops = r.counts["failovers"], r.counts["drops"]
	r.takeovers, r.redials = len(r.coordinators)-coordinators, r.dials-dials
	r.checkUnnoticed()
	switch {
	case err != nil:
		return err
	case !r.mayPromote && !r.moves && r.redials > r.dialLimit(calmed-began):
		return fmt.Errorf("%w: %d times", errRedialling, r.redials)
	case r.failover > r.failoverLimit():
		return fmt.Errorf("%w: the failover takes %v", errStalled, r.failover)
	}
	return nil
}

// dialLimit returns how often all proxies may dial while machines are slow for the time d. A hiccup outlasts timeouts.request, so each one
// may cost a spare connection, a witness, and the controller's two connections. In a pool of two servers, that is more than the average.
func (r *slowRun) dialLimit(d time.Duration) int {
	const dialsPerHiccup = 4
	loops := 0
	for _, p := range r.processes {
		loops += len(p.loops)
	}
	limit := int(time.Duration(maxDials*loops*len(r.allServers())) * max(d, slowSpan) / slowSpan)
	if r.hasHiccups {
		limit = max(limit, dialsPerHiccup*loops*int(d/hiccupInterval+1))
	}
	return limit
}

// failoverLimit returns the longest time that a failover may take in this run. With a slow store, it is about ten writes of 2 to 4 s each.
// Once a member is dead, each stall of another one stops the store, too.
func (r *slowRun) failoverLimit() time.Duration {
	if r.hasSlowStore && (r.isStarving || r.hasHiccups) {
		return 2 * longestSlowFailover
	}
	return longestSlowFailover
}

// checkUnnoticed fails the run if mere slowness has cost a command or a primary so far.
func (r *slowRun) checkUnnoticed() {
	if r.isOverwhelmedByReload() {
		return
	}
	if !r.mayFail && len(r.failed) > 0 {
		r.fail(errFailedCommand, "%v", r.failed)
	}
	if n := r.counts["failovers"]; !r.mayPromote && n > 0 {
		r.fail(errNeedlessChange, "%d replicas are promoted although machines are only slow", n)
	}
}

// isOverwhelmedByReload reports whether a node has joined, and a server has stood still for so long at a time that the health checks rightly
// take it for dead. A reload asks each server five questions on new connections, also on a calm machine. If all proxies reload during a
// stall, their slow handshakes prolong it. Without a reload, all handshakes are Ringmain's answer to the stall, and excuse nothing.
func (r *slowRun) isOverwhelmedByReload() bool {
	h := r.processes[0].file.Pools["main"].Health
	shortestInterval := time.Duration(h.Interval) * 9 / 10 // see health.Detector.nextProbe
	tolerated := time.Duration(h.Fall-1)*shortestInterval + time.Duration(h.Timeout)
	return r.moves && slices.ContainsFunc(r.servers, func(s *server) bool { return s.Loop.LongestStandstill() >= tolerated })
}

// checkMove demands that the move ends, if a node joins.
func (r *slowRun) checkMove() error {
	if !r.moves {
		return nil
	}
	if !r.soon(time.Minute, r.isWhole) {
		return fmt.Errorf("%w: the move does not end", errNoProgress)
	}
	return nil
}

// digits matches what differs between two errors of the same kind.
var digits = regexp.MustCompile(`[0-9][0-9.:]*|"[a-z]"|\bnode [a-z]\b`)

func (r *slowRun) startUser(p *process, g *replicaGroup) {
	u := &slowUser{p: p}
	r.users = append(r.users, u)
	var done func(reply []byte)
	writes := false
	c := &client{s: &r.scene, address: p.address(g.key), think: func() time.Duration { return r.between(0, 400*time.Millisecond) }}
	c.next = func() (args []string) {
		u.sent, u.waits = r.w.Now(), true
		writes = r.w.Rand().IntN(3) > 0 || u.isMeasured
		if args, done = r.command(p, g.key, writes); writes {
			u.write = r.byToken[args[2]]
		}
		return args
	}
	c.done = func(args []string, reply []byte) {
		done(reply)
		u.waits = false
		switch {
		case reply == nil:
			r.failed["the connection ends during "+args[0]]++
		case resp.IsError(reply):
			r.failed[digits.ReplaceAllString(strings.TrimSpace(string(reply[1:])), "_")]++
		default:
			r.answered++
			r.longestWait = max(r.longestWait, r.w.Now()-u.sent)
			if writes && u.write != u.executed {
				u.isMeasured = false
			}
		}
	}
	c.start()
}

// awaitWrites lets time pass until each client of a running proxy has had a new write acknowledged, and returns how long that has taken.
// It gives up when its patience ends.
func (r *slowRun) awaitWrites() time.Duration {
	began := r.w.Now()
	for _, u := range r.users {
		if u.isMeasured = true; u.write != nil && u.write.on != nil {
			u.executed = u.write
		}
	}
	r.soon(r.patience(), func() bool {
		return !slices.ContainsFunc(r.users, func(u *slowUser) bool { return u.p.runs && u.isMeasured })
	})
	return r.w.Now() - began
}
