package app

import (
	"bufio"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/config"
)

// keepAliveOf returns the seconds after which this process probes a client of its own, or 0 if it never does.
func keepAliveOf(t *testing.T, client net.Conn) int {
	t.Helper()
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	hasPort := func(address unix.Sockaddr, of net.Addr) bool {
		ip, ok := address.(*unix.SockaddrInet4)
		return ok && ip.Port == of.(*net.TCPAddr).Port
	}
	for _, file := range files {
		fd, _ := strconv.Atoi(file.Name())
		local, _ := unix.Getsockname(fd)
		peer, _ := unix.Getpeername(fd)
		if hasPort(local, client.RemoteAddr()) && hasPort(peer, client.LocalAddr()) {
			on, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE)
			idle, _ := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)
			return on * idle
		}
	}
	t.Fatal("the client is not connected")
	return 0
}

func TestKeepAliveOfPresentAndNewClientsFollowsAReload(t *testing.T) {
	_, nodes := startServers(t, 1)
	text := "pools: {main: {nodes: " + nodes + "}}\n"
	r := runApp(t, text)
	var clients []net.Conn
	expect := func(seconds int) {
		t.Helper()
		c, err := net.Dial("tcp", r.Addresses()[0])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		_ = c.SetDeadline(time.Now().Add(runningTimeout))
		_, _ = c.Write([]byte("PING\r\n"))
		if _, err := bufio.NewReader(c).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		clients = append(clients, c)
		for i, c := range clients {
			if got := keepAliveOf(t, c); got != seconds {
				t.Errorf("client %d is probed after %d s, want %d", i, got, seconds)
			}
		}
	}
	expect(30)
	for _, seconds := range []int{7, 0, 300} {
		r.next = configWith(t, text)
		r.next.Timeouts.ClientKeepalive = config.Duration(seconds) * config.Second
		if _, err := r.reload(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		expect(seconds)
	}
}
