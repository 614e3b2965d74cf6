package simtest

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/proxy"
	"ringmain/proxy/scripts"
	"ringmain/router"
)

// reads reports whether want is the next data that a client gets.
func (s *script) reads(p *sim.Peer, want string) bool {
	b := make([]byte, 1<<16)
	for len(want) > 0 {
		n, err := p.Read(b[:min(len(b), len(want))])
		if err != nil || string(b[:n]) != want[:n] {
			return false
		}
		want = want[n:]
	}
	return true
}

func TestKeyKnownForHugeRepliesIsReadOnAnotherConnection(t *testing.T) {
	for seed := range uint64(5) {
		s := newScriptWith(t, seed, options{servers: 1, loops: 1, dedicated: 4, clientOutput: 16 << 20})
		a, b := s.connect("2"), s.connect("2")
		for range 3 {
			s.do(a, "APPEND", "big", strings.Repeat("x", 500_000))
		}
		over := map[string]int64{} // the connection on which the server last got a GET of a key
		s.observe = func(_ *server, client int64, args [][]byte) {
			if string(args[0]) == "GET" {
				over[string(args[1])] = client
			}
		}
		s.do(a, "GET", "big")
		s.do(b, "GET", "small")
		if over["big"] != over["small"] {
			t.Fatal("the first GET of a key is not on the shared connection")
		}
		// The proxy now expects a huge reply to GET big, and uses another connection for it.
		sendTo(t, a, "INCR", "n")
		sendTo(t, a, "GET", "big")
		sendTo(t, a, "INCR", "n")
		sendTo(t, a, "GET", "big")
		sendTo(t, a, "INCR", "n")
		s.do(b, "GET", "small")
		value := "$1500000\r\n" + strings.Repeat("x", 1_500_000) + "\r\n"
		if want := ":1\r\n" + value + ":2\r\n" + value + ":3\r\n"; !s.reads(a, want) {
			t.Fatal("the replies are wrong or out of order")
		}
		if over["big"] == over["small"] {
			t.Error("other clients wait behind a huge reply that was expected")
		}
		s.run(2 * time.Minute)
		s.do(a, "GET", "big")
		s.do(b, "GET", "small")
		if over["big"] != over["small"] {
			t.Error("a huge reply is still expected after two minutes without one")
		}
	}
}

// A server that refuses a large request also closes the connection.
func TestLargeRequestsUseNoSharedConnection(t *testing.T) {
	const script = "return redis.call('set', KEYS[1], ARGV[1])"
	digest := scripts.DigestOf([]byte(script))
	big := strings.Repeat("v", 2<<20)
	for name, c := range map[string]struct {
		calls   [][]string
		replies string
	}{
		"SET":     {[][]string{{"SET", "k", big}}, "+OK\r\n"},
		"EVAL":    {[][]string{{"EVAL", script, "1", "k", big}}, "+OK\r\n"},
		"EVALSHA": {[][]string{{"EVAL", script, "1", "k", "v"}, {"EVALSHA", string(digest[:]), "1", "k", big}}, "+OK\r\n+OK\r\n"},
		"EXEC":    {[][]string{{"MULTI"}, {"SET", "k", big}, {"EXEC"}}, "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n"},
	} {
		s := newScriptWith(t, 1, options{servers: 1, loops: 1, dedicated: 4, clientOutput: 16 << 20, configure: func(_ *scene, cfg *proxy.Config, pool router.Pool) {
			cfg.Snapshot = snapshotOf(pool)
			cfg.Limits.Request.Request, cfg.Limits.Request.Bulk = 8<<20, 8<<20
		}})
		a, b := s.connect("2"), s.connect("2")
		over := map[string]int64{} // the connection on which the server last got a command
		s.observe = func(_ *server, client int64, args [][]byte) { over[string(args[0])] = client }
		sendTo(t, a, "APPEND", "k", "v")
		for _, call := range c.calls {
			sendTo(t, a, call...)
		}
		sendTo(t, a, "STRLEN", "k")
		s.do(b, "GET", "x")
		if !s.reads(a, ":1\r\n"+c.replies+":2097152\r\n") {
			t.Errorf("%s: the replies are wrong or out of order", name)
		}
		if over[name] == 0 || over[name] == over["GET"] {
			t.Errorf("%s: the request used the shared connection (connections: %v)", name, over)
		}
		if used, _ := s.cores[0].Servers.Server(0).DedicatedCount(); used != 0 {
			t.Errorf("%s: %d dedicated connections are still in use", name, used)
		}
	}
}
