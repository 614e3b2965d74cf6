package counter

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/registers"
)

// runOnServer runs a script on a real server, as voting.Set does. The keys that guard the script have the expected values.
func runOnServer(t *testing.T, server *redistest.Conn, s *voting.Script, keys, args []string) []voting.Value {
	t.Helper()
	guards, expected := []string{voting.IdentityKey, voting.SettingsKey}, []string{"identity", "settings", ""}
	if s.Kind == voting.Refill {
		guards, expected = []string{voting.RepairKey}, []string{"mark"}
	}
	line := []any{"EVAL", s.Text, len(keys) + len(guards)}
	for _, k := range slices.Concat(keys, guards, args, expected) {
		line = append(line, k)
	}
	reply, err := server.Do(line...)
	if err != nil {
		t.Fatalf("%s %q %q: %v", s.Name, keys, args, err)
	}
	list, ok := reply.([]any)
	if !ok || len(list) == 0 || list[0] != "ok" {
		t.Fatalf("%s %q %q: %v", s.Name, keys, args, reply)
	}
	var values []voting.Value
	for _, v := range list[1:] {
		switch v := v.(type) {
		case int64:
			values = append(values, voting.Value{Int: v})
		case string:
			values = append(values, voting.Value{Text: v})
		default:
			t.Fatalf("%s returned %T", s.Name, v)
		}
	}
	return values
}

// randomCall returns a script with random arguments, for registers that often exist on the model. step is the number of
// the call: later calls use more registers.
func randomCall(rng *rand.Rand, model *registers.Acceptor, step int, last *state) (script *voting.Script, keys, args []string) {
	// Numbers of very different sizes, to test the order of ballots.
	b := ballot{uint64(2+rng.IntN(4))<<epochBits | rng.Uint64()>>(1+rng.IntN(63))>>(64-epochBits), rng.Uint64() >> rng.IntN(64)}
	key := fmt.Sprintf("__ringmain:c:%d", rng.IntN(6+step/40))
	if rng.IntN(8) == 0 {
		b.by = 0
	}
	if rng.IntN(8) == 0 { // just before a carry from the lower half of the number, or before the end of the epoch
		b.n |= []uint64{1<<24 - 1, 1<<epochBits - 1}[rng.IntN(8)/7]
		b.n -= uint64(1 + rng.IntN(2))
	}
	switch rng.IntN(9) {
	case 0, 1:
		replaces := []string{noBallot, b.String(), ballot{math.MaxUint64, 0}.String()}
		return prepareScript, []string{key}, []string{b.String(), replaces[rng.IntN(3)], []string{"0", "40"}[rng.IntN(2)]}
	case 2:
		*last = last.withBatch(maxBatches, batch{by: rng.Uint64() >> 58, seq: rng.Uint64()}, value{n: int64(rng.Uint64()), exists: rng.IntN(5) > 0})
		last.text = []string{"", "a text", "two\nlines"}[rng.IntN(3)]
		return acceptScript, []string{key}, []string{ballot{b.n + 1, b.by}.String() + b.String() + string(last.append(nil))}
	case 3:
		return readScript, []string{key}, nil
	case 4:
		floor := ballot{uint64(3+rng.IntN(2)) << epochBits, 0}
		if rng.IntN(10) > 0 {
			floor = b
		}
		return missingScript, []string{key, key + "0", key + "1"}, []string{floor.String()}
	case 5:
		return copyScript, []string{key, key + "0"}, []string{b.String(), ballot{b.n >> 1, 1}.String() + "17 5", noBallot}
	case 6:
		return promiseScript, []string{key, key + "0", key + "1", key + "2"}, []string{b.String()}
	case 7:
		return proposeScript, []string{key, key + "0"}, []string{b.String(), b.String() + "17 5", b.String() + "- 6"}
	}
	accepted := noBallot
	if r := model.Keys[key]; r != "" && rng.IntN(2) == 0 {
		accepted = r[ballotLen : 2*ballotLen]
	}
	return textScript, []string{key}, []string{accepted}
}

