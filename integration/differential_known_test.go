package integration

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/testkit/difftest"
)

// tolerated is an intended difference between Ringmain and Redis that no mode allows. Each one must occur in the tests,
// so that the list does not become longer than necessary.
type tolerated struct {
	command string // as in command.Differences
	matches func(a *testbed, args []string, got, want *difftest.Reply) bool
}

var differences = []tolerated{
	{"sort", sortDenied},
	{"sort_ro", sortDenied},
	{"scan", func(_ *testbed, _ []string, got, want *difftest.Reply) bool {
		return got.Raw == "-ERR invalid cursor\r\n" && !strings.Contains(want.Raw, "cursor")
	}},
	{"client|setinfo", unknownToRedis},
	{"client|no-touch", unknownToRedis},
	{"command|getkeys", guessed},
	{"config|set", func(_ *testbed, args []string, got, _ *difftest.Reply) bool {
		return hasWord(args, "slowlog-max-len") && strings.Contains(got.Raw, "between 0 and 10000 inclusive")
	}},
	{"asking", noCluster}, {"readonly", noCluster}, {"readwrite", noCluster}, {"cluster|count-failure-reports", noCluster},
	{"cluster|help", noCluster}, {"cluster|info", noCluster}, {"cluster|keyslot", noCluster}, {"cluster|links", noCluster},
	{"cluster|myid", noCluster}, {"cluster|myshardid", func(a *testbed, args []string, got, want *difftest.Reply) bool {
		return noCluster(a, args, got, want) || unknownToRedis(a, args, got, want)
	}}, {"cluster|nodes", noCluster}, {"cluster|replicas", noCluster}, {"cluster|shards", noCluster},
	{"cluster|slaves", noCluster}, {"cluster|slots", noCluster},
}

// noCluster accepts any reply to a cluster command if the reference server is not in cluster mode. Another test
// compares these commands with a real cluster.
func noCluster(_ *testbed, _ []string, _, want *difftest.Reply) bool {
	return want.Raw == "-ERR This instance has cluster support disabled\r\n"
}

// guessed accepts any reply to COMMAND GETKEYS for an invalid request, because Redis then guesses the keys.
func guessed(a *testbed, args []string, _, want *difftest.Reply) bool {
	return a.fails(args[2:]) && want.IsAggregate()
}

// fails reports whether the reference server answers a request with an error.
func (a *testbed) fails(args []string) bool {
	_, err := a.reference.Do(words(args)...)
	return err != nil
}

// sortDenied accepts the error for SORT with BY or GET, which might need keys of other servers. Ringmain checks
// this before anything else.
func sortDenied(_ *testbed, args []string, got, _ *difftest.Reply) bool {
	return hasWord(args, "by") && strings.HasPrefix(got.Raw, "-ERR BY option of SORT denied ") ||
		hasWord(args, "get") && strings.HasPrefix(got.Raw, "-ERR GET option of SORT denied ")
}

// since72 are commands whose difference shows only with Redis 7.0, which does not have them.
var since72 = []string{"client|setinfo", "client|no-touch"}

// unknownToRedis accepts any reply to a command that Redis 7.0 does not have yet.
func unknownToRedis(_ *testbed, _ []string, _, want *difftest.Reply) bool {
	return strings.HasPrefix(want.Raw, "-ERR unknown subcommand")
}

func hasWord(args []string, word string) bool {
	return slices.ContainsFunc(args, func(a string) bool { return strings.EqualFold(a, word) })
}

// tolerate returns the name of the difference that explains two replies; "" if none does.
func (a *testbed) tolerate(args []string, got, want *difftest.Reply) string {
	name := nameOf(args)
	for _, d := range differences {
		if d.command == name && d.matches(a, args, got, want) {
			return d.command
		}
	}
	return ""
}

// notShown are documented differences that single requests do not show: they involve servers that fail, time between
// the replies of two servers, several pools, or keys of locks and counters.
var notShown = []string{"set", "get", "ttl", "pttl", "move", "client|tracking", "multi", "exec", "watch", "wait", "waitaof", "select", "copy", "keys", "dbsize", "flushall", "flushdb", "mset", "mget", "del", "unlink", "exists", "touch", "time", "quit", "client|no-evict",
	"bgsave", "lastsave", "swapdb",
	"command|getkeysandflags", "eval", "evalsha", "evalsha_ro", "script|load", "script|exists", "script|kill", "script|flush", "function|kill",
	"publish", "spublish", "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe",
	"pubsub|channels", "pubsub|numsub", "pubsub|numpat", "pubsub|shardchannels", "pubsub|shardnumsub",
	"debug", "memory|purge", "monitor", "config|resetstat", "slowlog|get", "slowlog|len", "slowlog|reset", "latency|latest", "latency|history", "latency|graph", "latency|doctor", "latency|reset", "function|load", "function|delete", "function|flush", "function|restore", "function|list", "function|dump", "function|stats"}

func TestToleratedDifferencesAreDocumented(t *testing.T) {
	listed := map[string]bool{}
	for _, d := range command.Differences {
		for _, name := range d.Commands {
			listed[name] = true
		}
	}
	shown := map[string]bool{}
	for _, d := range differences {
		shown[d.command] = true
	}
	for name, m := range modes {
		if m.reason == "" {
			t.Errorf("%s is not compared byte for byte, but has no reason", name)
		}
		if m.listed {
			shown[name] = true
		}
	}
	for name := range shown {
		if !listed[name] {
			t.Errorf("%s: a tolerated difference is not documented", name)
		}
	}
	for name := range listed {
		if !shown[name] && !slices.Contains(notShown, name) {
			t.Errorf("%s: a documented difference occurs in no test", name)
		}
	}
}

// expectTolerated fails the test if a tolerated difference never occurred although its command was sent.
func (a *testbed) expectTolerated(t *testing.T) {
	t.Helper()
	if newer() { // a newer server has some commands that Redis 7.0 lacks
		return
	}
	for _, d := range differences {
		if _, known := a.known[d.command]; known && slices.Contains(since72, d.command) {
			continue
		}
		if n := a.results.commands[d.command]; n > 0 && a.results.tolerated[d.command] == 0 {
			t.Errorf("%s: the tolerated difference did not occur in %d requests", d.command, n)
		}
	}
}

const crossSlot = "-CROSSSLOT Keys in request don't hash to the same slot (see RINGMAIN EXPLAIN). " +
	"To keep these keys on one node, set the pool's spread to the prefixes of other keys only\r\n"

// refused returns the beginning of the error for a command that is not supported.
func refused(name string) string {
	return "-ERR command '" + strings.ToLower(name) + "' is not supported: "
}
