package integration

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// largeValues has, by key, a script that stores more than a dozen pieces.
var largeValues = map[string]string{
	"string": `for i = 1, 2000 do redis.call('APPEND', KEYS[1], i .. string.rep('x', 1000)) end`,
	"list":   `for i = 1, 20000 do redis.call('RPUSH', KEYS[1], i .. string.rep('\r\n', i > 9000 and i < 9020 and 100000 or 5)) end`,
	"set":    `for i = 1, 20000 do redis.call('SADD', KEYS[1], 'm' .. i) end`,
	"hash":   `for i = 1, 20000 do redis.call('HSET', KEYS[1], i, -i) end`,
	"stream": `for i = 1, 15000 do redis.call('XADD', KEYS[1], i, 'field', i) end`,
	"zset": `for i = 1, 20000 do redis.call('ZADD', KEYS[1], i % 7000 / 3, i) end
		redis.call('ZADD', KEYS[1], 'inf', 'last', '-inf', '', '1e-300', 'tiny')`,
}

// valueDigest needs a server with enable-debug-command.
func valueDigest(t *testing.T, s *redistest.Server, key string) string {
	t.Helper()
	return fmt.Sprint(execute(t, s, "DEBUG", "DIGEST-VALUE", key))
}

func TestLargeKeysLeaveADistantServerWithSeveralPiecesPerRoundTrip(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s := startRedis(t, 2, "enable-debug-command", "yes")
	execute(t, s[1], "CONFIG", "SET", "maxmemory", "1gb")
	overlaps := map[string]*atomic.Bool{"GETRANGE": {}, "LRANGE": {}, "ZRANGE": {}}
	relay := redistest.StartRelay(t, s[0].Addr())
	var unanswered sync.Map // the links with a read that no reply has followed
	relay.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			for command, seen := range overlaps {
				if !bytes.Contains(request, []byte(command)) {
					continue
				}
				if _, is := unanswered.Swap(l, true); is {
					seen.Store(true)
				}
			}
			return request
		}
	})
	relay.Filter(redistest.ToClient, func(l *redistest.Link) redistest.Filter {
		return func(reply []byte) []byte {
			time.Sleep(4 * time.Millisecond)
			unanswered.Delete(l)
			return reply
		}
	})
	p := startSole(t, durablePool, []string{nodeAt("a", relay, 1)})
	want := map[string]string{}
	for key, script := range largeValues {
		execute(t, s[0], "EVAL", script, 1, key)
		want[key] = valueDigest(t, s[0], key)
	}
	p.change(nodesAt(s[1]), "moves: {rate: 0, "+patientPause+"}")
	for key := range largeValues {
		expect(t, key, valueDigest(t, s[1], key), want[key])
	}
	for command, seen := range overlaps {
		if !seen.Load() {
			t.Errorf("each %s has waited for the previous one", command)
		}
	}
	for _, command := range []string{"sscan", "hscan", "xrange"} {
		if n := executionsOf(t, s[0], command); n < 2 || n > 10 {
			t.Errorf("%d calls of %s, want 2 to 10", n, command)
		}
	}
}

func TestLargeSortedSetMovesIfTheAccountLacksZRANGE(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2, "enable-debug-command", "yes")
	p := startSole(t, durablePool, nodesAt(s[0]))
	execute(t, s[0], "EVAL", largeValues["zset"], 1, "zset")
	execute(t, s[0], "ACL", "SETUSER", "default", "-zrange")
	want := valueDigest(t, s[0], "zset")
	p.change(nodesAt(s[1]))
	expect(t, "the sorted set", valueDigest(t, s[1], "zset"), want)
}

