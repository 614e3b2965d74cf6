//go:build linux

package epoll

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/looptest"
)

// recorder is a handler that records the result of a dial.
type recorder struct {
	openErr       error
	conn          ioloop.Conn
	remote, local string
	ended         chan struct{} // closed by Opened
}

func newRecorder() *recorder { return &recorder{ended: make(chan struct{})} }

func (r *recorder) Opened(c ioloop.Conn, err error) {
	r.conn, r.openErr = c, err
	if err == nil {
		r.remote, r.local = c.RemoteAddr(), c.LocalAddr()
	}
	close(r.ended)
}
func (r *recorder) Data(b []byte) int { return len(b) }
func (r *recorder) Drained()          {}
func (r *recorder) HalfClosed()       {}
func (r *recorder) Closed(error)      {}

// done reports whether the dial has ended.
func (r *recorder) done() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// wait waits until the dial has ended.
func (r *recorder) wait(t *testing.T) {
	t.Helper()
	select {
	case <-r.ended:
	case <-time.After(looptest.Patience):
		t.Fatal("the dial has no result")
	}
}

// dialOnce dials on a new loop with the given options.
func dialOnce(t *testing.T, address string, options ...Option) *recorder {
	t.Helper()
	h := newHarness()
	loop := h.newLoop(t, options...)
	r := newRecorder()
	loop.Post(func() { loop.Dial(address, looptest.Patience, r) })
	r.wait(t)
	return r
}

// names makes every name resolve to the given addresses.
func names(addresses ...string) Option {
	return WithResolver(func(context.Context, string) ([]netip.Addr, error) {
		var out []netip.Addr
		for _, a := range addresses {
			out = append(out, netip.MustParseAddr(a))
		}
		return out, nil
	})
}

// listenTCPAt listens on an address until the end of the test, and returns the port.
func listenTCPAt(t *testing.T, address string) (port string) {
	t.Helper()
	ln, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	_, port, _ = net.SplitHostPort(ln.Addr().String())
	return port
}

func TestDialConnectsToNameWithOneAddress(t *testing.T) {
	for listen, answers := range map[string][][]string{
		"127.0.0.1": {{"127.0.0.1"}, {"::ffff:127.0.0.1", "127.0.0.1"}, {"::1", "127.0.0.1"}, {"127.0.0.1", "::1", "::1"}},
		"::1":       {{"::1"}, {"::1", "::1"}},
	} {
		port := listenTCPAt(t, net.JoinHostPort(listen, "0"))
		for _, answer := range answers {
			r := dialOnce(t, "redis-a:"+port, names(answer...))
			if r.openErr != nil || r.remote != net.JoinHostPort(listen, port) {
				t.Errorf("%v: connected to %q, %v", answer, r.remote, r.openErr)
			}
		}
	}
}

func TestDialUsesTheFirstAddressOfANameThatAcceptsConnections(t *testing.T) {
	if r := dialOnce(t, "redis-a:1", names()); !errors.Is(r.openErr, ioloop.ErrNoAddress) || !strings.Contains(r.openErr.Error(), `"redis-a" has no address`) {
		t.Errorf("without an address: %v", r.openErr)
	}
	port := listenTCPAt(t, "127.0.0.3:0")
	listenTCPAt(t, "127.0.0.4:"+port)
	if r := dialOnce(t, "redis-a:"+port, names("127.0.0.4", "127.0.0.2", "127.0.0.3")); r.openErr != nil || r.remote != "127.0.0.3:"+port {
		t.Errorf("connected to %q: %v", r.remote, r.openErr)
	}
	if r := dialOnce(t, "redis-a:"+port, names("127.0.0.5", "127.0.0.2")); !errors.Is(r.openErr, unix.ECONNREFUSED) {
		t.Errorf("if all refuse: %v", r.openErr)
	}
}

