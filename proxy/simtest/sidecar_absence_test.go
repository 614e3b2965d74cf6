package simtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/testkit/sidecarcheck"
	"ringmain/internal/testkit/tier"
)

var (
	errLostUnusedKey = errors.New("a short hang has cost a key that nobody has used")
	errSearchMisses  = errors.New("a search misses a key that has moved")
)

// cacheHangsUnsearched is a short hang while the applications do everything but search. The server must keep the keys that they do not use.
func (r *sidecarRun) cacheHangsUnsearched() {
	r.startFleet(4)
	r.awaitCache()
	i := r.w.Rand().IntN(len(r.cache))
	host, key := r.cache[i], sidecarTags()[i]+"unused"
	for database := range sidecarDatabases {
		host.Set(database, key, "kept")
	}
	r.director.sleep(r.between(0, 2*time.Second))
	end := r.hang(host)
	r.awaitService()
	r.director.sleep(r.between(0, 3*time.Second))
	end()
	r.awaitCache()
	for database := range sidecarDatabases {
		if _, kept := host.Get(database, key); !kept {
			r.abort(fmt.Errorf("%w, in database %d", errLostUnusedKey, database))
		}
	}
}

// cacheHangsWhileSearched gives the applications time to search before, during and after a hang.
func (r *sidecarRun) cacheHangsWhileSearched() {
	r.audit.SetSearching(true)
	r.cacheHangsForAWhile()
	r.awaitCache()
	r.director.sleep(3 * time.Second)
}

// searchLagsBehindASwitch lets a sidecar search with the plan that announces a drain, when the keys have left the drained server.
func (r *sidecarRun) searchLagsBehindASwitch() {
	r.startFleet(3)
	r.awaitSettled()
	host, key := r.cache[0], sidecarTags()[0]+"unused"
	host.Set(0, key, "kept")
	p := r.serving()[slices.IndexFunc(r.serving(), func(p *sidecar) bool { return !p.fleet().View().Decides })]
	r.planned = func(plan *state.Plan) {
		if len(plan.Vacated) > 0 {
			r.planned = nil
			p.freeze(600*time.Millisecond, p.control)
		}
	}
	var undrain func()
	drained := r.director.Go(func() { undrain = r.drain(host) })
	r.await(func() string {
		if _, isLeft := host.Get(0, key); isLeft {
			return "the drained server keeps its key"
		}
		return ""
	})
	reply, end := r.sendTo(p.address(0), "KEYS "+key)
	if _ = end(); !strings.Contains(reply, key) {
		r.abort(fmt.Errorf("%w: KEYS gets %q", errSearchMisses, reply))
	}
	r.director.Wait(context.Background(), pace.Never, drained)
	undrain()
}

func TestServerOfSidecarsKeepsUnusedKeysAfterAShortHangWithoutASearch(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 500), withScripts((*sidecarRun).cacheHangsUnsearched))
}

func TestKeysThatASearchOfSidecarsHasMissedStayMissing(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 500), withScripts((*sidecarRun).cacheHangsWhileSearched))
}

func TestMistakesWithMissingKeysOfSidecarsAreCaught(t *testing.T) {
	tier.Long(t)
	for _, m := range []struct {
		name         string
		scene        func(*sidecarRun)
		sound, wrong string
		harm         error
	}{
		{"a search leaves the record complete", (*sidecarRun).cacheHangsWhileSearched,
			"if redis.call('UNLINK', key) == 1 then redis.call('SET', key, ARGV[1])", "if false then", sidecarcheck.ErrKeyCameBack},
		{"any name makes the record incomplete", (*sidecarRun).cacheHangsUnsearched, "if room < 0 then", "if true then", errLostUnusedKey},
	} {
		t.Run(m.name, func(t *testing.T) {
			seed, err := firstFailure(mutantSeeds, withScripts(m.scene, m.sound, m.wrong))
			if !errors.Is(err, m.harm) {
				t.Fatalf("the mistake is not found: %v", err)
			}
			t.Logf("seed %d: %.300v", seed, err)
		})
	}
}
