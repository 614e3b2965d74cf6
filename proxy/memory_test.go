package proxy

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/proxy/session"
	"ringmain/router"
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
	big := &fakeConn{keep: true}
	s2 := sc.core.NewSession(2, router.ByRoutes)
	s2.Opened(big, nil)
	sc.sends("ECHO small\r\n")
	s2.Data([]byte("ECHO " + strings.Repeat("x", 1000) + "\r\n"))
	sc.core.Memory.SetLimit(1000)
	sc.loop.memory = 1001
	sc.core.ClientMemory.Publish()
	sc.core.ClientMemory.Publish() // before the buffers of the big client are free
	if sc.client.aborted || !big.aborted {
		t.Errorf("disconnected: the small client %v, the big one %v", sc.client.aborted, big.aborted)
	}
	s2.Closed(io.EOF)
	if !sc.client.aborted {
		t.Error("the small client is still connected, although memory is still short")
	}
}
