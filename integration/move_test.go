package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// changeEverything makes every kind of change, under load. The pool begins with the first three of seven servers.
func changeEverything(t *testing.T, p *managedPool, s []*redistest.Server, load *mirroredLoad) {
	t.Helper()
	a, b, c, d := nodeAt("a", s[0], 1), nodeAt("b", s[1], 1), nodeAt("c", s[2], 1), nodeAt("d", s[3], 1)
	heavy, moved := nodeAt("b", s[1], 3), nodeAt("a", s[4], 1)
	edit := func(what string, nodes []string, settings ...string) {
		t.Helper()
		load.during(what, s, func() {
			if out := p.change(nodes, settings...); !strings.Contains(out, "done, copied") || strings.Contains(out, "forgot") {
				t.Errorf("the reload prints:\n%s", out)
			}
		})
		p.lists(nodes)
	}
	edit("add", []string{a, b, c, d})
	edit("weight", []string{a, heavy, c, d})
	load.during("drain", s, func() { p.prints("is drained", "drain", "b") })
	expectNoKeys(t, s[1])
	load.during("undrain", s, func() { p.prints("is back in use", "undrain", "b") })
	edit("another address", []string{moved, heavy, c, d})
	expectNoKeys(t, s[0])
	edit("remove", []string{moved, c, d})
	edit("distribution", []string{moved, c, d}, "distribution: ketama")
	edit("hash", []string{moved, c, d}, "distribution: ketama", "hash: crc32a")
	edit("all new servers", []string{nodeAt("x", s[0], 1), nodeAt("y", s[5], 1), nodeAt("z", s[6], 1)}, "distribution: ketama", "hash: crc32a")
	expectNoKeys(t, s[1:5]...)
}

func TestEveryChangeKeepsAllKeysOfASoleProxy(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer, tier.Shipped)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 7)
		load := newMirroredLoad(t, []string{s[0].Addr()}, 0, 3)                                      // the one Redis that the team has
		withBoth := func(c *config.Config) { c.Topology.SoleProxy, c.Databases = true, []int{0, 3} } // or a cache would wait for adopt
		p := startManaged(t, mode, []option{withBoth}, nodesAt(s[0]), nil)
		load.proxies = p.addresses()
		load.during("from one server to three", s, func() { p.change(nodesAt(s[:3]...)) })
		changeEverything(t, p, s, load)
	})
}

func TestEveryChangeKeepsAllKeysOfAFleet(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	tier.Needs(t, tier.Turn)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 7)
		p := startManagedFleet(t, mode, nodesAt(s[:3]...))
		load := newMirroredLoad(t, p.addresses(), 0, 3)
		changeEverything(t, p, s, load)
		before := time.Now()
		load.during("ringmain servers", s, func() { p.proxies[1].prints("done, copied", "servers", "main", "add", "w", s[1].Addr(), "--yes") })
		if since := p.proxies[1].http.poolState(t).Move.Since; since.Before(before) {
			t.Errorf("the move is said to have begun at %v", since)
		}
	})
}

func TestEveryChangeKeepsAllKeysOfAFleetThatBeginsWithOneServer(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Turn, tier.Starved)
	t.Parallel()
	s := startRedis(t, 3)
	load := newMirroredLoad(t, []string{s[0].Addr()}, 0)
	p := startManagedFleet(t, durablePool, nodesAt(s[0]))
	load.proxies = p.addresses()
	load.during("from one server to three", s, func() { p.change(nodesAt(s...)) })
}

const readingLibrary = "#!lua name=lib\nredis.register_function('read', function(keys) return redis.call('GET', keys[1]) end)"

func TestKeysMoveToARedisCluster(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s, cluster := startRedis(t, 2), startNodes(t, 3, 0)
	p := startSole(t, durablePool, nodesAt(s...))
	load := newMirroredLoad(t, p.addresses(), 0)
	execute(t, p.Server, "FUNCTION", "LOAD", readingLibrary)
	load.during("discovery: cluster", append(s, cluster.nodes...), func() {
		p.write(nil, "discovery: cluster", "nodes: ['"+cluster.nodes[0].Addr()+"']")
		p.prints("would be copied", "plan")
		p.prints("done, copied", "reload")
	})
	expectNoKeys(t, s...)
	expect(t, "a function", fmt.Sprint(execute(t, p.Server, "FCALL", "read", 1, "string:20")), fmt.Sprint(execute(t, load.reference, "GET", "string:20")))
}

