package looptest

import (
	"bytes"
	"crypto/sha256"
	"io"

	"ringmain/internal/ioloop"
)

// tooMuch is more bytes than kernels buffer between two processes.
const tooMuch = 12 << 20

// outputTests are about output, back-pressure and memory.
var outputTests = []test{
	{"output waits for a slow peer, and Drained is called when it is sent", func(e *env) {
		text := pattern(tooMuch)
		client, server := newProbe(e), newProbe(e)
		e.pair(client, server)
		e.do(func() {
			server.pause()
			client.conn.Write(text)
			if n := client.conn.Buffered(); n != len(text) {
				e.Errorf("Buffered is %d before the end of the iteration", n)
			}
		})
		e.wait("the kernel takes some", func() bool { return client.conn.Buffered() < len(text) })
		e.settle()
		e.do(func() {
			if n := client.conn.Buffered(); n <= ioloop.LowWater || n >= len(text) {
				e.Errorf("Buffered is %d while the peer does not read", n)
			}
			if client.drained > 0 {
				e.Error("Drained was called")
			}
			if n := e.loop.Memory(); n < client.conn.Buffered() {
				e.Errorf("Memory is %d", n)
			}
			server.resume()
		})
		e.wait("all data arrives", func() bool { return len(server.got) == len(text) })
		e.wait("Drained is called", func() bool { return client.drained > 0 })
		e.do(func() {
			if !bytes.Equal(server.got, text) {
				e.Error("the output is corrupted")
			}
			if client.drained != 1 {
				e.Errorf("Drained was called %d times", client.drained)
			}
		})
		expectNoMemory(e)
	}},
	{"Drained is called even if all output was sent at once", func(e *env) {
		// Some handlers stop writing when the output is above the low-water mark, and only continue when Drained is
		// called.
		client, server := newProbe(e), newProbe(e)
		e.pair(client, server)
		for i := 1; i <= 5; i++ {
			e.do(func() { client.conn.Write(make([]byte, ioloop.LowWater+1)) })
			e.wait("Drained is called", func() bool { return client.drained == i })
		}
		e.wait("the output is empty", func() bool { return client.conn.Buffered() == 0 })
		e.do(func() { client.conn.Write(make([]byte, ioloop.LowWater)) })
		e.wait("all data arrives", func() bool { return len(server.got) == 6*ioloop.LowWater+5 })
		e.do(func() {
			if client.drained != 5 {
				e.Errorf("Drained was called %d times", client.drained)
			}
		})
	}},
	{"WritePieces and Write keep their order", func(e *env) {
		client, server := newProbe(e), newProbe(e)
		e.pair(client, server)
		text := pattern(3 << 20)
		e.do(func() {
			rest := bytes.Clone(text)
			for n := 1; len(rest) > 0; n = n*3%70_001 + 1 {
				size := min(n, len(rest))
				if piece := rest[:size:size]; n%2 == 0 {
					client.conn.Write(piece)
				} else {
					client.conn.WritePieces([][]byte{piece[: size/2+1 : size/2+1]})
					if size/2+1 < size {
						client.conn.WritePieces([][]byte{piece[size/2+1:]})
					}
				}
				rest = rest[size:]
			}
			client.conn.WritePieces(nil)
			if n := client.conn.Buffered(); n != len(text) {
				e.Errorf("Buffered is %d, want %d", n, len(text))
			}
		})
		e.wait("all data arrives", func() bool { return len(server.got) == len(text) })
		e.do(func() {
			if !bytes.Equal(server.got, text) {
				e.Error("the output is corrupted")
			}
		})
		expectNoMemory(e)
	}},
	{"Drained is not called if there was little output", func(e *env) {
		client, server := newProbe(e), newProbe(e)
		e.pair(client, server)
		for i := 1; i <= 20; i++ {
			e.do(func() { client.conn.Write(make([]byte, 1000)) })
			e.wait("the input arrives", func() bool { return len(server.got) == 1000*i })
		}
		e.do(func() {
			if client.drained > 0 {
				e.Error("Drained was called")
			}
		})
		expectNoMemory(e)
	}},
	{"a handler can write more output in each call of Drained", func(e *env) {
		piece := pattern(2 << 20)
		client, server := newProbe(e), newProbe(e)
		const pieces = 4
		sent := 0
		refill := func() {
			if sent < pieces {
				sent++
				client.conn.Write(piece)
			}
		}
		client.onDrain = refill
		sum, want, n := sha256.New(), sha256.New(), 0
		server.data = func(b []byte) int { sum.Write(b); n += len(b); server.got = nil; return len(b) }
		e.pair(client, server)
		e.do(refill)
		e.wait("all pieces arrive", func() bool { return n == pieces*len(piece) })
		for range pieces {
			want.Write(piece)
		}
		e.do(func() {
			if !bytes.Equal(sum.Sum(nil), want.Sum(nil)) {
				e.Error("the output is corrupted")
			}
		})
	}},
	{"Memory includes kept input, and is 0 for idle connections", func(e *env) {
		server := newProbe(e)
		server.data = func([]byte) int { return 0 }
		peer := e.peer(server)
		expectNoMemory(e)
		send(e, peer, "abc")
		e.wait("the input is kept", func() bool { return server.conn.Kept() == 3 })
		e.do(func() {
			if n := e.loop.Memory(); n < 3 {
				e.Errorf("Memory is %d", n)
			}
			server.data = nil
			server.resume()
		})
		e.wait("the input is consumed", func() bool { return string(server.got) == "abc" })
		expectNoMemory(e)
	}},
	{"Buffered returns the unsent bytes after Closed", func(e *env) {
		server := newProbe(e)
		unsent := -1
		server.onClosed = func() { unsent = server.conn.Buffered() }
		e.peer(server)
		e.do(func() {
			server.conn.Write(make([]byte, tooMuch))
		})
		e.wait("the kernel takes no more", func() bool { return server.conn.Buffered() < tooMuch })
		e.do(server.abort)
		e.wait("the connection is closed", func() bool { return server.closed })
		e.do(func() {
			if unsent <= 0 || unsent >= tooMuch || server.conn.Buffered() != unsent {
				e.Errorf("Buffered is %d in Closed, %d later", unsent, server.conn.Buffered())
			}
		})
		expectNoMemory(e)
	}},
	{"Abort discards output of the same iteration", func(e *env) {
		server := newProbe(e)
		peer := e.peer(server)
		e.do(func() {
			server.conn.Write([]byte("lost"))
			server.abort()
		})
		e.wait("the connection is closed", func() bool { return server.closed })
		e.do(func() {
			if n := server.conn.Buffered(); n != 4 {
				e.Errorf("Buffered is %d", n)
			}
		})
		if b, err := io.ReadAll(peer); len(b) > 0 || e.h.Resets() && err == nil {
			e.Errorf("the peer reads %q, %v", b, err)
		}
	}},
}

// expectNoMemory waits until all buffers are released. This may take a moment: when the peer has received the output, the
// driver may not have noticed yet that it was sent.
func expectNoMemory(e *env) {
	e.Helper()
	e.wait("all buffers are released", func() bool { return e.loop.Memory() == 0 })
}
