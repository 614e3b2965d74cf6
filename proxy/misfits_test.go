package proxy

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/scripts"
)

func TestOnlyJobQueuesInACacheAreRefused(t *testing.T) {
	const (
		pop = `EVAL "return redis.call('lpop', KEYS[1])" 1 `
		add = `EVAL "return redis.call('setex', KEYS[1], 9, 1)" 1 `
	)
	byDigest := func(eval string) string {
		body := strings.Split(eval, `"`)[1]
		return fmt.Sprintf("%srecent\r\nEVALSHA %x 1 ", eval, sha1.Sum([]byte(body)))
	}
	for input, want := range map[string]bool{
		"BRPOP celery 1": true, "BLPOP a b c d 1": true, "BLMOVE a a LEFT RIGHT 1": true, "BRPOPLPUSH a a 1": true, "BZPOPMIN marker 1": true,
		"BLMPOP 1 1 a LEFT": true, "XREADGROUP GROUP g c STREAMS a >": true, "LPUSH queue:default x": true, "MULTI\r\nRPUSH rq:queue:a x": true,
		"GET a\r\nLPOP jobs": true, "LMPOP 1 tasks LEFT": true, pop + "app_database_queues:default": true, pop + "{bull}:mail:wait": true,
		"LPUSH mailQueue x": true, "ZADD arq:queue 1 x": true, "RPOPLPUSH {a}new {a}busy": true, "LMOVE {a}new {a}busy LEFT RIGHT": true,
		byDigest(pop) + "bull:mail:wait": true,

		"LPUSH recent x": false, "RPOP recent": false, "RPOPLPUSH ring ring": false, "RPUSH jobs:newest x": false, "LRANGE queue 0 -1": false,
		"LPUSH bulletin x": false, "SET queue:size 1": false, "XREAD BLOCK 1 STREAMS a 0": false, "BLPOP lock-signal:a 1": false,
		pop + "recent": false, add + "illuminate:queue:restart": false, "BLMPOP 1 x a LEFT": false, "ZADD scores 1 x": false,
		byDigest(pop) + "recent": false, byDigest(add) + "illuminate:queue:restart": false,
	} {
		cache, other := newRerouteScene(t, 3), newPoolScene(t, 3)
		cache.mayForget("forgettable*")
		cache.sends(input + "\r\n")
		other.sends(input + "\r\n")
		if got := cache.misfits().Queues; (len(got) == 1) != want || want && got[0].Source.Pool != "main" {
			t.Errorf("%q: the queues are %+v", input, got)
		}
		if got := other.misfits().Queues; len(got) > 0 {
			t.Errorf("%q: outside a cache, the queues are %+v", input, got)
		}
	}
}

func TestOnlySETWithNXAndATTLOnTheNameOfALockSuggestsAPattern(t *testing.T) {
	for input, want := range map[string]string{
		"SET job-lock_a t NX PX 100": "job-lock_*", "GET a\r\nset :1:MUTEX:a t ex 1 nx": ":1:MUTEX:*", "MULTI\r\nSET a.lock t NX EXAT 9 GET": "a.lock",
		"SET jobLock:1 t NX EX 1": "jobLock:*", "SET adBlock:1 t NX EX 1": "", "SET BLOCK:1 t NX EX 1": "",
		"SET block_a t NX EX 1": "", "SET clock t NX EX 1": "", "SET stock t NX EX 1": "", "SET unlocked t NX EX 1": "",
		"SET mutex:a t XX EX 1": "", "SET mutex:a nx XX EX 1": "", "SET mutex:a t NX GET": "", "SET mutex:a t EX 1": "",
		"SET owned-lock:a t NX EX 1": "", "SET smart_lock_database_cache_a t NX EX 1": "",
	} {
		for _, isCache := range []bool{true, false} {
			sc := newQuorumScene(t, 1)
			sc.core.Caches = map[string]bool{"main": isCache}
			sc.sendsAll(input + "\r\n")
			got := sc.misfits().Cached
			if isNoticed := isCache && want != ""; (len(got) > 0) != isNoticed || isNoticed && got[0].Source.Glob != want {
				t.Errorf("%q: the suggestions are %+v", input, got)
			}
		}
	}
}

func TestCacheExaminesEachCommand(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.core.Caches = map[string]bool{"main": true}
	sc.sendsAll("MULTI\r\n")
	for range 200 {
		sc.sendsAll("LPOP queue\r\nSET value v NX EX 1\r\n")
	}
	sc.sendsAll("SET mutex:a t NX EX 1\r\n")
	if got := sc.misfits(); len(got.Cached) != 1 || len(got.Queues) != 1 || got.Queues[0].Count != 200 {
		t.Errorf("the misfits are %+v", got)
	}
}

func (sc *scene) mayForget(pattern string) {
	sc.core.Forgettable = []command.Glob{command.NewGlob(pattern)}
}

