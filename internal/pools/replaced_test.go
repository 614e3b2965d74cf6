package pools

import (
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/dnstest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
)

// reload makes the pools use another configuration. It does not search for old copies of keys.
func reload(t *testing.T, all *Pools, text string) {
	t.Helper()
	c, err := all.Check(t.Context(), parsed(t, text), true)
	if err != nil {
		t.Fatal(err)
	}
	use(t, all, c)
}

// prepare returns the change to another configuration, ready for Use.
func prepare(t *testing.T, all *Pools, text string) *Change {
	t.Helper()
	c, err := all.Check(t.Context(), parsed(t, text), true)
	if err == nil {
		err = all.Prepare(t.Context(), c)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// use prepares and applies a change. Any goroutine may call it.
func use(t *testing.T, all *Pools, c *Change) {
	if err := all.Prepare(t.Context(), c); err != nil {
		t.Error(err)
		return
	}
	all.Use(c)
	all.RemoveUnused()
}

func TestOnlyCurrentServersOfAReplacedPoolAreListed(t *testing.T) {
	server := redistest.Start(t)
	const text = "pools: {main: {database: %d, nodes: [{name: %s, address: '%s'}]}}\n"
	all := runPools(t, fmt.Sprintf(text, 0, "a", server.Addr()))
	for database, name := range []string{"a", "b", "c"} {
		if database > 0 {
			reload(t, all, fmt.Sprintf(text, database, name, server.Addr()))
		}
		list, err := all.Operator().Servers("main")
		if err != nil {
			t.Fatal(err)
		}
		if len(list.Servers) != 1 || list.Servers[0].Name != name || list.Servers[0].Share != 1 {
			t.Errorf("the servers are %+v, want only %s with all keys", list.Servers, name)
		}
	}
}

// A look-up in DNS can take longer than commands may wait.
func TestPoolWorksWhileAReloadLooksUpItsNewServers(t *testing.T) {
	server, dns := redistest.Start(t), dnstest.Start(t)
	_, port, _ := net.SplitHostPort(server.Addr())
	dns.Set("old.test", "127.0.0.1")
	dns.Set("new.test", "127.0.0.1")
	text := fmt.Sprintf("pools: {main: {database: %%d, discovery: dns, dns: {server: '%s'}, nodes: ['%%s.test:%s']}}\n", dns.Addr, port)
	all := runPools(t, fmt.Sprintf(text, 0, "old"))
	c, err := all.Check(t.Context(), parsed(t, fmt.Sprintf(text, 1, "new")), true)
	if err != nil {
		t.Fatal(err)
	}
	asked, release := dns.Hold("new.test")
	var reloading sync.WaitGroup
	reloading.Go(func() { use(t, all, c) })
	defer reloading.Wait()
	defer release()
	<-asked
	held := make(chan bool)
	all.loops.list[0].Post(func() { held <- all.loops.list[0].Core.Servers.Server(0).Held() })
	if <-held {
		t.Error("commands have to wait for the look-up")
	}
}

// The new version of a pool begins with the primary that Prepare has found. If the old version followed a later failover, clients
// would afterwards return to the former primary, and read old values there.
func TestReplacedPoolNeverReturnsToAFormerPrimary(t *testing.T) {
	for _, end := range []string{"used", "discarded"} {
		t.Run(end, func(t *testing.T) {
			former, next, sentinel := redistest.Start(t), redistest.Start(t), sentineltest.NewFake(t)
			sentinel.SetPrimary("one", former.Addr(), 1, false)
			text := fmt.Sprintf("loops: 1\npools: {main: {database: %%d, discovery: sentinel, sentinel: {addresses: ['%s']}, nodes: [{master: one}]}}\n", sentinel.Address)
			all := runPools(t, fmt.Sprintf(text, 0))
			c := prepare(t, all, fmt.Sprintf(text, 1))
			sentinel.SetPrimary("one", next.Addr(), 2, true)
			for old := all.pool("main"); old.Wanted().Servers[0].Address != next.Addr(); time.Sleep(time.Millisecond) {
				old.source.soon()
			}
			expectNoConnections(t, all.loops.list[0], next)
			if end == "used" {
				all.Use(c)
			} else {
				c.discard()
			}
			awaitConnections(t, next, 2) // the loop and the health checks
		})
	}
}

// A pool that reroutes would mistake these health checks for another proxy, if it took over the servers.
func TestHealthChecksOfARemovedPoolEndBeforeNewPoolsStart(t *testing.T) {
	server := redistest.Start(t)
	all := runPools(t, fmt.Sprintf("pools: {old: {preconnect: false, nodes: ['%s']}}\n", server.Addr()))
	awaitConnections(t, server, 1)
	all.Use(prepare(t, all, "pools: {new: {embedded: 1}}\n"))
	select {
	case <-all.pool("old").watching.ended:
	default:
		t.Fatal("the health checks still run")
	}
	awaitConnections(t, server, 0)
	all.RemoveUnused()
}

func TestInvalidationsDuringAReloadStayCounted(t *testing.T) {
	server := redistest.Start(t)
	text := fmt.Sprintf("pools: {main: {near_cache: {keys: ['%%s:*']}, nodes: ['%s']}}\n", server.Addr())
	all := runPools(t, fmt.Sprintf(text, "a"))
	c := prepare(t, all, fmt.Sprintf(text, "b"))
	for ; all.NearStats().Invalidated == 0; time.Sleep(time.Millisecond) {
		if err := server.Client().Set(t.Context(), "a:1", "v", 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	all.Use(c)
	if all.NearStats().Invalidated == 0 {
		t.Error("the counter has gone back to 0")
	}
}
