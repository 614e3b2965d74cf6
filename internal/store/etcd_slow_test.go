package store

import (
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/store/delay"
)

// startMember imitates a member, which calls wait before each answer. It returns its address, and the number of its connections.
func startMember(t *testing.T, wait func()) (string, *atomic.Int32) {
	server := newHTTP2Server(t, func(w http.ResponseWriter, _ *http.Request) {
		wait()
		answer(w, succeeded)
	})
	var connections atomic.Int32
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	return server.Listener.Addr().String(), &connections
}

// openImpatient returns a register whose timeout is far below the time of a slow answer.
func openImpatient(t *testing.T, endpoints ...string) Register {
	s := OpenEtcd(EtcdSettings{Endpoints: endpoints, Timeout: 20 * time.Millisecond})
	t.Cleanup(func() { _ = s.Close() })
	return s.Register("x")
}

// swapsInTheEnd fails the test unless one of many Swaps succeeds.
func swapsInTheEnd(t *testing.T, r Register) {
	t.Helper()
	var err error
	for range 200 {
		if _, _, err = r.Swap(t.Context(), 0, "a"); err == nil {
			return
		}
	}
	t.Fatalf("no Swap succeeds: %v", err)
}

func TestSlowEtcdIsAwaited(t *testing.T) {
	address, _ := startMember(t, func() { time.Sleep(100 * time.Millisecond) })
	swapsInTheEnd(t, openImpatient(t, address))
}

func TestSilentMemberOfEtcdIsLeftAfterOneRequest(t *testing.T) {
	dead, _ := startMember(t, func() { <-t.Context().Done() })
	alive, connections := startMember(t, func() {})
	r := openImpatient(t, dead, alive)
	if _, _, err := r.Load(t.Context()); !errors.Is(err, delay.ErrLate) || connections.Load() != 0 {
		t.Fatalf("the first request: %v, with %d connections to the other member", err, connections.Load())
	}
	swapsInTheEnd(t, r)
}
