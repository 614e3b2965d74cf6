package backend

import (
	"container/heap"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/echo"
)

// testLoop is an event loop with a clock and a network that the test controls.
type testLoop struct {
	t      *testing.T
	now    time.Time
	timers timers
	dials  []ioloop.Handler
	// witnessDials has the dials of witnesses, which are not in dials and dialled.
	witnessDials []ioloop.Handler
	// dialled has the addresses of all dials.
	dialled []string
	server  *Server
	atEnd   []func() // functions to call at the end of the iteration; only TestNothingIsSentWithoutPermit does so
	// got has the outcome of each request, by number. A complete reply ends with an additional dot, and an error begins
	// with an exclamation mark.
	got map[uint64]string
	// showsTokens is set if the test answers the tokens itself.
	showsTokens bool
}

// testPeer is the server's end of a connection, which the test controls. It implements ioloop.Conn for Ringmain's end.
type testPeer struct {
	loop     *testLoop
	h        ioloop.Handler // of Ringmain's end; nil when the connection is closed
	received string
	buffered int // bytes that the kernel has not taken
	aborted  bool
}

func newTestLoop(t *testing.T) *testLoop {
	l := &testLoop{t: t, now: time.Unix(1000, 0), got: map[uint64]string{}}
	l.server = NewServer(l, &Options{
		Pool: "main", Name: "b", Address: "127.0.0.1:7002", ClientName: "ringmain-x",
		Connect: 500 * time.Millisecond, Request: time.Second, Slow: 30 * time.Second,
		Queue: 1 << 20, Facts: &Facts{}, Fence: &Fence{}, Rand: func() float64 { return 0 },
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	return l
}

func (l *testLoop) Now() time.Time                  { return l.now }
func (l *testLoop) Elapsed() time.Duration          { return time.Duration(l.now.UnixNano()) }
func (l *testLoop) Since(t time.Time) time.Duration { return l.now.Sub(t) }
func (l *testLoop) AtEnd(f func())                  { l.atEnd = append(l.atEnd, f) }
func (l *testLoop) Post(f func()) bool              { f(); return true }
func (l *testLoop) Memory() int                     { return 0 }
func (l *testLoop) Dial(address string, _ time.Duration, h ioloop.Handler) {
	if _, is := h.(*witnessConn); is {
		l.witnessDials = append(l.witnessDials, h)
		return
	}
	l.dialled = append(l.dialled, address)
	if !l.showsTokens {
		h = echo.Tokens(h)
	}
	l.dials = append(l.dials, h)
}

func (l *testLoop) After(d time.Duration, f func()) ioloop.Timer {
	t := &timer{at: l.now.Add(d), f: f}
	heap.Push(&l.timers, t)
	return t
}

// advance moves the clock, and runs the timers.
func (l *testLoop) advance(d time.Duration) {
	end := l.now.Add(d)
	for len(l.timers) > 0 && !l.timers[0].at.After(end) {
		t := heap.Pop(&l.timers).(*timer)
		if t.at.After(l.now) { // otherwise, the timer is late
			l.now = t.at
		}
		if !t.stopped {
			t.stopped = true
			t.f()
		}
	}
	l.now = end
}

// acceptDial accepts the current dial, or waits for the next one.
func (l *testLoop) acceptDial() *testPeer {
	l.t.Helper()
	for waited := time.Duration(0); len(l.dials) == 0; waited += minBackoff {
		if waited > maxBackoff {
			l.t.Fatal("no dial is under way")
		}
		l.advance(min(waited, minBackoff))
	}
	peer := &testPeer{loop: l, h: l.dials[0]}
	l.dials = l.dials[1:]
	peer.h.Opened(peer, nil)
	return peer
}

// acceptWitness accepts the dial of a witness, and answers its questions as the process with the given run id.
func (l *testLoop) acceptWitness(runID string) *testPeer {
	l.t.Helper()
	if len(l.witnessDials) == 0 {
		l.t.Fatal("no witness has dialled")
	}
	peer := &testPeer{loop: l, h: l.witnessDials[0]}
	l.witnessDials = l.witnessDials[1:]
	peer.h.Opened(peer, nil)
	peer.received = ""
	info := "run_id:" + runID + "\r\n"
	peer.send(fmt.Sprintf("+OK\r\n$%d\r\n%s\r\n", len(info), info))
	return peer
}

// confirmKill accepts the dial of a witness, and confirms the CLIENT KILL that it must send for the connection id.
func (l *testLoop) confirmKill(id int64, runID string) {
	l.t.Helper()
	peer := l.acceptWitness(runID)
	if want := string(killRequest(pendingKill{id: id})); peer.received != want {
		l.t.Fatalf("the witness sent %q, want %q", peer.received, want)
	}
	peer.send(":1\r\n")
}

// refuseWitness makes the dial of a witness fail.
func (l *testLoop) refuseWitness() {
	l.t.Helper()
	if len(l.witnessDials) == 0 {
		l.t.Fatal("no witness has dialled")
	}
	h := l.witnessDials[0]
	l.witnessDials = l.witnessDials[1:]
	h.Opened(nil, fmt.Errorf("connection refused"))
}

// refuseDial makes the current dial fail.
func (l *testLoop) refuseDial() {
	l.t.Helper()
	l.advance(0)
	h := l.dials[0]
	l.dials = l.dials[1:]
	h.Opened(nil, fmt.Errorf("connection refused"))
}

// ready accepts a connection, answers its handshake, and clears what was received so far.
func (l *testLoop) ready(id int, runID string) *testPeer {
	l.t.Helper()
	peer := l.acceptDial()
	peer.replyHandshake(id, runID)
	peer.received = ""
	return peer
}

// replyHandshake answers the handshake of a connection with the given client id, to a process with the given run id.
func (p *testPeer) replyHandshake(id int, runID string) {
	info := "run_id:" + runID + "\r\nredis_version:7.0.15\r\n"
	p.send(fmt.Sprintf("+OK\r\n:%d\r\n$%d\r\n%s\r\n", id, len(info), info))
}

func (p *testPeer) send(b string) {
	p.loop.t.Helper()
	if n := p.h.Data([]byte(b)); n != len(b) {
		p.loop.t.Fatalf("%d of %d bytes are consumed", n, len(b))
	}
	p.deliverAbort()
}

// deliverAbort calls Closed after an abort, as a real loop does later in the iteration.
func (p *testPeer) deliverAbort() {
	if p.aborted && p.h != nil {
		h := p.h
		p.h = nil
		h.Closed(ioloop.ErrAborted)
	}
}

// close ends the connection from the server's side.
func (p *testPeer) close() {
	h := p.h
	p.h = nil
	h.Closed(io.ErrUnexpectedEOF)
}

func (p *testPeer) Write(b []byte) { p.received += string(b) }
func (p *testPeer) WritePieces(pieces [][]byte) {
	for _, b := range pieces {
		p.Write(b)
	}
}
func (p *testPeer) Buffered() int      { return p.buffered }
func (p *testPeer) Kept() int          { return 0 }
func (p *testPeer) Pause()             {}
func (p *testPeer) Resume()            {}
func (p *testPeer) CloseAfterFlush()   {}
func (p *testPeer) Abort()             { p.aborted = true }
func (p *testPeer) RemoteAddr() string { return "server" }
func (p *testPeer) LocalAddr() string  { return "here" }

// Reply and Failed implement Receiver.
func (l *testLoop) Reply(seq uint64, b []byte, last bool) {
	l.got[seq] += string(b)
	if last {
		l.got[seq] += "."
	}
}
func (l *testLoop) Failed(seq uint64, f *Failure) { l.got[seq] += "!" + f.Text }

// outcome returns what a request has received since the last call.
func (l *testLoop) outcome(seq uint64) string {
	out := l.got[seq]
	delete(l.got, seq)
	return out
}

// expect checks what a request has received since the last call.
func (l *testLoop) expect(seq uint64, want string) {
	l.t.Helper()
	if got := l.outcome(seq); got != want {
		l.t.Errorf("request %d: got %q, want %q", seq, got, want)
	}
}

type timer struct {
	at      time.Time
	f       func()
	stopped bool
}

func (t *timer) Stop() bool {
	pending := !t.stopped
	t.stopped = true
	return pending
}

type timers []*timer

func (h timers) Len() int           { return len(h) }
func (h timers) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h timers) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *timers) Push(x any)        { *h = append(*h, x.(*timer)) }
func (h *timers) Pop() any {
	t := (*h)[len(*h)-1]
	*h = slices.Delete(*h, len(*h)-1, len(*h))
	return t
}
