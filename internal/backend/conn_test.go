package backend

import (
	"strings"
	"testing"
	"time"
)

const (
	get  = "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"
	incr = "*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n"

	unreachable = `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" is unreachable`
	silent      = `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" does not answer`
	lateRead    = `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" did not answer within 1s`
	lateWrite   = `!UNCERTAIN node "b" (127.0.0.1:7002) of pool "main" did not answer within 1s: the command may have been executed`
	lostRead    = `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" closed the connection`
	lostWrite   = `!UNCERTAIN node "b" (127.0.0.1:7002) of pool "main" closed the connection: the command may have been executed`
	// orLater ends the error for a write if the server has not confirmed the kill of its connection.
	orLater = ", or may still be executed"
)

func (l *testLoop) read(c *Conn, seq uint64)  { c.Send(l, seq, []byte(get), false, false) }
func (l *testLoop) write(c *Conn, seq uint64) { c.Send(l, seq, []byte(incr), true, false) }

func TestRequestsWaitForTheHandshake(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.read(c, 1)
	peer := l.acceptDial()
	l.write(c, 2)
	want := "*3\r\n$6\r\nCLIENT\r\n$7\r\nSETNAME\r\n$10\r\nringmain-x\r\n" +
		"*2\r\n$6\r\nCLIENT\r\n$2\r\nID\r\n*2\r\n$4\r\nINFO\r\n$6\r\nserver\r\n"
	if peer.received != want {
		t.Errorf("the handshake is %q, want %q", peer.received, want)
	}
	peer.received = ""
	peer.replyHandshake(7, "r1")
	if peer.received != get+incr {
		t.Errorf("after the handshake: %q", peer.received)
	}
	peer.send("$1\r\nv\r\n:1\r\n")
	l.expect(1, "$1\r\nv\r\n.")
	l.expect(2, ":1\r\n.")
}

func TestLoginIsFirstStepOfHandshake(t *testing.T) {
	for _, test := range []struct {
		protocol       int
		user, password string
		want           string
	}{
		{2, "", "pw", "*2\r\n$4\r\nAUTH\r\n$2\r\npw\r\n"},
		{2, "joe", "pw", "*3\r\n$4\r\nAUTH\r\n$3\r\njoe\r\n$2\r\npw\r\n"},
		{3, "", "", "*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n"},
		{3, "", "pw", "*5\r\n$5\r\nHELLO\r\n$1\r\n3\r\n$4\r\nAUTH\r\n$7\r\ndefault\r\n$2\r\npw\r\n"},
	} {
		l := newTestLoop(t)
		l.server.opt.Username, l.server.opt.Password = test.user, func() string { return test.password }
		c := l.server.Conn(test.protocol, 0)
		l.read(c, 1)
		peer := l.acceptDial()
		if !strings.HasPrefix(peer.received, test.want) {
			t.Errorf("the handshake is %q, want %q first", peer.received, test.want)
		}
		peer.send("-WRONGPASS no\r\n")
		if got := l.outcome(1); !strings.HasPrefix(got, "!CLUSTERDOWN ") || !strings.Contains(got, "WRONGPASS no") {
			t.Errorf("a refused login gives %q", got)
		}
	}
}

func TestHandshakeSelectsDatabase(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(2, 5)
	peer := l.acceptDial()
	if want := "*2\r\n$6\r\nSELECT\r\n$1\r\n5\r\n"; !strings.HasSuffix(peer.received, want) {
		t.Errorf("the handshake is %q", peer.received)
	}
}

func TestRequestsFailAtOnceUntilReconnected(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.write(c, 1)
	l.refuseDial()
	l.expect(1, unreachable)
	l.write(c, 2)
	l.expect(2, unreachable)
	l.advance(minBackoff)
	peer := l.ready(7, "r1")
	l.write(c, 3)
	peer.send(":1\r\n")
	l.expect(3, ":1\r\n.")
}

