package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

const leaderKey = "lock:leader"

// stand tries to become the leader, stays it, and counts, until the process is ended. It prints "leads FENCE" after each extension,
// "follows" if it does not get or keep the lock, "drew NUMBER", and "failed ERROR".
func stand(client *redis.Client) {
	ctx, token := context.Background(), rand.Text()
	report := func(err error, line ...any) {
		if err != nil {
			line = []any{"failed", time.Now().UTC().Format(time.TimeOnly), err}
		}
		fmt.Println(line...)
	}
	var extended time.Time // zero unless it leads
	for ; ; time.Sleep(5 * pause) {
		number, err := client.Incr(ctx, counterKey).Result()
		report(err, "drew", number)
		if time.Since(extended) < lockTTL/3 {
			continue
		}
		var leads bool
		if extended.IsZero() {
			leads, err = client.SetNX(ctx, leaderKey, token, lockTTL).Result()
		} else {
			leads, err = client.Do(ctx, "RINGMAIN.EXTEND", leaderKey, token, "PX", lockTTL.Milliseconds()).Bool()
		}
		if !leads {
			report(err, "follows")
			continue
		}
		extended = time.Now()
		fence, err := client.Do(ctx, "RINGMAIN.FENCE", leaderKey, token).Int64()
		report(err, "leads", fence)
	}
}
