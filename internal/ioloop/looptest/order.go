package looptest

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"

	"ringmain/internal/ioloop"
)

// orderTests are about the order of calls.
var orderTests = []test{
	{"Opened is called at both ends, but not inside Dial", func(e *env) {
		client, server := newProbe(e), newProbe(e)
		address := e.listen(server)
		e.do(func() {
			e.loop.Dial(address, longTimeout, client)
			if client.conn != nil {
				e.Error("Opened is called inside Dial")
			}
		})
		e.wait("both ends are open", func() bool { return client.conn != nil && server.conn != nil })
	}},
	{"the output of Opened arrives", func(e *env) {
		client, server := newProbe(e), newProbe(e)
		client.opened = func() { client.conn.Write([]byte("from the client")) }
		server.opened = func() { server.conn.Write([]byte("from the server")) }
		e.pair(client, server)
		e.wait("both texts arrive", func() bool {
			return string(client.got) == "from the server" && string(server.got) == "from the client"
		})
	}},
	{"both ends have matching addresses", func(e *env) {
		client, server := newProbe(e), newProbe(e)
		e.pair(client, server)
		e.do(func() {
			for _, a := range []string{client.conn.LocalAddr(), client.conn.RemoteAddr()} {
				if _, _, err := net.SplitHostPort(a); err != nil && !strings.HasPrefix(a, "unix:/") {
					e.Errorf("address %q: %v", a, err)
				}
			}
			if client.conn.LocalAddr() != server.conn.RemoteAddr() || client.conn.RemoteAddr() != server.conn.LocalAddr() {
				e.Errorf("client is %s > %s, server is %s > %s", client.conn.LocalAddr(), client.conn.RemoteAddr(),
					server.conn.LocalAddr(), server.conn.RemoteAddr())
			}
		})
	}},
	{"Write copies its argument", func(e *env) {
		client, server := newProbe(e), newProbe(e)
		e.pair(client, server)
		e.do(func() {
			b := []byte("one")
			client.conn.Write(b)
			copy(b, "two")
			client.conn.Write(b)
			copy(b, "xxx")
		})
		e.wait("the input arrives", func() bool { return string(server.got) == "onetwo" })
	}},
	{"two loops can have a connection to each other", func(e *env) {
		other := e.second()
		client, server := newProbe(e), newProbe(other).echo()
		address := other.listen(server)
		client.opened = func() { client.conn.Write([]byte("hello")) }
		e.do(func() { e.loop.Dial(address, longTimeout, client) })
		e.wait("the echo arrives", func() bool { return string(client.got) == "hello" })
		e.do(client.abort)
		other.wait("the other loop notices the end", func() bool { return server.closed || server.half })
	}},
	{"Closed is called once, however a connection ends", manyEnds},
	{"a stopping loop notifies all handlers", stopNotifies},
}

// endings are the ways in which the clients in the test manyEnds end their connections.
var endings = []struct {
	name   string
	end    func(c *probe)
	aborts bool
}{
	{"close", func(c *probe) { c.closeAfterFlush() }, false},
	{"abort", func(c *probe) { c.abort() }, true},
	{"close, then abort", func(c *probe) {
		c.closeAfterFlush()
		c.abort()
	}, true},
	{"write, then close", func(c *probe) {
		c.conn.Write([]byte("more"))
		c.closeAfterFlush()
	}, false},
}

// manyEnds opens many connections and closes them in different ways.
func manyEnds(e *env) {
	const n = 120
	var clients, servers []*probe
	for i := range n {
		ending := endings[i%len(endings)]
		c, s := newProbe(e), newProbe(e).echo()
		s.onHalf = s.closeAfterFlush
		c.onHalf = c.closeAfterFlush
		c.opened = func() { c.conn.Write([]byte("some words")) }
		c.data = func(b []byte) int {
			ending.end(c)
			return len(b)
		}
		clients, servers = append(clients, c), append(servers, s)
	}
	address := e.listen(servers...)
	e.do(func() {
		for _, c := range clients {
			e.loop.Dial(address, longTimeout, c)
		}
	})
	e.wait("all connections are closed", func() bool {
		for i := range n {
			if !clients[i].closed || !servers[i].closed {
				return false
			}
		}
		return true
	})
	e.do(func() {
		for i, c := range clients {
			ending := endings[i%len(endings)]
			if errors.Is(c.closeErr, ioloop.ErrAborted) != ending.aborts {
				e.Errorf("%s: Closed(%v)", ending.name, c.closeErr)
			}
		}
	})
	expectNoMemory(e)
}

// stopNotifies stops a loop that has an accepted connection, a connection to another loop, and a pending dial. All
// handlers must be notified before Stop returns. The other ends must soon notice that the connections are closed.
func stopNotifies(e *env) {
	client, server, pending := newProbe(e), newProbe(e), newProbe(e)
	peer := e.peer(server)
	other := e.second()
	remote := newProbe(other)
	address := other.listen(remote)
	silent := e.h.Silent(e.T)
	e.do(func() {
		e.loop.Dial(address, longTimeout, client)
		e.loop.Dial(silent, longTimeout, pending)
	})
	e.wait("the client is open", func() bool { return client.conn != nil })
	other.wait("the remote end is open", func() bool { return remote.conn != nil })
	e.h.Stop(e.loop)
	for _, p := range []*probe{client, server} {
		if !p.closed || !errors.Is(p.closeErr, ioloop.ErrAborted) {
			e.Errorf("Closed was called: %v, with %v", p.closed, p.closeErr)
		}
	}
	if !errors.Is(pending.openErr, ioloop.ErrAborted) {
		e.Errorf("the pending dial ended with %v", pending.openErr)
	}
	if e.loop.Post(func() { e.Error("a stopped loop makes a posted call") }) {
		e.Error("Post returns true although the loop has stopped")
	}
	other.wait("the other loop notices the end", func() bool { return remote.closed || remote.half })
	if b, err := io.ReadAll(peer); len(b) > 0 {
		e.Errorf("the peer reads %q, %v", bytes.TrimSpace(b), err)
	}
}
