package counter

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/consensus/misfit"
)

// pool implements Ordinary. While it hangs, its answers wait for release.
type pool struct {
	numbers map[string]bool
	lookups int
	hangs   bool
	pending []func()
}

func (*pool) MayExist(key string) bool { return key != "settled" }

func (p *pool) LookUp(key string, done func(refusal string)) {
	p.lookups++
	p.pending = append(p.pending, func() { done(map[bool]string{true: "NOQUORUM adopt"}[p.numbers[key]]) })
	if !p.hangs {
		p.release()
	}
}

func (p *pool) release() {
	pending := p.pending
	p.pending = nil
	for _, answer := range pending {
		answer()
	}
}

const refused = "-NOQUORUM adopt "

// besidePool returns a fixture whose pool has a number in the key old.
func besidePool(change ...func(*Pattern)) (*fixture, *pool) {
	p := &pool{numbers: map[string]bool{"old": true, "settled": true}}
	return newFixture(3, append(change, func(pattern *Pattern) { pattern.Ordinary = p })...), p
}

// secondProxy returns another Engine for the same servers and pool.
func (f *fixture) secondProxy() *fixture {
	return &fixture{f.reliableServers, f.clock, New(Settings{Patterns: f.engine.patterns}, f.reliableServers, f.clock, rand.New(rand.NewPCG(3, 4)), 8)}
}

func (f *fixture) adopt(key string, n int64) (adopted bool) {
	f.engine.Adopt(&f.engine.patterns[0], key, n, func(is bool, err error) { adopted = is && err == nil })
	f.clock.pass(maxRetry)
	return adopted
}

// expect takes pairs of a command and its reply.
func (f *fixture) expect(t *testing.T, steps ...string) {
	t.Helper()
	for step := range slices.Chunk(steps, 2) {
		var replies []string
		f.send(&replies, step[0])
		if f.clock.pass(maxRetry); !slices.Equal(replies, step[1:]) {
			t.Errorf("%s: got %q, want %q", step[0], replies, step[1])
		}
	}
}

// send appends the replies to a list when they arrive.
func (f *fixture) send(replies *[]string, lines ...string) {
	for _, line := range lines {
		f.engine.Do(command(line), func(reply []byte, _ *misfit.Error) {
			*replies = append(*replies, strings.ReplaceAll(string(reply), "\r\n", " "))
		})
	}
}

func TestCounterThatWouldHideANumberIsRefusedUntilItIsAdopted(t *testing.T) {
	for _, likeChanges := range []bool{false, true} {
		for _, line := range []string{"incr old", "get old", "mget new old", "exists old", "del old", "setnx old 0", "set old 1", "ttl old"} {
			f, _ := besidePool(func(p *Pattern) { p.ReadsLikeChanges = likeChanges })
			f.expect(t, line, refused, line, refused)
			f.secondProxy().expect(t, line, refused) // the servers may have promises by now
			if !f.secondProxy().adopt("old", 4711) {
				t.Errorf("after %s, the counter is not adopted", line)
			}
			f.expect(t, "incr old", ":4712 ", "incr new", ":1 ", "incr settled", ":1 ")
		}
	}
}

func TestUsedCountersNeedNoLookupAndAreNotAdopted(t *testing.T) {
	f, pool := besidePool()
	f.expect(t, "incr a", ":1 ", "incr b", ":1 ", "del b", ":1 ")
	pool.numbers, pool.lookups = map[string]bool{"a": true, "b": true}, 0
	other := f.secondProxy()
	if other.adopt("a", 9) || other.adopt("b", 9) {
		t.Error("a used counter is adopted")
	}
	other.expect(t, "mget a b", "*2 $1 1 $-1 ", "incr a", ":2 ")
	for key, want := range map[string]Register{"a": {true, true, 2}, "b": {IsUsed: true}, "old": {}} {
		got := Register{N: -1}
		if f.engine.Inspect(&f.engine.patterns[0], key, func(r Register, _ error) { got = r }); got != want {
			t.Errorf("%s: got %+v, want %+v", key, got, want)
		}
	}
	if f.expect(t, "incr b", ":1 "); pool.lookups > 0 {
		t.Errorf("%d lookups", pool.lookups)
	}
}

func TestCommandsKeepTheirOrderDuringALookup(t *testing.T) {
	f, pool := besidePool()
	pool.hangs = true
	var replies []string
	f.send(&replies, "set a 5", "incr a", "get a", "del a", "incr a")
	pool.release()
	if want := []string{"+OK ", ":6 ", "$1 6 ", ":1 ", ":1 "}; !slices.Equal(replies, want) || pool.lookups != 1 {
		t.Errorf("got %q after %d lookups", replies, pool.lookups)
	}
}

func TestEachBatchOfAnUnusedCounterHasItsOwnLookup(t *testing.T) {
	f, pool := besidePool(func(p *Pattern) { p.ReadsLikeChanges = true }) // so that the proposer keeps a promise
	f.expect(t, "get a", "$-1 ")
	pool.numbers["a"] = true
	f.expect(t, "incr a", refused)
}

func TestLookupDoesNotHideAnAdoptionThatOvertakesIt(t *testing.T) {
	for line, want := range map[string]string{"get old": "$1 7 ", "incr old": ":8 "} {
		f, pool := besidePool()
		pool.hangs = true
		var replies []string
		f.send(&replies, line)
		f.secondProxy().adopt("old", 7)
		delete(pool.numbers, "old")
		pool.release()
		if f.clock.pass(maxRetry); !slices.Equal(replies, []string{want}) {
			t.Errorf("%s: got %q", line, replies)
		}
	}
}

func TestFullQuorumDoesNotHideANumber(t *testing.T) {
	f, _ := besidePool(func(p *Pattern) { p.MaxKeys, p.ReadsLikeChanges = 1, true })
	f.expect(t, "incr a", ":1 ", "get old", refused)
}

func TestRefusedCommandsWriteOnlyOnce(t *testing.T) {
	f, _ := besidePool()
	f.expect(t, "incr old", refused)
	before := maps.Clone(f.acceptors[0].Keys)
	if f.expect(t, "incr old", refused); !maps.Equal(before, f.acceptors[0].Keys) {
		t.Error("a refused command competes with the adoption")
	}
}

func TestBusyClientsDoNotHoldUpAnAdoption(t *testing.T) {
	f, pool := besidePool()
	pool.hangs = true
	var replies []string
	adopted := false
	f.send(&replies, "incr old", "incr old")
	f.engine.Adopt(&f.engine.patterns[0], "old", 7, func(is bool, _ error) { adopted = is })
	for range 3 {
		f.send(&replies, "incr old")
		pool.release()
	}
	if !adopted || replies[0] != refused || !slices.Contains(replies, ":8 ") {
		t.Errorf("adopted: %v, replies: %q", adopted, replies)
	}
}

func TestRepairTakesNoCommandPastItsLookup(t *testing.T) {
	f, _ := besidePool()
	servers := &delayedServers{reliableServers: f.reliableServers}
	f.engine.servers = servers
	for i, a := range f.acceptors { // they differ, so the repair must propose a state
		a.Keys[clientRegister+"old"] = ballot{1, 0}.String() + ballot{0, uint64(i) + 1}.String() + "- 0"
	}
	var replies []string
	f.engine.submit([]byte(clientRegister+"old"), &f.engine.refills, operation{op: opCopy, onResult: func(result) {}})
	f.send(&replies, "incr old")
	if servers.answer(); !slices.Equal(replies, []string{refused}) {
		t.Errorf("got %q", replies)
	}
}