func TestEachDialResolvesNameAgain(t *testing.T) {
	port := listenTCPAt(t, "127.0.0.1:0")
	var calls atomic.Int32
	h := newHarness()
	loop := h.newLoop(t, WithResolver(func(_ context.Context, host string) ([]netip.Addr, error) {
		if calls.Add(1) == 1 {
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
	}))
	first, second := newRecorder(), newRecorder()
	loop.Post(func() { loop.Dial("redis-a:"+port, looptest.Patience, first) })
	first.wait(t)
	if !errors.Is(first.openErr, ioloop.ErrNoAddress) || !strings.Contains(first.openErr.Error(), "lookup redis-a: no such host") {
		t.Errorf("the first dial: %v", first.openErr)
	}
	loop.Post(func() { loop.Dial("redis-a:"+port, looptest.Patience, second) })
	second.wait(t)
	if second.openErr != nil {
		t.Errorf("the second dial: %v", second.openErr)
	}
}

// hang is a Resolver that only returns when its context ends.
func hang(ctx context.Context, _ string) ([]netip.Addr, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestDialTimeoutIncludesNameResolution(t *testing.T) {
	h := newHarness()
	loop := h.newLoop(t, WithResolver(hang))
	slow, endless, fast := newRecorder(), newRecorder(), newRecorder()
	address := "127.0.0.1:" + listenTCPAt(t, "127.0.0.1:0")
	h.Do(loop, func() {
		loop.Dial("redis-a:1", 50*time.Millisecond, slow)
		loop.Dial("redis-b:1", time.Hour, endless)
		loop.Dial(address, looptest.Patience, fast)
	})
	fast.wait(t)
	if fast.openErr != nil || endless.done() {
		t.Errorf("another dial: %v; the one that hangs ended before it: %v", fast.openErr, endless.done())
	}
	slow.wait(t)
	if !errors.Is(slow.openErr, ioloop.ErrNoAddress) || !errors.Is(slow.openErr, context.DeadlineExceeded) {
		t.Errorf("Opened(nil, %v)", slow.openErr)
	}
}

// stopAfter runs a loop for one iteration, and calls f at its end.
func stopAfter(t *testing.T, f func(*Loop)) {
	t.Helper()
	l, err := New(WithResolver(hang))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	l.Post(func() { l.AtEnd(func() { f(l); cancel() }) })
	if err := l.Run(ctx); err != nil {
		t.Error(err)
	}
}

func TestStoppingLoopEndsPendingDials(t *testing.T) {
	silent := "unix:" + looptest.SilentUnix(t)
	for _, address := range []string{"redis-a:1", silent} { // neither the lookup of the name nor the connection ends
		r := newRecorder()
		stopAfter(t, func(l *Loop) { l.Dial(address, looptest.Patience, r) })
		if !r.done() || !errors.Is(r.openErr, ioloop.ErrAborted) {
			t.Errorf("the dial to %s ended: %v, with %v", address, r.done(), r.openErr)
		}
	}
	r := newRecorder()
	stopAfter(t, func(l *Loop) { l.Dial("malformed", looptest.Patience, r) })
	if !r.done() || r.openErr == nil {
		t.Errorf("the dial to a malformed address ended: %v, with %v", r.done(), r.openErr)
	}
}

func TestDialErrorNamesUnknownZone(t *testing.T) {
	r := dialOnce(t, "[fe80::1%nowhere0]:6379")
	if r.openErr == nil || !strings.Contains(r.openErr.Error(), `zone "nowhere0" of fe80::1%nowhere0`) {
		t.Errorf("Opened(nil, %v)", r.openErr)
	}
}

func TestListenAndDialSupportIPv6(t *testing.T) {
	l := mustListen(t, "[::1]:0")
	if !strings.HasPrefix(l.Addr(), "[::1]:") {
		t.Errorf("the address is %q", l.Addr())
	}
	r := dialOnce(t, l.Addr())
	if r.openErr != nil || r.remote != l.Addr() {
		t.Errorf("connected to %q, %v", r.remote, r.openErr)
	}
}

func TestIPv6WildcardIncludesIPv4(t *testing.T) {
	_, port, _ := net.SplitHostPort(mustListen(t, "[::]:0").Addr())
	for _, host := range []string{"127.0.0.1", "::1"} {
		if r := dialOnce(t, net.JoinHostPort(host, port)); r.openErr != nil {
			t.Errorf("%s: %v", host, r.openErr)
		}
	}
}

func TestTCPOptionsOfConnections(t *testing.T) {
	h := newHarness()
	loop := h.newLoop(t)
	client, server := newRecorder(), newRecorder()
	address := h.Listen(t, loop, func() ioloop.Handler { return server })
	h.Do(loop, func() { loop.SetClientKeepAlive(300 * time.Second) })
	loop.Post(func() { loop.Dial(address, looptest.Patience, client) })
	client.wait(t)
	server.wait(t)
	h.Do(loop, func() {
		for _, test := range []struct {
			what      string
			fd        int
			keepAlive int // seconds
			userMs    int // milliseconds
		}{
			{"to a server", client.conn.(*conn).fd, 30, 30000},
			{"of a client", server.conn.(*conn).fd, 300, 0},
		} {
			for _, option := range []struct {
				name                string
				level, option, want int
			}{
				{"TCP_NODELAY", unix.IPPROTO_TCP, unix.TCP_NODELAY, 1},
				{"SO_KEEPALIVE", unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
				{"TCP_KEEPIDLE", unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, test.keepAlive},
				{"TCP_KEEPINTVL", unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, test.keepAlive / 3},
				{"TCP_USER_TIMEOUT", unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, test.userMs},
			} {
				got, err := unix.GetsockoptInt(test.fd, option.level, option.option)
				if err != nil || got != option.want {
					t.Errorf("connection %s: %s is %d, %v; want %d", test.what, option.name, got, err, option.want)
				}
			}
		}
	})
}
