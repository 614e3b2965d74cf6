package integration

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// keyCount returns the number of keys with a prefix on all servers.
func keyCount(t *testing.T, list []*redistest.Server, prefix string) (n int) {
	t.Helper()
	for _, s := range list {
		keys, err := s.Client().Keys(t.Context(), prefix+"*").Result()
		succeed(t, err)
		n += len(keys)
	}
	return n
}

func TestPipelineOfAClientThatClosesIsExecutedAsOnRedis(t *testing.T) {
	const keys = 1000
	var sets, dels strings.Builder
	for i := range keys {
		sets.WriteString(array("SET", fmt.Sprint("entry:", i), "v"))
		dels.WriteString(array("DEL", fmt.Sprint("entry:", i)))
	}
	list := startRedis(t, 3)
	proxy := start(t, servers(list[:2]...), rerouting(soon))
	(&fleet{proxies: []*ringmain{proxy}}).serves(t, "all keys are served")
	for name, addr := range map[string]string{"Redis": list[2].Addr(), "Ringmain": proxy.Addr()} {
		writer := dial(t, addr)
		writer.send(sets.String())
		writer.replies(keys)
		if n := keyCount(t, list, "entry:"); n != keys {
			t.Fatalf("%s has stored %d keys, want %d", name, n, keys)
		}
		leaver := dial(t, addr)
		leaver.send(dels.String())
		succeed(t, leaver.Close())
		eventually(t, name+" has deleted every key", func() bool { return keyCount(t, list, "entry:") == 0 })
	}
}

// Ringmain suspends a client during these commands, and meanwhile reads up to the end of its input.
func TestPipelineIsExecutedBehindCommandsThatSuspendItsClient(t *testing.T) {
	const keys = 200
	list := startRedis(t, 2)
	proxy := start(t, servers(list...))
	writer := dial(t, proxy.Addr())
	var sets, dels strings.Builder
	for i := range keys {
		sets.WriteString(array("SET", fmt.Sprint("entry:", i), "v"))
		dels.WriteString(array("DEL", fmt.Sprint("entry:", i)))
	}
	ends := map[string]func(*wire) error{"close": (*wire).Close, "half-close": (*wire).CloseWrite}
	for _, first := range []string{"WATCH k\r\nUNWATCH", "HELLO 3\r\nCLIENT TRACKING ON", "SUBSCRIBE news\r\nUNSUBSCRIBE news"} {
		for name, end := range ends {
			writer.send(sets.String())
			writer.replies(keys)
			leaver := dial(t, proxy.Addr())
			leaver.send(repeat(3, first+"\r\n") + dels.String())
			succeed(t, end(leaver))
			eventually(t, fmt.Sprintf("all keys are deleted after %q and a %s", first, name), func() bool { return keyCount(t, list, "entry:") == 0 })
		}
	}
}

func TestWriteOfAClientThatGaveUpNeverFollowsItsNextOne(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 3)
	proxy := start(t, servers(list...), rerouting(soon), noticingHangs)
	(&fleet{proxies: []*ringmain{proxy}}).serves(t, "all keys are served")
	stalled, healthy := keyOn(t, proxy, list[0], "stalled"), keyOn(t, proxy, list[1], "healthy")
	succeed(t, list[0].Stop())

	first := dial(t, proxy.Addr())
	expect(t, "CLIENT SETNAME", first.do("CLIENT", "SETNAME", "impatient"), "+OK\r\n")
	first.send(repeat(500, array("GET", stalled)) + array("SET", healthy, "abandoned"))
	succeed(t, first.SetReadDeadline(time.Now().Add(500*time.Millisecond)))
	if n, err := first.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the client reads %d bytes and %v, want a timeout", n, err)
	}
	succeed(t, first.Close())
	second := dial(t, proxy.Addr())
	expect(t, "the next write", second.do("SET", healthy, "newer"), "+OK\r\n")

	eventually(t, "the server is rerouted", func() bool { return second.do("GET", stalled) == "$-1\r\n" })
	eventually(t, "the first client is gone", func() bool { return !strings.Contains(second.do("CLIENT", "LIST"), "name=impatient") })
	if got := second.do("GET", healthy); got != "$5\r\nnewer\r\n" && got != "$-1\r\n" { // the key of a dropped write is forgotten
		t.Errorf("the value is %q", got)
	}
}