func TestOnlyCompletelySentWritesAreUncertainAfterLoss(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	l.read(c, 2)
	l.write(c, 3)
	peer.buffered = 1 // the kernel has not taken the last byte
	peer.close()
	l.confirmKill(7, "r1")
	l.expect(1, lostWrite)
	l.expect(2, lostRead)
	l.expect(3, lostRead) // this write was not sent completely, so it gets the same error as a read
}

func TestRequestsAreNotSentAgainAfterLoss(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	l.write(c, 2)
	peer.close()
	peer2 := l.acceptDial()
	peer2.replyHandshake(8, "r2")
	if strings.Contains(peer2.received, "GET") || strings.Contains(peer2.received, "INCR") {
		t.Errorf("the next connection sent %q", peer2.received)
	}
}

func TestAfterMissedDeadlineRequestsFailAtOnceUntilReply(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	l.write(c, 2)
	l.advance(600 * time.Millisecond)
	peer.send("$10\r\nabc") // the server sends something, so the connection stays open
	l.read(c, 3)
	l.advance(400 * time.Millisecond)
	l.expect(2, "")
	l.read(c, 4)
	l.expect(4, silent)
	peer.send("defghij\r\n:1\r\n") // completes reply 1; the late reply to 2 is still passed on
	l.expect(1, "$10\r\nabcdefghij\r\n.")
	l.expect(2, ":1\r\n.")
	peer.send("$1\r\nv\r\n")
	l.expect(3, "$1\r\nv\r\n.")
	l.read(c, 5)
	peer.send("$-1\r\n")
	l.expect(5, "$-1\r\n.")
}

func TestSilentConnectionIsClosedAndFenced(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	l.write(c, 2)
	l.advance(time.Second)
	peer.deliverAbort()
	l.expect(1, lateRead)
	l.write(c, 3)
	l.expect(3, silent)
	peer2 := l.acceptDial()
	peer2.received = ""
	peer2.replyHandshake(8, "r1")
	if want := "*4\r\n$6\r\nCLIENT\r\n$4\r\nKILL\r\n$2\r\nID\r\n$1\r\n7\r\n"; peer2.received != want {
		t.Fatalf("the fence is %q, want %q", peer2.received, want)
	}
	l.write(c, 4)
	l.expect(4, silent)
	l.expect(2, "")
	peer2.send(":1\r\n")
	l.expect(2, lateWrite)
	l.write(c, 5)
	peer2.send(":9\r\n")
	l.expect(5, ":9\r\n.")
	if len(l.server.pendingKills) != 0 {
		t.Errorf("pending kills left: %v", l.server.pendingKills)
	}
}

func TestNoKillIsSentToRestartedServer(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	peer.close()
	peer2 := l.acceptDial()
	peer2.received = ""
	peer2.replyHandshake(7, "r2")
	if peer2.received != "" {
		t.Errorf("sent %q", peer2.received)
	}
}

func TestIdleConnectionLeavesNoPendingKill(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	peer.send(":1\r\n")
	peer.close()
	peer2 := l.acceptDial()
	peer2.received = ""
	peer2.replyHandshake(8, "r1")
	if peer2.received != "" {
		t.Errorf("sent %q", peer2.received)
	}
}

func TestOtherConnectionsSendKillBeforeLaterRequests(t *testing.T) {
	l := newTestLoop(t)
	c2, c3 := l.server.Conn(2, 0), l.server.Conn(3, 0)
	peer2 := l.ready(7, "r1")
	peer3 := l.acceptDial()
	peer3.send("%0\r\n")
	peer3.replyHandshake(8, "r1")
	peer3.received = ""
	l.write(c2, 1)
	peer2.close()
	l.write(c3, 2)
	want := "*4\r\n$6\r\nCLIENT\r\n$4\r\nKILL\r\n$2\r\nID\r\n$1\r\n7\r\n" + incr
	if peer3.received != want {
		t.Errorf("sent %q, want %q", peer3.received, want)
	}
	peer3.send(":1\r\n:5\r\n")
	l.expect(2, ":5\r\n.")
	if len(l.server.pendingKills) != 0 {
		t.Errorf("pending kills left: %v", l.server.pendingKills)
	}
}

