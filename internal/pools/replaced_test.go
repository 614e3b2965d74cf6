package pools

import (
	"fmt"
	"net"
	"sync"
	"testing"

	"ringmain/internal/testkit/dnstest"
	"ringmain/internal/testkit/redistest"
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
