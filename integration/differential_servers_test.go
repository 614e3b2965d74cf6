package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/difftest"
)

// split has the commands whose keys may be on several servers.
var split = []string{"del", "exists", "mget", "mset", "touch", "unlink"}

func TestKeysOnSeveralServersAreMergedOrRefused(t *testing.T) {
	a := newTestbed(t)
	merged, elsewhere, together := 0, 0, 0
	for _, protocol := range []int{2, 3} {
		p := &tableRunner{connPair: a.connPair(t, protocol)}
		for i, l := range a.lines(t, commandCases) {
			n := len(l.keys())
			if n < 2 {
				continue
			}
			// Keys with the tags number s and s+3 are on server s.
			here, there := a.tags[i%3], a.tags[(i+1+i/3%2)%3]
			p.multiTag(l, func(k int) naming { return naming{tag: a.tags[i%3+k%2*3]} }) // two tags on one server
			together++
			if slices.Contains(split, nameOf(l.args)) {
				p.multiTag(l, func(k int) naming { return naming{tag: a.tags[(i+k)%len(a.tags)]} })
				p.multiTag(l, func(k int) naming { return naming{suffix: fmt.Sprint("\xff\r\n", k)} })
				merged += 2
				continue
			}
			for odd := range n {
				if p.refusedAcrossServers(l, func(k int) naming { return naming{tag: pick(k == odd, there, here)} }) {
					elsewhere++
				}
			}
		}
		p.drain()
	}
	a.results.report(t)
	t.Logf("%d requests with keys of two tags on one server, %d merged, %d refused", together, merged, elsewhere)
	if together < 200 || merged < 24 || elsewhere < 300 {
		t.Error("too few requests")
	}
}

func pick(yes bool, a, b string) string {
	if yes {
		return a
	}
	return b
}

// multiTag compares a request whose keys have several tags, and the keys afterwards.
func (p *tableRunner) multiTag(l line, names func(key int) naming) {
	p.t.Helper()
	for k, word := range l.keys() {
		p.makeKey(word, names(k))
	}
	p.enqueue(l.namedBy(names))
	p.drain()
	for k, word := range l.keys() {
		p.queueState(names(k).key(word), fmt.Sprintf("(after %q)", l.args))
	}
	p.drain()
}

// refusedAcrossServers sends Ringmain a request that Redis accepts, but with one key on another server. Ringmain must
// refuse it and change nothing. If Redis itself refuses the request, it returns false and sends nothing to Ringmain.
func (p *tableRunner) refusedAcrossServers(l line, names func(key int) naming) bool {
	p.t.Helper()
	setUpKeys := func() {
		for k, word := range l.keys() {
			p.makeKey(word, names(k))
		}
		p.drain()
	}
	setUpKeys()
	args := l.namedBy(names)
	want, err := p.reference.ask(args...)
	if err != nil {
		p.t.Fatal(err)
	}
	if want.IsError() {
		return false
	}
	setUpKeys()
	got, err := p.proxy.ask(args...)
	if err != nil {
		p.t.Fatalf("%q: %v", args, err)
	}
	q := testRequest{args, exact, ""}
	p.compareReply(&q, nil, &got, &difftest.Reply{Value: difftest.Value{Kind: '-'}, Raw: crossSlot})
	for k, word := range l.keys() {
		p.queueState(names(k).key(word), fmt.Sprintf("(after %q was refused)", l.args))
	}
	p.drain()
	return true
}

func TestCommandsOfThousandsOfKeysAreMergedAsOneRedisWould(t *testing.T) {
	a := newTestbed(t, loops(2))
	const total = 5000
	key := func(i int) string { return fmt.Sprintf("k%d\x00\r\n", i*7919%total) }
	mset, keys := []string{"MSET"}, []string{}
	for i := range total {
		mset = append(mset, key(i), strings.Repeat(fmt.Sprint(i), i%40))
		keys = append(keys, key(i), fmt.Sprint("missing", i), key(i/2)) // some keys twice
	}
	with := func(name string, keys ...string) testRequest {
		return testRequest{append([]string{name}, keys...), exact, ""}
	}
	for _, protocol := range []int{2, 3} {
		d := a.connPair(t, protocol)
		d.compare([]testRequest{{mset, exact, ""}, with("MGET", keys...), with("EXISTS", keys...), with("TOUCH", keys...), with("DBSIZE"),
			with("SADD", keys[0], "x"), with("DEL", keys[0]), with("SADD", keys[0], "x"), with("MGET", keys...), with("UNLINK", keys[:total]...),
			with("MGET", keys...), with("DEL", keys...), with("DBSIZE"), with("MSET", mset[1:total]...), with("MSET", mset[1:total+1]...)})
	}
	a.results.report(t)
	if a.results.requests != 30 { // the list above, in both protocols
		t.Errorf("%d requests were compared", a.results.requests)
	}
}
