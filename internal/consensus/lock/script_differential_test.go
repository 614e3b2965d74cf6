package lock

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/lock/scripts"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/lockscripts"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// A script must get the same reply from a quorum as from a single Redis that runs it. These tests run each known
// script on one server and through an Engine on three others, and compare the encoded replies and the locks.

// realServers implements Servers with real Redis servers. Call runs the script and calls done before it returns.
type realServers struct {
	t     testing.TB
	conns []*redistest.Conn
}

func (s *realServers) Len() int                       { return len(s.conns) }
func (s *realServers) Barred(int, voting.Kind) string { return "" }
func (s *realServers) Missing(voting.Kind) string     { return "all are there" }
func (s *realServers) Dispute(*voting.Command) string { return "" }
func (s *realServers) Refusal(voting.Kind) string     { return "all are there" }
func (s *realServers) StragglerWait(took time.Duration) time.Duration {
	return 3*took + time.Millisecond
}

func (s *realServers) Supersede(int, int, func([]int, error)) { s.t.Error("a lock begins a repair") }

func (s *realServers) Era() uint64 { return 1 }

func (s *realServers) Persistent() bool { return true }

// Call adds the guards' keys and values, as a voting.Set does.
func (s *realServers) Call(c voting.Call, done func(voting.Answer)) {
	keys := append(slices.Clone(c.Keys), voting.IdentityKey, voting.SettingsKey)
	headers := 1 // elements before the script's own values: "ok"
	if c.Script.Kind == voting.Vote {
		keys = append(keys, voting.QuarantineKey)
		headers = 3 // and the time in two parts
	}
	request := []any{"EVAL", c.Script.Text, strconv.Itoa(len(keys))}
	for _, word := range slices.Concat(keys, c.Args, []string{"identity", "settings", ""}) {
		request = append(request, word)
	}
	reply, err := s.conns[c.Server].Do(request...)
	elements, ok := reply.([]any)
	if err != nil || !ok || len(elements) < headers || fmt.Sprint(elements[0]) != "ok" {
		s.t.Fatalf("%s: %v, %v", c.Script.Name, reply, err)
	}
	var values []voting.Value
	for _, e := range elements[headers:] {
		switch e := e.(type) {
		case nil:
			values = append(values, voting.Value{Null: true})
		case int64:
			values = append(values, voting.Value{Int: e})
		default:
			values = append(values, voting.Value{Text: fmt.Sprint(e)})
		}
	}
	done(voting.Answer{Outcome: voting.Done, Values: values})
}

// realClock is the machine's clock. Timers never fire, since these tests need none.
type realClock struct{ start time.Time }

func (c realClock) Now() voting.Instant {
	return voting.Instant{Monotonic: time.Since(c.start), Wall: time.Duration(time.Now().UnixNano())}
}
func (c realClock) After(time.Duration, func()) voting.Timer { return deadTimer{} }

type deadTimer struct{}

func (deadTimer) Stop() bool { return true }

// comparison sends the same commands to a single Redis and to an Engine on three others.
type comparison struct {
	t      testing.TB
	conn   net.Conn
	reader *difftest.Reader
	engine *Engine
}

const testPattern = `locks[0], "lock:*"`

// testTTL is the TTL of all locks, longer than any test.
const testTTL = 10 * time.Minute

