package integration

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// fillUntilRefused sends numbered commands in batches, until one gets OOM.
func fillUntilRefused(t *testing.T, addr string, batch int, command func(n string) []string) {
	t.Helper()
	w := dial(t, addr)
	defer w.Close()
	for first := 0; ; first += batch {
		for i := range batch {
			w.command(command(fmt.Sprint(first + i))...)
		}
		for _, reply := range w.replies(batch) {
			if strings.HasPrefix(reply, "-OOM") {
				return
			} else if reply[0] == '-' {
				t.Fatal(reply)
			}
		}
	}
}

// storeNewerTypes stores what only some servers have, and returns a function that describes it. DEBUG DIGEST leaves parts of it out.
func storeNewerTypes(t *testing.T, s *redistest.Server, least int) (describe func() string) {
	w := dial(t, s.Addr())
	defer w.Close()
	var questions []string
	for _, pair := range [][2]string{
		{"HSETEX short-fields PXAT 4000000000000 FIELDS 1 a b", "HPEXPIRETIME short-fields FIELDS 1 a"},
		{"HSETEX long-fields PXAT 4000000000000 FIELDS 1 a " + repeat(100, "x"), "HPEXPIRETIME long-fields FIELDS 1 a"},
		{"VADD vectors VALUES 2 1 3 a", "VEMB vectors a"},
		{"ARSET array 5000 text 12 1.5", "ARGETRANGE array 4999 5003"},
		{"XADD once IDMP producer first * a b", "XINFO STREAM once"},
	} {
		if w.do(strings.Fields(pair[0])...)[0] != '-' {
			questions = append(questions, pair[1])
		}
	}
	if len(questions) < least {
		t.Fatalf("the server only takes the keys for %q", questions)
	}
	return func() (answers string) {
		w := dial(t, s.Addr())
		defer w.Close()
		for _, question := range questions {
			answers += w.do(strings.Fields(question)...)
		}
		return answers
	}
}

// fullNode is a way to fill a node.
type fullNode struct {
	settings   []string
	hasReplica bool
	batch      int
	command    func(n string) []string
}

// expectItComesBack stores all types in a node, fills it, saves it, flushes it and restores it. server is a fetched one, or "".
func (c fullNode) expectItComesBack(t *testing.T, server string) {
	program, err := redistest.Redis(slices.Concat(noSyncDelay, c.settings, []string{"maxmemory", "20mb", "enable-debug-command", "yes"})...)
	succeed(t, err)
	if server != "" {
		program.Path = redistest.Fetched(server + "/server")
	}
	list := []*redistest.Server{redistest.StartProgram(t, program)}
	nodes := nodesAt(list...)
	if c.hasReplica {
		list = append(list, redistest.StartProgram(t, program))
		nodes[0] += " " + list[1].Addr()
	}
	p := startSole(t, durablePool, nodes)
	if c.hasReplica {
		p.awaitCopies(1)
	}
	storeAllTypes(t, p.Addr(), 3000)
	storeOddKeys(t, p.Addr())
	describe := storeNewerTypes(t, list[0], map[string]int{"redis-8.8": 5, "valkey-9": 2}[server])
	fillUntilRefused(t, p.Addr(), c.batch, c.command)
	restore := []string{"restore", p.backUp(), "--server", program.Path}
	saved, described := contentsOf(t, list[:1]), describe()

	p.begin(restore...).ends(0, "would fit the emptied pool")
	execute(t, p.Server, "FLUSHALL", "ASYNC")
	p.begin(append(restore, "--yes")...).ends(0, fmt.Sprintf("Restored %d keys", len(saved)))
	expect(t, "the newer types", describe(), described)
	execute(t, p.Server, "DEL", "big:ZADD") // as after an interruption
	p.begin(append(restore, "--yes")...).ends(0, "Restored 1 key ")
	p.Kill()
	for i, s := range list {
		expectContents(t, contentsOf(t, list[i:i+1]), saved, saved)
		expect(t, "maxmemory", fmt.Sprint(figureOf(t, s, "maxmemory")), fmt.Sprint(20<<20))
	}
}

