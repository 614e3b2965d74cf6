package integration

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/consensus/misfit"
)

const (
	usualRelease      = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end`
	twoLoopsWithAdmin = "listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: '127.0.0.1:0'}\nloops: 2\n"
)

// findingOf returns the finding of a kind, or the zero value.
func (r *ringmain) findingOf(t *testing.T, kind string) verdictFinding {
	t.Helper()
	_, body := r.get(t, "/api/status")
	var status struct{ Findings []verdictFinding }
	succeed(t, json.Unmarshal([]byte(body), &status))
	for _, f := range status.Findings {
		if f.Kind == kind {
			return f
		}
	}
	return verdictFinding{}
}

// Each row has a pattern of its own, because the log has one line for a cause and a pattern.
func TestRefusedCommandsReachTheLogWithTheirCures(t *testing.T) {
	t.Parallel()
	const lock, counter = "locks", "counters"
	rows := []struct {
		list, settings string
		// commands has K for the key. The last one gets an error.
		commands string
		cause    misfit.Cause
	}{
		{lock, "", "SET K secret NX EX 120", misfit.LongTTL},
		{lock, ", min_ttl: 1s", "SET K secret NX PX 999", misfit.ShortTTL},
		{lock, "", "SETNX K secret", misfit.NoTTL},
		{lock, "", "DEL K", misfit.Delete},
		{lock, "", "EVAL return(1) 1 K secret", misfit.UnknownScript},
		{lock, "", "SET K secret", misfit.Unsupported},
		{lock, "", "EXPIRE K 1", misfit.Unsupported},
		{lock, "", "SELECT 2; GET K", misfit.Database},
		{lock, "", "HELLO 3; CLIENT TRACKING ON; GET K", misfit.Tracking},
		{lock, "", "MULTI; GET K; GET K", misfit.Transaction},
		{lock, ", fencing: off", "RINGMAIN.FENCE K secret", misfit.NoFencing},
		{lock, "", "DELIFEQ K " + strings.Repeat("secret", 11000), misfit.Other},
		{counter, "", "EXPIRE K 1", misfit.Expiry},
		{counter, "", "SET K 0 EX 1", misfit.Expiry},
		{counter, "", "SET K secret", misfit.NotInteger},
		{counter, "", "SETNX K secret", misfit.NotInteger},
		{counter, "", "GETSET K secret", misfit.NotInteger},
		{counter, "", "INCRBYFLOAT K 0.5", misfit.Unsupported},
		{counter, "", "MGET K other", misfit.OtherKeys},
		{counter, ", max_keys: 1, deadline: 30s", "INCR K", misfit.MaxKeys},

		{lock, "", "SET K secret NX XX", misfit.None},
		{lock, "", "SET K secret NX EX soon", misfit.None},
		{lock, "", "SET K secret NX EX 0", misfit.None},
		{lock, "", "DELEX K IFEQ", misfit.None},
		{lock, "", "EVALSHA " + strings.Repeat("0", 40) + " 1 K", misfit.None},
		{counter, "", "INCRBY K secret", misfit.None},
		{counter, "", "DECRBY K -9223372036854775808", misfit.None},
	}
	patterns := map[string]string{}
	for i, row := range rows {
		patterns[row.list] += fmt.Sprintf("- {keys: 'k%d:*', quorum: safe%s}\n", i, row.settings)
	}
	s := startRedis(t, 4, durable...)
	text := twoLoopsWithAdmin + fmt.Sprintf("pools: {main: {nodes: [%s]}}\nquorums: {safe: {nodes: [%s, %s, %s]}}\n", s[0].Addr(), s[1].Addr(), s[2].Addr(), s[3].Addr()) +
		"locks:\n" + patterns[lock] + "counters:\n- {keys: ready, quorum: safe}\n" + patterns[counter]
	if code, said := quorumInit(t, text, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startFrom(t, text)
	ready := dial(t, r.addr)
	eventually(t, "the quorum counts", func() bool { return strings.HasPrefix(ready.do("INCR", "ready"), ":") })
	for i, row := range rows {
		w, key, reply := dial(t, r.addr), fmt.Sprintf("k%d:a", i), ""
		for line := range strings.SplitSeq(row.commands+" ", "; ") {
			reply = w.do(strings.Fields(strings.Replace(line+" ", " K ", " "+key+" ", 1))...)
		}
		logged := regexp.MustCompile(fmt.Sprintf(`.* is refused.* pattern=.*"k%d:\*.*`, i)).FindString(r.log.String())
		if !strings.HasPrefix(reply, "-") || (logged == "") != (row.cause == misfit.None) || !strings.Contains(logged, row.cause.Explain().Cure) {
			t.Errorf("%.60s gets %q, and the log has %q", row.commands, reply, logged)
		}
	}
	if reply := ready.do("SET", "k0:a", "t", "NX", "EX", "120"); !strings.HasSuffix(reply, "1m0s; shorten it, or raise max_ttl or --max-ttl (at most 1h)\r\n") {
		t.Errorf("a long lock gets %q", reply)
	}
	if strings.Contains(r.log.String(), "secret") {
		t.Error("the log has a token")
	}
	if f := r.findingOf(t, "commands_refused"); f.Level != "notice" || !strings.Contains(f.Text, "a TTL of 2m0s is more than max_ttl") {
		t.Errorf("the finding is %+v", f)
	}
}