func TestSlowCommandsHaveLongDeadline(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	c.Send(l, 1, []byte(get), false, true)
	l.read(c, 2)
	l.advance(29 * time.Second)
	l.expect(1, "")
	l.expect(2, lateRead)
	if peer.aborted {
		t.Error("the connection is closed while a slow command may run")
	}
	l.advance(time.Second)
	peer.deliverAbort()
	l.expect(1, `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" did not answer within 30s`)
	if !peer.aborted {
		t.Error("the connection is still open after the long deadline")
	}
}

func TestHandshakeTimesOut(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.write(c, 1)
	peer := l.acceptDial()
	l.advance(500 * time.Millisecond)
	peer.deliverAbort()
	l.expect(1, unreachable)
	if !peer.aborted {
		t.Error("the connection is still open")
	}
}

func TestInvalidReplyOnlyClosesConnection(t *testing.T) {
	for _, bytes := range []string{"hello\r\n", "$abc\r\n", ":1\r\n:2\r\n"} {
		l := newTestLoop(t)
		c := l.server.Conn(2, 0)
		peer := l.ready(7, "r1")
		l.write(c, 1)
		peer.send(bytes)
		if !peer.aborted {
			t.Errorf("%q: the connection is still open", bytes)
		}
		l.ready(8, "r2")
	}
}

func TestIdleConnectionSendsPing(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.advance(idlePing)
	if peer.received != string(ping) {
		t.Fatalf("sent %q", peer.received)
	}
	peer.send("+PONG\r\n")
	l.advance(idlePing)
	if peer.received != string(ping)+string(ping) {
		t.Fatalf("sent %q", peer.received)
	}
	l.advance(time.Second)
	peer.deliverAbort()
	if !peer.aborted {
		t.Error("a silent connection is still open")
	}
}

func TestFullQueueAdmitsNothingUntilDrained(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	if !l.server.Admits(64 << 20) {
		t.Error("an empty queue refuses a large request")
	}
	c.Send(discard{}, 1, make([]byte, 1<<20), true, false)
	peer.buffered = 1 << 20
	if l.server.Admits(1) {
		t.Error("a full queue admits more")
	}
	told := 0
	l.server.Wait(waiterFunc(func() { told++ }))
	peer.buffered = 0
	peer.h.Drained()
	peer.h.Drained()
	if told != 1 {
		t.Errorf("called %d times", told)
	}
	if !l.server.Admits(1) {
		t.Error("a queue that has become empty admits nothing")
	}
}

type waiterFunc func()

func (f waiterFunc) Writable() { f() }

func TestBackoffDoublesUpToMaximum(t *testing.T) {
	want := []time.Duration{0, 50, 100, 200, 400, 800, 1000, 1000}
	for failures, ms := range want {
		if got := (&Options{}).backoff().pauseAfter(failures, func() float64 { return 0 }); got != ms*time.Millisecond {
			t.Errorf("after %d failures %v, want %v", failures, got, ms*time.Millisecond)
		}
		if got := (&Options{}).backoff().pauseAfter(failures, func() float64 { return 1 }); got != ms*time.Millisecond/2 {
			t.Errorf("after %d failures at least %v, want %v", failures, got, ms*time.Millisecond/2)
		}
	}
}

func TestServerThatClosesConnectionsIsDialledWithPauses(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	for range 20 {
		l.ready(7, "r1").close()
		if len(l.dials) > 0 {
			t.Fatal("dialled again at once")
		}
	}
	l.write(c, 1)
	l.expect(1, unreachable)
}

func TestCloseFailsRequestsAndStopsDialling(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	l.server.Close()
	peer.deliverAbort()
	l.write(c, 2)
	l.advance(time.Minute)
	if got := l.outcome(1); !strings.HasPrefix(got, "!UNCERTAIN") {
		t.Errorf("in flight: %q", got)
	}
	if got := l.outcome(2); !strings.HasPrefix(got, "!CLUSTERDOWN") {
		t.Errorf("afterwards: %q", got)
	}
	if len(l.dials) > 0 {
		t.Error("dialled again")
	}
}

