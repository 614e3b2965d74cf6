package proxy

import (
	"strings"
	"testing"

	"ringmain/internal/backend"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// newRoutedScene returns a client of a core with the pools main, p and q, each with one server. The number of the server is the
// position of its pool in this list. Keys that begin with "p" belong to the pool p, and all others to main.
func newRoutedScene(t *testing.T) (f *poolScene, routes []router.Route) {
	core, loop := newUnconnectedCore(t, router.Pool{}, 1, nil)
	for i, name := range []string{"p", "q"} {
		pool, err := core.Servers.Snapshot().Prepare(router.Pool{Name: name, HashTag: "{}", Servers: []router.Server{{Name: name, Weight: 1}}}, 1+i)
		if err != nil {
			t.Fatal(err)
		}
		opt := *core.Backends[0]
		opt.Pool, opt.Name, opt.Address, opt.Facts, opt.Fence = name, name, name, &backend.Facts{}, &backend.Fence{}
		apply(core, servers.Change{Added: []*servers.Addition{{Pool: pool, First: 1 + i, Backends: []*backend.Options{&opt}, Primaries: 1, Preconnect: []router.Place{{Server: int32(1 + i)}}}}})
	}
	routes = []router.Route{{Pool: "main"}, {Prefix: "p", Pool: "p"}}
	apply(core, servers.Change{Reroutes: true, Routes: routes})
	for _, server := range loop.dialled {
		server.Opened(&fakeConn{}, nil)
		server.Data([]byte(handshakeReplies))
	}
	f = &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	f.s.Opened(f.client, nil)
	return f, routes
}

func TestPoolWhoseKeysStayWorksWhileRoutesChange(t *testing.T) {
	f, before := newRoutedScene(t)
	f.sends("GET p1\r\n") // the server is slow to reply
	routes := append(before, router.Route{Prefix: "q", Pool: "q"})
	var numbers []int32 // each pool has one server
	for _, pool := range f.core.Servers.Snapshot().ChangedPools(routes) {
		numbers = append(numbers, int32(pool))
	}
	change := &Change{Change: servers.Change{Held: numbers, Drained: numbers, Reroutes: true, Routes: routes, Rerouted: numbers}}
	drained := false
	f.core.Prepare(change, func() { drained = true })
	if !drained {
		t.Error("the change waits for a pool whose keys stay")
	}
	other := f.newClient(2)
	if left := f.sends("GET p2\r\n"); left != "" {
		t.Errorf("%q waits, although its pool does not change", left)
	}
	held := other.sends("GET q1\r\n")
	if held == "" {
		t.Error("a command on a key that moves does not wait")
	}
	f.core.Commit(change)
	f.answers(1, "$1\r\n1\r\n$1\r\n2\r\n")
	f.gets("$1\r\n1\r\n$1\r\n2\r\n")
	if left := other.sends(held); left != "" {
		t.Errorf("%q still waits", left)
	}
	f.answers(2, "$1\r\nq\r\n")
	other.gets("$1\r\nq\r\n")
}

func TestQueuedPublishUsesTheNewDefaultPool(t *testing.T) {
	f, before := newRoutedScene(t)
	reroute := func(routes []router.Route) { apply(f.core, servers.Change{Reroutes: true, Routes: routes}) }
	reroute([]router.Route{{Pool: "q"}})
	subscriber := f.newClient(2)
	subscriber.sends("SUBSCRIBE c\r\n")
	opensSubscriptions(f.loop.dialled[len(f.loop.dialled)-1], true)
	subscriber.gets(confirmation("*", "subscribe", "c", 1))
	f.sends("MULTI\r\nPUBLISH c x\r\n")
	reroute(before)
	f.sends("EXEC\r\n")
	f.answers(0, "+OK\r\n+QUEUED\r\n*1\r\n:3\r\n")
	f.gets("+OK\r\n+QUEUED\r\n*1\r\n:3\r\n")
}

func TestReadsOnReplicasWaitWhileRoutesChange(t *testing.T) {
	f := newReadersScene(t, 0, 2, 3)
	get := "GET " + f.keyOf(0, "k") + "\r\n"
	f.sends(strings.Repeat(get, 3))
	f.expectsInFlight("reads before the change", 1, 0, 1, 1)
	numbers, drained := []int32{0, 1, 2, 3}, false
	change := &Change{Change: servers.Change{Held: numbers, Drained: numbers}}
	f.core.Prepare(change, func() { drained = true })
	f.answers(0, "$1\r\n1\r\n+PONG\r\n")
	f.answers(2, "$1\r\n1\r\n+PONG\r\n")
	if drained {
		t.Error("the change does not wait for a read on a replica")
	}
	f.answers(3, "$1\r\n1\r\n+PONG\r\n")
	if !drained {
		t.Error("the change still waits, although all reads have their replies")
	}
	clients := []*scene{f.newClient(2), f.newClient(3), f.newClient(4)} // their reads go to three different servers
	for _, c := range clients {
		if c.sends(get) == "" {
			t.Error("a read does not wait")
		}
	}
	f.expectsInFlight("reads during the change", 0, 0, 0, 0)
	f.core.Commit(change)
	for _, c := range clients {
		if left := c.sends(get); left != "" {
			t.Errorf("%q still waits", left)
		}
	}
	f.expectsInFlight("reads after the change", 1, 0, 1, 1)
}
