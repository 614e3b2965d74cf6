package integration

import (
	"fmt"
	"hash/fnv"
	"strings"
	"testing"

	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/tier"
)

// Without torture, one in 8 altered requests is sent to Ringmain, and one in 25 if the test compares two real servers.
const altered, alteredControl = 8, 25

// share returns n if one in n altered requests is sent.
func (a *testbed) share() uint32 {
	switch {
	case torture():
		return 1
	case a.control:
		return alteredControl
	}
	return altered
}

// tableRunner sends the requests of a table to Ringmain and to the reference server, and compares the replies.
type tableRunner struct {
	*connPair
	names naming        // of the keys in the current line
	queue []testRequest // drain sends them
	every uint32        // one in so many altered requests is sent
}

func TestEveryCommandRepliesAsRedisDoes(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	a := newTestbed(t)
	a.compareAll(t)
	a.expectTolerated(t)
	if a.results.requests < 9_000 || len(a.results.commands) < 150 {
		t.Errorf("only %d requests of %d commands were compared", a.results.requests, len(a.results.commands))
	}
}

func TestTwoRedisServersReplyAlike(t *testing.T) {
	tier.Long(t)
	newControl(t).compareAll(t)
}

// compareAll sends the whole table in both protocol versions, with different names of keys.
func (a *testbed) compareAll(t *testing.T) {
	t.Helper()
	lines := a.lines(t, commandCases)
	for _, variant := range []struct {
		protocol int
		suffix   string
	}{{2, ""}, {3, "\x00\r\n\xff {}"}} {
		if a.control && variant.protocol == 2 && !torture() {
			continue // one protocol is enough to check the comparison itself
		}
		a.flush(t)
		p := &tableRunner{connPair: a.connPair(t, variant.protocol), every: a.share()}
		seen := map[string]int{}
		for i, l := range lines {
			p.names = naming{a.tags[i%len(a.tags)], variant.suffix}
			name := nameOf(l.args)
			p.compareLine(l, seen[name] < 2 || torture()) // two lines of each command are enough to try other types of keys
			seen[name]++
		}
		p.drain()
	}
	a.results.report(t)
}

// lines parses a table. It omits commands that Ringmain does not support or that this version of the server lacks.
func (a *testbed) lines(t *testing.T, table string) []line {
	t.Helper()
	dumps := a.dumps(t)
	var out []line
	for text := range strings.Lines(table) {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		l, err := parseLine(text, dumps)
		if err != nil {
			t.Fatal(err)
		}
		if _, known := a.known[nameOf(l.args)]; known && a.serves(l.args) && !(a.cluster && differsInCluster(l.args)) {
			out = append(out, l)
		}
	}
	return out
}

// dumps returns the payloads for RESTORE, made by a real server.
func (a *testbed) dumps(t *testing.T) map[string]string {
	t.Helper()
	dumps := map[string]string{}
	c, err := a.reference.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, name := range fixtureNames {
		requests, err := setup(name, naming{})
		if err != nil {
			t.Fatal(err)
		}
		for _, args := range append(requests, []string{"DUMP", naming{}.key(name)}) {
			reply, err := c.Do(words(args)...)
			if err != nil {
				t.Fatalf("%q: %v", args, err)
			}
			if s, ok := reply.(string); ok {
				dumps[name] = s
			}
		}
	}
	return dumps
}

func words(args []string) []any {
	var out []any
	for _, a := range args {
		out = append(out, a)
	}
	return out
}

// compareLine sends a line, compares the keys afterwards, and sends some alterations of the line. If types is true, some
// alterations have keys of other types.
func (p *tableRunner) compareLine(l line, types bool) {
	p.t.Helper()
	p.setUpKeys(l)
	p.put(l)
	p.drain()
	if !modeOf(l.named(p.names)).loose {
		p.compareKeys(l)
	}
	if !l.alter {
		return
	}
	writes := p.a.known[nameOf(l.args)]
	p.setUpKeys(l)
	for _, other := range l.alterations(head(l.args), types) {
		if !p.sampled(other) {
			continue
		}
		if writes {
			p.setUpKeys(other)
		}
		p.put(other)
		if writes && modeOf(other.named(p.names)).loose {
			p.setUpKeys(other) // the random change has left different keys on the two servers
		}
	}
	p.drain()
}

