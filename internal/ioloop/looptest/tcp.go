//go:build unix

package looptest

import (
	"net"
	"syscall"
	"testing"
	"time"
)

// tcpPeer is a Peer with a real TCP socket.
type tcpPeer struct{ *net.TCPConn }

// DialTCP implements Harness.DialPeer for TCP.
func DialTCP(t testing.TB, address string) Peer {
	t.Helper()
	c, err := net.DialTimeout("tcp", address, Patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(Patience)); err != nil {
		t.Fatal(err)
	}
	return tcpPeer{c.(*net.TCPConn)}
}

func (p tcpPeer) Reset() error {
	if err := p.SetLinger(0); err != nil {
		return err
	}
	return p.Close()
}

// RefusingTCP implements Harness.Refusing for TCP. The port is bound, so that no other program can
// listen on it.
func RefusingTCP(t testing.TB) string {
	t.Helper()
	fd, address := bound(t)
	t.Cleanup(func() { syscall.Close(fd) })
	return address
}

// SilentTCP implements Harness.Silent for TCP. The address has a listener with a full queue, so the
// kernel ignores further attempts to connect.
func SilentTCP(t testing.TB) string {
	t.Helper()
	fd, address := bound(t)
	t.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	for range 16 {
		c, err := net.DialTimeout("tcp", address, 200*time.Millisecond)
		if err != nil {
			return address
		}
		t.Cleanup(func() { c.Close() })
	}
	t.Fatal("the listener's queue does not become full")
	return ""
}

// bound returns a socket that is bound to a free port of the loopback address.
func bound(t testing.TB) (fd int, address string) {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	syscall.CloseOnExec(fd)
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	sa, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	port := sa.(*syscall.SockaddrInet4).Port
	return fd, (&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}).String()
}
