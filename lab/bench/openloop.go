package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// openLoop makes calls of operate due at random times, perSecond on average, however slow the earlier ones are. The next free
// client takes each call. Its latency counts from when it was due, so a stall shows in all the calls that it delays.
//
// The run ends at the first error, or when isOver accepts the time from the start at which the next call is due. openLoop
// also returns the number of calls.
func openLoop(ctx context.Context, clients int, perSecond float64, isOver func(time.Duration) bool,
	operate func(client int) error) (sample, int, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	calls, times := make(chan time.Time), make([][]time.Duration, clients)
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			for due := range calls {
				if err := operate(client); err != nil {
					cancel(err)
				}
				times[client] = append(times[client], time.Since(due))
			}
		})
	}
	began := time.Now()
	for next := time.Duration(0); ctx.Err() == nil && !isOver(next); {
		due := began.Add(next)
		pauseFor(ctx, time.Until(due))
		calls <- due // while all clients are busy, the later calls keep their times
		next += time.Duration(rand.ExpFloat64() / perSecond * float64(time.Second))
	}
	close(calls)
	all.Wait()
	took := time.Since(began)
	if err := context.Cause(ctx); err != nil {
		return sample{}, 0, err
	}
	sorted := slices.Concat(times...)
	slices.Sort(sorted)
	return sample{
		rps: float64(len(sorted)) / took.Seconds(),
		p50: percentile(sorted, 0.50), p99: percentile(sorted, 0.99), p999: percentile(sorted, 0.999),
	}, len(sorted), nil
}
