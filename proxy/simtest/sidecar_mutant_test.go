package simtest

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/sidecarcheck"
	"ringmain/internal/testkit/tier"
)

// Each checker of the sidecars has a mutant that the random runs catch. Rarer harm has a scene. The mistakes are in what the servers
// execute, so they need no other build.

// cacheHangsForAWhile lets a server return under the same coordinator, so it keeps the keys that nobody has used.
func (r *sidecarRun) cacheHangsForAWhile() {
	r.startFleet(4)
	r.director.sleep(2 * time.Second)
	end := r.hang(r.cache[0])
	r.awaitService()
	r.director.sleep(2 * time.Second)
	end()
}

// stormWithIncompleteFlushes is a storm in which FLUSHALL leaves some keys of database 1.
func (r *sidecarRun) stormWithIncompleteFlushes() {
	for i, host := range r.cache {
		watch := host.OnExecute
		host.OnExecute = func(id int64, args [][]byte) {
			if watch(id, args); !strings.EqualFold(string(args[0]), "flushall") {
				return
			}
			for _, key := range []string{sidecarTags()[i] + "2", sidecarTags()[i] + "1", sidecarTags()[i] + "0"} {
				if value, found := host.Get(1, key); found {
					host.after = func() { host.Set(1, key, value) }
					return
				}
			}
		}
	}
	r.storm()
}

// quorumLosesItsWitness leaves locks and numbers on only two servers, and wipes one of them while there is no sidecar. Once that is repaired,
// the other one crashes.
func (r *sidecarRun) quorumLosesItsWitness() {
	r.startFleet(6)
	restart := r.crash(r.quorum[0])
	r.director.sleep(4 * time.Second)
	r.replaceAll(func() {
		restart()
		r.wipe(r.quorum[1])()
	})
	r.await(func() string {
		if lacksIdentity(r.quorum[1]) {
			return "the quorum is not repaired"
		}
		return ""
	})
	restart = r.crash(r.quorum[2])
	r.director.sleep(4 * time.Second)
	restart()
}

// withScripts returns a run of a scene, in which the servers replace pairs of texts in their scripts.
func withScripts(scene func(*sidecarRun), soundAndWrong ...string) func(uint64, io.Writer) error {
	return func(seed uint64, trace io.Writer) error {
		return errorOf(runSidecars(seed, trace, strings.NewReplacer(soundAndWrong...), scene))
	}
}

func TestScenesOfSidecarsPassWithoutAMistake(t *testing.T) {
	for name, scene := range map[string]func(*sidecarRun){
		"the cache hangs for a while":  (*sidecarRun).cacheHangsForAWhile,
		"the quorum loses its witness": (*sidecarRun).quorumLosesItsWitness,
	} {
		t.Run(name, func(t *testing.T) { explore(t, costlySeeds(mutantSeeds, 200), withScripts(scene)) })
	}
}

func TestMistakesOfSidecarsAreCaught(t *testing.T) {
	tier.Long(t)
	const seeds = 60
	storm, hang, witness := (*sidecarRun).storm, (*sidecarRun).cacheHangsForAWhile, (*sidecarRun).quorumLosesItsWitness
	for _, m := range []struct {
		name string
		run  func(uint64, io.Writer) error
		harm error
	}{
		{"rerouted keys are not recorded", withScripts(hang, "if not room then return end", "if true then return end"), sidecarcheck.ErrKeyCameBack},
		{"a returning server keeps keys", withScripts((*sidecarRun).stormWithIncompleteFlushes), sidecarcheck.ErrOldValue},
		{"locks expire early", withScripts(storm, "'PX', ARGV[2]", "'PX', math.ceil(ARGV[2] / 2)"), sidecarcheck.ErrSecondHolder},
		{"new sidecars know of no quarantine", withScripts(witness, "tonumber(ARGV[4]) > 0", "false"), sidecarcheck.ErrSecondHolder},
		{"a repair leaves out the counters", withScripts(witness, "__ringmain:[cr]:*", "__ringmain:r:*"), sidecarcheck.ErrRepeatedNumber},
		{"a lock that is held causes an error", withScripts(storm, "return seen({0})", "error('held')"), errNeedlessRefusal},
		{"nobody repairs the quorum", withScripts(storm, "if redis.call('EXISTS', KEYS[2]) == 1 then", "if true then"), errNeedsOperator},
		{"a notice is never replaced", withScripts(storm, "local set = redis.pcall('SET', KEYS[1], new)", "local set = old and {} or redis.pcall('SET', KEYS[1], new)"), errNeedsOperator},
	} {
		t.Run(m.name, func(t *testing.T) {
			seed, err := firstFailure(seeds, m.run)
			if !errors.Is(err, m.harm) {
				t.Fatalf("the mistake is not found: %v", err)
			}
			t.Logf("seed %d: %.200v", seed, err)
		})
	}
}
