package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/tier"
)

// warnsOf reloads a configuration, and expects a single cost with a text, or none if that is "".
func (r *reloadable) warnsOf(want, text string, force bool) {
	r.Helper()
	r.text = text
	ctx := api.WatchCosts(r.Context(), func(api.Cost) {})
	_, err := r.app.Reload(ctx, force)
	succeed(r.T, err)
	if costs := api.ToldCosts(ctx); len(costs) != min(1, len(want)) || !strings.Contains(fmt.Sprint(costs), want) {
		r.Errorf("the costs are %v, want %q", costs, want)
	}
}

func TestReloadCountsTheKeysThatANewPatternHides(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	s := startRedis(t, 2)
	pool := fmt.Sprintf("listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: ''}\npools: {main: {nodes: [%s, %s]}}\n", s[0].Addr(), s[1].Addr())
	r := startReloadable(t, pool)
	expectReplies(t, dial(t, r.addr), [2]string{"MSET n:1 1 n:2 1 n:3 1 n:own 1 lock:1 1 other 1", "+OK"})
	counters := pool + "quorums: {q: {embedded: 3}}\ncounters:\n- {keys: 'n:own', mode: owner}\n- {keys: 'unused:*', quorum: q}\n"
	r.warnsOf("", counters, false)
	counters += "- {keys: 'n:*', quorum: q}\n"
	r.warnsOf("3 keys will be missing", counters, false)
	r.warnsOf("1 key will be missing", counters+"locks: [{keys: 'lock:*', quorum: q}]\n", false)
}

func TestReloadCountsTheCountersThatANewPatternTakesFromTheirQuorum(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	before := quorumConfig(startRedis(t, 3, durable...), "") + quorumCounters
	if code, said := quorumInit(t, before, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startReloadable(t, before)
	w := dial(t, r.addr)
	for _, key := range []string{"counter:a1", "counter:a2", "counter:b"} {
		eventually(t, "the counter counts", func() bool { return strings.HasPrefix(w.do("INCR", key), ":") })
	}
	// Without force, ringmain quorum change would have to come first.
	r.warnsOf("Quorum safe: 2 counters will be missing", strings.NewReplacer(
		"quorums: {", "quorums: {other: {embedded: 3}, ", "counters: [", "counters: [{keys: 'counter:a*', quorum: other}, ").Replace(before), true)
}
