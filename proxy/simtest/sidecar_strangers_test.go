package simtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
)

// This file lets strangers take the addresses of the cache's servers, and checks that they are neither emptied nor used.

var errStrangerHarmed = errors.New("the cache has emptied or used a stranger")

const simulatedDatabases = 16

// strangerKind returns the strings that a stranger has, by their database.
type strangerKind func(*sidecarRun) map[int]map[string]string

func otherApplication(r *sidecarRun) map[int]map[string]string {
	database := []int{0, 1, 7, refuge - 1, refuge}[r.w.Rand().IntN(5)]
	return map[int]map[string]string{database: {"session": "theirs"}}
}

// otherPoolsDump is from a pool with the same name and addresses, as in another namespace.
func otherPoolsDump(*sidecarRun) map[int]map[string]string {
	m := state.Marker{Pool: "main", Epoch: 1 << 40, Incarnation: "theirs", RunID: "earlier", Annex: state.Annex{ID: "theirs"}}
	for _, node := range sidecarFile().Pools["main"].Nodes {
		m.Servers = append(m.Servers, node.Name+" "+node.Address)
	}
	return map[int]map[string]string{0: {"session": "theirs"}, refuge: {state.MarkerKey: m.Encode()}}
}

func quorumsServer(r *sidecarRun) map[int]map[string]string {
	keys := map[string]string{voting.IdentityKey: "theirs"}
	if r.w.Rand().IntN(2) == 0 {
		keys["lock:theirs"] = "token"
	}
	return map[int]map[string]string{0: keys}
}

// startStranger replaces the process of a host, which may take a while to load its data. Call check before the host gets another one.
func (r *sidecarRun) startStranger(host *server, kind strangerKind) (check func()) {
	keys := kind(r)
	r.note("a stranger with %.80q takes %s", fmt.Sprint(keys), host.Address())
	host.Restart(simredis.Snapshot{})
	for database, values := range keys {
		for key, value := range values {
			host.Set(database, key, value)
		}
	}
	if r.w.Rand().IntN(3) == 0 {
		host.Load(r.between(0, 2*time.Second))
	}
	harmed := func(format string, args ...any) {
		r.abort(fmt.Errorf("%w: %s %s", errStrangerHarmed, host.Address(), fmt.Sprintf(format, args...)))
	}
	isApplicationKey := func(arg []byte) bool {
		return slices.ContainsFunc(sidecarTags(), func(tag string) bool { return strings.HasPrefix(string(arg), tag) })
	}
	observe := host.OnExecute
	host.OnExecute = func(id int64, args [][]byte) {
		if strings.HasPrefix(strings.ToUpper(string(args[0])), "FLUSH") || slices.ContainsFunc(args, isApplicationKey) {
			harmed("gets %.60q", args)
		}
		if observe != nil {
			observe(id, args)
		}
	}
	return func() {
		host.OnExecute = observe
		for database := range simulatedDatabases {
			want := len(keys[database])
			if _, hasNotice := host.Get(database, state.NoticeKey); hasNotice { // it may not be recognised yet
				want++
				if host.Has(database, state.RosterKey) {
					want++
				}
			}
			if host.Len(database) != want {
				harmed("has %d keys in database %d, want %d", host.Len(database), database, want)
			}
			for key, value := range keys[database] {
				if got, _ := host.Get(database, key); got != value {
					harmed("has %.60q in %s", got, key)
				}
			}
		}
	}
}

// hasUsedCache reports whether a plan has had all servers in use. Before that, a server with keys may be the pool's own.
func (r *sidecarRun) hasUsedCache() bool {
	return slices.ContainsFunc(r.cache, func(host *server) bool {
		notice, _ := host.Get(refuge, state.NoticeKey)
		_, text, _ := state.SplitNotice(notice)
		plan, err := state.DecodePlan(text)
		return err == nil && !slices.ContainsFunc(plan.Servers, func(s state.Planned) bool { return s.Name != "" && s.RunID == "" })
	})
}

// loseAddress is the fault of a cache's server whose address goes to a stranger: at once, after a reroute, or in the midst of a return.
func (r *sidecarRun) loseAddress(host *server) (end func()) {
	if !r.hasUsedCache() {
		return r.crash(host)
	}
	rng, restart := r.w.Rand(), r.crash(host)
	if rng.IntN(3) > 0 {
		r.director.sleep(r.between(0, 3*time.Second))
		if rng.IntN(2) == 0 {
			restart()
			r.director.sleep(r.between(0, 3*time.Second) >> rng.IntN(3))
		}
	}
	kinds := []strangerKind{otherApplication, otherApplication, otherPoolsDump, quorumsServer}
	check := r.startStranger(host, kinds[rng.IntN(len(kinds))])
	r.director.sleep(r.between(0, 2*time.Second))
	return func() {
		check()
		restart()
	}
}

