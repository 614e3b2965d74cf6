package integration

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestPlanAndReloadNameTheCommandsThatASecondNodeEnds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s[0]))
	w := dial(t, p.Addr())
	const ends, countKeys = "and that will fail: ", "return redis.call('dbsize')"
	transact(t, w, "SET job:1 1; GET job:1")
	converse(t, w, "KEYS *; DBSIZE; INFO; MULTI; KEYS job:1; EXEC")
	p.write(nodesAt(s[:2]...))
	if out := p.prints("of the keys move", "plan"); strings.Contains(out, "will fail") {
		t.Errorf("all these commands work on any pool:\n%s", out)
	}

	converse(t, w, "FT.SEARCH index *; MEMORY STATS")
	transact(t, w, "KEYS job:*; SCAN 0 MATCH cache:*; INFO")
	w.do("EVAL", countKeys, "1", "job:1")
	w.do("EVAL", "return #redis.call('KEYS', ARGV[1])", "1", "job:1", "job:*")
	counter := fmt.Sprintf("script %x", sha1.Sum([]byte(countKeys)))
	p.prints(ends+"FT.SEARCH, INFO within MULTI, KEYS within MULTI, MEMORY STATS, SCAN within MULTI, "+counter+".", "plan")
	p.prints(`The patterns begin with "cache:", "job:"`, "plan")
	p.prints("have recently searched for keys with script ", "plan")
	w.do("FUNCTION", "LOAD", searchLibrary)
	w.do("FCALL", "count", "1", "job:1", "job:*")
	p.await("the function is named", func() bool { return strings.Contains(p.prints(ends, "plan"), `keys with function "count", script `) })

	p.write(nodesAt(s[:2]...), spreadCache)
	p.prints(ends+"FT.SEARCH, KEYS within MULTI, MEMORY STATS, SCAN within MULTI, "+counter+".", "plan")
	p.write(nodesAt(s[:2]...), "spread: []")
	if out := p.prints("reloaded", "reload"); !strings.Contains(out, ends+"FT.SEARCH, MEMORY STATS.") || strings.Contains(out, "searched") {
		t.Errorf("the reload has printed:\n%s", out)
	}
	w.refused("not supported", "MEMORY", "STATS")
	expect(t, "the script that is not named", w.do("EVAL", countKeys, "1", "job:1")[:1], ":")
	if out := p.change(nodesAt(s...), "spread: []"); strings.Contains(out, "will fail") {
		t.Errorf("a third node ends nothing:\n%s", out)
	}
}
