package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// crowdRate is how many commands all sidecars together get in a second.
	crowdRate = 300
	// crowdConnections is the number of connections to each sidecar: enough for two seconds without a reply.
	crowdConnections = 32
)

// crowdLoad increments one counter through many sidecars, at random times. The loop is open: a slow reply delays no later command.
type crowdLoad struct {
	sidecars []func(context.Context) (int64, error) // each sends one INCR, and may be called concurrently
	seen     map[int64]bool                         // the numbers of all runs
}

// run counts failed commands in sample.failed, and includes them in the latencies. A number that comes twice is an error.
func (l *crowdLoad) run(ctx context.Context, duration time.Duration) (sample, int, error) {
	n := int(crowdRate * duration.Seconds())
	times, numbers, errs := make([]time.Duration, n), make([]int64, n), make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			time.Sleep(rand.N(duration))
			began := time.Now()
			numbers[i], errs[i] = l.sidecars[i%len(l.sidecars)](ctx)
			times[i] = time.Since(began)
		})
	}
	all.Wait()
	failed := 0
	for i, number := range numbers {
		switch {
		case errs[i] != nil:
			failed++
		case l.seen[number]:
			return sample{}, 0, fmt.Errorf("INCR returned %d twice", number)
		default:
			l.seen[number] = true
		}
	}
	slices.Sort(times)
	return sample{
		rps: float64(n-failed) / duration.Seconds(), p50: percentile(times, 0.50), p99: percentile(times, 0.99),
		failed: float64(failed) / float64(n),
	}, n, nil
}
