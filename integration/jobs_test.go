package integration

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestJobSystemsShareAPoolWithASpreadCacheThroughChangesAndCrashes(t *testing.T) {
	tier.Variant(t, "further clients")
	control := sync.OnceValue(func() (found survivors) {
		t.Run("one Redis", func(t *testing.T) { found = survivorsOnOneRedis(t) })
		return found
	})
	go control() // it mostly waits
	defer control()
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := sharedPool{replicatedPool: startReplicated(t, proxies, []int{2}, spreadCache)}
		defer loadCache(t, p.Addr())() // before the servers stop
		p.apps = startJobApps(t, p.last().Addr())
		a := p.nodes[0]

		p.nodes = append(p.nodes, p.newNode("b", 2), p.newNode("c", 2))
		p.unnoticed("growth to three nodes", func() { p.change(linesOf(p.nodes...), spreadCache) })
		if keeper := p.keeper(3); keeper != a {
			t.Fatalf("the jobs have moved to node %s", keeper.name)
		}
		p.unnoticed("a planned failover", func() { p.undergo(a, primarySwitched) })
		p.unnoticed("a crash in the cache", func() { p.undergo(p.nodes[1], primaryKilled) })
		p.unnoticed("a drain", func() { p.prints("is drained", "drain", "a") })
		if p.keeper(2) == a {
			t.Fatal("the drained node still has the jobs")
		}
		p.unnoticed("the end of the drain", func() { p.prints("", "undrain", "a") })

		onRedis := control()
		if len(onRedis.idle) == 0 || len(onRedis.busy) == 0 {
			t.Fatalf("the control has no survivors to compare with: %+v", onRedis)
		}
		keeper := p.keeper(3)
		primary, _ := p.pair(keeper)
		awaitIdleWorkers(t, primary.Server)
		p.crash(keeper, func() {})
		p.expectWorking("a crash under idle workers", onRedis.idle)
		p.crash(keeper, p.apps.hold(1))
		p.expectWorking("a crash at the end of jobs", onRedis.busy)
		p.apps.flowing(func() { p.crash(keeper, func() {}) })
		p.expectWorking("a crash while jobs flow", onRedis.busy)

		release := p.apps.hold(12) // more than any worker fetches ahead
		p.nodes = slices.DeleteFunc(p.nodes, func(n *replicatedNode) bool { return n == keeper })
		p.change(linesOf(p.nodes...), spreadCache)
		release()
		p.apps.finish("after their node was removed")
		p.keeper(2)
		t.Logf("after the removal of their node: %v", p.apps)
	})
}

// survivors has the names of the workers that survive a crash while they wait for jobs, and while they end one.
type survivors struct{ idle, busy []string }

// survivorsOnOneRedis kills and restarts a plain Redis under all jobSystems.
func survivorsOnOneRedis(t *testing.T) (found survivors) {
	server := redistest.Start(t, "appendonly", "yes")
	apps := startJobApps(t, server.Addr())
	crash := func(meanwhile func()) (names []string) {
		server.Kill()
		meanwhile()
		<-time.After(outage)
		succeed(t, server.Restart())
		for _, a := range apps {
			works := a.resumes(testTimeout)
			if !a.hasExited() {
				names = append(names, a.name)
			}
			if !works { // Celery 5.2 can stay alive without fetching jobs
				t.Logf("%s runs no more jobs; it has exited: %v", a.name, a.hasExited())
				a.replaceWorker()
			}
		}
		return names
	}
	awaitIdleWorkers(t, server)
	found.idle = crash(func() {})
	found.busy = crash(apps.hold(1))
	t.Logf("survivors: %+v", found)
	return found
}

// awaitIdleWorkers waits until the workers of all jobSystems are blocked at a server.
func awaitIdleWorkers(t *testing.T, server *redistest.Server) {
	t.Helper()
	const blocked = 2 + 1 + 1 + 2 // BullMQ's two workers, Celery, rq, and Sidekiq's two threads
	eventuallyWithin(t, jobTimeout, "all workers wait for jobs", func() bool {
		info, _ := execute(t, server, "INFO", "clients").(string)
		return strings.Contains(info, fmt.Sprintf("\nblocked_clients:%d\r", blocked))
	})
}

// sharedPool is a durable pool with replicas, which has a spread cache under load, and the jobs of all jobSystems.
type sharedPool struct {
	*replicatedPool
	apps jobApps
}

// keeper returns the only node with keys outside the cache. It also checks how many nodes share the cache.
func (p sharedPool) keeper(withCache int) *replicatedNode {
	p.t.Helper()
	var keepers []*replicatedNode
	var shares []int
	for _, n := range p.nodes {
		keys := keysOnServers(p.t, []*redistest.Server{p.roles(n).primary.Server}, 0)
		others := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return strings.HasPrefix(key, "cache:") })
		if len(others) > 0 {
			keepers = append(keepers, n)
		}
		if len(keys) > len(others) {
			shares = append(shares, len(keys)-len(others))
		}
	}
	if len(keepers) != 1 || len(shares) != withCache {
		p.t.Fatalf("%d nodes have jobs, want 1; the cache is divided into %v, want %d parts", len(keepers), shares, withCache)
	}
	return keepers[0]
}

// unnoticed calls do while jobs flow. Each job must be accepted, and run once.
func (p sharedPool) unnoticed(what string, do func()) {
	p.t.Helper()
	p.apps.flowing(func() {
		do()
		p.apps.awaitProgress()
	})
	p.apps.finish("after " + what)
	for _, a := range p.apps {
		for number, runs := range a.recorded("ran") {
			if runs > 1 {
				p.t.Fatalf("after %s, job %d of %s has run %d times", what, number, a.name, runs)
			}
		}
	}
	p.t.Logf("after %s: %v", what, p.apps)
}

// crash kills a node's primary, and calls meanwhile. It returns when the replica has taken over.
func (p sharedPool) crash(n *replicatedNode, meanwhile func()) {
	p.t.Helper()
	p.undergo(n, nodeFault{primaryKilled.name, func(f faultScene) bool {
		if !f.primary.crashIfReplaceable() {
			return false
		}
		meanwhile()
		return f.replacesDeadPrimary()
	}})
}

// expectWorking checks that the named workers run new jobs after a crash. It replaces others that have exited.
func (p sharedPool) expectWorking(what string, names []string) {
	p.t.Helper()
	for _, a := range p.apps {
		switch {
		case a.resumes(jobTimeout):
		case slices.Contains(names, a.name) || !a.hasExited():
			p.t.Fatalf("after %s, %s runs no more jobs; it has exited: %v", what, a.name, a.hasExited())
		default:
			p.t.Logf("after %s, %s has exited, as on one Redis", what, a.name)
			a.replaceWorker()
		}
	}
	p.t.Logf("after %s: %v", what, p.apps)
}
