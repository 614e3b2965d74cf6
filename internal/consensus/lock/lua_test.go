package lock

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// ttlSlack is by how many milliseconds remaining times on the server and in the model may differ. It is far less than the
// difference between two leases, and far more than a busy machine delays a command.
const ttlSlack = 30_000

// steps returns the length of a random walk on real servers: full in the gate, and a quarter of it in `make test`.
func steps(full int) int {
	if tier.IsAll() {
		return full
	}
	return full / 4
}

// scriptWalk runs random scripts on a real server and on the model, and compares the replies and the keys.
type scriptWalk struct {
	t      *testing.T
	conn   *redistest.Conn
	model  *model
	random *rand.Rand
	leases int // how many have been drawn
}

// real executes a command on the real server.
func (w *scriptWalk) real(args ...any) any {
	w.t.Helper()
	reply, err := w.conn.Do(args...)
	if err != nil {
		w.t.Fatal(args, err)
	}
	return reply
}

// set stores a key on both sides. If lease is 0, it never expires.
func (w *scriptWalk) set(key, value string, lease time.Duration) {
	w.t.Helper()
	if lease == 0 {
		w.real("SET", key, value)
		w.model.keys[key] = entry{value: value}
		return
	}
	w.real("SET", key, value, "PX", millis(lease))
	w.model.set(key, value, lease)
}

// delete deletes keys on both sides.
func (w *scriptWalk) delete(keys ...string) {
	w.t.Helper()
	for _, k := range keys {
		w.real("DEL", k)
		delete(w.model.keys, k)
	}
}

func (w *scriptWalk) pick(all ...string) string { return all[w.random.IntN(len(all))] }
func (w *scriptWalk) op() string                { return strings.Repeat(w.pick("a", "b", "c"), 16) }
func (w *scriptWalk) grant() string             { return strings.Repeat(w.pick("0", "a", "b"), 16) }
func (w *scriptWalk) companion() string {
	return fmt.Sprintf("%s %s %08x", w.grant(), w.op(), w.random.IntN(200))
}

// lease returns a lease in milliseconds. The choices differ by much more than the duration of the test. Each is a little longer
// than the time before: whether an equal lease ends later would depend on the millisecond, which the two sides do not share.
func (w *scriptWalk) lease() string {
	w.leases++
	return strconv.Itoa((1+w.random.IntN(3))*1_000_000 + w.leases)
}

// expectedOps returns up to three ops, the last arguments of many scripts.
func (w *scriptWalk) expectedOps() (all []string) {
	for range w.random.IntN(4) {
		all = append(all, w.pick("", w.op(), w.op()))
	}
	return all
}

// changeKeys sometimes changes the keys as other programs or failures could.
func (w *scriptWalk) changeKeys() {
	switch w.random.IntN(40) {
	case 0:
		w.delete("k1", companionPrefix+"k1")
	case 1: // a companion is missing
		w.delete(companionPrefix + "k2")
	case 2: // another program has written the key
		w.set("k2", w.pick("t", "u"), time.Duration(w.random.IntN(2))*2000*time.Second)
	case 3:
		w.set(voting.QuarantineKey, "1", 1000*time.Second)
	case 4, 5, 6, 7:
		w.delete(voting.QuarantineKey)
	}
}

