package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/testkit/certtest"
)

// runningSidecars returns the set-up of the first screen of docs/sidecar.md, under load.
func runningSidecars(t *testing.T) *recipeShell {
	r := newRecipeShell(t)
	r.startSidecars()
	for i := range r.sidecars {
		r.load.start(i, r.address(fmt.Sprint("638", i)))
	}
	r.uses("7001", "7002", "7003")
	for i := range r.sidecars {
		sidecar := &ringmain{admin: []string{r.address(fmt.Sprint("938", i))}}
		eventually(t, "each sidecar knows that locks and counters no longer need the cache", func() bool {
			p := sidecar.poolState(t).Patterns
			return p != nil && len(p.Planned) >= 2 && !slices.ContainsFunc(p.Planned, func(p api.Pattern) bool { return !p.Settled })
		})
	}
	return r
}

// startPresentRedis starts the server of applications that have no sidecars yet, and lets them use it. Their jobs with locks are stopped.
func (r *recipeShell) startPresentRedis() {
	r.must("redis-server --port 6379 --save '' >6379.log &")
	r.must("redis-cli -p 6379 SET counter:orders 4711")
	r.load.noLocks.Store(true)
	for i := range r.sidecars {
		r.load.start(i, r.address("6379"))
	}
	r.load.works()
}

func TestRecipeMovesInFromAWarmServer(t *testing.T) {
	const heading = "From a server with only cached values and counters"
	r := newRecipeShell(t)
	r.startPresentRedis()
	r.must("for n in 0 1; do seq -f 'SET warm:%g value' 100 | redis-cli -p 6379 -n $n; done")
	r.load.tolerating("^counter: NOQUORUM .*ringmain quorum adopt", func() { r.follow("sidecar.md", heading, 0) })
	r.load.noLocks.Store(false)
	r.load.works()
	r.follow("sidecar.md", heading, 1)
	r.uses("6379", "7002", "7003")
	if n := strings.Count(r.must("for n in 0 1; do seq -f 'GET warm:%g' 100 | redis-cli -p 6381 -n $n; done"), "value"); n != 200 {
		t.Errorf("%d of 200 values have stayed", n)
	}
}

func TestRecipeMovesInFromAServerWithQueues(t *testing.T) {
	r := newRecipeShell(t)
	r.startPresentRedis()
	r.must("redis-cli -p 6379 LPUSH queue:mail job")
	r.startSidecars()
	r.load.noCounting.Store(true)
	r.load.goesOn()
	r.follow("sidecar.md", "From a server that also has queues or sessions", 0)
	for i := range r.sidecars {
		r.load.stop(i)
	}
	r.load.noCounting.Store(false)
	r.load.noLocks.Store(false)
	r.deploy()
	r.uses("7001", "7002", "7003")
	expect(t, "the old server's jobs and keys of Ringmain", r.must("redis-cli -p 6379 LLEN queue:mail; redis-cli -p 6379 KEYS '__ringmain*'"), "1\n\n")
}

func TestRecipeSetsAndChangesAPassword(t *testing.T) {
	r := runningSidecars(t)
	for block := range 2 {
		r.follow("sidecar.md", "Set or change a password", block)
		r.uses("7001", "7002", "7003")
	}
	out := r.must("for port in 7001 7203; do redis-cli -p $port PING; REDISCLI_AUTH=$OLD redis-cli --user ringmain -p $port PING; done")
	if strings.Contains(out, "PONG") {
		t.Errorf("without a password, and with the old one:\n%s", out)
	}
	r.deploy() // with new connections
	r.uses("7001", "7002", "7003")
}

func TestRecipeTurnsOnTLS(t *testing.T) {
	const heading = "Turn on TLS"
	r := runningSidecars(t)
	authority, err := certtest.NewAuthority("ca")
	succeed(t, err)
	certificate, err := authority.Issue("server", 365*24*time.Hour)
	succeed(t, err)
	_, err = authority.Write(r.dir, "ca")
	succeed(t, err)
	_, _, err = certificate.Write(r.dir, "server")
	succeed(t, err)
	r.must("seq -f 'SET warm:%g value' 100 | redis-cli -p 6380")

	r.follow("sidecar.md", heading, 0)
	if out := r.must("ringmain servers main"); strings.Contains(out, "the list will change") || strings.Contains(out, "the list is changing") {
		t.Errorf("status --wait has returned before the end of the change:\n%s", out)
	}
	r.load.tolerating("^(lock|counter): (LOCKSET|UNCERTAIN) ", func() { r.follow("sidecar.md", heading, 1) })
	r.follow("sidecar.md", heading, 2)
	r.uses("8001", "8002", "8003")
	r.deploy() // with new connections
	if n := strings.Count(r.must("seq -f 'GET warm:%g' 100 | redis-cli -p 6381"), "value"); n != 100 {
		t.Errorf("%d of 100 values have stayed", n)
	}
}

func TestRecipeReplacesALostServerOfTheCache(t *testing.T) {
	r := runningSidecars(t)
	r.lose("7002")
	r.load.works()
	r.follow("sidecar.md", "Replace a lost server of the cache", 0)
	r.uses("7001", "7004", "7003")
}

func TestRecipeReplacesMostServersOfTheCache(t *testing.T) {
	r := runningSidecars(t)
	r.load.tolerating("^cache: (CLUSTERDOWN|UNCERTAIN) |^lock: NOQUORUM .* its pool cannot be asked", func() {
		r.lose("7001", "7002", "7003")
		r.follow("sidecar.md", "Replace most of the cache's servers", 0)
		r.uses("7004", "7005", "7006")
	})
	r.load.works()
}

func TestRecipeReplacesALostServerOfTheQuorum(t *testing.T) {
	r := runningSidecars(t)
	r.lose("7202")
	r.load.works()
	r.follow("sidecar.md", "Replace a lost server of the quorum", 0)
	r.lose("7201") // so that the new server must vote
	r.load.works()
}

func TestRecipeChangesThePatternsAndTheLongestTTL(t *testing.T) {
	r := runningSidecars(t)
	r.follow("locks.md", "Change the patterns or the longest TTL", 0)
	r.uses("7001", "7002", "7003")
	expect(t, "a long lock of the new pattern, on two sidecars",
		r.must("for port in 6380 6381; do redis-cli -p $port RINGMAIN.LOCK mutex:a token$port PX 300000 | head -1; done"), "1\n0\n")
}

func TestRecipeRestoresTheCountersOfALostQuorum(t *testing.T) {
	const heading = "Back up the counters"
	r := runningSidecars(t)
	r.follow("locks.md", heading, 0)
	r.load.works()
	r.load.tolerating("^(lock|counter): (NOQUORUM|UNCERTAIN) ", func() {
		r.lose("7201", "7202", "7203")
		for i := range r.sidecars {
			r.load.stop(i)
			r.stop(i)
		}
	})
	r.load.tolerating("^cache: (CLUSTERDOWN|UNCERTAIN) ", func() {
		r.follow("locks.md", heading, 1)
		eventually(t, "the fleet has a new plan", func() bool { return r.logged("this proxy decides which servers are in use") >= 2 })
		r.uses("7001", "7002", "7003")
	})
	r.load.works()
}
