package pools

import (
	"sync"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/router"
)

// The admin API and INFO read the pools at any time, also while a reload adds or removes a pool.
func TestPoolsCanBeListedWhileAReloadChangesThem(t *testing.T) {
	t.Parallel()
	one := parsed(t, "pools: {main: {nodes: ['h:1']}}\n")
	two := parsed(t, "pools: {main: {nodes: ['h:1']}, other: {nodes: ['h:2']}}\nroutes: [{pool: main}, {prefix: o, pool: other}]\n")
	all := &Pools{}
	all.health = &checker{pools: all, checks: map[string]*poolCheck{}, availability: availability{pools: all}}
	all.current.Store(one)
	all.inUse.Store(&servers{})
	add := func(pool, name string) {
		s := all.servers().clone()
		opt := &backend.Options{Pool: pool, Name: name}
		s.all, s.options = append(s.all, router.Server{Pool: pool, Name: name}), append(s.options, opt)
		all.health.grow(len(s.all)-1, []*backend.Options{opt}, time.Now())
		all.inUse.Store(s)
	}
	add("main", "h:1")
	var reloading sync.WaitGroup
	ended := make(chan struct{})
	reloading.Go(func() {
		defer close(ended)
		for range 300 {
			all.current.Store(two)
			add("other", "h:2")
			all.current.Store(one)
			all.takeServers("other")
		}
	})
	defer reloading.Wait()
	for {
		for _, s := range all.Servers() {
			if (s.Node == "") != (s.Pool == "") {
				t.Fatalf("a server has the name %q and the pool %q", s.Node, s.Pool)
			}
		}
		if pools := all.Operator().Pools(); pools[0].Name != "main" || len(pools[0].Servers) != 1 {
			t.Fatalf("the first pool is %+v", pools[0])
		}
		all.Verdicts()
		select {
		case <-ended:
			return
		default:
		}
	}
}
