//go:build linux

package epoll

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop/looptest"
)

func TestInheritingListenerGetsTheConnectionsInTheQueue(t *testing.T) {
	t.Run("tcp", func(t *testing.T) {
		old := mustListen(t, "127.0.0.1:0")
		handOverClient(t, old, inherit(t, old, "127.0.0.1:0"), "tcp", old.Addr())
	})
	t.Run("unix", func(t *testing.T) {
		path := looptest.SocketPath(t)
		old := mustListen(t, "unix:"+path)
		next := inherit(t, old, "unix:"+path)
		handOverClient(t, old, next, "unix", path)
		if !exists(path) {
			t.Error("the old listener removed the Unix socket")
		}
		if err := next.Close(); err != nil || exists(path) {
			t.Errorf("the Unix socket is left behind, %v", err)
		}
	})
}

// inherit returns a listener on the socket of another one. Both listen until the end of the test.
func inherit(t *testing.T, old *Listener, address string) *Listener {
	t.Helper()
	file, err := old.Duplicate()
	if err != nil {
		t.Fatal(err)
	}
	next, err := Inherit(address, file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := next.Close(); err != nil {
			t.Error(err)
		}
	})
	return next
}

// handOverClient connects a client while both listeners have the socket, and checks that only the next one accepts it.
func handOverClient(t *testing.T, old, next *Listener, network, address string) {
	t.Helper()
	if next.Addr() != old.Addr() {
		t.Errorf("the address is %s, want %s", next.Addr(), old.Addr())
	}
	client, err := net.DialTimeout(network, address, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()

	if err := old.HandOver(); err != nil {
		t.Fatal(err)
	}
	if err := old.Serve(func(*Accepted) { t.Error("the old listener accepts a client") }, func(error) {}); err != nil {
		t.Error(err)
	}
	if err := old.Close(); err != nil {
		t.Error(err)
	}

	next.OwnFile()
	accepted := 0
	err = next.Serve(func(a *Accepted) {
		accepted++
		_ = unix.Close(a.fd)
		_ = next.Stop()
	}, func(error) {})
	if err != nil || accepted != 1 {
		t.Errorf("Serve passed on %d clients, %v", accepted, err)
	}
}

func TestFileOfAnInheritedSocketStaysUntilItIsOwned(t *testing.T) {
	path := looptest.SocketPath(t)
	old := mustListen(t, "unix:"+path)
	next := inherit(t, old, "unix:"+path)
	if err := next.Close(); err != nil || !exists(path) {
		t.Errorf("the socket is gone, %v", err)
	}
}
