package integration

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// lockSteps are the steps of the test of a lock library. Each step has its own keys, which begin with "lock:".
var lockSteps = []string{
	"acquire",  // takes a free lock; its key has the client's token and a TTL
	"contend",  // a second client is refused, and gets the lock after its release
	"extend",   // makes the TTL longer, and shorter
	"release",  // the lock is free at once; a second release is refused
	"expiry",   // another client gets the lock after its TTL; the first one can neither extend nor release it
	"stranger", // a client with another token can neither extend nor release the lock
}

// lockClient is a program in the folder clients that tests a lock library with a single Redis address.
type lockClient struct {
	program func(t *testing.T) []string
	// without is a step that the library does not support.
	without string
}

func (c lockClient) steps() []string {
	return slices.DeleteFunc(slices.Clone(lockSteps), func(step string) bool { return step == c.without })
}

var lockClients = map[string]lockClient{
	"redis-py":      {program: interpreted("/usr/bin/python3", "python/locks.py")},
	"redsync":       {program: golang("redsync")},
	"bsm/redislock": {program: golang("redislock")},
	"redlock 4":     {program: node("redlock.js", "4")},
	"redlock 5":     {program: node("redlock.js", "5")},
	"redlock-rb":    {program: interpreted("/usr/bin/ruby", "ruby/locks.rb")},
	"php-lock":      {program: interpreted("/usr/bin/php", "php/malkusch.php"), without: "extend"},
	"Laravel":       {program: interpreted("/usr/bin/php", "php/laravel.php")},
}

// The programs also run on Redis itself, which shows that they are right.
func TestEveryLockClientWorksUnchangedOnAQuorum(t *testing.T) {
	tier.Variant(t, "further clients")
	tier.Needs(t, tier.Race)
	t.Parallel()
	quorums := []*testQuorum{startQuorum(t, 3, persistAll, 0), startQuorum(t, 3, persistNothing, 0)}
	var proxies []*ringmain
	for _, q := range quorums {
		q.maxTTL, q.relaxedTimeouts = 10*time.Second, true
		proxies = append(proxies, q.startProxies(t, 1)[0])
	}
	try := func(kind string, target clientTarget, names ...string) {
		for _, name := range names {
			c := lockClients[name]
			t.Run(kind+"/"+name, func(t *testing.T) { target.try(t, c.program(t), c.steps()) })
		}
	}
	all := slices.Sorted(maps.Keys(lockClients))
	try("redis", clientTarget{Server: redistest.Start(t)}, all...) // first, because new quorums grant no locks for a while
	quorums[0].awaitVotes(t, proxies[:1])
	try(persistAll, clientTarget{inside: proxies[0]}, all...)
	quorums[1].awaitVotes(t, proxies[1:])
	try(persistNothing, clientTarget{inside: proxies[1]}, "redis-py", "redsync") // clients cannot tell the difference
}

func TestLocksOfRedisPyAreSeparateForUsersWithAKeyPrefix(t *testing.T) {
	t.Parallel()
	r := startFrom(t, `listeners: [{address: '127.0.0.1:0'}]
pools: {main: {embedded: 1}}
quorums: {safe: {embedded: 3, node_timeout: 400ms}}
locks: [{keys: '?:lock:*', quorum: safe, max_ttl: 10m, node_timeout_factor: 0.25}]
users: [{name: a, password: pa, access: write, key_prefix: 'a:'}, {name: b, password: pb, access: write, key_prefix: 'b:'}]
`)
	w := map[string]*wire{}
	for _, name := range []string{"a", "b"} { // b runs while a still holds the lock of its last step
		c := lockClients["redis-py"]
		program := append([]string{"env", "LOCKS_USER=" + name, "LOCKS_PASSWORD=p" + name}, c.program(t)...)
		t.Run(name, func(t *testing.T) { clientTarget{inside: r}.try(t, program, append(c.steps(), "keep")) })
		w[name] = dial(t, r.Addr())
		expect(t, "AUTH", w[name].do("AUTH", name, "p"+name), "+OK\r\n")
	}
	a, b := w["a"].do("GET", "lock:py:keep"), w["b"].do("GET", "lock:py:keep")
	if a == b || a[0] != '$' || b[0] != '$' || a == "$-1\r\n" || b == "$-1\r\n" {
		t.Errorf("the lock of a is %q, that of b %q", a, b)
	}
	expectBeginning(t, "another script", w["a"].do("EVAL", "return redis.call('get', 'b:lock:py:keep')", "1", "k"),
		"-NOPERM this user has no permissions to run the 'eval' command: an account with a key_prefix can only run known lock scripts")
	if reply := w["a"].do("EVAL", "return redis.call('get', 'b:lock:py:keep')", "1", "lock:x"); !strings.HasPrefix(reply, "-ERR the script ") {
		t.Errorf("another script on a lock: %q", reply)
	}
}