// randomCall returns a random script with keys and arguments that fit it.
func (w *scriptWalk) randomCall() (script *voting.Script, keys, args []string) {
	script = Scripts[w.random.IntN(len(Scripts))]
	keys = [][]string{{"k1"}, {"k2"}, {"k1", "k2"}, {"k2", "k1"}}[w.random.IntN(4)]
	token := w.pick("t", "u")
	switch script {
	case acquireScript, regainScript:
		return script, keys, []string{token, w.lease(), w.companion()}
	case labelScript:
		return script, keys[:1], []string{token, w.grant(), w.grant(), w.pick("0", strconv.Itoa(1+w.random.IntN(50)))}
	case acquireOrExtendScript:
		token += w.pick("", "", "+", "-")
		args = []string{token, w.lease(), w.companion(), w.pick("1", strconv.Itoa(len(token)+1))}
	case extendScript:
		args = []string{token, w.lease(), w.op(), "0000007b", w.pick("", "aaaaaaaa")}
	case prolongScript:
		args = []string{token, w.lease(), "0000032b"}
	case releaseScript:
		args = []string{w.pick(token, token, ""), w.pick("", "", w.grant())}
	case fenceScript:
		keys = keys[:1]
		args = []string{token, strconv.Itoa(1 + w.random.IntN(50)), w.pick("", w.grant())}
	case scanScript:
		return script, nil, []string{"0", companionPrefix}
	default: // queryScript
		return script, keys, nil
	}
	return script, keys, append(args, w.expectedOps()...)
}

// randomBatch returns the locks and the arguments for a batch of random calls of a script.
func (w *scriptWalk) randomBatch(script *voting.Script) (keys, args []string) {
	for calls := 2 + w.random.IntN(3); calls > 0; {
		if drawn, ownKeys, ownArgs := w.randomCall(); drawn == script {
			keys = append(keys, ownKeys...)
			args = append(append(args, strconv.Itoa(2*len(ownKeys)), strconv.Itoa(len(ownArgs))), ownArgs...)
			calls--
		}
	}
	return keys, args
}

// run runs a script on both sides, and returns the lines of the encoded replies. Sometimes the server does not have the
// identity, the settings or the repairs that the script expects.
func (w *scriptWalk) run(script *voting.Script, keys, args []string) (real, modelled []string) {
	w.t.Helper()
	allKeys := append(scriptKeys(keys), voting.IdentityKey, voting.SettingsKey)
	if script.Kind == voting.Vote {
		allKeys = append(allKeys, voting.QuarantineKey)
	}
	guards := []string{w.pick("me", "me", "me", "me", "you"), w.pick("hash", "hash", "hash", "dash"), w.pick("0,2", "0,2", "0,2", "0,2", "0,2", "0,2", "0,2", "")}
	words := slices.Concat([]string{"EVAL", script.Text, strconv.Itoa(len(allKeys))}, allKeys, args, guards)
	var request []any
	for _, word := range words {
		request = append(request, word)
	}
	return flat(w.real(request...)), strings.Split(w.model.execute(words), "\r\n")
}

// This test runs random scripts on a real server and on the model, and compares the replies and the keys.
func TestModelMatchesScriptsOnRealServer(t *testing.T) { compareModelWith(t, redistest.Start(t)) }

func TestScriptsIgnoreTheLanguageOfTheServer(t *testing.T) {
	compareModelWith(t, redistest.StartInDanish(t))
}

func compareModelWith(t *testing.T, server *redistest.Server) {
	conn, err := server.Dial()
	if err != nil {
		t.Fatal(err)
	}
	simulated, began := &world{}, time.Now()
	model := newModel(newMachine(simulated, 1, time.Duration(began.UnixNano())), 0)
	w := &scriptWalk{t: t, conn: conn, model: model, random: rand.New(rand.NewPCG(7, 7))}
	w.set(voting.IdentityKey, "me", 0)
	w.set(voting.SettingsKey, "hash", 0)
	w.set(voting.RepairsKey, "0,2", 0)
	outcomes := map[string]int{}
	for i := range steps(6000) {
		simulated.now = time.Since(began)
		w.changeKeys()
		script, keys, args := w.randomCall()
		if script != scanScript && i%4 == 0 {
			keys, args = w.randomBatch(script)
			script = script.Batch
		}
		want, got := w.run(script, keys, args)
		if script == scanScript { // the order is random, so only the number is compared
			want, got = append(want[:7:7], strconv.Itoa(len(want))), append(got[:7:7], strconv.Itoa(len(got)))
		}
		call := fmt.Sprintf("step %d, %s %q %q", i, script.Name, keys, args)
		if !alike(want, got, script.Kind) {
			t.Fatalf("%s: Redis answers %q, the model %q", call, want, got)
		}
		w.compareKeys(call)
		first := 3 // the line with the script's first value: after the number of values, and the two lines of "ok"
		if script.Kind == voting.Vote {
			first = 7 // four more lines have the server's time
		}
		if script.Batch != nil { // a batch begins with a count
			outcomes[script.Name+" "+got[min(len(got)-1, first)]]++
		}
	}
	if len(outcomes) < 15 {
		t.Errorf("few outcomes were seen: %v", outcomes)
	}
}