// This test runs the same scripts on a real server and on the model, and compares the replies and then all keys.
func TestModelMatchesScriptsOnRealServer(t *testing.T) { compareModelWith(t, redistest.Start(t)) }

func TestScriptsIgnoreTheLanguageOfTheServer(t *testing.T) {
	s := redistest.StartInDanish(t)
	compareModelWith(t, s)
	server, err := s.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	// Each script gets each pair of these ballots, as the one that the server has and as that of the request.
	ballots := []string{ballot{0xaa, 1}.String(), ballot{0xab, 1}.String(), ballot{0xb0, 0xaa}.String(), ballot{0xb0, 0xf0}.String()}
	for _, has := range ballots {
		for _, b := range ballots {
			for script, args := range map[*voting.Script][]string{
				prepareScript: {b, b, "0"}, acceptScript: {b + b + "1 1"}, promiseScript: {b}, proposeScript: {b, b + "1 1"},
				missingScript: {b}, copyScript: {b, b + "1 1"}, acceptScript.Batch: {"1", "1", b + b + "1 1"},
			} {
				compareOnce(t, server, script, args, floorKey, has)
				compareOnce(t, server, script, args, "k", has+has+"2 2")
			}
			compareOnce(t, server, prepareScript, []string{b, ballots[1], "0"}, "k", has+noBallot)
			compareOnce(t, server, prepareScript, []string{b, ballot{math.MaxUint64, 0}.String(), "0"}, "k", has+noBallot)
		}
	}
}

// compareOnce runs a script on the register k, while both sides have only one key.
func compareOnce(t *testing.T, server *redistest.Conn, script *voting.Script, args []string, key, value string) {
	t.Helper()
	model := registers.New()
	model.Keys[key] = value
	for _, command := range [][]any{{"DEL", "k", floorKey}, {"MSET", key, value, voting.RepairKey, "mark"}} {
		if _, err := server.Do(command...); err != nil {
			t.Fatal(err)
		}
	}
	got, want := runOnServer(t, server, script, []string{"k"}, args), []voting.Value(nil)
	if script == acceptScript.Batch {
		got, want = got[1:], model.Run(acceptScript, []string{"k"}, args[2:])
	} else {
		want = model.Run(script, []string{"k"}, args)
	}
	reply, _ := server.Do("GET", "k")
	if stored, _ := reply.(string); !slices.Equal(got, want) || stored != model.Keys["k"] {
		t.Errorf("%s %q with %s: the server says %v and has %q, want %v and %q", script.Name, args, value, got, stored, want, model.Keys["k"])
	}
}

func compareModelWith(t *testing.T, s *redistest.Server) {
	server, err := s.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	model := registers.New()
	put := func(key, value string) {
		model.Keys[key] = value
		if _, err := server.Do("SET", key, value); err != nil {
			t.Fatal(err)
		}
	}
	put(voting.IdentityKey, "identity")
	put(voting.SettingsKey, "settings")
	put(voting.RepairKey, "mark")
	put(floorKey, ballot{3 << epochBits, 0}.String())
	rng := rand.New(rand.NewPCG(5, 6))
	last := state{}
	seen := map[string]int{}
	for i := range 4000 {
		if i == 2000 {
			put(floorKey, ballot{5 << epochBits, 0}.String())
		}
		script, keys, args := randomCall(rng, model, i, &last)
		if script.Batch != nil && i%3 == 0 {
			compareBatch(t, server, model, script, func() (*voting.Script, []string, []string) { return randomCall(rng, model, i%80, &last) })
		}
		got, want := model.Run(script, keys, args), runOnServer(t, server, script, keys, args)
		if !slices.Equal(got, want) {
			t.Fatalf("step %d: %s %q %q: the model says %v, the server %v", i, script.Name, keys, args, got, want)
		}
		status := int64(0)
		if len(want) > 0 {
			status = want[0].Int
		}
		seen[fmt.Sprint(script.Name, " ", status)]++
		if script == prepareScript && status == succeeded && len(want) > 1 && !strings.HasPrefix(want[1].Text, args[0]) {
			seen["raised"]++
			seen["raised with a carry"] += int(oneIf(want[1].Text[10:16] == "000000"))
		}
		if script == prepareScript && status == rejected && want[1].Text[4:16] == "ffffffffffff" && args[1] > want[1].Text {
			seen["not raised at the end of the epoch"]++
		}
	}
	for _, outcome := range []string{"raised", "raised with a carry", "not raised at the end of the epoch", "counter prepare 0", "counter prepare 1", "counter prepare 2", "counter accept 0", "counter accept 1", "counter read 1", "counter text 1", "counter missing 0", "counter copy 0", "counter promise 0", "counter promise 1", "counter propose 0", "counter propose 1"} {
		if seen[outcome] == 0 {
			t.Errorf("this outcome never occurred: %s", outcome)
		}
	}
	compareRepairScripts(t, server, model)
	compareScans(t, server, model)
	delete(model.Keys, voting.RepairKey) // on the server, it has a TTL since the scripts of the kind voting.Refill
	if left, err := server.Do("PTTL", voting.RepairKey); err != nil || left.(int64) <= 0 || left.(int64) > voting.RepairHold.Milliseconds() {
		t.Errorf("the mark of the repair expires in %v ms (%v)", left, err)
	}
	for key, want := range model.Keys {
		if got, err := server.Do("GET", key); err != nil || got != want {
			t.Errorf("%s: the server has %v (%v), the model %q", key, got, err, want)
		}
	}
}

