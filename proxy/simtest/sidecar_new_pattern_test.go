package simtest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/pace"
	"ringmain/internal/testkit/history"
)

var errSecondHolder = errors.New("a lock of a new pattern has two holders")

// addition gives the quorum of sidecars without a fleet the locks mutex:*, and the counters serial:*.
type addition struct {
	*sidecarRun
	before, after *config.Config
}

const threeServers = "quorums: {safe: {nodes: ['10.0.1.4:6379', '10.0.1.5:6379', '10.0.1.6:6379'], node_timeout: 400ms}}\n"

func withAddition(t *testing.T, seeds int, play func(*addition)) {
	const text = threeServers + "locks: [{keys: 'lock:*', quorum: safe, max_ttl: 3s}%s]\ncounters: [{keys: 'counter:*', quorum: safe}%s]"
	explore(t, seeds, withScripts(func(r *sidecarRun) {
		d := &deployment{sidecarRun: r}
		a := &addition{r, d.parse(fmt.Sprintf(text, "", "")),
			d.parse(fmt.Sprintf(text, ", {keys: 'mutex:*', quorum: safe, max_ttl: 3s}", ", {keys: 'serial:*', quorum: safe}"))}
		r.file = a.before
		play(a)
	}))
}

func (a *addition) start(file *config.Config) *sidecar {
	a.file = file
	p := a.addSidecar()
	a.awaitStart(p)
	return p
}

// change is ringmain quorum change on some servers, without its final wait.
func (a *addition) change(from, to *config.Config, servers ...int) {
	for _, i := range servers {
		conn, _ := (&simWorld{simPace: a.director}).Dialer(health.Target{Address: a.quorum[i].Address(), Timeout: time.Second})(context.Background())
		_, _, err := voting.Change{From: from.Shared("safe"), To: to.Shared("safe")}.Apply(func(args ...any) (any, error) {
			var words []string
			for _, arg := range args {
				words = append(words, fmt.Sprint(arg))
			}
			reply, err := roundTrip(conn, words...)
			return history.Parse(reply), err
		}, i)
		if _ = conn.Close(); err != nil {
			a.fail("the change fails: %v", err)
		}
	}
	a.note("the quorum is changed")
}

func (r *sidecarRun) ask(address, command string) string {
	reply, end := r.sendTo(address, command)
	_ = end()
	return reply
}

func TestNewPatternHasOneHolderWithoutAFleet(t *testing.T) {
	const ttl = 2 * time.Second
	withAddition(t, costlySeeds(mutantSeeds, 500), func(a *addition) {
		rng, isOver, clients := a.w.Rand(), false, pace.Group{World: a.director}
		heldUntil := map[string]time.Duration{}
		// Each key is wanted for a moment only, so that some are new to all sidecars at any time.
		compete := func(p *sidecar) {
			clients.Go(func() {
				for ; !isOver; a.director.sleep(a.between(0, 100*time.Millisecond)) {
					sent := a.w.Now()
					key := fmt.Sprint("mutex:", int(sent/(300*time.Millisecond)))
					if !strings.HasPrefix(a.ask(p.address(0), fmt.Sprintf("SET %s t NX PX %d", key, ttl.Milliseconds())), "+OK") {
						continue
					}
					if a.w.Now() < heldUntil[key] {
						a.abort(fmt.Errorf("%w: %s grants %s", errSecondHolder, p.host, key))
					}
					heldUntil[key] = sent + ttl
				}
			})
		}
		old := a.start(a.before)
		compete(old)
		if rng.IntN(2) == 0 {
			compete(a.start(a.after))
		}
		a.director.sleep(a.between(0, 2*time.Second))
		a.change(a.before, a.after, rng.Perm(3)[:2+rng.IntN(2)]...)
		next := a.start(a.after)
		compete(next)
		a.director.sleep(voting.ReadingTime + time.Second)
		compete(a.start(a.before))
		a.director.sleep(time.Second)
		isOver = true
		clients.Wait()
		a.expectReply(old, "INCR serial:a", "-LOCKSET the servers")
		a.expectReply(old, "SET lock:old t NX PX 3000", "+OK")
		a.expectReply(next, "SET mutex:last t NX PX 3000", "+OK")
	})
}