// compareKeys checks that both sides have the same locks and companions, with about the same remaining time.
func (w *scriptWalk) compareKeys(call string) {
	w.t.Helper()
	for _, k := range scriptKeys([]string{"k1", "k2"}) {
		want, _ := w.real("GET", k).(string)
		got, _ := w.model.get(k)
		wantLeft, gotLeft := w.real("PTTL", k).(int64), w.model.pttl(k)
		if want != got || wantLeft-gotLeft > ttlSlack || gotLeft-wantLeft > ttlSlack {
			w.t.Fatalf("%s: Redis has %q for %d ms in %s, the model %q for %d ms", call, want, wantLeft, k, got, gotLeft)
		}
	}
}

// flat returns the lines of an encoded reply.
func flat(reply any) (lines []string) {
	var add func(v any)
	add = func(v any) {
		switch v := v.(type) {
		case nil:
			lines = append(lines, "$-1")
		case int64:
			lines = append(lines, fmt.Sprintf(":%d", v))
		case string:
			lines = append(lines, fmt.Sprintf("$%d", len(v)), v)
		case []any:
			lines = append(lines, fmt.Sprintf("*%d", len(v)))
			for _, element := range v {
				add(element)
			}
		default:
			lines = append(lines, fmt.Sprint(v))
		}
	}
	add(reply)
	return append(lines, "")
}

// alike reports whether two replies are equal. It ignores the server's time, and differences of up to ttlSlack
// between remaining times.
func alike(a, b []string, kind voting.Kind) bool {
	if len(a) != len(b) {
		return false
	}
	lastOfTime := 0 // the server's time begins in line 3
	switch {
	case kind == voting.Vote && a[2] == "ok":
		lastOfTime = 6
	case kind == voting.Vote:
		lastOfTime = 8
	}
	for i := range a {
		isTime := i >= 3 && i <= lastOfTime
		if !isTime && a[i] != b[i] && !alikeTTL(a[i], b[i]) {
			return false
		}
	}
	return true
}

// alikeTTL reports whether two lines are remaining times that differ by at most ttlSlack.
func alikeTTL(a, b string) bool {
	n, err := strconv.Atoi(strings.TrimPrefix(a, ":"))
	m, err2 := strconv.Atoi(strings.TrimPrefix(b, ":"))
	return err == nil && err2 == nil && n > 2*ttlSlack && n-m <= ttlSlack && m-n <= ttlSlack
}

// The model only has strings. MGET does not tell another type from a missing key.
func TestKeyOfAnotherTypeIsHeldByNoToken(t *testing.T) {
	conn, err := redistest.Start(t).Dial()
	if err != nil {
		t.Fatal(err)
	}
	w := &scriptWalk{t: t, conn: conn}
	w.real("MSET", voting.IdentityKey, "identity", voting.SettingsKey, "settings")
	w.real("RPUSH", "list", "t")
	servers := &realServers{t: t, conns: []*redistest.Conn{conn}}
	var got []reading
	servers.Call(voting.Call{Script: queryScript, Keys: scriptKeys([]string{"list", "free"})}, func(a voting.Answer) { got = readings(a.Values, 2) })
	if !got[0].held || got[0].token != "" || got[1].held {
		t.Errorf("a list and a free key are read as %+v", got)
	}
}