// awaitCondition waits until all sidecars show a condition for a server of the cache.
func (r *sidecarRun) awaitCondition(slot int, code state.Code) {
	shows := func(p *sidecar) bool { return p.pools.Status("main", slot).Condition.Code == code }
	r.awaitAll(shows, "does not show "+string(code))
}

// adoptEmpty is ringmain adopt --empty on a member.
func (r *sidecarRun) adoptEmpty() (err error) {
	members := slices.DeleteFunc(r.serving(), func(p *sidecar) bool { return !p.fleet().IsMember() })
	p := members[r.w.Rand().IntN(len(members))]
	done := p.pace.Go(func() {
		ctx, cancel := p.world.WithTimeout(context.Background(), sidecarPatience)
		defer cancel()
		err = p.fleet().Adopt(ctx, true)
	})
	r.director.Wait(context.Background(), pace.Never, done)
	return err
}

// strangerOutlastsTheSidecars also checks that the stranger is left as it was, and that counters go on.
func (r *sidecarRun) strangerOutlastsTheSidecars() {
	r.startFleet(3)
	r.awaitSettled()
	host := r.cache[1]
	restart := r.crash(host)
	check := r.startStranger(host, otherApplication)
	expectNoNotice := func() {
		r.director.sleep(5 * time.Second)
		if _, found := host.Get(refuge, state.NoticeKey); found {
			r.abort(fmt.Errorf("%w: it has a notice", errStrangerHarmed))
		}
	}
	r.awaitCondition(1, state.Stranger)
	expectNoNotice()
	r.replaceAll(func() {})
	r.awaitService()
	expectNoNotice()
	check()
	restart()
}

// operatorAdoptsTwoStrangers leaves the fleet without a majority of the notices until then.
func (r *sidecarRun) operatorAdoptsTwoStrangers() {
	r.startFleet(2)
	r.awaitCache()
	first, second := r.startStranger(r.cache[0], otherApplication), r.startStranger(r.cache[1], otherPoolsDump)
	r.await(func() string {
		for _, p := range r.serving() {
			if plan := p.fleet().Plan(); plan.Servers[0].Foreign && plan.Servers[1].Foreign {
				return ""
			}
		}
		return "the strangers are not recognised"
	})
	r.director.sleep(3 * time.Second)
	first()
	second()
	if err := r.adoptEmpty(); err != nil {
		r.fail("adopt --empty: %v", err)
	}
}

func (r *sidecarRun) operatorCannotAdoptAQuorumsServer() {
	r.startFleet(2)
	r.awaitCache()
	restart := r.crash(r.cache[2])
	check := r.startStranger(r.cache[2], quorumsServer)
	r.awaitCondition(2, state.QuorumServer)
	if r.adoptEmpty() == nil {
		r.abort(fmt.Errorf("%w: it is adopted", errStrangerHarmed))
	}
	check()
	restart()
}

// serverReturnsAfterAStrangerWhileAnotherIsDead needs the returning server for the majority with which the dead one is taken out.
func (r *sidecarRun) serverReturnsAfterAStrangerWhileAnotherIsDead() {
	r.startFleet(2)
	r.awaitSettled()
	restartFirst := r.crash(r.cache[0])
	check := r.startStranger(r.cache[0], otherApplication)
	r.awaitCondition(0, state.Stranger)
	restartSecond := r.crash(r.cache[1])
	r.director.sleep(5 * time.Second)
	check()
	restartFirst()
	r.awaitAll(func(p *sidecar) bool { return p.pools.Status("main", 0).InUse }, "does not use the server that has returned")
	restartSecond()
}

func TestSidecarsLeaveStrangersAlone(t *testing.T) {
	for name, scene := range map[string]func(*sidecarRun){
		"a stranger outlasts the sidecars":       (*sidecarRun).strangerOutlastsTheSidecars,
		"an operator adopts two":                 (*sidecarRun).operatorAdoptsTwoStrangers,
		"nobody adopts a quorum's server":        (*sidecarRun).operatorCannotAdoptAQuorumsServer,
		"a server returns while another is dead": (*sidecarRun).serverReturnsAfterAStrangerWhileAnotherIsDead,
	} {
		t.Run(name, func(t *testing.T) { explore(t, costlySeeds(mutantSeeds, 200), withScripts(scene)) })
	}
}
