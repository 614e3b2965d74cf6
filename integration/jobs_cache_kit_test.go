package integration

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
)

// spreadingCache is spreadCache as an option.
func spreadingCache(c *config.Config) { mainPool(c).Spread = []string{"cache:"} }

// cacheKeys is the number of keys that loadCache uses.
const cacheKeys = 90

// loadCache writes keys that begin with cache:, and reads all of them after each write, until stop is called. Like an application's,
// its client repeats a command after a lost connection.
func loadCache(t *testing.T, address string) (stop func()) {
	client := redis.NewClient(&redis.Options{Addr: address, ReadTimeout: jobTimeout})
	keys, want := make([]string, cacheKeys), make([]any, cacheKeys)
	for i := range keys {
		keys[i], want[i] = fmt.Sprint("cache:", i), "first"
		succeed(t, client.Set(t.Context(), keys[i], want[i], 0).Err())
	}
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		tick := time.NewTicker(25 * time.Millisecond)
		defer tick.Stop()
		for round := 0; ctx.Err() == nil; round++ {
			<-tick.C
			i := round % cacheKeys
			want[i] = fmt.Sprint(round)
			if err := client.Set(context.Background(), keys[i], want[i], 0).Err(); err != nil {
				t.Errorf("SET %s: %v", keys[i], err)
				return
			}
			if got, err := client.MGet(context.Background(), keys...).Result(); !slices.Equal(got, want) {
				t.Errorf("the cache has %v (%v), want %v", got, err, want)
				return
			}
		}
	})
	return func() {
		cancel()
		load.Wait()
		_ = client.Close()
	}
}