// compareRepairScripts sets a floor on both sides, as at the beginning of a repair, and ends the repair.
func compareRepairScripts(t *testing.T, server *redistest.Conn, model *registers.Acceptor) {
	t.Helper()
	runOnServer(t, server, floorScript, nil, []string{noBallot})
	model.Run(floorScript, nil, []string{noBallot})
	for _, want := range []string{noBallot, ""} { // during the repair, and after it
		if got := runOnServer(t, server, begunScript, nil, nil); len(got) != 1 || got[0].Text != want || model.Run(begunScript, nil, nil)[0].Text != want {
			t.Errorf("a refill has begun with %v, want %q", got, want)
		}
		runOnServer(t, server, filledScript, nil, nil)
		model.Run(filledScript, nil, nil)
	}
}

// compareScans checks that a scan finds the same registers on both sides.
func compareScans(t *testing.T, server *redistest.Conn, model *registers.Acceptor) {
	t.Helper()
	var onServer []string
	for cursor := "0"; ; {
		v := runOnServer(t, server, scanScript, nil, []string{cursor, "20"})
		if len(v[0].Text) != 40 {
			t.Fatalf("the process is %q", v[0].Text)
		}
		for _, name := range v[2:] {
			onServer = append(onServer, name.Text)
		}
		if cursor = v[1].Text; cursor == "0" {
			break
		}
	}
	slices.Sort(onServer)
	onServer = slices.Compact(onServer) // a scan may return a name twice
	var onModel []string
	for _, v := range model.Run(scanScript, nil, []string{"0", "100000"})[2:] {
		onModel = append(onModel, v.Text)
	}
	if !slices.Equal(onServer, onModel) {
		t.Errorf("a scan finds %q, the model %q", onServer, onModel)
	}
}

// compareBatch runs five calls of a script as one batch on the server, and one after the other on the model. draw returns random calls.
func compareBatch(t *testing.T, server *redistest.Conn, model *registers.Acceptor, script *voting.Script, draw func() (*voting.Script, []string, []string)) {
	t.Helper()
	var keys, args []string
	var got []voting.Value
	for len(keys) < 5 {
		if drawn, ownKeys, ownArgs := draw(); drawn == script {
			keys, args = append(keys, ownKeys...), append(append(args, "1", fmt.Sprint(len(ownArgs))), ownArgs...)
			values := model.Run(script, ownKeys, ownArgs)
			got = append(append(got, voting.Value{Int: int64(len(values))}), values...)
		}
	}
	if want := runOnServer(t, server, script.Batch, keys, args); !slices.Equal(got, want) {
		t.Fatalf("a batch of %s %q %q: the model says %v, the server %v", script.Name, keys, args, got, want)
	}
}
