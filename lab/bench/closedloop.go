package main

import (
	"context"
	"slices"
	"sync"
	"time"
)

// closedLoop runs several clients at the same time. Each client calls operate again and again, with the number of the
// client and the number of the call. The run ends after the given duration, or after the first error. closedLoop also
// returns the total number of calls.
func closedLoop(ctx context.Context, clients int, duration time.Duration, operate func(ctx context.Context, client, n int) error) (sample, int, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	times := make([][]time.Duration, clients)
	began := time.Now()
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				start := time.Now()
				if n > 0 && start.Sub(began) >= duration { // a client that starts late still has a result
					return
				}
				if err := operate(ctx, client, n); err != nil {
					cancel(err)
					return
				}
				times[client] = append(times[client], time.Since(start))
			}
		})
	}
	all.Wait()
	took := time.Since(began)
	if err := context.Cause(ctx); err != nil {
		return sample{}, 0, err
	}
	sorted := slices.Concat(times...)
	slices.Sort(sorted)
	return sample{
		rps: float64(len(sorted)) / took.Seconds(),
		p50: percentile(sorted, 0.50), p99: percentile(sorted, 0.99),
	}, len(sorted), nil
}

// percentile returns a percentile of sorted times, in milliseconds. For the 99th percentile, part is 0.99. If there are
// no times, percentile returns 0.
func percentile(sorted []time.Duration, part float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	i := min(int(part*float64(len(sorted))), len(sorted)-1)
	return float64(sorted[i]) / float64(time.Millisecond)
}
