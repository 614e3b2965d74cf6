package integration

import (
	"fmt"
	"testing"

	"ringmain/internal/testkit/tier"
)

// Dramatiq's broker does everything in a script that declares only its namespace, and appends to it to name all keys. These scripts
// imitate that.
const (
	enqueueLikeDramatiq = `redis.call('HSET', KEYS[1] .. ':' .. ARGV[1] .. '.msgs', 'id', 'job')
return redis.call('RPUSH', KEYS[1] .. ':' .. ARGV[1], 'id')`
	fetchLikeDramatiq = `local id = redis.call('LPOP', KEYS[1] .. ':' .. ARGV[1])
return redis.call('HGET', KEYS[1] .. ':' .. ARGV[1] .. '.msgs', id)`
)

func TestQueuesLikeDramatiqsMoveOnlyWithATaggedNamespaceOrSpread(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const queues = 10
	start := func(t *testing.T, namespace string, settings ...string) (p *managedPool, grown []string) {
		grown = nodesAt(startRedis(t, 3)...)
		p = startSole(t, durablePool, grown[:1], settings...)
		for i := range queues {
			execute(t, p.Server, "EVAL", enqueueLikeDramatiq, 1, namespace, fmt.Sprint("queue", i))
		}
		return p, grown
	}
	expectJobs := func(t *testing.T, p *managedPool, namespace string) {
		for i := range queues {
			if job := execute(t, p.Server, "EVAL", fetchLikeDramatiq, 1, namespace, fmt.Sprint("queue", i)); job != "job" {
				t.Errorf("queue %d has %v", i, job)
			}
		}
	}
	t.Run("with a hash tag", func(t *testing.T) {
		p, grown := start(t, "{dramatiq}")
		p.change(grown[1:]) // so that the keys move, whichever server gets them
		expectJobs(t, p, "{dramatiq}")
	})
	t.Run("with spread", func(t *testing.T) {
		p, grown := start(t, "dramatiq", spreadCache)
		p.change(grown, spreadCache)
		p.change(grown[1:], spreadCache)
		expectJobs(t, p, "dramatiq")
	})
	t.Run("without", func(t *testing.T) {
		p, grown := start(t, "dramatiq")
		p.write(grown)
		p.refuses("used together", "reload")
	})
}
