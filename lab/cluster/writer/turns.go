package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	lockKey, counterKey = "lock:invoices", "counter:invoices"
	lockTTL             = 10 * time.Second
	release             = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end`
)

// takeTurns competes for one lock until the process is ended. It prints "turn FIRST SECOND" with two numbers that it has drawn while it held
// the lock, or "failed ERROR".
func takeTurns(client *redis.Client) {
	for ; ; time.Sleep(5 * pause) {
		if err := takeTurn(context.Background(), client); err != nil {
			fmt.Println("failed", time.Now().UTC().Format(time.TimeOnly), err)
		}
	}
}

func takeTurn(ctx context.Context, client *redis.Client) error {
	token, began := rand.Text(), time.Now()
	if granted, err := client.SetNX(ctx, lockKey, token, lockTTL).Result(); !granted {
		return err
	}
	first, err := client.Incr(ctx, counterKey).Result()
	if err != nil {
		return err
	}
	time.Sleep(8 * pause) // so that the other application asks meanwhile
	second, err := client.Incr(ctx, counterKey).Result()
	if err != nil {
		return err
	}
	if took := time.Since(began); took > lockTTL {
		return fmt.Errorf("the turn has outlasted its lock: %v", took)
	}
	fmt.Println("turn", first, second)
	return client.Eval(ctx, release, []string{lockKey}, token).Err()
}
