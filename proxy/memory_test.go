package proxy

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/proxy/session"
)

func TestReadingPausesAtHalfOfClientOutput(t *testing.T) {
	sc := newScene(t)
	sc.core.Limits.ClientOutput = 1 << 20
	echo := "ECHO " + strings.Repeat("x", 40<<10) + "\r\n"
	executed := 0
	for sc.sends(echo) == "" {
		if executed++; executed > 100 {
			t.Fatal("reading never pauses")
		}
	}
	if half := sc.core.Limits.ClientOutput / 2; sc.client.buffered < half || sc.client.buffered > half+len(echo) {
		t.Errorf("paused at %d bytes", sc.client.buffered)
	}
	sc.client.takeOutput()
	if sc.s.Drained(); !sc.client.resumed {
		t.Error("the session did not continue to read")
	}
}

// sendsUntilPaused sends GETs until the session stops reading, and returns how many replies are pending.
func (sc *scene) sendsUntilPaused() (pending int) {
	sc.Helper()
	for sc.sends("GET a\r\n") == "" {
		if pending++; pending > 2*session.MaxPendingReplies {
			sc.Fatal("the number of pending replies is not limited")
		}
	}
	return pending
}

// getsValue lets the server reply to a GET with a value of size bytes, and the client read it.
func (sc *scene) getsValue(size int) {
	sc.server(fmt.Sprintf("$%d\r\n%s\r\n", size, bytes.Repeat([]byte("x"), size)))
	sc.client.takeOutput()
}

func TestPendingRepliesOfNewClientAreLimited(t *testing.T) {
	sc := newScene(t)
	sc.core.Limits.ClientOutput = 4 << 20
	if n := sc.sendsUntilPaused(); n != 8 {
		t.Errorf("%d replies can be pending, want 8: half of client_output, at 256 KiB for each reply", n)
	}
}

func TestPendingRepliesAreLimitedByRecentReplySizes(t *testing.T) {
	sc := newScene(t)
	sc.core.Limits.ClientOutput = 4 << 20
	for range 4096 { // enough small replies to reduce the estimate for a new client
		sc.sends("GET a\r\n")
		sc.getsValue(1)
	}
	small := sc.sendsUntilPaused()
	if small != session.MaxPendingReplies {
		t.Errorf("%d small replies can be pending, want %d", small, session.MaxPendingReplies)
	}
	for range small {
		sc.getsValue(1)
	}

	sc.sends("GET b\r\n")
	sc.getsValue(1 << 20)
	for range 100 { // not enough to forget the large reply
		sc.sends("PING\r\n")
		sc.sends("GET a\r\n")
		sc.getsValue(1)
	}
	if n := sc.sendsUntilPaused(); n < 2 || n > 3 {
		t.Errorf("after a reply of 1 MiB, %d replies can be pending, want 2 or 3", n)
	}
}

func TestPendingRequestsAreLimitedInBytes(t *testing.T) {
	sc := newScene(t)
	*private[int](sc.s, "replyEstimate") = 5
	set := "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000\r\n" + strings.Repeat("x", 100_000) + "\r\n"
	n := 0
	for ; sc.sends(set) == ""; n++ {
	}
	if n != 3 { // the third reaches maxPendingRequests
		t.Errorf("%d requests of 100 kB are pending, want 3", n)
	}
	sc.server("+OK\r\n")
	if !sc.client.resumed {
		t.Error("the session did not continue to read")
	}
}

func TestClientThatReadsNothingIsDisconnected(t *testing.T) {
	for _, test := range []struct {
		name   string
		output int
		after  time.Duration
		cut    bool
	}{
		{"below the limit, not for long", 1 << 20, 29 * time.Second, false},
		{"below the limit, for too long", 1 << 20, 30 * time.Second, true},
		{"above the limit, for a moment", 100, 900 * time.Millisecond, false},
		{"above the limit, for a second", 100, time.Second, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			sc := newScene(t)
			sc.core.Limits.ClientOutput = test.output
			sc.sends("ECHO " + strings.Repeat("x", 200) + "\r\n")
			sc.loop.lastTimer()
			sc.loop.now = sc.loop.now.Add(test.after)
			sc.loop.lastTimer()
			if sc.client.aborted != test.cut {
				t.Errorf("disconnected: %v", sc.client.aborted)
			}
		})
	}
}

func TestClientThatReadsSlowlyStaysConnected(t *testing.T) {
	sc := newScene(t)
	sc.core.Limits.ClientOutput = 100
	sc.sends("ECHO " + strings.Repeat("x", 1000) + "\r\n")
	for range 100 {
		sc.client.buffered--
		sc.loop.now = sc.loop.now.Add(time.Second)
		sc.loop.lastTimer()
	}
	if sc.client.aborted {
		t.Error("the client was disconnected")
	}
}

func TestShortMemoryDisconnectsLargestClientFirst(t *testing.T) {
	sc := newScene(t)
	big, tiny := sc.newClient(2), sc.newClient(3)
	sc.sends("ECHO " + strings.Repeat("x", 10_000) + "\r\n")
	big.sends("ECHO " + strings.Repeat("x", 20_000) + "\r\n")
	tiny.sends("ECHO " + strings.Repeat("x", 1000) + "\r\n")
	sc.core.Memory.SetLimit(1000)
	sc.loop.memory = 1001
	sc.core.ClientMemory.Publish()
	sc.core.ClientMemory.Publish() // before the buffers of the big client are free
	if sc.client.aborted || !big.client.aborted {
		t.Errorf("disconnected: the small client %v, the big one %v", sc.client.aborted, big.client.aborted)
	}
	big.s.Closed(io.EOF)
	if !sc.client.aborted {
		t.Error("the small client is still connected, although memory is still short")
	}
	if sc.s.Closed(io.EOF); tiny.client.aborted {
		t.Error("a client that holds next to nothing is disconnected")
	}
}

