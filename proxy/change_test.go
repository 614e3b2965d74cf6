package proxy

import (
	"testing"

	"ringmain/internal/backend"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// replaceMain replaces the pool main of newRoutedScene by a version with other servers.
func (f *poolScene) replaceMain(names ...string) {
	f.Helper()
	f.replaceMainAt(len(f.core.Backends), []int32{0}, names...)
}

// apply takes a core through both steps of a change, without a pause between them.
func apply(core *Core, change servers.Change) {
	c := &Change{Change: change}
	core.Prepare(c, func() {})
	core.Commit(c)
}

// replaceMainAt is like replaceMain. first is the number of the first new server, and former has the numbers of the present ones.
func (f *poolScene) replaceMainAt(first int, former []int32, names ...string) {
	f.Helper()
	a := &servers.Addition{First: first, Primaries: len(names), Former: former}
	pool := router.Pool{Name: "main", HashTag: "{}"}
	for i, name := range names {
		opt := *f.core.Backends[0]
		opt.Name, opt.Address, opt.Facts, opt.Fence = name, name, &backend.Facts{}, &backend.Fence{}
		a.Backends = append(a.Backends, &opt)
		a.Preconnect = append(a.Preconnect, router.Place{Server: int32(first + i)})
		pool.Servers = append(pool.Servers, router.Server{Name: name, Weight: 1})
	}
	var err error
	if a.Pool, err = f.core.Servers.Snapshot().Prepare(pool, first); err != nil {
		f.Fatal(err)
	}
	apply(f.core, servers.Change{Added: []*servers.Addition{a}})
}

func TestReplacedPoolForgetsItsSubscriptions(t *testing.T) {
	for name, confirmed := range map[string]bool{"subscribed": true, "still subscribing": false} {
		t.Run(name, func(t *testing.T) {
			f, _ := newRoutedScene(t)
			f.sends("SUBSCRIBE c\r\n")
			opensSubscriptions(f.loop.dialled[len(f.loop.dialled)-1], confirmed)
			f.replaceMain("x")
			f.gets(confirmation("*", "subscribe", "c", 1))
			if f.client.closed == confirmed {
				t.Errorf("the client is disconnected: %v", f.client.closed)
			}
			if f.client.closed {
				f.s.Closed(nil)
			}
			if clients, own := f.core.channels.Counts().Untallied(0, 0, []byte("c")); clients != 0 || own != 0 {
				t.Errorf("the former pool still counts %d clients and %d subscriptions", clients, own)
			}
		})
	}
}

func TestWAITAsksAllServersOfReplacedPool(t *testing.T) {
	f, _ := newRoutedScene(t)
	reader := f.newClient(2)
	f.sends("SET a 1\r\n")
	f.answers(0, "+OK\r\n")
	f.replaceMain("x", "y")
	if n := len(f.s.Writes().Places(f.s.core.Servers.Snapshot(), f.s.Scope())); n != 2 {
		t.Errorf("WAIT would ask %d servers, want 2", n)
	}
	if n := len(reader.s.Writes().Places(reader.s.core.Servers.Snapshot(), reader.s.Scope())); n != 0 {
		t.Errorf("a client that has written nothing has written to %d servers", n)
	}
}

// Within a transaction, WAIT returns 0 if the client has also written to other servers.
func TestWAITAsksTheSameServerAfterItsPoolWasReplaced(t *testing.T) {
	f, _ := newRoutedScene(t)
	f.sends("SET a 1\r\n")
	f.answers(0, "+OK\r\n")
	same := f.core.Servers.Server(0).Address()
	f.replaceMain("x", same)
	places := f.s.Writes().Places(f.s.core.Servers.Snapshot(), f.s.Scope())
	if len(places) != 1 || f.core.Servers.Server(places[0].Server).Address() != same || f.s.Writes().ToOthers(places[0]) {
		t.Errorf("WAIT would ask %v, and the client has written to other servers: %v", places, f.s.Writes().ToOthers(places[0]))
	}
	f.sends("SET pa 1\r\n") // in another pool
	if !f.s.Writes().ToOthers(places[0]) {
		t.Error("a write in another pool is not counted")
	}
}
