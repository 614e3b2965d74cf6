package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// largeList moves a quiet list of 600 MB with the default settings, while a client changes 10,000 other moving keys per second.
func (b *moveBench) largeList(ctx context.Context) error {
	job := strings.Repeat("x", 1000)
	load := &busyLoad{
		name:  "a quiet list of %d jobs of 1 kB, under writes to other keys",
		store: func(tag string, _ int) [][]any { return [][]any{{"RPUSH", tag, job}} },
		write: func(tag string, i int) [][]any {
			set, del := []any{"MSET"}, []any{"DEL"}
			for n := range 100 {
				key := fmt.Sprint(tag, i, ":", n)
				set, del = append(set, key, movedText), append(del, key)
			}
			return [][]any{set, del}
		},
		pause: 10 * time.Millisecond,
	}
	return b.large(ctx, "One proxy", moveCase{busy: load, size: b.keys * 6 / 10, settings: durablePool})
}

// ranking has scores that are unrelated to the order of insertion, which makes it slower to read.
var ranking = &busyLoad{
	name: "a sorted set of %d members that changes five times a second",
	store: func(tag string, i int) [][]any {
		return [][]any{{"ZADD", tag, uint32(i) * 2654435761 >> 8, fmt.Sprint("player:", i)}}
	},
	write: func(tag string, i int) [][]any { return [][]any{{"ZINCRBY", tag, 1, fmt.Sprint("player:", i)}} },
	pause: 200 * time.Millisecond,
}

// largeRanking moves ranking with the default settings.
func (b *moveBench) largeRanking(ctx context.Context) error {
	return b.large(ctx, "One proxy", moveCase{busy: ranking, size: b.keys, settings: durablePool})
}

// largeRankingInFleet moves ranking with the setting that a fleet advises for it.
func (b *moveBench) largeRankingInFleet(ctx context.Context) error {
	c := moveCase{busy: ranking, size: b.keys, settings: durablePool + ", moves: {max_pause: 3s}", members: 3}
	return b.large(ctx, "Three members with `max_pause: 3s`", c)
}

func (b *moveBench) large(ctx context.Context, title string, c moveCase) error {
	c.keys, c.clients = 1000, true
	return b.reportBusy(ctx, title, c, func(r moveResult) string {
		return fmt.Sprintf("%.1f s, %d MiB more in Ringmain | longest wait of the writer: %d ms; of others: %.0f ms",
			r.took.Seconds(), r.grown>>20, r.busyWait.Milliseconds(), r.during.longest)
	})
}