func startComparison(t testing.TB) *comparison {
	conn, err := net.Dial("tcp", redistest.Start(t).Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	servers := &realServers{t: t}
	for range 3 {
		c, err := redistest.Dial(redistest.Start(t).Addr(), testTTL)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		for key, value := range map[string]string{voting.IdentityKey: "identity", voting.SettingsKey: "settings"} {
			if _, err := c.Do("SET", key, value); err != nil {
				t.Fatal(err)
			}
		}
		servers.conns = append(servers.conns, c)
	}
	settings := Settings{NodeTimeout: time.Minute, Patterns: []Pattern{{
		Name: testPattern, MinTTL: time.Millisecond, MaxTTL: 10 * testTTL, DriftFactor: 0.01, NodeTimeoutFactor: 0.05, PadTTL: true, AllowDel: true,
	}}}
	engine := New(settings, servers, realClock{time.Now()}, rand.New(rand.NewPCG(1, 2)), nil)
	return &comparison{t: t, conn: conn, reader: difftest.NewReader(conn), engine: engine}
}

func (w *comparison) onRedis(args ...string) difftest.Reply {
	w.t.Helper()
	if _, err := w.conn.Write(resp.AppendCommand(nil, args...)); err != nil {
		w.t.Fatal(err)
	}
	reply, err := w.reader.Read()
	if err != nil {
		w.t.Fatal(err)
	}
	return reply
}

// setProtocol selects the protocol version.
func (w *comparison) setProtocol(protocol int) { w.onRedis("HELLO", strconv.Itoa(protocol)) }

// onEngine executes a command on the engine. args[first] is the first of its n keys.
func (w *comparison) onEngine(protocol, first, n int, args ...string) difftest.Reply {
	w.t.Helper()
	c := voting.Command{Name: strings.ToLower(args[0]), Protocol: protocol}
	for i, a := range args {
		c.Args = append(c.Args, []byte(a))
		if i >= first && i < first+n {
			c.Keys = append(c.Keys, i)
		}
	}
	var raw []byte
	w.engine.Do(c, func(reply []byte, _ *misfit.Error) { raw = reply })
	reply, err := difftest.NewReader(strings.NewReader(string(raw))).Read()
	if err != nil || reply.Raw != string(raw) {
		w.t.Fatalf("%q is no reply: %v", raw, err)
	}
	return reply
}

// compare runs a script on both sides with a command, EVAL or EVALSHA, and compares the replies and then the keys.
func (w *comparison) compare(what string, protocol int, keys []string, script string, k knownText, argv []string) {
	w.t.Helper()
	args := slices.Concat([]string{script, k.text, strconv.Itoa(len(keys))}, keys, argv)
	if script == "EVALSHA" {
		args[1] = w.onRedis("SCRIPT", "LOAD", k.text).Text
	}
	want := w.onRedis(args...)
	if k.original != "" {
		args[0], args[1] = "EVALSHA", k.original
	}
	got := w.onEngine(protocol, 3, len(keys), args...)
	// Remaining times differ by the duration of the test.
	if diff := difftest.Within(testTTL.Milliseconds()/2, 8)(&got, &want); diff != "" {
		w.t.Errorf("%s: %s %q on %v: %q, where Redis says %q: %s", what, script, argv, keys, got.Raw, want.Raw, diff)
	}
	for _, k := range keys {
		w.compareKey(what, protocol, "GET", k)
		w.compareKey(what, protocol, "PTTL", k)
	}
}

// compareKey compares the replies of both sides to a command on a key.
func (w *comparison) compareKey(what string, protocol int, command, key string) {
	w.t.Helper()
	got, want := w.onEngine(protocol, 1, 1, command, key), w.onRedis(command, key)
	if diff := difftest.Within(testTTL.Milliseconds()/2, 8)(&got, &want); diff != "" {
		w.t.Errorf("%s: then %s of %s is %q, not %q", what, command, key, got.Raw, want.Raw)
	}
}

// hold gives the lock on a key to a token, on both sides. If the token is "", the lock becomes free.
func (w *comparison) hold(key, token string) {
	w.t.Helper()
	w.onRedis("DEL", key)
	w.onEngine(2, 1, 1, "DEL", key)
	if token == "" {
		return
	}
	ms := strconv.FormatInt(testTTL.Milliseconds(), 10)
	args := []string{"SET", key, token, "NX", "PX", ms}
	if got, want := w.onEngine(2, 1, 1, args...), w.onRedis(args...); got.Raw != want.Raw || got.Raw != "+OK\r\n" {
		w.t.Fatalf("SET of %s: %q, %q", key, got.Raw, want.Raw)
	}
}

// knownText is a script that the single Redis runs. The engine gets the same text, or for a double the digest of the original.
type knownText struct {
	name, text string
	*scripts.Entry
	original string // "" unless text is a double
}

// doubles returns a double for each entry that a quorum supports.
func doubles(t testing.TB) (all []knownText) {
	for _, d := range lockscripts.Doubles() {
		e, ok := scripts.BySHA(d.Digest)
		if !ok {
			t.Fatalf("%s is not known", d.Digest)
		}
		all = append(all, knownText{d.Name, d.Text, e, d.Digest})
	}
	return all
}

// installedTexts returns the scripts of the installed libraries that a quorum supports.
func installedTexts(t testing.TB) (all []knownText) {
	for _, o := range lockscripts.Installed(t) {
		e, ok := scripts.Recognise(o.Text)
		if !ok {
			t.Fatalf("%s of %s is not recognised", o.Digest, o.Library)
		}
		if e.Class != scripts.Unsupported {
			all = append(all, knownText{name: o.Library + " " + o.Digest, text: o.Text, Entry: e})
		}
	}
	return all
}

// argv returns arguments for a script. variant has a bit for each of two arguments: bit 0 changes New from "yes"
// to "no", and bit 1 changes Adds from "0" to "1".
func (k knownText) argv(token string, variant int) []string {
	argv := make([]string, k.Args)
	set := func(at int, value string) {
		if at > 0 {
			argv[at-1] = value
		}
	}
	if k.Selects {
		argv[0] = "0"
	}
	set(k.Token, token)
	set(k.Prefix, strconv.Itoa(len(alice)))
	switch k.Unit {
	case scripts.Milliseconds:
		set(k.TTL, strconv.FormatInt(testTTL.Milliseconds(), 10))
	case scripts.Seconds:
		set(k.TTL, strconv.Itoa(int(testTTL/time.Second)))
	case scripts.UnixMilliseconds:
		set(k.TTL, strconv.FormatInt(time.Now().Add(testTTL).UnixMilli(), 10))
	}
	set(k.New, []string{"yes", "no"}[variant&1])
	set(k.Adds, []string{"0", "1"}[variant>>1&1])
	return argv
}

// Tokens. For scripts that compare only a prefix, alices is the same as alice.
const (
	nobody  = ""
	alice   = "alice"
	alices  = "alice and more"
	bob     = "bob's"
	similar = "alicf"
	shorter = "alic"
)

// lockCase is the state of the locks before a script runs.
type lockCase struct {
	holders  []string // the token that holds each lock, or nobody
	keyTwice bool     // the script gets the first key twice, instead of all keys
}

// lockCases returns the states to test a script with. If it takes several keys, some cases have two locks.
func (k knownText) lockCases() (all []lockCase) {
	for _, first := range []string{nobody, alice, alices, bob, similar, shorter} {
		all = append(all, lockCase{holders: []string{first}})
		if k.Keys != 0 {
			continue
		}
		for _, second := range []string{nobody, alice, bob} {
			oneIsFree := (first == nobody) != (second == nobody)
			if k.Class == scripts.AcquireOrExtend && oneIsFree && first != bob && second != bob {
				continue // here a quorum differs: it takes the free locks and extends the others
			}
			all = append(all, lockCase{holders: []string{first, second}})
		}
		all = append(all, lockCase{holders: []string{first}, keyTwice: true})
	}
	return all
}

// prepare puts the locks of a case into their state on both sides, and returns the script's keys.
func (w *comparison) prepare(c lockCase) (keys []string) {
	w.t.Helper()
	for i, holder := range c.holders {
		keys = append(keys, fmt.Sprintf("lock:%d", i))
		w.hold(keys[i], holder)
	}
	if c.keyTwice {
		return []string{keys[0], keys[0]}
	}
	return keys
}

// compareCase runs a script by its text, and then once more by its digest.
func (w *comparison) compareCase(k knownText, protocol int, c lockCase, variant int) {
	w.t.Helper()
	keys := w.prepare(c)
	what := fmt.Sprintf("%s, held by %q", k.name, c.holders)
	w.compare(what, protocol, keys, "EVAL", k, k.argv(alice, variant))
	w.compare(what+", again", protocol, keys, "EVALSHA", k, k.argv(alice, variant))
}

func TestKnownScriptsGetRepliesOfSingleRedis(t *testing.T) {
	tier.Long(t)
	w := startComparison(t)
	for _, k := range append(doubles(t), installedTexts(t)...) {
		for _, protocol := range []int{2, 3} {
			w.setProtocol(protocol)
			for _, c := range k.lockCases() {
				for variant := range 4 {
					if variant&1 > 0 && k.New == 0 || variant&2 > 0 && k.Adds == 0 {
						continue // the script has no such argument
					}
					w.compareCase(k, protocol, c, variant)
				}
			}
		}
	}
}

// Clients of all libraries compete for a few locks.
func TestMixedLibrariesGetRepliesOfSingleRedis(t *testing.T) {
	w := startComparison(t)
	texts := doubles(t)
	rng := rand.New(rand.NewPCG(7, 1))
	tokens := []string{alice, alices, bob}
	granted := 0
	for step := range steps(1500) {
		k := texts[rng.IntN(len(texts))]
		keys := []string{fmt.Sprintf("lock:%d", rng.IntN(3))}
		if k.Keys == 0 && k.Class != scripts.AcquireOrExtend && rng.IntN(3) == 0 {
			keys = []string{"lock:1", "lock:2"}
		}
		token := tokens[rng.IntN(len(tokens))]
		variant := rng.IntN(2) | 2 // never adds a TTL to the remaining time: the sum would soon exceed max_ttl
		w.compare(fmt.Sprintf("step %d: %s", step, k.name), 2, keys, "EVAL", k, k.argv(token, variant))
		if w.onRedis("GET", keys[0]).Text == token {
			granted++
		}
		if t.Failed() {
			return
		}
	}
	if granted < steps(200) {
		t.Errorf("the token had the lock after only %d steps: the test does too little", granted)
	}
}

func TestExpiredLockIsGoneForEveryScript(t *testing.T) {
	w := startComparison(t)
	for i, k := range doubles(t) {
		key := fmt.Sprintf("lock:%d", i)
		args := []string{"SET", key, alice, "NX", "PX", "5"}
		w.onEngine(2, 1, 1, args...)
		w.onRedis(args...)
		deadline := time.Now().Add(time.Minute)
		for !w.onRedis("GET", key).Null || !w.onEngine(2, 1, 1, "GET", key).Null {
			if time.Now().After(deadline) {
				t.Fatalf("%s does not expire", key)
			}
			time.Sleep(2 * time.Millisecond)
		}
		w.compare(k.name+", after expiry", 2, []string{key}, "EVAL", k, k.argv(alice, 0))
	}
}
