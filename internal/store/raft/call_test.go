package raftstore

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/store/delay"
)

// slowMember returns a wire with one connection, to a member that needs some time for each answer. It must be called with a simulated clock.
func slowMember(t *testing.T, slowness time.Duration) *wire {
	var member sync.WaitGroup
	w := newWire(&Settings{}, &atomic.Uint64{}, nil)
	near, far := net.Pipe()
	w.keep(testAddress, near)
	member.Go(func() {
		for header := make([]byte, requestHeader); ; {
			if _, err := io.ReadFull(far, header); err != nil {
				return
			}
			_, _ = readBody(far, header[9:], maxFrame) // errors show on the sender's side
			time.Sleep(slowness)
			_ = writeFrame(far, []byte{resultOK}, []byte("{}"))
		}
	})
	t.Cleanup(func() {
		w.close()
		member.Wait()
	})
	return w
}

func TestRequestThatIsGivenUpCostsNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := slowMember(t, time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), delay.Tick)
		defer cancel()
		if err := w.call(ctx, testAddress, askStatus, nil, &status{}); err == nil {
			t.Error("the caller has waited beyond its deadline")
		}
		time.Sleep(time.Second)
		w.mu.Lock()
		defer w.mu.Unlock()
		if n := len(w.idle[testAddress]); n != 1 {
			t.Errorf("%d connections are left", n)
		}
	})
}

func TestRequestIsAwaitedWhileItsMemberIsHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slowness = 3 * raftTimeout
		w := slowMember(t, slowness)
		var heartbeats sync.WaitGroup
		defer heartbeats.Wait()
		heartbeats.Go(func() {
			for range slowness / delay.Tick {
				w.peers.hear(testAddress, nil)
				time.Sleep(delay.Tick)
			}
		})
		succeed(t, w.call(t.Context(), testAddress, raftAppend, nil, &status{}))
	})
}