func TestChangedKeysAreCopiedWhileALargeKeyIsOnItsWay(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, changes := range map[string]bool{"quiet": false, "changed": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 2, "enable-debug-command", "yes")
			p := startSole(t, durablePool, nodesAt(s[0]))
			execute(t, s[0], "EVAL", largeValues["list"], 1, "list")
			p.write(nodesAt(s[1]), "moves: {rate: 20, "+patientPause+"}")
			p.hangUp()
			eventually(t, "the list is on its way", func() bool { return execute(t, s[1], "EXISTS", "list") == int64(1) })
			execute(t, s[0], "EVAL", largeValues["string"], 1, "second")
			if changes {
				execute(t, s[0], "LTRIM", "list", 5, 10) // now it is one of the small keys
			}
			// The names take 20 MiB, which is more than a move can remember. They are in another database than the list.
			const rounds, keys = 4, 160
			const write = `redis.call('SELECT', 1) for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. string.rep('k', 32768) .. i, i) end`
			taken := dial(t, s[1].Addr())
			taken.do("SELECT", "1")
			for round := 1; round <= rounds && (round == 1 || !changes); round++ {
				execute(t, s[0], "EVAL", write, 0, round, keys)
				eventually(t, "the other keys arrive", func() bool {
					return taken.do("EXISTS", fmt.Sprint(round, repeat(32768, "k"), 1)) == ":1\r\n"
				})
			}
			list, second := valueDigest(t, s[0], "list"), valueDigest(t, s[0], "second")
			p.finishMove()
			expect(t, "the list", valueDigest(t, s[1], "list"), list)
			expect(t, "the second large key", valueDigest(t, s[1], "second"), second)
			if !changes {
				expect(t, "the other keys", taken.do("DBSIZE"), fmt.Sprintf(":%d\r\n", rounds*keys))
			}
		})
	}
}

func TestUnexpectedlyLongPieceIsWrittenInParts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	// The first entries suggest pieces of a thousand. The second piece has 8 MB, and does not fit together with its buffers.
	const script = `for i = 1, 3000 do redis.call('XADD', KEYS[1], i, 'f', string.rep('x', i > 1200 and i <= 1400 and 40000 or 50)) end`
	p, s, staying := retireOntoLimited(t, durablePool, script, 10<<20)
	key := execute(t, s[0], "KEYS", "{*").([]any)[0]
	p.finishMove()
	expectNoEviction(t, s[1], staying)
	expectEqual(t, "the entries", execute(t, s[1], "XLEN", key).(int64), 3000)
}

func TestPiecesShrinkBeforeATakerCountsAsFull(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, s, staying := retireOntoLimited(t, durablePool, bulkyData["list"], 4<<20)
	execute(t, s[1], "CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 100_000)
	p.refuses("raise its maxmemory", "move", "main", "--rate", "0", "--wait")
	expectNoEviction(t, s[1], staying)
	for _, entry := range execute(t, s[1], "SLOWLOG", "GET", -1).([]any) {
		if command := entry.([]any)[3].([]any); command[0] == "RPUSH" && len(command) < 30 { // a whole piece has over a hundred
			return
		}
	}
	t.Error("the move has ended without a try with fewer elements")
}

func TestPieceIsSplitIfItsRoomShrinksJustBeforeTheWrite(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2, "enable-debug-command", "yes")
	p := startSole(t, durablePool, nodesAt(s[0]))
	execute(t, s[0], "EVAL", `for i = 1, 1000 do redis.call('RPUSH', KEYS[1], i .. string.rep('x', 1000)) end`, 1, "list")
	want := valueDigest(t, s[0], "list")

	// Once the copy has begun, the taker reports in turn room for a whole piece, and for a few elements.
	rooms := []int{900 << 10, 330 << 10}
	var copying atomic.Bool
	taker := redistest.StartRelay(t, s[1].Addr())
	taker.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if bytes.Contains(request, []byte("RPUSH\r\n$4\r\nlist\r\n")) {
				copying.Store(true)
			}
			return request
		}
	})
	taker.Filter(redistest.ToClient, func(*redistest.Link) redistest.Filter {
		looks := 0
		return func(reply []byte) []byte {
			if !bytes.Contains(reply, []byte("# Memory")) || bytes.Count(reply, []byte("# ")) > 1 {
				return reply
			}
			const used = 1 << 20
			room := 4 << 20
			if copying.Load() {
				room = rooms[looks%len(rooms)]
				looks++
			}
			info := fmt.Sprintf("# Memory\r\nused_memory:%d\r\nmaxmemory:%d\r\nmaxmemory_policy:noeviction\r\n", used, used+room)
			return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(info), info)
		}
	})
	p.change([]string{nodeAt("a", taker, 1)}, "moves: {rate: 0, "+patientPause+"}")
	expect(t, "the list", valueDigest(t, s[1], "list"), want)
	if n := executionsOf(t, s[1], "rpush"); n < 20 {
		t.Errorf("the list of 8 pieces has arrived in only %d parts", n)
	}
}