func TestStatusTellsOfRefusedScriptsQueuesAndMistakenPatterns(t *testing.T) {
	t.Parallel()
	cache := strings.Replace(soleCache(t), "reroute,", "reroute, strict_keys: true,", 1)
	configure := func(pattern string) string {
		return cache + "quorums: {q: {embedded: 3}}\nlocks: [{keys: '" + pattern + "', quorum: q}]\n"
	}
	r := startReloadable(t, configure("a:*|b:*"))
	w := dial(t, r.addr)
	w.do("EVAL", "return 1", "2", "a", "b")
	w.do("LPUSH", "queue:default", "job")
	for kind, want := range map[string]string{"transactions_refused": "one hash tag", "queue_in_cache": `"queue*"`, "pattern_mistake": `"a:*|b:*"`} {
		eventually(t, "the notice "+kind, func() bool {
			f := r.findingOf(t, kind)
			return f.Level == "notice" && strings.Contains(f.Action, want)
		})
	}
	r.force(strings.Replace(configure("a:*|b:*"), "strict_keys: true", "strict_keys: false", 1))
	eventually(t, "the refusals end", func() bool { return r.findingOf(t, "transactions_refused").Kind == "" })
	r.force(configure("a:*"))
	eventually(t, "the mistake ends", func() bool { return r.findingOf(t, "pattern_mistake").Kind == "" })
}

func TestSuggestedPatternsMoveLocksToTheQuorumAndRateLimitsToThePool(t *testing.T) {
	t.Parallel()
	const lock, value, limit = "app[1]:1:lock:report", "app[1]:1:greeting", "counter:rate:7"
	cache := soleCache(t)
	configure := func(locks, counters string) string {
		return cache + "quorums: {q: {embedded: 3}}\nlocks: [" + locks + "]\ncounters: [" + counters + "{keys: 'counter:*', quorum: q}]\n"
	}
	r := startReloadable(t, configure("", ""))
	w := dial(t, r.addr)
	expect(t, "the release", w.do("EVAL", usualRelease, "1", lock, "t"), ":0\r\n")
	w.do("EXPIRE", limit, "60")
	suggested := func(kind, form string) string {
		action := r.findingOf(t, kind).Action
		match := regexp.MustCompile("`(" + form + ")`").FindStringSubmatch(action)
		if match == nil {
			t.Fatalf("%s advises %q", kind, action)
		}
		return match[1]
	}
	r.force(configure("{keys: "+suggested("locks_in_cache", `".*?"`)+", quorum: q}", suggested("commands_refused", `\{.*?\}`)+", "))

	if reply := w.do("RINGMAIN", "EXPLAIN", "GET", lock); !strings.Contains(reply, "executed by the quorum") {
		t.Errorf("the lock is not on the quorum: %q", reply)
	}
	expect(t, "a cached value", w.do("SET", value, "hello"), "+OK\r\n")
	expect(t, "the rate limit", w.do("INCR", limit)+w.do("EXPIRE", limit, "60"), ":1\r\n:1\r\n")
	eventually(t, "the findings end", func() bool {
		return r.findingOf(t, "locks_in_cache").Kind+r.findingOf(t, "commands_refused").Kind == ""
	})
}