// fillsMemory lets new clients send input for a server that hangs, until the loop reads little.
func (f *leavingScene) fillsMemory(input string) (clients []*scene) {
	f.Helper()
	f.core.Memory.SetLimit(16 << 20)
	for !f.s.ReadsLittle() {
		c := f.newClient(int64(10 + len(clients)))
		if c.sends(input); len(clients) > 1000 {
			f.Fatalf("the loop reads on, and counts %d bytes", f.core.Memory.Held())
		}
		clients = append(clients, c)
	}
	return clients
}

func TestWaitingCommandsStopReadingBeforeAnybodyIsDisconnected(t *testing.T) {
	for _, waiting := range []string{strings.Repeat("GET @a\r\n", 32), "SET @a " + strings.Repeat("x", 50_000) + "\r\n"} {
		f := newLeavingScene(t)
		clients := f.fillsMemory(f.fill(waiting))
		if held := f.core.Memory.Held(); held > 7<<20 {
			t.Errorf("the loop has read until it counts %d bytes", held)
		}
		f.settle()
		f.takeRequests()
		f.pipelines("GET @up", "GET @up")
		f.serversGet("GET @up")
		f.server(1).replies("$-1\r\n")
		f.runs(time.Millisecond)
		f.serversGet("GET @up")
		for _, c := range append(clients, f.scene) {
			c.expectsClosed(false)
		}
	}
}

func TestPipelinesStopBeforeTheirExpectedRepliesFillTheMemory(t *testing.T) {
	const clients, depth, room = 100, 16, 16 << 20
	for _, c := range []struct{ values, size, misses, least, most int }{
		{0, 0, 0, clients, clients + room/(64<<10)},
		{300, 100_000, 0, clients, clients + room/95_000},
		{300, 100_000, 5000, clients, clients + room/80_000},
		{500, 100, 0, clients * depth, clients * depth},
	} {
		sc := newScene(t)
		sc.core.Memory.SetLimit(3 * room)
		sc.core.ClientMemory.Publish()
		for range c.values {
			sc.sends("GET a\r\n")
			sc.getsValue(c.size)
		}
		for range c.misses {
			sc.sends("GET a\r\n")
			sc.server("$-1\r\n")
		}
		pending := 0
		for id := range int64(clients) {
			client := sc.newClient(2 + id)
			client.sends(strings.Repeat("GET a\r\n", depth))
			if pending += client.s.Pending(); client.s.Pending() == 0 {
				t.Fatal("a client's first command waits")
			}
		}
		if pending < c.least || pending > c.most {
			t.Errorf("%d replies are pending for %+v", pending, c)
		}
	}
}

func TestLongRequestStaysUnreadUntilWaitingCommandsHaveLeft(t *testing.T) {
	f := newLeavingScene(t)
	write := request("SET", f.a, strings.Repeat("x", 50_000))
	clients := f.fillsMemory(write)
	exception, starved := f.newClient(2), f.newClient(3)
	exception.sends(write[:2000])
	if starved.sends(write[:2000]); exception.s.ReadsLittle() || exception.client.paused || !starved.client.paused {
		t.Fatalf("reading is paused for the first long request: %v, and for the second: %v", exception.client.paused, starved.client.paused)
	}
	f.settle()
	f.server(0).replies(strings.Repeat("+OK\r\n", len(clients)))
	if f.runs(20 * time.Millisecond); starved.client.paused || f.s.ReadsLittle() {
		t.Errorf("the loop does not read on, and counts %d bytes", f.core.Memory.Held())
	}
}

func TestAnnouncedRequestsThatNeverArriveOnlyDelayOthers(t *testing.T) {
	f := newLeavingScene(t)
	f.core.Memory.SetLimit(16 << 20)
	beginning := request("SET", f.a, strings.Repeat("x", 1<<20))[:100]
	var last *scene
	for id := int64(2); last == nil || !last.client.paused; id++ {
		if last = f.newClient(id); id > 20 {
			t.Fatal("the promises exceed the limit")
		}
		last.sends(beginning)
	}
	if f.runs(1100 * time.Millisecond); last.client.paused {
		t.Error("the request still waits")
	}
}

func TestPromisesGrowWithWhatHasArrived(t *testing.T) {
	f := newLeavingScene(t)
	f.core.Memory.SetLimit(128 << 20)
	upload := request("SET", f.a, strings.Repeat("x", 20<<20))
	for _, step := range []struct {
		arrived, clients int
		pauses           bool
	}{{3000, 60, false}, {1 << 20, 4, true}} {
		paused := false
		for id := range step.clients {
			c := f.newClient(int64(step.arrived + id))
			c.sends(upload[:3000])
			c.sends(upload[:step.arrived])
			paused = paused || c.client.paused
		}
		if paused != step.pauses {
			t.Errorf("after %d bytes of %d uploads, one is paused: %v", step.arrived, step.clients, paused)
		}
	}
}

func TestMemoryOfWaitingCommandsIsGivenBack(t *testing.T) {
	f := newLeavingScene(t)
	f.pipelines("GET @a", "SET @a 1", "GET @up", "MULTI", "INCR @a", "EXEC", "SET @a BIG", "SET @b 1")
	f.server(1).replies("$-1\r\n")
	f.announces()
	f.givesUp()
	f.s.Closed(io.EOF)
	for _, counter := range []string{"copiedBytes", "heldBytes", "parkedBytes", "rings.lent", "openSlots"} {
		if n := count(f.core, counter); n != 0 {
			t.Errorf("%s is %d", counter, n)
		}
	}
}
