package integration

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The step "outlast" of a framework's program starts one worker, and asks for these operations, with jobs between them: add and remove
// a server while the worker is idle, both again while jobs arrive, and restart the server. In the end, each job must have its result,
// and the worker must still run. The operation "idle" checks that the worker is blocked on the queue's server. It comes before and after
// each move, when no jobs arrive, because a slow worker would otherwise never be idle.

// jobQueue is a framework whose program has that step.
type jobQueue struct {
	program func(*testing.T) []string
	keys    string // a pattern for keys of the queue that exist while it is empty
	// tagged is set if a hash tag keeps the queue together. Otherwise, the pool must have one server, so a new one replaces the old.
	tagged bool
}

var jobQueues = map[string]jobQueue{
	"bullmq":           {node("bullmq.js", "tags"), "{bull}:*", true},
	"celery":           {celery("defaults"), "_kombu.binding.celery", false},
	"celery, hash tag": {celery("tags"), "{celery}:_kombu.binding.celery", true},
	"rq":               {rq, "rq:queues", false},
	"sidekiq":          {sidekiq, "queues", false},
}

// outage is how long a restart takes: long enough for each worker to try again in vain.
const outage = 2500 * time.Millisecond

// restartSlowly stops a server, which saves its data, and starts it again after an outage.
func restartSlowly(ctx context.Context, server *redistest.Server) error {
	if err := server.Terminate(testTimeout); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(outage):
		return server.Restart()
	}
}

// awaitWorker waits until a client is blocked on a server.
func awaitWorker(ctx context.Context, server *redistest.Server) error {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	err := repeatedly(ctx, func() (bool, error) {
		info, err := server.Client().Info(ctx, "clients").Result()
		return !strings.Contains(info, "blocked_clients:0\r\n"), err
	})
	if err != nil {
		return fmt.Errorf("no worker waits at %s: %w", server.Addr(), err)
	}
	return nil
}

// queuePool is a managed pool whose queue is on its first server, except between the operations add and remove.
type queuePool struct {
	*managedPool
	jobQueue
	first, second *redistest.Server
	home          *redistest.Server // the one that has the queue
}

// operate implements clientTarget.operator.
func (p *queuePool) operate(ctx context.Context, operation string) error {
	switch operation {
	case "idle":
		return awaitWorker(ctx, p.home)
	case "add":
		nodes := []string{nodeAt("b", p.second, 20)} // with this weight, it gets the hash tags
		if p.tagged {
			nodes = append(nodes, nodeAt("a", p.first, 1))
		}
		return p.moveQueue(ctx, p.second, nodes)
	case "remove":
		return p.moveQueue(ctx, p.first, nodesAt(p.first))
	}
	if err := p.reloadWith(nodesAt(p.first), "on_node_down: wait"); err != nil {
		return err
	}
	if err := awaitWorker(ctx, p.first); err != nil {
		return err
	}
	return restartSlowly(ctx, p.first)
}

// reloadWith is like change, but does not end the test, so that the program can stop its worker.
func (p *queuePool) reloadWith(nodes []string, settings ...string) error {
	p.write(nodes, settings...)
	if out, err := p.runWithin(6*testTimeout, "reload"); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// moveQueue changes the nodes, and checks that the queue has moved.
func (p *queuePool) moveQueue(ctx context.Context, to *redistest.Server, nodes []string) error {
	p.home = to
	if err := p.reloadWith(nodes); err != nil {
		return err
	}
	if keys, err := to.Client().Keys(ctx, p.keys).Result(); len(keys) == 0 {
		return fmt.Errorf("%s has not moved (%v)", p.keys, err)
	}
	return nil
}

// withEachQueue runs a subtest for each of jobQueues. They mostly wait, so all run at once, whatever -parallel says.
func withEachQueue(t *testing.T, test func(t *testing.T, name string, queue jobQueue)) {
	var all sync.WaitGroup
	for name, queue := range jobQueues {
		all.Go(func() { t.Run(name, func(t *testing.T) { test(t, name, queue) }) })
	}
	all.Wait()
}

func TestWorkersOutlastChangesOfTheServersAndARestart(t *testing.T) {
	tier.Variant(t, "further clients")
	withEachQueue(t, func(t *testing.T, _ string, queue jobQueue) {
		first := redistest.Start(t, "appendonly", "yes")
		second := redistest.Start(t) // without persistence, for which a move would wait
		p := &queuePool{startSole(t, durablePool, nodesAt(first)), queue, first, second, first}
		clientTarget{Server: p.Server, operator: p.operate}.try(t, queue.program(t), []string{"outlast"})
	})
}

func TestWorkersOutlastARestartOfRedis(t *testing.T) {
	tier.Torture(t, "takes long")
	withEachQueue(t, func(t *testing.T, name string, queue jobQueue) {
		redis := redistest.Start(t, "appendonly", "yes")
		operator := func(ctx context.Context, operation string) error {
			switch operation {
			case "idle":
				return awaitWorker(ctx, redis)
			case "restart":
				return restartSlowly(ctx, redis)
			}
			return nil
		}
		step := "outlast"
		if strings.HasPrefix(name, "celery") {
			step = "outlast_without_mingle"
		}
		clientTarget{Server: redis, operator: operator}.try(t, queue.program(t), []string{step})
	})
}