func TestForbiddenHandshakeCommandsAreTolerated(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.read(c, 1)
	peer := l.acceptDial()
	peer.received = ""
	peer.send("-NOPERM no\r\n-NOPERM no\r\n-NOPERM no\r\n")
	if peer.received != get {
		t.Fatalf("sent %q", peer.received)
	}
	peer.send("-NOPERM k\r\n")
	l.expect(1, "-NOPERM k\r\n.")
}

func TestHandshakeFailsIfServerNeedsLogin(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.read(c, 1)
	peer := l.acceptDial()
	peer.send("-NOAUTH Authentication required.\r\n")
	if got := l.outcome(1); !strings.Contains(got, "NOAUTH") {
		t.Errorf("got %q", got)
	}
}

// The replies on the RESP3 connection arrive slowly, so one of its requests is late, but the connection stays open. When
// the RESP2 connection is closed, the slow connection must send CLIENT KILL for it, too.
func TestLateConnectionSendsKillToo(t *testing.T) {
	l := newTestLoop(t)
	c2, c3 := l.server.Conn(2, 0), l.server.Conn(3, 0)
	peer2 := l.ready(7, "r1")
	peer3 := l.acceptDial()
	peer3.send("%0\r\n")
	peer3.replyHandshake(8, "r1")
	l.read(c3, 1)
	l.advance(900 * time.Millisecond)
	peer3.send("$5\r\n") // so that the connection stays open
	l.read(c3, 2)
	l.write(c2, 3)
	l.advance(600 * time.Millisecond)
	peer3.send("ab")
	l.advance(400 * time.Millisecond) // request 2 is late now
	l.expect(2, lateRead)
	peer3.received = ""
	peer2.deliverAbort()
	if !strings.Contains(peer3.received, "KILL") {
		t.Errorf("sent %q", peer3.received)
	}
}

func TestTemporaryErrorsEndTheHandshake(t *testing.T) {
	for _, test := range []struct {
		replies string
		ready   bool
	}{
		{"+OK\r\n:7\r\n$9\r\nrun_id:r1\r\n", true},
		{"-NOPERM no\r\n-ERR unknown command 'CLIENT'\r\n-ERR unknown subcommand 'x'\r\n", true},
		{"-BUSY Redis is busy running a script\r\n", false},
		{"+OK\r\n-BUSY Redis is busy running a script\r\n", false},
		{"+OK\r\n+OK\r\n", false},
		{"+OK\r\n:7\r\n+PONG\r\n", false},
		{"+OK\r\n:7\r\n$2\r\nno\r\n", true},                           // INFO without a run_id
		{"*3\r\n$6\r\nCLIENT\r\n$7\r\nSETNAME\r\n$1\r\nx\r\n", false}, // the peer sends back what it has received
	} {
		l := newTestLoop(t)
		c := l.server.Conn(2, 0)
		peer := l.acceptDial()
		peer.send(test.replies)
		if ready := c.state == ready; ready != test.ready || peer.aborted == test.ready {
			t.Errorf("%q: ready %v, aborted %v", test.replies, ready, peer.aborted)
		}
	}
}

func TestFailedKillEndsTheHandshake(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	peer.close()
	peer2 := l.acceptDial()
	peer2.replyHandshake(8, "r1")
	peer2.send("-BUSY later\r\n")
	if !peer2.aborted || len(l.server.pendingKills) != 1 {
		t.Errorf("aborted %v, pending kills %v", peer2.aborted, l.server.pendingKills)
	}
	peer3 := l.acceptDial()
	peer3.replyHandshake(9, "r1")
	peer3.send("-NOPERM no\r\n")
	if c.state != ready || len(l.server.pendingKills) != 0 {
		t.Errorf("state %v, pending kills %v", c.state, l.server.pendingKills)
	}
}

func TestHandshakeStartsAnewAfterLoss(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(3, 0)
	peer := l.acceptDial()
	peer.send("%7\r\n$6\r\nserver") // the reply to HELLO is incomplete
	peer.close()
	peer2 := l.acceptDial()
	peer2.send("-NOPROTO no\r\n")
	if c.state == ready || !peer2.aborted {
		t.Errorf("state %v, aborted %v", c.state, peer2.aborted)
	}
}

