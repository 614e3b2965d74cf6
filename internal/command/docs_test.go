package command

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// node is a parsed reply, or an element of one.
type node struct {
	kind     byte
	text     string
	children []node
}

// parseNode parses the first reply in a text, and returns the rest.
func parseNode(in string) (n node, rest string) {
	line, rest, _ := strings.Cut(in, "\r\n")
	n.kind, n.text = line[0], line[1:]
	size, _ := strconv.Atoi(line[1:])
	switch n.kind {
	case '$':
		n.text, rest = rest[:size], rest[size+2:]
	case '%':
		size *= 2
		fallthrough
	case '*', '~':
		for range size {
			var child node
			child, rest = parseNode(rest)
			n.children = append(n.children, child)
		}
	}
	return n, rest
}

// write writes the reply as text with one line for each element. It leaves out the sizes of
// aggregates, so that replies with different fields can be compared.
func (n node) write(to *strings.Builder, indent string) {
	if n.children == nil {
		fmt.Fprintf(to, "%s%c%s\n", indent, n.kind, n.text)
		return
	}
	fmt.Fprintf(to, "%s%c\n", indent, n.kind)
	for _, child := range n.children {
		child.write(to, indent+" ")
	}
}

// proseFields are not compared, because their text is missing in the table, or differs.
var proseFields = []string{"summary", "complexity", "history", "replaced_by"}

// documentation returns an entry of COMMAND DOCS as text, without prose and with sorted
// subcommands.
func documentation(name string, doc node) string {
	var out strings.Builder
	var subcommands []node
	for i := 0; i < len(doc.children); i += 2 {
		switch field := doc.children[i].text; {
		case slices.Contains(proseFields, field):
		case field == "subcommands":
			subcommands = doc.children[i+1].children
		default:
			fmt.Fprintf(&out, "%s:\n", field)
			doc.children[i+1].write(&out, " ")
		}
	}
	var each []string
	for i := 0; i < len(subcommands); i += 2 {
		each = append(each, documentation(subcommands[i].text, subcommands[i+1]))
	}
	slices.Sort(each)
	return name + " " + string(doc.kind) + "\n" + out.String() + strings.Join(each, "")
}

func TestDocsEqualThoseOfRealServer(t *testing.T) {
	server := startRedis70(t)
	for _, resp3 := range []bool{false, true} {
		if resp3 {
			server.do("HELLO", "3")
		}
		compared := 0
		for c := range All() {
			if newerThan70(c) {
				continue
			}
			theirs, _ := parseNode(server.do("COMMAND", "DOCS", c.Name))
			ours, rest := parseNode(string(AppendDocs([]byte("*2\r\n"), as70(c), resp3)))
			if rest != "" {
				t.Fatalf("%s: %q comes after the entry", c.Name, rest)
			}
			got, want := documentation(c.Name, ours.children[1]), documentation(c.Name, theirs.children[1])
			if got != want {
				t.Errorf("%s (RESP3 %v):\n%s", c.Name, resp3, firstDifference(got, want))
			}
			compared++
		}
		if compared < 200 {
			t.Errorf("only %d commands were compared", compared)
		}
	}
}

// as70 returns c without the subcommands that Redis 7.0 does not have.
func as70(c *Command) *Command {
	known := *c
	known.children = slices.DeleteFunc(slices.Clone(c.children), newerThan70)
	return &known
}

// firstDifference returns the first line in which two texts differ, and the lines before it.
func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			from := max(0, i-6)
			return fmt.Sprintf("after\n%s\n got %q\nwant %q", strings.Join(g[from:i], "\n"), g[i], w[i])
		}
	}
	return fmt.Sprintf("%d lines, want %d", len(g), len(w))
}

func TestEveryRowHasValidDocs(t *testing.T) {
	for i := range table {
		c := &table[i]
		args, err := parseArgs(c.Args)
		if err != nil {
			t.Errorf("%s: %v", c.Name, err)
		}
		checkKeysOfSyntax(t, c, args)
		if c.Summary == "" || strings.HasSuffix(c.Summary, ".") || c.Summary[:1] != strings.ToUpper(c.Summary[:1]) {
			t.Errorf("%s: the summary must begin with a capital and end without a full stop: %q", c.Name, c.Summary)
		}
		if _, rest := parseNode("*2\r\n" + string(AppendDocs(nil, c, true))); rest != "" {
			t.Errorf("%s: %q comes after the docs", c.Name, rest)
		}
	}
}

// checkKeysOfSyntax fails if an argument refers to a KeySpec that does not exist.
func checkKeysOfSyntax(t *testing.T, c *Command, args []argument) {
	for _, a := range args {
		if a.key >= len(c.Keys) {
			t.Errorf("%s: argument %s is of key spec %d of %d", c.Name, a.name, a.key, len(c.Keys))
		}
		checkKeysOfSyntax(t, c, a.children)
	}
}

func TestInvalidSyntaxIsRejected(t *testing.T) {
	for _, syntax := range []string{" ", "a ", "a  b", "[a", "a]", "[]", "a(", "a()", "a(b", "a(b|", "a(b c|d)", "a:integer", "a@x", "a@", "a@10", "'x", `"a`, "=a", "a=b", "a|b", "X=", "a***"} {
		if args, err := parseArgs(syntax); err == nil {
			t.Errorf("%q is accepted as %+v", syntax, args)
		}
	}
}

func FuzzSyntax(f *testing.F) {
	for i := range table {
		f.Add(table[i].Args)
	}
	f.Fuzz(func(t *testing.T, syntax string) {
		parseArgs(syntax)
	})
}
