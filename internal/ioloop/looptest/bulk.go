package looptest

import (
	"hash"
	"hash/crc32"
	"os"

	"ringmain/internal/ioloop"
)

// bulkTests transfer large amounts of data.
var bulkTests = []test{
	{"large transfers in both directions at the same time arrive completely", bigTransfer},
	{"an echo with back-pressure has limited buffers", boundedEcho},
}

// bulkSize returns how many bytes the tests transfer in each direction.
func bulkSize() int {
	if os.Getenv("RINGMAIN_TORTURE") != "" {
		return 64 << 20
	}
	return 8 << 20
}

// source writes a pattern to its connection. It writes the next piece when the output is low.
type source struct {
	p         *probe
	remaining int // bytes to write
	piece     []byte
	sum       hash.Hash
}

// newSource creates a source for size bytes. Call fill to start it.
func newSource(p *probe, size int) *source {
	s := &source{p: p, remaining: size, piece: pattern(300_000), sum: crc32.NewIEEE()}
	p.onDrain = s.fill
	return s
}

// fill writes pieces until the output is above LowWater. Drained calls it again.
func (s *source) fill() {
	for s.remaining > 0 && s.p.conn.Buffered() <= ioloop.LowWater {
		b := s.piece[:min(s.remaining, len(s.piece))]
		s.remaining -= len(b)
		s.sum.Write(b)
		s.p.conn.Write(b)
	}
}

// sink computes a checksum of its connection's input.
type sink struct {
	n   int
	sum hash.Hash
}

// newSink makes p consume all input and add it to a checksum.
func newSink(p *probe) *sink {
	s := &sink{sum: crc32.NewIEEE()}
	p.data = func(b []byte) int {
		p.got = p.got[:0]
		s.n += len(b)
		s.sum.Write(b)
		return len(b)
	}
	return s
}

// expectSameSum fails the test if two checksums differ.
func expectSameSum(e *env, what string, a, b hash.Hash) {
	if string(a.Sum(nil)) != string(b.Sum(nil)) {
		e.Errorf("%s is corrupted", what)
	}
}

// bigTransfer lets both ends send and receive at the same time.
func bigTransfer(e *env) {
	size := bulkSize()
	client, server := newProbe(e), newProbe(e)
	out, back := newSource(client, size), newSource(server, size)
	in, backIn := newSink(server), newSink(client)
	e.pair(client, server)
	e.do(func() {
		out.fill()
		back.fill()
	})
	e.wait("all data arrives", func() bool { return in.n == size && backIn.n == size })
	e.do(func() {
		expectSameSum(e, "the server's input", in.sum, out.sum)
		expectSameSum(e, "the client's input", backIn.sum, back.sum)
	})
	e.settle()
	expectNoMemory(e)
}

// boundedEcho tests a server that pauses its input while its output is above LowWater. The output
// must then stay small, however slowly the client reads.
func boundedEcho(e *env) {
	const bound = 1 << 20
	size := bulkSize()
	client, server := newProbe(e), newProbe(e)
	out, in := newSource(client, size), newSink(client)
	server.data = func(b []byte) int {
		server.got = server.got[:0]
		if server.conn.Write(b); server.conn.Buffered() > ioloop.LowWater {
			server.pause()
		}
		if n := server.conn.Buffered(); n > bound {
			e.Errorf("%d bytes are buffered", n)
		}
		return len(b)
	}
	server.onDrain = server.resume
	// The client sometimes pauses, so that the echo is blocked.
	inner, turns := client.data, 0
	client.data = func(b []byte) int {
		if turns++; turns%50 == 0 {
			client.pause()
			e.loop.After(1e6, client.resume)
		}
		return inner(b)
	}
	e.pair(client, server)
	e.do(out.fill)
	e.wait("the echo arrives", func() bool { return in.n == size })
	e.do(func() { expectSameSum(e, "the echo", in.sum, out.sum) })
}