// advisedSetting matches the advice for a move that is too slow.
var advisedSetting = regexp.MustCompile(`raise moves\.(\w+) to (\w+)`)

func TestAdviceForALargeBusyKeyWorks(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Turn)
	t.Parallel()
	for name, c := range map[string]struct {
		start    func(*testing.T, string, []string, ...string) *managedPool
		maxPause string
	}{"sole proxy": {startSole, "1s"}, "fleet": {startManagedFleet, "75ms"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 2)
			p := c.start(t, durablePool, nodesAt(s[0]))
			execute(t, s[0], "SETRANGE", "busy", 5<<20+1, "x")
			taker := redistest.StartRelay(t, s[1].Addr())
			var isWhole atomic.Bool // only a complete copy is slow
			taker.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
				// The delay includes the copy's own time: on a busy machine, their sum would exceed the largest max_pause.
				const copyTime = 1400 * time.Millisecond
				var began time.Time
				return func(request []byte) []byte {
					if began.IsZero() || bytes.Contains(request, []byte("\r\nSET\r\n")) { // the first piece
						began = time.Now()
					}
					if bytes.Contains(request, []byte("\x00x")) {
						isWhole.Store(true)
					}
					if bytes.Contains(request, []byte("STRLEN")) && isWhole.Swap(false) {
						time.Sleep(copyTime - time.Since(began))
						began = time.Time{}
					}
					return request
				}
			})
			stop := keepSending(t, p.Addr(), "APPEND busy y")
			settings := map[string]string{"max_pause": c.maxPause, "max_busy_pause": "1s"}
			write := func() {
				p.write([]string{nodeAt("a", taker, 1)},
					fmt.Sprintf("moves: {rate: 0, max_pause: %s, max_busy_pause: %s}", settings["max_pause"], settings["max_busy_pause"]))
			}
			write()
			for _, d := range p.proxies[1:] {
				d.prints("reloaded", "reload")
			}
			out, err := p.runWithin(6*testTimeout, "reload")
			advice := advisedSetting.FindStringSubmatch(out)
			if err == nil || advice == nil || !strings.Contains(out, `the key "busy"`) {
				t.Fatalf("%v, want a failure with the key and a setting: %s", err, out)
			}
			settings[advice[1]] = advice[2]
			write()
			first := p.deployed
			for _, d := range p.proxies {
				if view := d.http.poolState(t).View; view != nil && view.Decides && strings.Contains(out, "reload the coordinator first") {
					first = d
				}
			}
			first.prints("done, copied", "reload")
			written := stop()
			expectEqual(t, "the length", execute(t, s[1], "STRLEN", "busy").(int64), int64(5<<20+2+written))
		})
	}
}

func TestPlanWarnsOfALargeKeyThatIsTooBusyToMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for setting, start := range map[string]func(*testing.T, string, []string, ...string) *managedPool{
		"max_busy_pause": startSole, "max_pause": startManagedFleet,
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 2)
			p := start(t, durablePool, nodesAt(s[0]))
			for range 50 { // five million elements, in steps that do not make the server look down
				execute(t, s[0], "EVAL", "local t = {} for i = 1, 1000 do t[i] = 'x' end for i = 1, 100 do redis.call('RPUSH', KEYS[1], unpack(t)) end", 1, "queue")
			}
			p.write(nodesAt(s[1]), "moves: {max_busy_pause: 1s}")
			plan := func() string { return strings.Join(strings.Fields(p.prints("would be copied", "plan")), " ") }
			if out := plan(); strings.Contains(out, "given up") {
				t.Errorf("a warning for a quiet key: %s", out)
			}
			defer keepSending(t, p.Addr(), "RPUSH queue x")()
			if out := plan(); !strings.Contains(out, "will probably be given up") || !strings.Contains(out, "more than moves."+setting) {
				t.Errorf("no warning that names %s: %s", setting, out)
			}
		})
	}
}
