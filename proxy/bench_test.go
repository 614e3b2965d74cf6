package proxy

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"ringmain/proxy/local"
	"ringmain/resp"
	"ringmain/router"
)

// BenchmarkSession measures GETs of one client in batches of 16: parser, session and server
// connection, without sockets.
func BenchmarkSession(b *testing.B) {
	core, loop := newTestCore(b, 1)
	benchmarkGets(b, core, loop)
}

// BenchmarkSessionInCache is BenchmarkSession with the bookkeeping of a cache, whose commands may have to be repeated.
func BenchmarkSessionInCache(b *testing.B) {
	core, loop := newTestCore(b, 1)
	core.Waits = true
	core.Backends[0].Wait, core.Backends[0].Reroutes = 10*time.Second, true
	benchmarkGets(b, core, loop)
}

// BenchmarkSessionInCluster measures GETs of one client of a Redis Cluster.
func BenchmarkSessionInCluster(b *testing.B) {
	core, loop := newUnconnectedCore(b, router.Pool{Cluster: true, Slots: 2}, 2, nil)
	for i, server := range loop.dialled {
		core.Backends[i].Cluster = true
		server.Opened(&fakeConn{}, nil)
		server.Data([]byte(handshakeReplies))
	}
	useNodes(b, core, 0)
	benchmarkGets(b, core, loop)
}

// BenchmarkSlowCommands measures GETs that are all slow enough for the slow log.
func BenchmarkSlowCommands(b *testing.B) {
	core, loop := newTestCore(b, 1)
	*private[*local.Records](core, "records") = local.NewRecords(0, time.Microsecond, 128)
	benchmarkGets(b, core, loop)
}

// benchmarkGets lets one client send GETs in batches of 16, and the first server answer them.
func benchmarkGets(b *testing.B, core *Core, loop *fakeLoop) {
	const batch = 16
	client := &fakeConn{}
	s := core.NewSession(1, router.ByRoutes)
	s.Opened(client, nil)
	var requests []byte
	for i := range batch {
		requests = resp.AppendCommand(requests, "GET", fmt.Sprint("key:0000000123", 10+i))
	}
	replies := bytes.Repeat([]byte("$3\r\nxxx\r\n"), batch)
	b.ReportAllocs()
	for range b.N / batch {
		s.Data(requests)
		loop.now = loop.now.Add(time.Microsecond)
		loop.dialled[0].Data(replies)
	}
	if want := b.N / batch * len(replies); client.wrote != want {
		b.Fatalf("the client got %d bytes, want %d", client.wrote, want)
	}
}

// BenchmarkSplit measures an MGET of ten keys on three servers.
func BenchmarkSplit(b *testing.B) {
	core, loop := newTestCore(b, 3)
	client := &fakeConn{}
	s := core.NewSession(1, router.ByRoutes)
	s.Opened(client, nil)
	request := resp.AppendCommand(nil, "MGET", "k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7", "k8", "k9")
	replies := make([][]byte, len(loop.dialled))
	var r resp.Request
	var p resp.Parser
	if _, err := p.Next(request, &core.Limits.Request, &r); err != nil {
		b.Fatal(err)
	}
	core.Snapshot.Split(&core.split, router.ByRoutes, 0, r.Args[1:], 1)
	for g := range core.split.Groups() {
		n := len(core.split.KeysOf(g))
		replies[core.split.Place(g).Server] = append([]byte{'*', byte('0' + n), '\r', '\n'},
			bytes.Repeat([]byte("$-1\r\n"), n)...)
	}
	b.ReportAllocs()
	for range b.N {
		s.Data(request)
		for i, h := range loop.dialled {
			h.Data(replies[i])
		}
	}
	if want := b.N * len("*10\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n"); client.wrote != want {
		b.Fatalf("the client got %d bytes, want %d", client.wrote, want)
	}
}

// BenchmarkScript measures EVALSHA of a script that uses only its KEYS, in batches of 16.
func BenchmarkScript(b *testing.B) {
	const batch = 16
	core, loop := newTestCore(b, 1)
	script := core.Scripts.Keep([]byte("return redis.call('GET', KEYS[1])"))
	script.Loading(core.Servers.Server(0).Conn(2, 0))
	client := &fakeConn{}
	s := core.NewSession(1, router.ByRoutes)
	s.Opened(client, nil)
	var requests []byte
	for i := range batch {
		requests = resp.AppendCommand(requests, "EVALSHA", string(script.Digest[:]), "1", fmt.Sprint("key:0000000123", 10+i))
	}
	replies := bytes.Repeat([]byte("$3\r\nxxx\r\n"), batch)
	b.ReportAllocs()
	for range b.N / batch {
		s.Data(requests)
		loop.now = loop.now.Add(time.Microsecond)
		loop.dialled[0].Data(replies)
	}
	if want := b.N / batch * len(replies); client.wrote != want {
		b.Fatalf("the client got %d bytes, want %d", client.wrote, want)
	}
}
