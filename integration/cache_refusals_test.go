package integration

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/consensus/misfit"
)

// soleCache returns the file of a sole proxy with a cache on two servers.
func soleCache(t *testing.T) string {
	s := startRedis(t, 2)
	return twoLoopsWithAdmin + fmt.Sprintf("topology: {sole_proxy: true}\npools: {main: {on_node_down: reroute, nodes: [%s, %s]}}\n", s[0].Addr(), s[1].Addr())
}

// refusedPattern returns the pattern in a cache's refusal, with its quotes.
func refusedPattern(t *testing.T, reply string) string {
	t.Helper()
	match := regexp.MustCompile(`^-NOTDURABLE .*may_forget.* Its pattern is (".*")\r\n$`).FindStringSubmatch(reply)
	if match == nil {
		t.Fatalf("the reply is %q", reply)
	}
	return match[1]
}

func TestCacheRefusesLocksQueuesAndTagsUntilTheirLossIsAccepted(t *testing.T) {
	t.Parallel()
	const acquire = `for i, key in ipairs(KEYS) do if redis.call("exists", key) == 1 then return 0 end end ` +
		`for i, key in ipairs(KEYS) do redis.call("set", key, ARGV[1], "PX", ARGV[2]) end return #KEYS`
	text := soleCache(t)
	r := startReloadable(t, text)
	w := dial(t, r.addr)
	eventually(t, "the cache serves", func() bool { return w.do("MGET", "a", "b", "c", "d")[0] == '*' })
	policy := func() string { return regexp.MustCompile(`maxmemory_policy:\S+`).FindString(w.do("INFO", "memory")) }
	expect(t, "the policy", policy(), "maxmemory_policy:allkeys-lru")
	commands := [][]string{
		{"SET", "report:17", "6f1c0a9be27d44c3a85e9d07b3f2c418", "NX", "EX", "120"}, {"SET", "job-lock:a", "me", "NX", "EX", "9999"},
		{"EVAL", acquire, "1", "resource", "me", "9000"}, {"LPUSH", "queue:default", "job"}, {"BRPOP", "inbox", "0.01"},
		{"ZADD", "app_tag:a:entries", "1", "item"}, {"SADD", misfit.SymfonyTagKeys[1], "item"},
	}
	var patterns []string
	for _, command := range commands {
		patterns = append(patterns, refusedPattern(t, w.do(command...)))
	}
	expect(t, "the keys", w.do("DBSIZE"), ":0\r\n")
	w.do("MULTI")
	refusedPattern(t, w.do(commands[0]...))
	if reply := w.do("EXEC"); !strings.HasPrefix(reply, "-EXECABORT") {
		t.Errorf("EXEC gets %q", reply)
	}
	expect(t, "a release", w.do("EVAL", usualRelease, "1", "job-lock:a", "me"), ":0\r\n")
	expect(t, "a rate limit", w.do("SET", "limit:7", "0", "NX", "EX", "60")+w.do("INCR", "limit:7"), "+OK\r\n:1\r\n")
	for _, kind := range []string{"locks_in_cache", "queue_in_cache"} {
		eventually(t, "the finding "+kind, func() bool { return strings.Contains(r.findingOf(t, kind).Text, "has refused") })
	}
	if log := r.log.String(); strings.Contains(log, "report:17") || !strings.Contains(log, "key=report:* ") {
		t.Errorf("the log is:\n%s", log)
	}

	r.force(text + "may_forget: [" + strings.Join(patterns, ", ") + "]\n")
	for _, command := range commands {
		if reply := w.do(command...); reply[0] == '-' {
			t.Errorf("%.40q gets %q", command, reply)
		}
	}
	expect(t, "the policy", policy(), "maxmemory_policy:noeviction")
}

func TestRefusedLockWorksWithItsPatternOnAQuorum(t *testing.T) {
	t.Parallel()
	lock := []string{"SET", ":1:report:17", "6f1c0a9be27d44c3a85e9d07b3f2c418", "NX", "EX", "60"}
	pattern := refusedPattern(t, dial(t, startFrom(t, soleCache(t)).addr).do(lock...))
	w := dial(t, startFrom(t, soleCache(t)+"quorums: {q: {embedded: 3}}\nlocks: [{keys: "+pattern+", quorum: q}]\n").addr)
	eventually(t, "the lock is granted", func() bool { return w.do(lock...) == "+OK\r\n" })
	expect(t, "the second holder", w.do("SET", lock[1], "other", "NX", "EX", "60"), "$-1\r\n")
}