func TestKeysMoveWhenTheNumberOfEmbeddedServersChanges(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	d := deployWith(t, currentProgram(t), soleProxy, nil, "embedded: 3")
	storePlain(t, d.Addr())
	for _, n := range []int{5, 1, 2} {
		d.settings = []string{fmt.Sprint("embedded: ", n)}
		d.edit(nil)
		d.prints(fmt.Sprintf("done, copied %d keys", plainKeys), "reload")
		if found, servers := countPlain(t, d.Addr()), len(d.http.poolState(t).Servers); found != plainKeys || servers != n {
			t.Fatalf("%d servers have %d keys, want %d and %d", servers, found, n, plainKeys)
		}
	}
}

func TestKeysMoveBetweenServersWithOneDatabase(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3, "databases", "1")
	p := startSole(t, durablePool, nodesAt(s[:2]...))
	load := newMirroredLoad(t, p.addresses(), 0)
	load.during("add", s, func() { p.change(nodesAt(s...)) })
	w := dial(t, p.Addr())
	expect(t, "FLUSHALL", w.do("FLUSHALL"), "+OK\r\n")
	for _, server := range s {
		eventually(t, "the server has its record again", func() bool { return execute(t, server, "DBSIZE") == int64(1) })
	}
	expect(t, "DBSIZE", w.do("DBSIZE"), ":0\r\n")
	expect(t, "RANDOMKEY", w.do("RANDOMKEY"), "$-1\r\n")
}

func TestClientsSeeNoCopiesDuringAMove(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s[:2]...))
	storePlain(t, p.Addr())
	p.beginMove([]string{nodeAt("a", s[0], 4), nodeAt("b", s[1], 1), nodeAt("c", s[2], 1)})
	eventually(t, "a server in use has copies", func() bool { return len(keysOnServers(t, s[:2], 0)) > plainKeys })
	c, err := p.Dial()
	succeed(t, err)
	defer c.Close()
	scanned, err := scanPages(c, func() {})
	if counted, listed := execute(t, p.Server, "DBSIZE"), len(listedKeys(t, c)); err != nil || counted != int64(plainKeys) || listed != plainKeys || len(scanned) != plainKeys {
		t.Errorf("DBSIZE has %d keys, KEYS %d, and SCAN %d (%v), want %d", counted, listed, len(scanned), err, plainKeys)
	}
	if _, err := c.Do("SWAPDB", 0, 1); err == nil {
		t.Error("SWAPDB is executed, although it changes keys without a report")
	}
	expect(t, "FLUSHALL", dial(t, p.Addr()).do("FLUSHALL"), "+OK\r\n")
	p.finishMove()
	expectNoKeys(t, s...)
}

func TestAScanMissesNoKeyThatMovesMeanwhile(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	c, err := redistest.Dial(p.Addr(), 0)
	succeed(t, err)
	defer c.Close()
	pages := 0
	keys, err := scanPages(c, func() {
		if pages++; pages == 15 {
			p.change(nodesAt(s[:2]...))
		}
	})
	if slices.Sort(keys); err != nil || pages < 15 || len(slices.Compact(keys)) != plainKeys {
		t.Errorf("%d pages lack keys: %v", pages, err)
	}
}

// scanPages returns the keys of a whole iteration. It calls afterPage between two pages.
func scanPages(c *redistest.Conn, afterPage func()) (keys []string, err error) {
	for cursor := "0"; ; {
		reply, err := c.Do("SCAN", cursor, "COUNT", 100)
		if err != nil {
			return keys, err
		}
		for _, key := range reply.([]any)[1].([]any) {
			keys = append(keys, key.(string))
		}
		if cursor = reply.([]any)[0].(string); cursor == "0" {
			return keys, nil
		}
		afterPage()
	}
}

