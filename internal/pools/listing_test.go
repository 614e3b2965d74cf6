package pools

import (
	"fmt"
	"runtime"
	"sync"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/router"
)

// The admin API and INFO read the pools at any time, also while a reload adds or removes a pool.
func TestPoolsCanBeListedWhileAReloadChangesThem(t *testing.T) {
	t.Parallel()
	const one = "pools: {main: {embedded: 1}}\n"
	const two = "pools: {main: {embedded: 1}, other: {embedded: 1}}\nroutes: [{pool: main}, {prefix: o, pool: other}]\n"
	all := runPools(t, one)
	configs := []*config.Config{parsed(t, two), parsed(t, one)}
	var reloading sync.WaitGroup
	ended := make(chan struct{})
	reloading.Go(func() {
		defer close(ended)
		for i := range 200 {
			c, err := all.Check(t.Context(), configs[i%2], true)
			if err != nil {
				t.Error(err)
				return
			}
			use(t, all, c)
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
			if scope, _ := all.current.Load().Snapshot.Prepare(router.Pool{Name: "third", Servers: []router.Server{{Name: "a", Weight: 1}}}, 9); scope.Scope() > 3 || len(all.Servers()) > 3 {
				t.Errorf("removed pools still take %d scopes and %d numbers", scope.Scope(), len(all.Servers()))
			}
			return
		default:
			runtime.Gosched()
		}
	}
}

// While a server of a fleet moves to another address, the list has its name twice.
func TestServerWithoutKeysHasNoShareEvenIfAnotherHasItsName(t *testing.T) {
	t.Parallel()
	a, b, next := redistest.Start(t).Addr(), redistest.Start(t).Addr(), redistest.Start(t).Addr()
	all := runPools(t, fmt.Sprintf("topology: {store: follow}\npools: {main: {on_node_down: reroute, nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}]}}\n", a, b))
	moving := []state.Listed{{Name: "a", Address: a, Weight: 1}, {Name: "b", Address: b, Weight: 1}, {Name: "a", Address: next}}
	if _, err := (host{all.pool("main")}).Relist(state.Layout{Servers: moving}, func(*router.Listing, []int) {}); err != nil {
		t.Fatal(err)
	}
	list, err := all.Operator().Servers("main")
	if err != nil {
		t.Fatal(err)
	}
	if s := list.Servers; len(s) != 3 || s[0].Share == 0 || s[2].Share != 0 {
		t.Errorf("the servers are %+v, want no keys on the third one", s)
	}
}
