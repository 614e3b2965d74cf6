package simtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/health"
	"ringmain/internal/fleet"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/state"
)

func (r *sidecarRun) awaitStage(stage state.Stage) {
	r.awaitAll(func(p *sidecar) bool {
		plan := p.pools.Rerouter("main").(*fleet.Fleet).Plan()
		return plan != nil && slices.ContainsFunc(plan.Patterns.All(), func(one state.Pattern) bool { return one.IsLock() && one.Stage == stage })
	}, "has its locks at another stage")
}

// sendTo executes a command on a new connection, which stays open until end is called.
func (r *sidecarRun) sendTo(address, command string) (reply string, end func() error) {
	conn, _ := (&simWorld{simPace: r.director}).Dialer(health.Target{Address: address, Timeout: time.Second})(context.Background())
	got, _ := roundTrip(conn, strings.Fields(command)...)
	return string(got), conn.Close
}

func (r *sidecarRun) expectReply(p *sidecar, command, want string) {
	reply, end := r.sendTo(p.address(0), command)
	if _ = end(); !strings.HasPrefix(reply, want) {
		r.fail("%s answers %s with %q, want %s", p.host, command, reply, want)
	}
}

// usesTheQuorumDuringASwitch sends a script and transactions while a frozen sidecar delays the switch of a drain.
func (r *sidecarRun) usesTheQuorumDuringASwitch() {
	r.startFleet(3)
	r.awaitSettled()
	others := slices.DeleteFunc(r.serving(), func(p *sidecar) bool { return p.fleet().View().Decides })
	r.planned = func(plan *state.Plan) {
		if plan.Moves() {
			r.planned = nil
			others[1].freeze(time.Second, others[1].control)
		}
	}
	var undrain func()
	drained := r.director.Go(func() { undrain = r.drain(r.cache[0]) })
	r.awaitAll(func(p *sidecar) bool { return p != others[0] || p.fleet().Plan().Moves() }, "sees no switch")
	conn, _ := (&simWorld{simPace: r.director}).Dialer(health.Target{Address: others[0].address(0), Timeout: 10 * time.Second})(context.Background())
	const release = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`
	for _, command := range [][]string{
		{"EVAL", release, "1", "lock:switch", "mine"},
		{"MULTI"}, {"INCR", "counter:switch"}, {"EXEC"},
		{"SET", "lock:switch", "mine", "NX", "PX", "1000"}, {"WATCH", "lock:switch"}, {"GET", "lock:switch"}, {"MULTI"}, {"DEL", "lock:switch"}, {"EXEC"},
	} {
		if reply, _ := roundTrip(conn, command...); len(reply) == 0 || reply[0] == '-' || !others[0].fleet().Plan().Moves() {
			r.abort(fmt.Errorf("%w: %q gets %q, or waits for the switch", errLongWait, command, reply))
		}
	}
	_ = conn.Close()
	r.director.Wait(context.Background(), pace.Never, drained)
	undrain()
}

func TestLocksAndCountersDoNotWaitForTheSwitchOfADrain(t *testing.T) {
	explore(t, costlySeeds(2, 100), withScripts((*sidecarRun).usesTheQuorumDuringASwitch))
}

func TestNewSidecarsNeedNoCacheForSettledLocks(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 200), withScripts(func(r *sidecarRun) {
		r.startFleet(4)
		r.awaitStage(state.StageSettled)
		for _, host := range r.cache {
			watch := host.OnExecute
			host.OnExecute = func(id int64, args [][]byte) {
				if watch(id, args); slices.ContainsFunc(args, func(arg []byte) bool { return strings.HasPrefix(string(arg), "lock:") }) {
					r.fail("the cache is asked for locks: %q", args)
				}
			}
		}
		r.director.sleep(2 * time.Second) // for the record
		r.replaceOneByOne()
		var ends []func()
		r.replaceAll(func() {
			for _, host := range r.cache {
				ends = append(ends, r.hang(host))
			}
		})
		for _, p := range r.present() {
			r.awaitStart(p)
			r.expectReply(p, "SET lock:"+p.host+" t NX PX 3000", "+OK")
		}
		for _, end := range ends {
			end()
		}
	}))
}

func TestFollowerWithoutPatternsNeverServesTheirKeys(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 200), withScripts(func(r *sidecarRun) {
		lacking := *r.file
		lacking.Topology.Store, lacking.Topology.MaxMembers, lacking.Quorums, lacking.Locks, lacking.Counters = "follow", 0, nil, nil, nil
		r.file = &lacking
		follower := r.addSidecar()
		r.awaitStart(follower)
		r.file = sidecarFile()
		follower.gone = true // so that the run does not expect it to serve everything
		defer follower.kill()
		r.addSidecar()
		r.await(func() string {
			reply, end := r.sendTo(follower.address(0), "INCR counter:first")
			switch _ = end(); {
			case strings.HasPrefix(reply, "-LOCKSET"):
				return ""
			case strings.HasPrefix(reply, ":"):
				r.fail("the follower counts by itself")
			}
			return "the follower answers " + reply
		})
		r.replaceAll(func() { r.wipe(r.cache[0])() })
		r.awaitCache()
		r.expectReply(follower, "SET lock:a t NX PX 3000", "-LOCKSET")
	}))
}

func TestSidecarsLookLocksUpAgainBesideAnOutsider(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 200), withScripts(func(r *sidecarRun) {
		r.startFleet(2)
		r.awaitStage(state.StageSettled)
		key := "lock:held" + sidecarTags()[0]
		_, leave := r.sendTo(r.cache[0].Address(), "CLIENT SETNAME "+peers.Name("abc"))
		_, end := r.sendTo(r.cache[0].Address(), "SET "+key+" first PX 15000")
		r.awaitStage(state.StageBinding)
		_, _ = leave(), end()
		r.director.sleep(8 * time.Second)
		for _, p := range r.present() {
			r.expectReply(p, "SET "+key+" second NX PX 3000", "-NOQUORUM a client may hold")
		}
		r.awaitStage(state.StageSettled)
	}))
}

func TestLocksAreSettledAfterAStorm(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 200), withScripts(func(r *sidecarRun) {
		r.storm()
		r.awaitStage(state.StageSettled)
	}))
}
