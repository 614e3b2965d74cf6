//go:build linux

package backend_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop/epoll"
	"ringmain/internal/testkit/redistest"
	"ringmain/resp"
)

// maxWait is far more time than anything here takes.
const maxWait = 30 * time.Second

// connector connects to a real server on a real loop.
type connector struct {
	t      *testing.T
	loop   *epoll.Loop
	server *backend.Server
}

func newConnector(t *testing.T, address string, options ...epoll.Option) *connector {
	t.Helper()
	loop, err := epoll.New(options...)
	if err != nil {
		t.Fatal(err)
	}
	r := &connector{t: t, loop: loop, server: backend.NewServer(loop, &backend.Options{
		Pool: "main", Name: "a", Address: address, ClientName: "ringmain-test",
		Connect: maxWait, Request: maxWait, Slow: maxWait, Queue: 1 << 20,
		Facts: &backend.Facts{}, Fence: &backend.Fence{}, Rand: rand.Float64,
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- loop.Run(ctx) }()
	t.Cleanup(func() {
		loop.Post(r.server.Close)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return r
}

// outcome receives one reply.
type outcome struct {
	reply []byte
	whole chan string
}

func (o *outcome) Reply(_ uint64, b []byte, last bool) {
	if o.reply = append(o.reply, b...); last {
		o.whole <- string(o.reply)
	}
}
func (o *outcome) Failed(_ uint64, f *backend.Failure) { o.whole <- f.Text }

// do sends a command and returns its reply.
func (r *connector) do(protocol, database int, args ...string) string {
	r.t.Helper()
	o := &outcome{whole: make(chan string, 1)}
	r.loop.Post(func() {
		r.server.Conn(protocol, database).Send(o, 1, resp.AppendCommand(nil, args...), false, false)
	})
	select {
	case got := <-o.whole:
		return got
	case <-time.After(maxWait):
		r.t.Fatalf("%v: no outcome", args)
		return ""
	}
}

func TestEveryKindOfAddressReachesRealServer(t *testing.T) {
	s := redistest.Start(t, "unixsocket", redistest.SocketName, "bind", "127.0.0.1 ::1")
	loopback := epoll.WithResolver(func(_ context.Context, host string) ([]netip.Addr, error) {
		if host != "redis-a" {
			return nil, fmt.Errorf("%q is looked up", host)
		}
		return []netip.Addr{netip.IPv6Loopback(), netip.MustParseAddr("127.0.0.1")}, nil
	})
	for _, address := range []string{s.Addr(), s.Addr6(), s.UnixAddr(), fmt.Sprintf("redis-a:%d", s.Port())} {
		r := newConnector(t, address, loopback)
		if got := r.do(2, 0, "ECHO", "hi"); got != "$2\r\nhi\r\n" {
			t.Errorf("%s: %q", address, got)
		}
	}
	r := newConnector(t, fmt.Sprintf("localhost:%d", s.Port())) // resolved by the hosts file
	if got := r.do(2, 0, "ECHO", "hi"); got != "$2\r\nhi\r\n" {
		t.Errorf("localhost: %q", got)
	}
}

// clientInfo returns the reply to CLIENT INFO. It repeats the command if it fails because the connection was lost.
func (r *connector) clientInfo(protocol, database int) string {
	r.t.Helper()
	for end := time.Now().Add(maxWait); ; {
		info := r.do(protocol, database, "CLIENT", "INFO")
		if info[0] == '$' || info[0] == '=' {
			return info
		}
		if time.Now().After(end) {
			r.t.Fatalf("CLIENT INFO fails: %q", info)
		}
	}
}

func TestConnectionsKeepDatabaseAndProtocolAfterLoss(t *testing.T) {
	s := redistest.Start(t, "unixsocket", redistest.SocketName)
	for _, address := range []string{s.Addr(), s.UnixAddr()} {
		r := newConnector(t, address)
		for range 2 {
			for _, protocol := range []int{2, 3} {
				for _, database := range []int{0, 5, 15} {
					info := r.clientInfo(protocol, database)
					for _, want := range []string{"name=ringmain-test ", fmt.Sprintf(" db=%d ", database), fmt.Sprintf(" resp=%d", protocol)} {
						if !strings.Contains(info, want) {
							t.Errorf("%s, protocol %d, database %d: no %q in %q", address, protocol, database, want, info)
						}
					}
				}
			}
			if _, err := s.Do("CLIENT", "KILL", "TYPE", "normal"); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestRealServerRefusesUnknownDatabase(t *testing.T) {
	s := redistest.Start(t, "databases", "4")
	r := newConnector(t, s.Addr())
	for _, protocol := range []int{2, 3} {
		want := fmt.Sprintf(`CLUSTERDOWN node "a" (%s) of pool "main" refused the handshake (SELECT 9: ERR DB index is out of range)`, s.Addr())
		if got := r.do(protocol, 9, "PING"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := r.do(protocol, 3, "PING"); got != "+PONG\r\n" {
			t.Errorf("got %q", got)
		}
	}
}