var fullOfSessions = fullNode{batch: 50, command: func(n string) []string { return []string{"SET", "s:" + n, repeat(300, "x"), "EX", "9999"} }}

func TestFullNodeComesBackOnEachServer(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Parallel()
	for _, server := range []string{"", "redis-8.8", "valkey-9"} {
		t.Run(server, func(t *testing.T) { fullOfSessions.expectItComesBack(t, server) })
	}
}

// stringOf returns a fullNode.command for strings of one length.
func stringOf(bytes int) func(string) []string {
	return func(n string) []string { return []string{"SET", "s:" + n, repeat(bytes, "x")} }
}

func TestFullNodeComesBackWhateverFillsIt(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	queue := func(n string) []string { return []string{"RPUSH", "queue", n + repeat(2000, "j")} }
	for name, c := range map[string]fullNode{
		"a queue with a replica": {hasReplica: true, settings: []string{"appendonly", "yes"}, batch: 10, command: queue},
		"huge elements":          {batch: 1, command: func(n string) []string { return []string{"HSET", "huge", n, repeat(3<<20, "x")} }},
		"strings of 200 kB":      {batch: 1, command: stringOf(200_000)},
		"strings of 1.2 MB":      {batch: 1, command: stringOf(1_200_000)},
	} {
		t.Run(name, func(t *testing.T) { c.expectItComesBack(t, "") })
	}
}

func TestFullNodeComesBackHoweverItPacksItsKeys(t *testing.T) {
	tier.Variant(t, "further backups")
	t.Parallel()
	for name, c := range map[string]fullNode{
		"tiny keys": {batch: 100, command: stringOf(1)},
		"a compressed list": {settings: []string{"list-compress-depth", "1"}, batch: 20, command: func(n string) []string {
			return []string{"RPUSH", "queue", strings.Repeat(rand.Text(), 8)}
		}},
		"packed sorted sets": {settings: []string{"zset-max-listpack-entries", "1000"}, batch: 5, command: func(n string) []string {
			args := []string{"ZADD", "z:" + n}
			for i := range 150 {
				args = append(args, fmt.Sprint(-i), fmt.Sprint("a member of a board ", i))
			}
			return args
		}},
	} {
		t.Run(name, func(t *testing.T) { c.expectItComesBack(t, "") })
	}
}

func TestPreviewMeasuresWithTheEncodingsOfThePool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	packed := []string{"maxmemory", "10mb", "hash-max-listpack-entries", "1000"}
	from := redistest.Start(t, packed...)
	execute(t, from, "EVAL", "for i = 1, 600 do redis.call('HSET', 'h', i, i) end for i = 1, 700 do redis.call('COPY', 'h', i) end", 0)
	file, to := saveAs(t, "dump.rdb", dumpOf(t, from)), redistest.Start(t, "maxmemory", "10mb")
	p := startSole(t, durablePool, nodesAt(to))
	p.begin("restore", file, "--yes").ends(1, "would NOT fit the emptied pool", "The pool is unchanged")
	execute(t, to, "CONFIG", "SET", packed[2], packed[3])
	p.begin("restore", file, "--yes").ends(0, "Restored 701 keys")
}

func TestPreviewSaysWhetherTheFilesFitTheEmptiedPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := redistest.Start(t, slices.Concat(noSyncDelay, []string{"maxmemory", "14mb"})...)
	p := startSole(t, durablePool, nodesAt(s))
	const write = "for i = 1, 8000 do redis.call('SET', ARGV[1] .. i, string.rep('x', ARGV[2])) end"
	execute(t, s, "EVAL", write, 0, "saved:", 1000)
	dir := p.backUp()

	execute(t, p.Server, "FLUSHALL")
	execute(t, s, "EVAL", write, 0, "later:", 1000)
	p.begin("restore", dir).ends(1, `node "a" has room for`, "would fit the emptied pool")

	execute(t, p.Server, "FLUSHALL")
	execute(t, s, "EVAL", write, 0, "saved:", 1)
	execute(t, s, "CONFIG", "SET", "maxmemory", "7mb")
	p.begin("restore", dir).ends(0, "8000 conflicts", "would NOT fit the emptied pool")
}

