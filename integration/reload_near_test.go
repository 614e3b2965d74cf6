package integration

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/testkit/tier"
)

// Several clients read and write the same keys while the near cache comes, changes and goes. Values only grow, so a client must
// never read a value that is smaller than the last one that was acknowledged before.
func TestReloadChangesTheNearCache(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	redis := startRedis(t, 2)
	text := func(main, other, route string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools:\n  main: {%s nodes: ['%s']}\n%sroutes: [{pool: main}%s]\n", main, redis[0].Addr(), other, route)
	}
	const cached, route = "near_cache: {keys: ['near:*']},", ", {prefix: 'other:', pool: other}"
	other := func(settings string) string {
		return fmt.Sprintf("  other: {%s nodes: ['%s']}\n", settings, redis[1].Addr())
	}
	r := startReloadable(t, text("", "", ""))
	var work sync.WaitGroup
	var end atomic.Bool
	for key := range 3 {
		var last atomic.Int64 // the last value that was acknowledged
		name := fmt.Sprint("near:", key)
		writer := dial(t, r.addr)
		work.Go(func() {
			for n := int64(1); !end.Load(); n++ {
				if got := writer.do("SET", name, fmt.Sprint(n)); got != "+OK\r\n" {
					t.Errorf("SET returned %q", got)
					return
				}
				last.Store(n)
			}
		})
		for range 3 {
			reader := dial(t, r.addr)
			work.Go(func() {
				for !end.Load() {
					least, got, n := last.Load(), reader.do("GET", name), int64(0)
					if got == "$-1\r\n" && least == 0 {
						continue
					}
					if _, err := fmt.Sscanf(got, "$%d\r\n%d\r\n", new(int), &n); err != nil || n < least {
						t.Errorf("%s is %q, but %d was acknowledged before", name, got, least)
						return
					}
				}
			})
		}
	}
	quiet := dial(t, r.addr)
	for range 3 {
		r.reload(text(cached, other("near_cache: {keys: ['other:*']},"), route))
		expectReplies(t, quiet, [2]string{"SET other:quiet value", "+OK"})
		caches(t, redis[1], quiet, "other:quiet")
		r.reload(text("", other(""), route))
		before := gets(t, redis[1])
		if quiet.do("GET", "other:quiet"); gets(t, redis[1]) == before {
			t.Error("a value is read from a near cache that was removed")
		}
		r.reload(text("near_cache: {keys: ['near:1', 'near:2'], max_ttl: 2s},", other("near_cache: {keys: ['other:q*']},"), route))
		caches(t, redis[1], quiet, "other:quiet")
		r.reload(text("", "", ""))
	}
	end.Store(true)
	work.Wait()
}