func TestCacheRefusesToTakeLocksButNotToReleaseThem(t *testing.T) {
	const token = "Zx81kQp0LmN4vB7c"
	for input, want := range map[string]string{
		"SET report:17 " + token + " NX PX 60000": `"report:*"`, "SET :1:lock:a me NX EX 86400": `":1:lock:*"`,
		"SET report " + token + " PXAT 1060000 NX": `"report"`, "MULTI\r\nSET mutex:a t NX EX 1": `"mutex:*"`,
		"SADD tag:a:entries k": misfit.LaravelTags, "ZADD app_tag:a:entries 1 k": misfit.LaravelTags,
		`SADD "n:\x01tags\x01a" k`: misfit.SymfonyTags, "BRPOP forgettable other 0": `"other"`,
		`SETEX n:item 60 "\x9d12345678_\x00\x00\x00\x01tvalue"`: misfit.SymfonyTags, `SETEX n:item 60 "\x9dsome other value"`: "",
		`SETEX n:item 60 "\x9d\xa7created_at\x01\x02\x03"`: "",

		"SET report " + token + " NX PX 60001": "", "SET report " + token + " NX EXAT 1061": "", "SET report " + token + " XX PX 100": "",
		"SET limit:17 0 EX 60 NX": "", "SET report " + token + " NX EX x": "", "SET forgettable-lock " + token + " NX EX 1": "",
		"SET app_cache_framework/schedule-5f " + token + " EX 60 NX": "", "SET illuminate:cache:flexible:lock:a " + token + " EX 9 NX": "",
		strings.TrimSpace(evalOn(compareAndDelete, "mutex:a")): "", "ZREM tag:a:entries k": "", "SADD tags:a k": "", "BRPOP forgettable 0": "",
	} {
		sc := newRerouteScene(t, 3)
		sc.core.LongestLock = time.Minute
		sc.mayForget("forgettable*")
		sc.sends(input + "\r\n")
		if got := string(sc.client.takeOutput()); strings.Contains(got, "-NOTDURABLE ") != (want != "") || !strings.Contains(got, want) {
			t.Errorf("%q gets %q, want %s", input, got, want)
		}
	}
}

// expectsRefusal checks that there has been one refusal by pool main with this cause, or none.
func (sc *scene) expectsRefusal(name string, want misfit.Cause) {
	sc.Helper()
	got := sc.misfits().Refusals
	if len(got) != min(1, int(want)) || len(got) == 1 && (got[0].Source != misfit.Refusal{Cause: want, Pool: "main"} || got[0].Count != 1) {
		sc.Errorf("%s: the refusals are %+v, want the cause %d", name, got, want)
	}
}

func TestRefusedTransactionsAndScriptsAreNotedOnceWithTheirCauses(t *testing.T) {
	for input, want := range map[string]misfit.Cause{
		"MULTI; INCR $a; INCR $b; INCR $b; EXEC": misfit.Splittable,
		"MULTI; SET $a 1; SET $b 1; INCR $a":     misfit.Splittable,
		"MULTI; INCR $a; DEL $a $b":              misfit.Splittable,
		"MULTI; RENAME $a $b":                    misfit.Apart,
		"WATCH $a $b":                            misfit.Apart,
		"EVAL x 2 $a $b":                         misfit.Apart,
		"MULTI; SELECT 1; SELECT 1":              misfit.NotQueueable,
		"MULTI; SET $a 1; SET $b 1":              misfit.None,
		"MULTI; INCR {$a}1; INCR {$a}2":          misfit.None,
		"MULTI; INCR":                            misfit.None,
		"EVAL x 2 test1 test2":                   misfit.None,
		"RINGMAIN EXPLAIN EVAL x 2 $a $b":        misfit.None,
	} {
		for _, isStrict := range []bool{false, true} {
			sc := newRerouteScene(t, 3)
			sc.core.StrictKeys = map[string]bool{"main": isStrict}
			sc.sends(strings.NewReplacer("; ", "\r\n", "$a", sc.keyOf(0, "k"), "$b", sc.keyOf(1, "k")).Replace(input) + "\r\n")
			sc.expectsRefusal(input, want)
		}
	}
}

func TestSearchBesideKeysOnOtherServersIsNotedOnEXEC(t *testing.T) {
	for _, both := range []bool{false, true} {
		sc, a, b := newSplitScene(t)
		if !both {
			a = b
		}
		sc.sends("MULTI\r\nDEL " + a + " " + b + "\r\nKEYS {" + sc.keyOf(0, "k") + "}*\r\n")
		sc.expectsRefusal("before EXEC", misfit.None)
		sc.sends("EXEC\r\n")
		sc.expectsRefusal("after EXEC", misfit.NotQueueable)
	}
}

func TestGuardsRefusalIsNotedUnlessTheScriptCatchesIt(t *testing.T) {
	const script, refusal = "return redis.call('get', ARGV[1])", "ERR Script attempted to access a non local key in a cluster node"
	for reply, want := range map[string]misfit.Cause{
		"-" + refusal + " script: x, on @user_script:1.": misfit.UndeclaredKey,
		"+" + refusal:     misfit.None,
		"-WRONGTYPE no":   misfit.None,
		"-ERR of its own": misfit.None,
	} {
		sc := newPoolScene(t, 1)
		sc.core.StrictKeys = map[string]bool{"main": true}
		sc.sends(request("EVAL", script, "1", "a", "b"))
		sc.server("$1\r\nx\r\n" + reply + "\r\n") // the first is for SCRIPT LOAD
		sc.gets(reply + "\r\n")
		sc.expectsRefusal(reply, want)
		if digest := scripts.DigestOf([]byte(script)); want != misfit.None && sc.misfits().Refusals[0].Example.Script != string(digest[:8]) {
			t.Errorf("the refusals are %+v", sc.misfits().Refusals)
		}
	}
}