func TestReconnectingLeaksNoTimers(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(2, 0)
	for range 50 {
		l.ready(7, "r1").close()
	}
	l.ready(7, "r1")
	live := 0
	for _, timer := range l.timers {
		if !timer.stopped {
			live++
		}
	}
	if live > 1 {
		t.Errorf("%d timers are pending, want one", live)
	}
}

func TestRequestsWithoutConnectionTimeOut(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.Connect = time.Minute
	c := l.server.Conn(2, 0)
	l.write(c, 1)
	l.advance(time.Second)
	l.expect(1, silent)
	l.write(c, 2)
	l.expect(2, silent) // at once, because there is still no connection
	peer := l.acceptDial()
	peer.received = ""
	peer.replyHandshake(7, "r1")
	if peer.received != "" {
		t.Errorf("a failed request was sent: %q", peer.received)
	}
	l.write(c, 3)
	peer.send(":1\r\n")
	l.expect(3, ":1\r\n.")
}

func TestConnectionOpenedAfterCloseIsAborted(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(2, 0)
	l.server.Close()
	peer := l.acceptDial()
	peer.deliverAbort()
	if !peer.aborted {
		t.Error("the connection is still open")
	}
}

func TestRequestIsAdmittedIfNoConnectionWouldBeDrained(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(2, 0)
	l.server.Conn(3, 0)
	peer2 := l.ready(7, "r1")
	peer3 := l.acceptDial()
	peer3.send("%0\r\n")
	peer3.replyHandshake(8, "r1")
	peer2.buffered, peer3.buffered = 60<<10, 60<<10 // both are too low for Drained to be called
	if !l.server.Admits(1 << 20) {
		t.Error("a request waits, but nothing would wake it")
	}
}

func TestOtherLoopsSendKillToo(t *testing.T) {
	loop1, loop2 := newTestLoop(t), newTestLoop(t)
	loop2.server.opt = loop1.server.opt
	loop1.server.opt.Fence.join(loop2.server)
	c1, c2 := loop1.server.Conn(2, 0), loop2.server.Conn(2, 0)
	peer1, peer2 := loop1.ready(7, "r1"), loop2.ready(8, "r1")
	loop1.write(c1, 1)
	peer1.close()
	loop2.write(c2, 2)
	if want := string(killRequest(pendingKill{id: 7})) + incr; peer2.received != want {
		t.Errorf("sent %q, want %q", peer2.received, want)
	}
}

// Large replies over a slow link are not late as long as bytes arrive.
func TestDeadlinesStandStillWhileRepliesArrive(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	const size = 1 << 20
	head, body := "$1048576\r\n", strings.Repeat("x", size)+"\r\n"
	for seq := range uint64(50) {
		l.read(c, seq)
	}
	for seq := range uint64(50) { // 5 s at 10 MiB/s
		l.advance(50 * time.Millisecond)
		peer.send(head + body[:size/2])
		l.advance(50 * time.Millisecond)
		peer.send(body[size/2:])
		l.expect(seq, head+body+".")
	}
	// The clock runs again when nothing arrives, and almost at full speed when little does.
	l.write(c, 100)
	l.read(c, 101)
	l.advance(500 * time.Millisecond)
	peer.send(":")
	l.advance(499 * time.Millisecond)
	l.expect(101, "")
	l.advance(2 * time.Millisecond)
	l.expect(101, lateRead)
	peer.send("1\r\n")
	l.expect(100, ":1\r\n.")
}

func TestDeadlinesStayInOrderWhileRepliesArrive(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	seq, last := uint64(0), time.Duration(0)
	l.read(c, seq)
	peer.send("$1073741824\r\n")
	for n := range 300 {
		seq++
		l.read(c, seq)
		if e := c.queue.at(c.queue.tail - 1); e.deadline < last {
			t.Fatalf("after %d requests a deadline comes before the one before", n)
		} else {
			last = e.deadline
		}
		l.advance(time.Duration(n%7) * time.Millisecond)
		peer.send(strings.Repeat("x", n*100))
	}
}