// sampled reports whether an alteration is sent. The choice is the same in every run.
func (p *tableRunner) sampled(l line) bool {
	h := fnv.New32a()
	fmt.Fprintf(h, "%q %d", l.args, p.protocol)
	return h.Sum32()%p.every == 0
}

// setUpKeys creates the keys of a line in their initial state.
func (p *tableRunner) setUpKeys(l line) {
	p.t.Helper()
	for _, word := range l.fixturesOf() {
		p.makeKey(word, p.names)
	}
}

// makeKey queues the requests that create a fixture under a name.
func (p *tableRunner) makeKey(word string, names naming) {
	p.t.Helper()
	requests, err := setup(word, names)
	if err != nil {
		p.t.Fatal(err)
	}
	for i, args := range requests {
		m := exact
		if i == 0 { // DEL of a key that may exist on one side only
			m = mode{compare: plain(difftest.Shape)}
		}
		p.queue = append(p.queue, testRequest{args, m, fixture})
	}
}

// fixture is the testRequest.note of requests that only set up keys.
const fixture = "(a fixture)"

// put queues the request of a line.
func (p *tableRunner) put(l line) { p.enqueue(l.named(p.names)) }

// enqueue queues a request, unless it may block. Some replies can only be compared if the value of the key is known.
// Then enqueue first queues another request that reads the value.
func (p *tableRunner) enqueue(args []string) {
	if len(args) == 0 || blocks(args) {
		return
	}
	if losesReplies(args) {
		p.drain()
	}
	m := modeOf(args)
	if m.before != nil {
		p.queue = append(p.queue, testRequest{m.before(args), mode{compare: plain(difftest.Unordered(2))}, "(what there is)"})
		if before := &p.queue[len(p.queue)-1]; before.args[0] == "SMEMBERS" || before.args[0] == "KEYS" {
			before.mode = unordered(1)
		}
	}
	p.queue = append(p.queue, testRequest{args, m, ""})
}

// blocks reports whether a request may block.
func blocks(args []string) bool {
	name := nameOf(args)
	if name != "xread" && name != "xreadgroup" {
		return false
	}
	for _, a := range args {
		if strings.EqualFold(a, "block") {
			return true
		}
	}
	return false
}

// drain sends the queued requests and compares the replies.
func (p *tableRunner) drain() {
	p.t.Helper()
	p.compare(p.queue)
	p.queue = nil
}

// readings has the commands that show the whole value of a key, by its type.
var readings = map[string][]string{
	"string": {"GET @"}, "list": {"LRANGE @ 0 -1"}, "set": {"SMEMBERS @"}, "hash": {"HGETALL @"},
	"zset": {"ZRANGE @ 0 -1 WITHSCORES"}, "stream": {"XRANGE @ - +", "XINFO GROUPS @", "XINFO STREAM @"},
}

// compareKeys compares the values that the keys of a line have on the two servers.
func (p *tableRunner) compareKeys(l line) {
	p.t.Helper()
	for _, name := range l.fixturesOf() {
		p.queueState(p.names.key(name), fmt.Sprintf("(after %q)", l.args))
	}
	p.drain()
}

// queueState queues the requests that show the whole value of a key.
func (p *tableRunner) queueState(key, note string) {
	p.t.Helper()
	reply, err := p.reference.ask("TYPE", key) // requests that are still queued do not change the key
	if err != nil {
		p.t.Fatal(err)
	}
	texts := append([]string{"TYPE @", "PEXPIRETIME @"}, readings[reply.Text]...)
	for _, text := range texts {
		args := strings.Fields(text)
		for i, a := range args {
			if a == "@" {
				args[i] = key
			}
		}
		p.queue = append(p.queue, testRequest{args, modeOf(args), note})
	}
}