func TestOnlyNewKeysWaitAndOnlyWhileOthersMayReadThem(t *testing.T) {
	withAddition(t, 3, func(a *addition) {
		a.change(a.before, a.after, 0, 1, 2)
		early := a.start(a.after)
		a.expectReply(early, "SET mutex:a t NX PX 3000", "-LOCKSET this key is new")
		a.expectReply(early, "INCR serial:a", "-LOCKSET this key is new")
		a.expectReply(early, "SET lock:old t NX PX 3000", "+OK")
		a.expectReply(early, "INCR counter:old", ":1")
		a.director.sleep(voting.ReadingTime)
		a.expectReply(a.start(a.after), "SET mutex:a t NX PX 3000", "+OK")
		a.expectReply(early, "INCR serial:a", ":1")
	})
}

// The direct client stands for a sidecar that does not show itself.
func TestKeysThatWereWrittenBeforeOthersReadTheirPatternAreFound(t *testing.T) {
	for _, startsFirst := range []bool{false, true} {
		withAddition(t, 6, func(a *addition) {
			if startsFirst {
				a.start(a.after)
				a.director.sleep(a.between(8*time.Second, 10*time.Second))
			}
			lastMoment := a.w.Now() + voting.ReadingTime*19/20
			if a.change(a.before, a.after, 0, 1, 2); !startsFirst {
				a.director.sleep(a.between(0, 2*time.Second))
				a.start(a.after)
			}
			a.director.sleep(lastMoment - a.w.Now())
			key := sidecarTags()[0]
			a.ask(a.cache[0].Address(), "SET mutex:"+key+" first PX 20000")
			a.ask(a.cache[0].Address(), "SET serial:"+key+" 4711")
			a.director.sleep(voting.ReadingTime)
			a.expectReply(a.present()[0], "SET mutex:"+key+" second NX PX 3000", "-NOQUORUM a client may hold")
			a.expectReply(a.present()[0], "INCR serial:"+key, "-NOQUORUM this counter has not adopted")
		})
	}
}

func TestServerThatMissesTheRemovalOfAPatternStopsNoKeys(t *testing.T) {
	withAddition(t, 3, func(a *addition) {
		a.change(a.before, a.after, 0, 1, 2)
		p := a.start(a.before)
		a.expectReply(p, "SET mutex:a 1", "-LOCKSET the servers")
		a.change(a.after, a.before, 0, 1)
		a.director.sleep(voting.ReadingTime)
		a.expectReply(p, "SET mutex:a 1", "+OK")
	})
}

// The proxy cannot tell this from an addition that has also reached the stopped server.
func TestRefusalForAServerThatMissedAChangeNamesTheCure(t *testing.T) {
	withAddition(t, 3, func(a *addition) {
		a.change(a.before, a.after, 0, 1, 2)
		a.change(a.after, a.before, 0, 1)
		p := a.start(a.before)
		a.director.sleep(time.Second)
		a.quorum[0].Crash()
		a.director.sleep(voting.ReadingTime)
		if reply := a.ask(p.address(0), "GET mutex:a"); !strings.Contains(reply, "repeat the latest ringmain quorum change") {
			a.fail("the cure is missing in %q", reply)
		}
		a.change(a.after, a.before, 1, 2)
		a.director.sleep(voting.ReadingTime)
		a.expectReply(p, "SET mutex:a 1", "+OK")
	})
}

func TestOutdatedSidecarReadsASlowQuorumBeforeItListens(t *testing.T) {
	for _, delay := range []float64{150, 240, 350} { // in ms, below node_timeout
		withAddition(t, 3, func(a *addition) {
			a.change(a.before, a.after, 0, 1, 2)
			a.w.SetRoundTrip(2 * time.Millisecond)
			p := a.addSidecar()
			for _, host := range a.quorum {
				a.w.Slow(host.Loop.Host(), p.host, delay)
			}
			a.awaitStart(p)
			a.expectReply(p, "SET mutex:a t NX PX 3000", "-LOCKSET the servers")
		})
	}
}

func TestStartDoesNotWaitForTheTermsOfALostQuorum(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		withAddition(t, 3, func(a *addition) {
			for _, host := range a.quorum[1:] {
				if hangs {
					host.Loop.Pause()
				} else {
					host.Crash()
				}
			}
			began := a.w.Now()
			if a.start(a.before); a.w.Now()-began > 4*time.Second {
				a.fail("the start takes %v", a.w.Now()-began)
			}
		})
	}
}

func TestSidecarReadsThePatternsOfAQuorumThatNobodyHasUsed(t *testing.T) {
	withAddition(t, 3, func(a *addition) {
		lacking := (&deployment{sidecarRun: a.sidecarRun}).parse(threeServers + "counters: [{keys: 'counter:*', quorum: safe}]")
		a.expectReply(a.start(lacking), "SET lock:a t NX PX 3000", "-LOCKSET the servers")
		a.expectReply(a.start(a.before), "SET lock:a t NX PX 3000", "+OK")
	})
}
