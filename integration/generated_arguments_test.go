package integration

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestEveryCommandGetsExactlyOneReplyWhateverItsArguments(t *testing.T) {
	for _, server := range []struct {
		name   string
		faulty string // a command that the generator must find
	}{{"", ""}, {"redis-8", ""}, {"valkey-8", ""}, {"valkey-9", ""}, {"redis-8.8", "set"}, {"valkey-9.0", "hpersist"}} {
		t.Run(cmp.Or(server.name, "installed"), func(t *testing.T) {
			if server.name != "" {
				tier.Variant(t, "further servers")
				t.Setenv(redistest.Variable, server.name)
			}
			faulty := sendGeneratedCommands(t, redistest.Start(t, "hz", "500")) // hz: blocking commands time out sooner
			t.Logf("the server's replies were faulty for %q", faulty)
			if server.faulty != "" && !slices.Contains(faulty, server.faulty) {
				t.Errorf("the known fault of %s was not found", server.faulty)
			}
		})
	}
}

// sendGeneratedCommands sends each command of a server through Ringmain, in both protocols, and checks that the replies to the
// commands behind it are in their places. It returns the commands for which Ringmain has reported a faulty reply.
func sendGeneratedCommands(t *testing.T, server *redistest.Server) (faulty []string) {
	r := start(t, servers(server))
	syntaxes := syntaxesOf(t, server)
	if len(syntaxes) < 180 {
		t.Fatalf("only %d commands were found", len(syntaxes))
	}
	for _, protocol := range []string{"2", "3"} {
		c := dial(t, r.addr)
		c.do("HELLO", protocol)
		for i, name := range slices.Sorted(maps.Keys(syntaxes)) {
			g := argumentMaker{rand.New(rand.NewPCG(uint64(i), uint64(protocol[0])+2*(tier.FirstSeed(t)-1)))}
			n := countArguments(syntaxes[name])
			for range tier.Seeds(1, 100) * (1 + n*n/48) { // options combine
				if g.sendBatch(t, c, name, syntaxes[name]) && !slices.Contains(faulty, name) {
					faulty = append(faulty, name)
				}
			}
		}
	}
	return faulty
}

// syntaxesOf returns the arguments from COMMAND DOCS, by command, for the commands that Ringmain may pass on to the server.
func syntaxesOf(t *testing.T, server *redistest.Server) map[string][]difftest.Value {
	docs, err := difftest.NewReader(strings.NewReader(dial(t, server.Addr()).do("COMMAND", "DOCS"))).Read()
	succeed(t, err)
	own := []command.Policy{command.Refused, command.Local, command.Transaction, command.Tracking, command.Unblock, command.Select,
		command.AllLoops, command.Subscribe, command.OnlyServer}
	syntaxes := map[string][]difftest.Value{}
	var add func(commands []difftest.Value)
	add = func(commands []difftest.Value) {
		for pair := range slices.Chunk(commands, 2) {
			name, subcommands := pair[0].Text, docField(pair[1], "subcommands").Elems
			add(subcommands)
			if row := command.ByName([]byte(name)); subcommands == nil && (row == nil || !slices.Contains(own, row.Policy)) {
				syntaxes[name] = docField(pair[1], "arguments").Elems
			}
		}
	}
	add(docs.Elems)
	return syntaxes
}

// countArguments returns the number of arguments in a syntax, including nested ones.
func countArguments(syntax []difftest.Value) (n int) {
	for _, argument := range syntax {
		n += 1 + countArguments(docField(argument, "arguments").Elems)
	}
	return n
}

// docField returns a field of a map in COMMAND DOCS, or the zero Value.
func docField(v difftest.Value, name string) difftest.Value {
	for pair := range slices.Chunk(v.Elems, 2) {
		if pair[0].Text == name {
			return pair[1]
		}
	}
	return difftest.Value{}
}

// generatedKeys makes a key of each type. The first argument of each command is the key.
var generatedKeys = [][]string{
	{"SET", "string", "1"}, {"HSET", "hash", "a", "1", "b", "x"}, {"RPUSH", "list", "a", "b", "1"}, {"SADD", "set", "a", "b", "1"},
	{"GEOADD", "zset", "1", "2", "a", "2", "1", "b"}, {"PFADD", "hll", "a"}, {"XADD", "stream", "1-1", "a", "1"}, {"DEL", "absent"},
}

// argumentMaker makes up arguments. Most follow the syntax, so that servers get far with them.
type argumentMaker struct{ *rand.Rand }

