package health

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/pace"
)

const (
	memorySection   = "# Memory\r\nused_memory_rss:9\r\nused_memory:1\r\nmaxmemory:2\r\nmaxmemory_human:2B\r\n"
	statsSection    = "# Stats\r\nevicted_keys:6\r\nkeyspace_hits:4\r\nkeyspace_misses:5\r\n"
	keyspaceSection = "# Keyspace\r\ndb0:keys=1,expires=7\r\ndb15:keys=2,expires=0\r\n"
)

func TestUsageIsUnknownUnlessTheServerReportsIt(t *testing.T) {
	empty := noUsage
	empty.Keys = 0
	for sections, want := range map[[3]string]Usage{
		{memorySection, statsSection, keyspaceSection}: {Memory: 1, MemoryLimit: 2, Keys: 3, Hits: 4, Misses: 5, Evictions: 6},
		{}: noUsage,
		{"# Memory\r\nmaxmemory:0\r\n", "# Stats\r\n", "# Keyspace\r\n"}:                              empty,
		{"\nused_memory:1.5G\r\nmaxmemory:-2", "\nkeyspace_hits:", "# Keyspace\r\ndb0:expires=1\r\n"}: noUsage,
		{2: "# Keyspace\r\n" + strings.Repeat("db0:keys=9223372036854775807\r\n", 3)}:                 noUsage,
	} {
		if got := readUsage(sections[0], sections[1], sections[2]); got != want {
			t.Errorf("%q: %+v, want %+v", sections, got, want)
		}
	}
	if u := readUsage(memorySection+"maxmemory_policy:allkeys-lru\r\nmem_not_counted_for_evict:7\r\n", "", ""); u.Policy != "allkeys-lru" || u.NotCounted != 7 || u.Memory != 1 {
		t.Errorf("%+v", u)
	}
	if n := testing.AllocsPerRun(10, func() { readUsage(memorySection, statsSection, keyspaceSection) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestProbesAskForUsageOncePerInterval(t *testing.T) {
	for name, c := range map[string]struct {
		interval time.Duration
		refuses  bool
		asked    int32
	}{"off": {}, "on": {time.Hour, false, 1}, "refused": {time.Hour, true, 1}, "always due": {time.Nanosecond, false, 3}} {
		var server testServer
		var asked atomic.Int32
		address := fakeServer(t, func(conn redcon.Conn, args []string) {
			if strings.Join(args, " ") != "info memory" {
				server.answer(conn, args)
			} else if asked.Add(1); c.refuses {
				conn.WriteError("NOPERM no")
			} else {
				conn.WriteBulkString(memorySection)
			}
		})
		p := NewProber(pace.Real{}, Target{Network: "tcp", Address: address, Timeout: testTimeout, UsageInterval: c.interval})
		for range 3 {
			p.dialled = time.Now() // keep the connection, however slow the machine is
			expectOutcome(t, p, Outcome{})
		}
		if u, ok := p.Usage(); asked.Load() != c.asked || ok != (c.asked > 0 && !c.refuses) || ok && u.Memory != 1 {
			t.Errorf("%s: asked %d times: %+v, %v", name, asked.Load(), u, ok)
		}
		_ = p.Close()
	}
}

func TestUsageTellsOfSnapshotsUnlessTheServerRefusesConfig(t *testing.T) {
	for refuses, want := range map[bool]string{false: "snapshots", true: ""} {
		var server testServer
		var asked atomic.Int32
		address := fakeServer(t, func(conn redcon.Conn, args []string) {
			switch command := strings.Join(args, " "); {
			case command == "info persistence":
				conn.WriteBulkString("aof_enabled:0\r\nrdb_last_bgsave_status:err\r\n")
			case args[0] == "config" && refuses:
				asked.Add(1)
				conn.WriteError("NOPERM no")
			case command == "config get save":
				conn.WriteAny([]string{"save", "3600 1"})
			default:
				server.answer(conn, args)
			}
		})
		p := NewProber(pace.Real{}, Target{Network: "tcp", Address: address, Timeout: testTimeout, UsageInterval: time.Nanosecond})
		expectOutcome(t, p, Outcome{})
		atFirst := asked.Load()
		expectOutcome(t, p, Outcome{})
		if u, _ := p.Usage(); u.Saving != want || !u.SaveFailed || asked.Load() != atFirst {
			t.Errorf("CONFIG is refused: %v, %d times: %+v", refuses, asked.Load(), u)
		}
		_ = p.Close()
	}
}

func TestUsageFromALoadIsReplacedByTheNextProbe(t *testing.T) {
	var server testServer
	var asked atomic.Int32
	address := fakeServer(t, func(conn redcon.Conn, args []string) {
		if strings.Join(args, " ") != "info persistence" {
			server.answer(conn, args)
		} else if asked.Add(1) == 1 {
			conn.WriteBulkString("loading:1\r\naof_enabled:0\r\n")
		} else {
			conn.WriteBulkString("loading:0\r\naof_enabled:1\r\n")
		}
	})
	p := NewProber(pace.Real{}, Target{Network: "tcp", Address: address, Timeout: testTimeout, UsageInterval: time.Hour})
	defer func() { _ = p.Close() }()
	for range 2 {
		p.dialled = time.Now() // keep the connection, however slow the machine is
		expectOutcome(t, p, Outcome{})
	}
	if u, _ := p.Usage(); u.Saving != "append_only" {
		t.Errorf("after the load: %+v", u)
	}
}