func TestReadsSucceedWhoseRepliesOnlyTogetherExceedAServersOutputLimit(t *testing.T) {
	list := startRedis(t, 1)
	proxy := start(t, servers(list...), rerouting(soon), func(c *config.Config) { c.Loops = 1 })
	(&fleet{proxies: []*ringmain{proxy}}).serves(t, "all keys are served")
	value := repeat(300<<10, "v")
	expect(t, "SET", dial(t, proxy.Addr()).do("SET", "page", value), "+OK\r\n")
	_, err := list[0].Do("CONFIG", "SET", "client-output-buffer-limit", "normal 1mb 0 0")
	succeed(t, err)

	readers := make([]*wire, 20)
	for i := range readers {
		readers[i] = dial(t, proxy.Addr())
	}
	for range 5 {
		succeed(t, list[0].Stop()) // so that it gets all reads at once
		for _, w := range readers {
			w.command("GET", "page")
		}
		expect(t, "PING", dial(t, proxy.Addr()).do("PING"), "+PONG\r\n")
		succeed(t, list[0].Continue())
		for _, w := range readers {
			expect(t, "GET", w.next(), fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
		}
	}
	if stats := list[0].Client().Info(t.Context(), "stats").Val(); strings.Contains(stats, "client_output_buffer_limit_disconnections:0\r") {
		t.Error("the server has closed no connection")
	}
}

func TestNoValueSurvivesItsFailedDeletionHoweverManyFail(t *testing.T) {
	tier.Long(t)
	const keys, batch = 40_000, 1000 // twice as many as a loop remembers
	for topology, start := range map[string]starter{"sole": startSole, "fleet": startManagedFleet} {
		t.Run(topology, func(t *testing.T) {
			list := startRedis(t, 3)
			p := start(t, cachePool, nodesAt(list...), "timeouts: {reroute: 100ms}", "health: {timeout: 1s, max_down_percent: 34}")
			proxy := p.proxies[len(p.proxies)-1]
			w := dial(t, proxy.Addr())
			inBatches := func(name string, value ...string) (replies []string) {
				for first := 0; first < keys; first += batch {
					args := []string{name}
					for i := range batch {
						args = append(append(args, fmt.Sprintf("%01000d", first+i)), value...)
					}
					replies = append(replies, w.do(args...))
				}
				return replies
			}
			rewrite := func() {
				expectEqual(t, "the writes", strings.Join(inBatches("MSET", "old"), ""), repeat(keys/batch, "+OK\r\n"))
			}
			rewrite()
			succeed(t, list[0].Stop())
			proxy.awaitNode("a", "it is rerouted", func(s api.ServerState) bool { return s.State == "rerouted" })
			rewrite() // so the refuges have values, too
			succeed(t, list[1].Stop())
			eventually(t, "commands fail at once", func() bool {
				return strings.HasPrefix(w.do("DBSIZE"), "-CLUSTERDOWN")
			})
			for _, reply := range inBatches("DEL") {
				if !strings.HasPrefix(reply, "-") {
					t.Fatalf("DEL returns %q", reply)
				}
			}

			for i := range 2 {
				succeed(t, list[1-i].Continue())
				eventually(t, "all keys are served", func() bool {
					replies := inBatches("EXISTS")
					if slices.ContainsFunc(replies, func(reply string) bool { return reply[0] == ':' && reply != ":0\r\n" }) {
						t.Fatalf("old values are left: %.30q", replies)
					}
					return !strings.Contains(strings.Join(replies, ""), "-") && stateOf(proxy.Addr(), nodeName(1-i)) == "up"
				})
			}
			expectEqual(t, "the keys in the end", strings.Join(inBatches("EXISTS"), ""), repeat(keys/batch, ":0\r\n"))
		})
	}
}