// sendBatch sends 40 forms of a command, and reports whether Ringmain has found one of their replies faulty.
func (g argumentMaker) sendBatch(t *testing.T, c *wire, name string, syntax []difftest.Value) (faulty bool) {
	t.Helper()
	type step struct {
		args []string
		want string // "" for any reply
	}
	var steps []step
	for i := range 40 {
		if i%10 == 0 {
			for _, setup := range generatedKeys {
				steps = append(steps, step{args: []string{"DEL", setup[1]}}, step{args: setup})
			}
			steps = append(steps, step{args: []string{"XGROUP", "CREATE", "stream", "a", "0"}})
		}
		args := append(strings.Split(name, "|"), g.sequence(syntax)...)
		switch g.IntN(8) {
		case 0: // in a transaction, nothing blocks, so the arguments can be anything
			steps = append(steps, step{args: []string{"MULTI"}}, step{args: g.spoil(args)}, step{args: []string{"EXEC"}})
		default:
			steps = append(steps, step{args: args})
		}
		mark := strconv.Itoa(100 + i)
		steps = append(steps, step{[]string{"SET", "mark", mark}, "+OK\r\n"}, step{[]string{"GET", "mark"}, "$3\r\n" + mark + "\r\n"})
	}
	var pipeline strings.Builder
	for _, s := range steps {
		pipeline.WriteString(array(s.args...))
	}
	c.send(pipeline.String())
	for i, reply := range c.replies(len(steps)) {
		if want := steps[i].want; want != "" && reply != want {
			t.Fatalf("after %q, %q gets %q", steps[i-2:i], steps[i].args, clip(reply))
		}
		faulty = faulty || strings.Contains(reply, "with exactly one complete reply")
	}
	return faulty
}

// spoil replaces, removes or adds an argument.
func (g argumentMaker) spoil(args []string) []string {
	at := 1 + g.IntN(len(args))
	end := min(at+g.IntN(2), len(args))
	if g.IntN(3) == 0 {
		return slices.Delete(args, at, end)
	}
	return slices.Replace(args, at, end, g.oneOf("", "a", "-1", "1.5", "nan", "\x00\r\n"))
}

func (g argumentMaker) oneOf(choices ...string) string { return choices[g.IntN(len(choices))] }

// sequence makes up arguments for a list from COMMAND DOCS. A number before a repeated argument is usually its count.
func (g argumentMaker) sequence(syntax []difftest.Value) (args []string) {
	for i, argument := range syntax {
		has := func(flag string) bool {
			return slices.ContainsFunc(docField(argument, "flags").Elems, func(v difftest.Value) bool { return v.Text == flag })
		}
		if has("optional") && g.IntN(2) == 0 {
			continue
		}
		times := 1
		if has("multiple") {
			times += g.IntN(3)
			if i > 0 && strings.HasPrefix(docField(syntax[i-1], "name").Text, "num") && len(args) > 0 {
				args[len(args)-1] = strconv.Itoa(times)
			}
		}
		for n := range times {
			if token := docField(argument, "token").Text; token != "" && (n == 0 || has("multiple_token")) {
				args = append(args, token)
			}
			args = append(args, g.value(argument)...)
		}
	}
	return args
}

// value makes up one use of an argument, without its keyword. Numbers are small, so that no command takes long.
func (g argumentMaker) value(argument difftest.Value) []string {
	parts, kind := docField(argument, "arguments").Elems, docField(argument, "type").Text
	waits := docField(argument, "name").Text == "timeout" || docField(argument, "token").Text == "BLOCK"
	switch {
	case kind == "pure-token":
		return nil
	case kind == "block":
		return g.sequence(parts)
	case kind == "oneof":
		chosen := g.IntN(len(parts))
		return g.sequence(parts[chosen : chosen+1])
	case waits && kind == "double":
		return []string{"0.002"}
	case waits:
		return []string{"1"}
	case kind == "key":
		return []string{generatedKeys[g.IntN(len(generatedKeys))][1]}
	case kind == "integer" || kind == "unix-time":
		return []string{g.oneOf("0", "1", "1", "2", "2", "-1", "30", "a")}
	case kind == "double":
		return []string{g.oneOf("0", "1", "1.5", "-2", "inf", "a")}
	}
	return []string{g.oneOf("a", "a", "b", "1", "0", "1-1", "-", "+", "*", "", fmt.Sprint("return ", g.IntN(2)))}
}