func TestForcedRestoreStopsAtTheLimitAndEvictsNothing(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	from := redistest.Start(t)
	execute(t, from, "EVAL", "for i = 1, 12000 do redis.call('SET', 'saved:' .. i, string.rep('x', 1000), 'EX', 9999) end", 0)
	file := saveAs(t, "dump.rdb", dumpOf(t, from))
	for _, policy := range []string{"noeviction", "allkeys-lru", "volatile-ttl"} {
		s := redistest.Start(t, "maxmemory", "8mb", "maxmemory-policy", policy)
		p := startSole(t, durablePool, nodesAt(s))
		p.begin("restore", file, "--yes").ends(1, "add --force", "The pool is unchanged")
		p.begin("restore", file, "--yes", "--force").ends(1, "raise its maxmemory", "Run the command again")
		keys, evicted, used := execute(t, s, "DBSIZE").(int64), figureOf(t, s, "evicted_keys"), figureOf(t, s, "used_memory")
		if keys < 3000 || evicted > 0 || used > 8<<20 {
			t.Errorf("%s: %d keys take %d bytes, and %d were evicted", policy, keys, used, evicted)
		}
		execute(t, s, "CONFIG", "SET", "maxmemory", "20mb")
		p.begin("restore", file, "--yes").ends(0, "The restore is complete")
		expect(t, "the keys", fmt.Sprint(execute(t, p.Server, "DBSIZE")), "12000")
	}
}

func TestRestoreIntoAnEmptyPoolSendsOneCommandForEachKey(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer, tier.Race)
	t.Parallel()
	const keys = 9000
	options := slices.Concat(noSyncDelay, []string{"enable-debug-command", "yes"})
	old, list := startRedis(t, 3, options...), startRedis(t, 2, options...)
	from, p := startSole(t, durablePool, nodesAt(old...)), startSole(t, durablePool, nodesAt(list...))
	storeAllTypes(t, from.Addr(), keys)
	p.begin("restore", from.backUp(), "--yes", "--memory", "1GiB").ends(0)
	if sent := figureOf(t, list[0], "total_commands_processed") + figureOf(t, list[1], "total_commands_processed"); sent > keys*3/2 {
		t.Errorf("%d keys take %d commands", keys, sent)
	}
	saved := contentsOf(t, old)
	expectContents(t, contentsOf(t, list), saved, saved)
}

func TestPreviewEvictsNothingAndCountsTheLargestWrite(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := redistest.Start(t, "maxmemory-policy", "allkeys-lru")
	p := startSole(t, durablePool, nodesAt(s))
	execute(t, s, "EVAL", "for i = 1, 3 do redis.call('RPUSH', 'queue', string.rep('x', 3e6)) end", 0)
	file := saveAs(t, "dump.rdb", dumpOf(t, s))
	execute(t, s, "CONFIG", "SET", "maxmemory", figureOf(t, s, "used_memory")+2<<20)
	p.begin("restore", file).ends(0, "they count as conflicts", "would NOT fit the emptied pool", "or maxmemory-policy noeviction")
	expect(t, "the evictions", fmt.Sprint(figureOf(t, s, "evicted_keys")), "0")
	execute(t, s, "CONFIG", "SET", "maxmemory-policy", "noeviction")
	execute(t, p.Server, "FLUSHALL")
	p.begin("restore", file, "--yes").ends(0, "Restored 1 key ")
}

func TestRestoreKeepsToTheLimitsOfAServerForItsClients(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	from := redistest.Start(t, "rdbcompression", "no")
	execute(t, from, "EVAL", "for i = 1, 1e5 do redis.call('APPEND', 'large', redis.sha1hex(i)) end", 0)
	file := saveAs(t, "dump.rdb", dumpOf(t, from))
	for _, limit := range []string{"maxmemory-clients", "client-query-buffer-limit"} {
		p := startSole(t, durablePool, nodesAt(redistest.Start(t, limit, "2mb")))
		p.begin("restore", file, "--yes").ends(0, "Restored 1 key ")
	}
}