func TestKeysMoveFromRedis7ToRedis8ToValkey9AndBack(t *testing.T) {
	tier.Variant(t, "further servers")
	t.Parallel()
	versions := map[string][]*redistest.Server{}
	var all []*redistest.Server
	for name, path := range map[string]string{"7": "redis-server", "8": redistest.Fetched("redis-8/server"), "9": redistest.Fetched("valkey-9/server")} {
		program, err := redistest.Redis()
		succeed(t, err)
		program.Path = path
		versions[name] = []*redistest.Server{redistest.StartProgram(t, program), redistest.StartProgram(t, program)}
		all = append(all, versions[name]...)
	}
	p := startSole(t, durablePool, nodesAt(versions["7"]...))
	load := newMirroredLoad(t, p.addresses(), 0, 3)
	storeOddKeys(t, p.Addr(), load.reference.Addr())
	execute(t, p.Server, "FUNCTION", "LOAD", readingLibrary)
	replace := func(version string) {
		t.Helper()
		load.during("to version "+version, all, func() { p.change(nodesAt(versions[version]...)) })
		expect(t, "a function", fmt.Sprint(execute(t, p.Server, "FCALL", "read", 1, "string:20")), fmt.Sprint(execute(t, load.reference, "GET", "string:20")))
	}
	replace("8")
	const later = 4_000_000_000_000
	field := execute(t, p.Server, "HKEYS", "hash:20").([]any)[0]
	execute(t, p.Server, "HPEXPIREAT", "hash:20", later, "FIELDS", 1, field)
	replace("9")
	if at := execute(t, p.Server, "HPEXPIRETIME", "hash:20", "FIELDS", 1, field).([]any)[0].(int64); at > later || at < later-testTimeout.Milliseconds() {
		t.Errorf("the field expires at %d, want %d", at, later)
	}
	p.write(nodesAt(versions["7"]...))
	p.refuses(`does not take the key "hash:20"`, "reload") // Redis 7.0 would keep the field for ever
	for _, path := range []string{"status", "pools", "topology", "config", "pools/main/servers"} {
		if _, body := p.http.get(t, "/api/"+path); strings.Contains(body, "hash:20") {
			t.Errorf("/api/%s names a key without the token: %s", path, body)
		}
	}
	load.check(all)
	execute(t, p.Server, "HPERSIST", "hash:20", "FIELDS", 1, field)
	load.during("back to version 7", all, func() { p.prints("done, copied", "reload") })
	expectNoKeys(t, append(versions["8"], versions["9"]...)...)
}

// storeOddKeys writes the fixtures of all encodings, and keys that go in pieces, to each address.
func storeOddKeys(t *testing.T, addresses ...string) {
	t.Helper()
	var requests [][]string
	for _, name := range fixtureNames {
		made, err := setup(name, naming{suffix: "\x00\r\n\xff"})
		succeed(t, err)
		requests = append(requests, made...)
	}
	const elements = 5000
	big := map[string][]string{"RPUSH": nil, "SADD": nil, "HSET": nil, "ZADD": nil}
	for i := range elements {
		text := fmt.Sprint(i, repeat(100, "x"))
		big["RPUSH"], big["SADD"] = append(big["RPUSH"], text), append(big["SADD"], text)
		big["HSET"], big["ZADD"] = append(big["HSET"], text, text), append(big["ZADD"], fmt.Sprint(float64(i)/7), text)
		requests = append(requests, []string{"XADD", "big:XADD", fmt.Sprint(i + 1), "field", text})
	}
	for command, args := range big {
		requests = append(requests, append([]string{command, "big:" + command}, args...), []string{"PEXPIREAT", "big:" + command, "4000000000000"})
	}
	for _, text := range []string{
		"SETRANGE big:SET 1000000 end", "XGROUP CREATE big:XADD group 0", "XREADGROUP GROUP group reader COUNT 2500 STREAMS big:XADD >", "XDEL big:XADD 4000",
		"XGROUP CREATE emptied group 0 MKSTREAM", "XADD emptied 5 a b", "XREADGROUP GROUP group reader STREAMS emptied >", "XACK emptied group 5",
		"XTRIM emptied MAXLEN 0", "XGROUP CREATE unused group 0 MKSTREAM",
	} {
		requests = append(requests, strings.Fields(text))
	}
	for _, addr := range addresses {
		w := dial(t, addr)
		for _, args := range requests {
			if args[0] == "SET" && len(args) == 5 { // with a relative TTL
				args = []string{"SET", args[1], args[2], "PXAT", "4000000000000"}
			}
			w.command(args...)
		}
		for i, reply := range w.replies(len(requests)) {
			if reply[0] == '-' {
				t.Fatalf("%.3q: %s", requests[i], reply)
			}
		}
		w.Close()
	}
}

func TestBigKeysMoveInPieces(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	load := newMirroredLoad(t, p.addresses(), 0)
	storeOddKeys(t, p.Addr(), load.reference.Addr())
	execute(t, s[0], "CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 1_000_000)
	load.during("replace", s, func() { p.change(nodesAt(s[1])) })
	if log := fmt.Sprint(execute(t, s[0], "SLOWLOG", "GET", -1)); strings.Contains(log, "[DUMP big:") || !strings.Contains(log, "[DUMP list:") {
		t.Error("a big key was read in one piece, or no small one was")
	}
}
