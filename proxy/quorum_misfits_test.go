package proxy

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/scripts"
	"ringmain/router"
)

func (sc *scene) misfits() misfit.Recent { return sc.core.Peers.Misfits.Recent(sc.loop.now) }

// sendsAll sends commands, and drops their replies.
func (sc *scene) sendsAll(input string) {
	sc.Helper()
	if left := sc.sends(input); left != "" {
		sc.Fatalf("the session has not processed %q", left)
	}
	sc.client.takeOutput()
}

func TestRefusalIsLoggedOnceAMinuteWithAPatternAndNoToken(t *testing.T) {
	sc := newQuorumScene(t, 1)
	var log bytes.Buffer
	sc.core.Log = slog.New(slog.NewTextHandler(&log, nil))
	sc.locks.immediate = "+OK\r\n"
	sc.sendsAll("SET lock:granted t NX PX 100\r\n")
	sc.locks.refusal = misfit.LongTTL.Errorf("a TTL of 2m0s is more than max_ttl")
	for range 100 {
		sc.sendsAll(`SET "lock:\n` + strings.Repeat("k", 1000) + "\" secret NX EX 120\r\n")
		sc.loop.now = sc.loop.now.Add(time.Second)
	}
	got := log.String()
	if strings.Count(got, "\n") != 2 || strings.Contains(got, "secret") || strings.Contains(got, "kkk") ||
		!strings.Contains(got, "command=set key=lock:* ") || !strings.Contains(got, "to at most 1h. Longer locks need `mode: owner`, and are only as safe as their pool.\" count=61 client=client") {
		t.Errorf("the log is:\n%s", got)
	}
}

func TestRefusalCountsAfterItsClientHasLeft(t *testing.T) {
	sc := newQuorumScene(t, 1)
	call := sc.executes("DEL lock:a\r\n", "del: DEL lock:a, keys at [1], RESP2")
	sc.s.Closed(nil)
	call.fail(misfit.Delete.Errorf("set allow_del"))
	if got := sc.misfits().Refusals; len(got) != 1 || got[0].Source.Cause != misfit.Delete {
		t.Errorf("the refusals are %+v", got)
	}
}

func TestRefusalIsRecordedByItsCauseWhateverItsWords(t *testing.T) {
	for _, cause := range []misfit.Cause{misfit.None, misfit.ShortTTL} {
		sc := newQuorumScene(t, 1)
		sc.locks.refusal = &misfit.Error{Cause: cause, Text: "ERR more than max_ttl", Advice: "set allow_del"}
		sc.sends("GET lock:a\r\n")
		if got := string(sc.client.takeOutput()); got != "-ERR more than max_ttl; set allow_del\r\n" {
			t.Errorf("the reply is %q", got)
		}
		got := sc.misfits().Refusals
		if len(got) != min(1, int(cause)) || len(got) == 1 && (got[0].Source.Cause != cause || got[0].Example.Error != "ERR more than max_ttl") {
			t.Errorf("the refusals with the cause %d are %+v", cause, got)
		}
	}
}

func TestSessionsOwnRefusalsHaveTheirCauses(t *testing.T) {
	for input, want := range map[string]misfit.Cause{
		"MGET count:a b":                        misfit.OtherKeys,
		"RINGMAIN.UNLOCK a t":                   misfit.NoPattern,
		"WATCH count:a":                         misfit.Transaction,
		"WATCH lock:a; WATCH b":                 misfit.Transaction,
		"WATCH lock:a; MULTI; GET b":            misfit.Transaction,
		"MULTI; INCR count:a; INCR count:b":     misfit.Transaction,
		"MULTI; INCR count:a; GET b":            misfit.Transaction,
		"MULTI; INCR count:a; EXPIRE count:a 1": misfit.Expiry,
		"MULTI; INCR count:a":                   misfit.None,
		"INCR count:a b":                        misfit.None,
		"RINGMAIN EXPLAIN EXPIRE count:a 1":     misfit.None,
	} {
		sc := newQuorumScene(t, 1)
		sc.sendsAll(strings.ReplaceAll(input, "; ", "\r\n") + "\r\n")
		if got := sc.misfits().Refusals; len(got) != min(1, int(want)) || len(got) == 1 && got[0].Source.Cause != want {
			t.Errorf("%s: the refusals are %+v, want the cause %d", input, got, want)
		}
	}
}

