package looptest

import "bytes"

// dataTests are about Data, Pause, Resume and HalfClosed.
var dataTests = []test{
	{"input that was not consumed is delivered again with new input", func(e *env) {
		server := newProbe(e)
		server.data = func(b []byte) int { return bytes.LastIndexByte(b, '\n') + 1 }
		peer := e.peer(server)
		for _, part := range []string{"a", "b", "c\nde", "f\n"} {
			before := 0
			e.do(func() { before = server.calls })
			send(e, peer, part)
			e.wait("Data gets the kept input again", func() bool { return server.calls > before })
		}
		e.wait("both lines are consumed", func() bool { return string(server.got) == "abc\ndef\n" })
		e.do(func() {
			if n := server.conn.Kept(); n != 0 {
				e.Errorf("Kept is %d", n)
			}
		})
	}},
	{"a lot of input can follow a little kept input", func(e *env) {
		text := pattern(300_000)
		server := newProbe(e)
		server.data = func(b []byte) int {
			if len(b) < len(text) {
				return 0
			}
			return len(b)
		}
		peer := e.peer(server)
		send(e, peer, string(text[:3]))
		e.wait("the first bytes are kept", func() bool { return server.conn.Kept() == 3 })
		send(e, peer, string(text[3:]))
		e.wait("all input is consumed", func() bool { return bytes.Equal(server.got, text) })
	}},
	{"kept input is not delivered again without new input or Resume", func(e *env) {
		server := newProbe(e)
		server.data = func([]byte) int { return 0 }
		peer := e.peer(server)
		send(e, peer, "abc")
		e.wait("all input is kept", func() bool { return server.conn.Kept() == 3 })
		calls := 0
		e.do(func() { calls = server.calls })
		other, echo := newProbe(e), newProbe(e).echo()
		e.pair(other, echo)
		for i := 1; i <= 5; i++ {
			e.do(func() { other.conn.Write([]byte("x")) })
			e.wait("another connection has its echo", func() bool { return len(other.got) == i })
		}
		e.do(func() {
			if server.calls != calls {
				e.Errorf("Data was called %d more times", server.calls-calls)
			}
		})
	}},
	{"Resume delivers kept input again in a later iteration", func(e *env) {
		server := newProbe(e)
		server.data = func([]byte) int { return 0 }
		peer := e.peer(server)
		send(e, peer, "abc")
		e.wait("all input is kept", func() bool { return server.conn.Kept() == 3 })
		iteration := 0
		e.do(func() {
			server.data = nil
			iteration = e.iteration
			server.resume()
			server.resume()
		})
		e.wait("Data gets the kept input again", func() bool { return string(server.got) == "abc" })
		e.do(func() {
			if server.lastData == iteration {
				e.Error("Data was called in the iteration of Resume")
			}
			if n := server.conn.Kept(); n != 0 {
				e.Errorf("Kept is %d", n)
			}
		})
	}},
	{"Resume inside Data delivers the rest in the next iteration", func(e *env) {
		text := pattern(200)
		server := newProbe(e)
		last := 0
		server.data = func([]byte) int {
			if e.iteration == last {
				e.Error("Data was called twice in one iteration")
			}
			last = e.iteration
			server.resume()
			return 1
		}
		peer := e.peer(server)
		send(e, peer, string(text))
		e.wait("all input is consumed", func() bool { return bytes.Equal(server.got, text) })
	}},
	{"Resume without kept input is harmless", func(e *env) {
		server := newProbe(e)
		peer := e.peer(server)
		e.do(func() { server.conn.Resume() })
		e.settle()
		send(e, peer, "abc")
		e.wait("the input arrives", func() bool { return string(server.got) == "abc" })
	}},
	{"a paused connection gets its input after Resume", func(e *env) {
		server := newProbe(e)
		peer := e.peer(server)
		e.do(server.pause)
		send(e, peer, "while paused")
		e.settle()
		other, echo := newProbe(e), newProbe(e).echo()
		e.pair(other, echo)
		e.do(func() { other.conn.Write([]byte("x")) })
		e.wait("another connection has its echo", func() bool { return len(other.got) == 1 })
		e.do(server.resume)
		e.wait("the input arrives", func() bool { return string(server.got) == "while paused" })
	}},
	{"Pause inside Data prevents the next call", func(e *env) {
		text := pattern(3000) // fits into every kernel's buffer
		server := newProbe(e)
		server.data = func(b []byte) int {
			server.pause()
			return (len(b) + 1) / 2
		}
		peer := e.peer(server)
		send(e, peer, string(text))
		for done := false; !done; {
			e.wait("the connection is paused", func() bool { return server.paused })
			e.do(func() {
				if done = len(server.got) == len(text); !done {
					server.resume()
				}
			})
		}
		e.do(func() {
			if !bytes.Equal(server.got, text) {
				e.Error("the input is corrupted")
			}
		})
	}},
	{"Pause and then Resume inside Data works like Resume", func(e *env) {
		server := newProbe(e)
		server.data = func(b []byte) int {
			server.pause()
			server.resume()
			return 1
		}
		peer := e.peer(server)
		send(e, peer, "abcdef")
		e.wait("all input is consumed", func() bool { return string(server.got) == "abcdef" })
	}},
	{"HalfClosed waits until a paused connection resumes", func(e *env) {
		server := newProbe(e)
		peer := e.peer(server)
		e.do(server.pause)
		send(e, peer, "the last input")
		mustSucceed(e, peer.CloseWrite())
		e.settle()
		e.do(server.resume)
		e.wait("HalfClosed is called", func() bool { return server.half })
		e.do(func() {
			if string(server.got) != "the last input" {
				e.Errorf("got %q before HalfClosed", server.got)
			}
		})
	}},
	{"Resume delivers kept input after HalfClosed", func(e *env) {
		server := newProbe(e)
		server.data = func([]byte) int { return 0 }
		server.onHalf = func() {
			if n := server.conn.Kept(); n != 3 {
				e.Errorf("Kept is %d in HalfClosed", n)
			}
			server.data = nil
			server.resume()
		}
		peer := e.peer(server)
		send(e, peer, "abc")
		mustSucceed(e, peer.CloseWrite())
		e.wait("the input is consumed", func() bool { return string(server.got) == "abc" })
		e.do(func() {
			if server.calls < 2 {
				e.Errorf("Data was called %d times", server.calls)
			}
		})
	}},
	{"HalfClosed is called once, even without any input", func(e *env) {
		server := newProbe(e)
		peer := e.peer(server)
		mustSucceed(e, peer.CloseWrite())
		e.wait("HalfClosed is called", func() bool { return server.half })
		e.do(server.resume)
	}},
}

// send writes text from the peer, and fails the test if that is impossible.
func send(e *env, p Peer, text string) {
	e.Helper()
	if _, err := p.Write([]byte(text)); err != nil {
		e.Fatal(err)
	}
}

// mustSucceed ends the test if there is an error.
func mustSucceed(e *env, err error) {
	e.Helper()
	if err != nil {
		e.Fatal(err)
	}
}
