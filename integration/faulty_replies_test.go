package integration

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// readOwnKeys has four clients read keys of their own while f runs. They must get their values.
func readOwnKeys(t *testing.T, address string, f func()) {
	t.Helper()
	var readers sync.WaitGroup
	var stopped atomic.Bool
	defer readers.Wait()
	defer stopped.Store(true)
	for i := range 4 {
		c, key := dial(t, address), fmt.Sprint("own", i)
		expect(t, "SET", c.do("SET", key, key), "+OK\r\n")
		readers.Go(func() {
			for last := false; !last; {
				last = stopped.Load()
				err := c.write([]byte(repeat(10, array("GET", key))))
				for n := 0; n < 10 && err == nil; n++ {
					var reply string
					reply, err = c.receive()
					if err == nil && reply != "$4\r\n"+key+"\r\n" {
						err = fmt.Errorf("the reply is %q", clip(reply))
					}
				}
				if err != nil {
					t.Errorf("GET %s: %v", key, err)
					return
				}
			}
		})
	}
	f()
}

// garbleReplies returns a relay that passes the server's replies with the text "garble me" through change.
func garbleReplies(t *testing.T, server *redistest.Server, change redistest.Filter) *redistest.Relay {
	relay := redistest.StartRelay(t, server.Addr())
	relay.Filter(redistest.ToClient, func(*redistest.Link) redistest.Filter {
		return func(reply []byte) []byte {
			if bytes.Contains(reply, []byte("garble me")) {
				return change(reply)
			}
			return reply
		}
	})
	return relay
}

// startWithLogin starts Ringmain with one event loop and one server, on which it uses the account proxy.
func startWithLogin(t *testing.T, server addresser, password string) *ringmain {
	return startFrom(t, fmt.Sprintf(`listeners: [{address: '127.0.0.1:0'}]
loops: 1
pools: {main: {nodes: [{name: a, address: %q}], auth: {username: proxy, %s}}}
`, server.Addr(), password))
}

func TestAFaultyReplyHarmsOnlyItsSender(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]redistest.Filter{
		"doubled":   func(reply []byte) []byte { return slices.Concat(reply, reply) },
		"dropped":   func([]byte) []byte { return nil },
		"truncated": func(reply []byte) []byte { return reply[:len(reply)-5] },
	} {
		for _, forbidden := range []string{"-echo", "-ping"} {
			t.Run(name+forbidden, func(t *testing.T) {
				server := redistest.Start(t)
				execute(t, server, "RPUSH", "list", "garble me")
				execute(t, server, "ACL", "SETUSER", "proxy", "on", ">secret", "~*", "&*", "+@all", "-echo", forbidden)
				r := startWithLogin(t, garbleReplies(t, server, change), "password: secret")
				if forbidden == "-ping" {
					eventually(t, "Ringmain has tried PING", func() bool { return r.log.contains("server refuses PING") })
				}
				c := dial(t, r.addr)
				readOwnKeys(t, r.addr, func() {
					for range 20 {
						expectFaulty(t, c.do("LRANGE", "list", "0", "-1"), "-ERR ", "LRANGE")
						expectFaulty(t, c.do("LMOVE", "list", "list", "LEFT", "LEFT"), "-UNCERTAIN ", "LMOVE")
						c.send(array("MULTI") + array("LINDEX", "list", "0") + array("EXEC"))
						expectFaulty(t, c.replies(3)[2], "-ERR ", "MULTI LINDEX EXEC")
						expect(t, "LLEN", c.do("LLEN", "list"), ":1\r\n")
					}
				})
				if !r.log.contains("exactly one complete reply", "node=a", "version=", "command=LRANGE") {
					t.Error("the log does not name the server, its version and the command")
				}
			})
		}
	}
}

func expectFaulty(t *testing.T, reply, code, commands string) {
	t.Helper()
	if !strings.HasPrefix(reply, code) || !strings.Contains(reply, "did not answer "+commands+" with exactly one complete reply") {
		t.Fatalf("the reply to %s is %q", commands, clip(reply))
	}
}

func TestTheFaultsOfReleasedServersHarmOnlyTheirSender(t *testing.T) {
	tier.All(t, "needs newer servers")
	for _, test := range []struct{ server, version, command string }{
		{"redis-8.8", "redis 8.8.0", "SET doc v2 IFDEQ short GET"},
		{"valkey-9.0", "valkey 9.0.3", "HPERSIST doc FIELDS 2 a b"},
	} {
		t.Run(test.server, func(t *testing.T) {
			t.Setenv(redistest.Variable, test.server)
			r := start(t, servers(redistest.Start(t)))
			c, args := dial(t, r.addr), strings.Fields(test.command)
			c.do("SET", "doc", "v1")
			readOwnKeys(t, r.addr, func() {
				for range 50 {
					expectFaulty(t, c.do(args...), "-UNCERTAIN ", args[0])
				}
			})
			if !r.log.contains(test.version, "command="+args[0]) {
				t.Error("the log does not name the version and the command")
			}
		})
	}
}

// Since Redis 7.2, a failed AUTH gets no reply if it follows other commands. The relay does the same on any server.
func TestALoginWithoutAReplyShiftsNoReplies(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	execute(t, server, "ACL", "SETUSER", "proxy", "on", ">first", ">second", "~*", "&*", "+@all")
	relay := redistest.StartRelay(t, server.Addr())
	relay.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		carriesReads := false
		return func(request []byte) []byte {
			carriesReads = carriesReads || bytes.Contains(request, []byte("own"))
			if carriesReads && bytes.Contains(request, []byte("second")) {
				return nil
			}
			return request
		}
	})
	file, write := passwordFile(t)
	write("first")
	r := startWithLogin(t, relay, fmt.Sprintf("password_file: %q", file))
	readOwnKeys(t, r.addr, func() {
		succeed(t, os.WriteFile(file+".new", []byte("second"), 0o600))
		succeed(t, os.Rename(file+".new", file))
		eventually(t, "the log names the login", func() bool { return t.Failed() || r.log.contains("command=AUTH") })
	})
	if r.log.contains("second") {
		t.Error("the log has the password")
	}
}

func TestAMoveNeverUsesRepliesThatAreOutOfPlace(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	relay := redistest.StartRelay(t, s[0].Addr())
	var doubled atomic.Bool
	relay.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		var previous []byte
		return func(request []byte) []byte {
			// The reply to one PTTL and its DUMP arrives twice, so later replies have the right types but the wrong keys.
			pair := slices.Concat(previous, request)
			previous = bytes.Clone(request)
			if bytes.Contains(request, []byte("\nDUMP\r")) && bytes.Contains(pair, []byte("\nPTTL\r")) && doubled.CompareAndSwap(false, true) {
				return slices.Concat(request, pair)
			}
			return request
		}
	})
	p := startSole(t, durablePool, []string{nodeAt("a", relay, 1)})
	storePlain(t, p.Addr())
	p.write([]string{nodeAt("a", relay, 1), nodeAt("b", s[1], 1)})
	out, _ := p.runWithin(6*testTimeout, "reload")
	if want := "exactly one complete reply"; !strings.Contains(out+p.proxies[0].Log(), want) {
		t.Errorf("neither the output nor the log has %q:\n%s", want, out)
	}
	c := dial(t, p.Addr())
	for i := 0; i < plainKeys && !t.Failed(); i++ {
		key := fmt.Sprint("plain", i)
		expect(t, key, c.do("GET", key), fmt.Sprintf("$%d\r\n%s\r\n", len(key), key))
	}
}
