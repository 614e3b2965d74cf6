package command

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestTableIsSortedAndConsistent(t *testing.T) {
	if !slices.IsSortedFunc(table, func(a, b Command) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("the table is not sorted by name")
	}
	if Len() > maxRows {
		t.Errorf("%d rows are too many for an index of %d slots", Len(), slots)
	}
	for i := range table {
		c := &table[i]
		checkRow(t, c)
		if c.ID() != i {
			t.Errorf("%s: ID is %d, want %d", c.Name, c.ID(), i)
		}
	}
}

// checkRow checks that the fields of a row do not contradict each other.
func checkRow(t *testing.T, c *Command) {
	failIf := func(wrong bool, what string) {
		if wrong {
			t.Errorf("%s: %s", c.Name, what)
		}
	}
	failIf(c.Name != strings.ToLower(c.Name), "the name is not in lower case")
	failIf(c.Arity == 0, "no arity")
	failIf(versionNumber(c.Since) < 0, "Since is not a version")
	failIf((c.Policy == Refused || c.Policy == OnlyServer) != (c.Reason != ""), "only commands that can be refused have a reason, and all of them need one")
	failIf(strings.Contains(c.Reason, "."), "the reason contains a full stop")
	hasOneFixedKey := len(c.Keys) == 1 && c.Keys[0].Last == 0 && c.firstKey != 0
	failIf(c.Policy == Forward && !hasOneFixedKey, "the policy is Forward, but there is not exactly one key at a fixed position")
	onlyHasChannel := len(c.Keys) == 1 && c.Keys[0].Flags&KeyNot != 0 // SPUBLISH describes its channel like a key
	hasKeys := len(c.Keys) > 0 && !onlyHasChannel
	if c.Policy != Refused && c.Policy != Transaction { // WATCH has keys, but the policy of MULTI and EXEC
		failIf(byKey(c.Policy) != hasKeys, "the policy needs keys but there are none, or the policy ignores the keys")
	}
	failIf(c.Flags&Write != 0 && c.Access < AccessWrite, "it writes, but only needs read access")
	failIf(c.Flags&Admin != 0 && c.Access < AccessAdmin, "it is an admin command, but does not need admin access")
	failIf(c.Flags&Write != 0 && c.Policy != Refused && !c.MayWrite(), "it writes, but could be sent twice")
	failIf(c.Flags&ReadOnly != 0 && c.MayWrite(), "it is read-only, but counts as a write")
	failIf(c.Policy == AnyServer && c.MayWrite(), "any server can answer, but it counts as a write")
	failIf(c.IsContainer() && c.Keys != nil, "it is a container with keys")
	for _, s := range c.Keys {
		hasBegin := s.Begin >= 1 || s.Keyword != ""
		failIf(s.Find != FindUnknown && (!hasBegin || s.Step < 1), "a key spec has no begin or step")
		failIf(s.Keyword != "" && s.locate == nil, "a key spec has a keyword but no function that looks for it")
	}
}

func TestAccessLevelsOfCommands(t *testing.T) {
	for _, name := range strings.Fields("flushall flushdb keys config|get config|set config|rewrite config|resetstat script|flush function|load function|delete" +
		" function|flush function|restore monitor client|kill client|list client|pause debug shutdown replicaof acl|setuser slowlog|get swapdb migrate") {
		if c := ByName([]byte(name)); c.Access != AccessAdmin {
			t.Errorf("%s only needs access level %d", name, c.Access)
		}
	}
	for _, name := range strings.Fields("get mget scan dbsize randomkey info ping client|id client|setname command|docs xread eval_ro fcall_ro sort_ro object|encoding") {
		if c := ByName([]byte(name)); c.Access != AccessRead {
			t.Errorf("%s needs access level %d", name, c.Access)
		}
	}
	for _, name := range strings.Fields("set del sort georadius xreadgroup eval fcall publish hexpire json.set") {
		if c := ByName([]byte(name)); c.Access != AccessWrite {
			t.Errorf("%s needs access level %d", name, c.Access)
		}
	}
}

// byKey reports whether commands with this policy go where their keys are.
func byKey(p Policy) bool {
	return slices.Contains([]Policy{Forward, SameServer, SumInts, MultiGet, MultiSet, QuorumKeys}, p)
}

func TestRowsEqualThoseOfRealServer(t *testing.T) {
	server := startRedis70(t)
	names := server.commands()
	for _, resp3 := range []bool{false, true} {
		if resp3 {
			server.do("HELLO", "3")
		}
		for _, name := range names {
			if c := ByName([]byte(name)); c != nil {
				compareInfo(t, server, c, resp3)
			}
		}
	}
	t.Logf("%d rows compared, in RESP2 and RESP3", len(names))
}

func TestTableHasEveryCommandOfRealServer(t *testing.T) {
	server := startRedis70(t)
	names, version := server.commands(), server.version()
	for _, name := range names {
		if ByName([]byte(name)) == nil {
			t.Errorf("%s is missing from the table", name)
		}
	}
	for i := range table {
		c := &table[i]
		has := slices.Contains(names, c.Name)
		if wants := c.Product == "" && versionNumber(c.Since) <= version; has != wants {
			t.Errorf("%s: since %s %s, but the server has it: %v", c.Name, c.Product, c.Since, has)
		}
		if has && c.Untested {
			t.Errorf("%s is Untested, but the server has it", c.Name)
		}
	}
	if len(names) < 300 {
		t.Errorf("the server only has %d commands", len(names))
	}
}

// compareInfo compares a row with the server's. It ignores the list of subcommands, which has
// no fixed order in Redis. Each subcommand is compared separately.
func compareInfo(t *testing.T, server *realServer, c *Command, resp3 bool) {
	t.Helper()
	leaf := *c
	leaf.children = nil
	if arity, ok := arities70[c.Name]; ok && server.version() < versionNumber("7.1.0") {
		leaf.Arity = arity
	}
	want := server.do("COMMAND", "INFO", c.Name)
	got := "*1\r\n" + string(AppendInfo(nil, &leaf, resp3))
	if c.IsContainer() {
		got = got[:len(got)-len("*0\r\n")]
		want = want[:min(len(got), len(want))]
	}
	if got != want {
		t.Errorf("%s (RESP3 %v):\n got %q\nwant %q", c.Name, resp3, got, want)
	}
}

func TestInfoOfContainerIncludesSubcommands(t *testing.T) {
	info := string(AppendInfo(nil, row("client"), false))
	want := "*" + strconv.Itoa(len(row("client").children)) + "\r\n"
	for sub := range row("client").Subcommands() {
		want += string(AppendInfo(nil, sub, false))
	}
	if !strings.HasSuffix(info, want) {
		t.Errorf("got %q, want it to end in %q", info, want)
	}
}

func TestAllOmitsSubcommands(t *testing.T) {
	n := 0
	for c := range All() {
		n++
		if strings.Contains(c.Name, "|") {
			t.Errorf("%s is a subcommand", c.Name)
		}
	}
	if n != Count() || n == 0 || n >= Len() {
		t.Errorf("All yields %d, Count is %d, Len is %d", n, Count(), Len())
	}
}

func TestArityIsExactOrMinimum(t *testing.T) {
	get, set := row("get"), row("set")
	for n, want := range map[int]bool{0: false, 1: false, 2: true, 3: false} {
		if get.ArityOK(n) != want {
			t.Errorf("GET with %d arguments: %v", n, !want)
		}
	}
	for n, want := range map[int]bool{0: false, 2: false, 3: true, 1000: true} {
		if set.ArityOK(n) != want {
			t.Errorf("SET with %d arguments: %v", n, !want)
		}
	}
}