func TestCommandsOfRateLimitersOnCountersNameModeOwner(t *testing.T) {
	const cure = "put {keys: \"count:rate:*\", mode: owner} first in `counters` (only for rate limits, because these keys then start over)"
	for _, input := range []string{"EXPIRE K 1", "PEXPIRE K 1", "EXPIREAT K 1", "PEXPIREAT K 1", "SETEX K 1 0", "PSETEX K 1 0", "GETEX K EX 1",
		"EVAL x 1 K", "EVAL x 2 other K", "EVALSHA " + strings.Repeat("0", 40) + " 1 K", "FCALL f 1 K"} {
		sc := newQuorumScene(t, 1)
		sc.core.StrictKeys = map[string]bool{"main": strings.HasPrefix(input, "EVALSHA")} // so that no server is asked for the script
		sc.refuses(strings.Replace(input, "K", "count:rate:7", 1)+"\r\n", cure)
	}
	sc := newQuorumScene(t, 1)
	sc.sendsAll("MULTI\r\nINCR count:rate:7\r\n")
	sc.refuses("EXPIRE count:rate:7 60\r\n", cure)
	sc.refuses("PTTL count:rate:7\r\n", "mode: owner")
	sc.refuses("GET a\r\n", "mode: owner")
}

const (
	compareAndDelete = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end`
	addIfMissing     = "a08c9c69b7c07ae2485190873b90d128a23e502d" // the digest of Laravel's Cache::add
)

func evalOn(script, key string) string { return `EVAL "` + script + `" 1 ` + key + " t 1\r\n" }

func releaseOf(key string) (*command.Command, [][]byte) {
	return command.Named("eval"), [][]byte{[]byte("EVAL"), []byte(compareAndDelete), []byte("1"), []byte(key), []byte("t")}
}

func TestOnlyLockScriptsInACacheSuggestAPattern(t *testing.T) {
	cache, durable := map[string]bool{"main": true}, map[string]bool{"main": false}
	digest := scripts.DigestOf([]byte(compareAndDelete))
	for name, c := range map[string]struct {
		caches map[string]bool
		input  string
		want   int
	}{
		"by text":           {cache, evalOn(compareAndDelete, "mutex:a"), 1},
		"in another layout": {cache, evalOn("  "+compareAndDelete, "mutex:a"), 1},
		"by digest":         {cache, "EVALSHA " + string(digest[:]) + " 1 mutex:a t\r\n", 1},
		"in a transaction":  {cache, "MULTI\r\n" + evalOn(compareAndDelete, "mutex:a"), 1},
		"in a durable pool": {durable, evalOn(compareAndDelete, "mutex:a"), 0},
		"with mode: owner":  {cache, evalOn(compareAndDelete, "owned-lock:a"), 0},
		"another script":    {cache, evalOn("return 1", "mutex:a"), 0},
		"a cached value":    {cache, "EVALSHA " + addIfMissing + " 1 mutex:a t 1\r\n", 0},
		"without a key":     {cache, `EVAL "` + compareAndDelete + "\" 0\r\n", 0},
	} {
		sc := newQuorumScene(t, 1)
		sc.core.Caches, sc.core.StrictKeys = c.caches, cache
		sc.sendsAll(c.input)
		if got := sc.misfits().Cached; len(got) != c.want || c.want == 1 && got[0].Source != (misfit.CachedLocks{Pool: "main", Glob: "mutex:*"}) {
			t.Errorf("%s: the suggestions are %+v", name, got)
		}
	}
}

func TestFollowerKnowsACacheByItsRefuge(t *testing.T) {
	core, loop := newUnconnectedCore(t, router.Pool{Refuge: 15}, 2, nil)
	core.Caches = map[string]bool{"main": false}
	s := core.NewSession(1, router.ByRoutes)
	s.Opened(&fakeConn{}, nil)
	s.Quorum().RefusesMisfit(releaseOf("mutex:a"))
	if got := core.Peers.Misfits.Recent(loop.now).Cached; len(got) != 1 {
		t.Errorf("the suggestions are %+v", got)
	}
}

func TestSuggestionHasTheAccountsPrefixAndTheDatabase(t *testing.T) {
	sc := newTenantQuorumScene(t)
	sc.core.Caches, sc.s.Client().Database = map[string]bool{"main": true}, 2
	sc.s.Quorum().RefusesMisfit(releaseOf("a::1:report"))
	want := misfit.CachedLocks{Pool: "main", Database: 2, IsUnlisted: true, Shared: "a::1:"}
	if got := sc.misfits().Cached; len(got) != 1 || got[0].Source != want || got[0].Example != "a::1:report" {
		t.Errorf("the suggestions are %+v", got)
	}
}

func TestLocksInACacheAreLoggedOnceForEachSource(t *testing.T) {
	sc := newQuorumScene(t, 1)
	var log bytes.Buffer
	sc.core.Log, sc.core.Caches = slog.New(slog.NewTextHandler(&log, nil)), map[string]bool{"main": true}
	for _, key := range []string{"mutex:a", "mutex:b", "redlock_a", "mutex:c"} {
		sc.s.Quorum().RefusesMisfit(releaseOf(key))
		sc.loop.now = sc.loop.now.Add(misfit.ReportInterval)
	}
	if got := log.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, "key=mutex:* database=0 pool=main") {
		t.Errorf("the log is:\n%s", got)
	}
}
