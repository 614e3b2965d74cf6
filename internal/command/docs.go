package command

import (
	"fmt"
	"strings"
)

// AppendDocs appends the entry for the command c to dst, as in the reply to COMMAND DOCS. This
// reply is a map, so the entry consists of the command's name and its documentation. The
// documentation includes subcommands. If resp3 is set, AppendDocs uses sets and maps, as Redis does
// in RESP3.
func AppendDocs(dst []byte, c *Command, resp3 bool) []byte {
	e := encoder{dst: dst, resp3: resp3}
	e.docs(c)
	return e.dst
}

// docs encodes the name and the documentation of a command.
func (e *encoder) docs(c *Command) {
	args, _ := parseArgs(c.Args) // a test checks that all rows are valid
	e.bulk(c.Name)
	e.mapping(3 + countTrue(c.System || c.Deprecated != "", c.Flags&Module != 0, c.Deprecated != "", len(args) > 0, c.IsContainer()))
	e.pair("summary", c.Summary)
	e.pair("since", c.Since)
	e.pair("group", c.Group)
	if c.Flags&Module != 0 {
		e.pair("module", c.Product)
	}
	e.docFlags(c)
	if c.Deprecated != "" {
		e.pair("deprecated_since", c.Deprecated)
	}
	if len(args) > 0 {
		e.bulk("arguments")
		e.arguments(args)
	}
	if c.IsContainer() {
		e.bulk("subcommands")
		e.mapping(len(c.children))
		for _, sub := range c.children {
			e.docs(sub)
		}
	}
}

// docFlags encodes the flags in COMMAND DOCS. Only system commands and deprecated commands have such flags.
func (e *encoder) docFlags(c *Command) {
	switch {
	case c.System:
		e.bulk("doc_flags")
		e.set(1)
		e.simple("syscmd")
	case c.Deprecated != "":
		e.bulk("doc_flags")
		e.set(1)
		e.simple("deprecated")
	}
}

func (e *encoder) arguments(list []argument) {
	e.header('*', len(list))
	for i := range list {
		e.argument(&list[i])
	}
}

// argument encodes the argument a. If a is a block or a choice, it contains other arguments. These are encoded,
// too.
func (e *encoder) argument(a *argument) {
	e.mapping(2 + countTrue(a.key >= 0, a.token != "" || a.kind == "pure-token", a.since != "", a.deprecated != "",
		a.optional || a.multiple, a.children != nil))
	e.pair("name", a.name)
	e.pair("type", a.kind)
	if a.key >= 0 {
		e.bulk("key_spec_index")
		e.integer(a.key)
	}
	if a.token != "" || a.kind == "pure-token" {
		e.pair("token", a.token)
	}
	if a.since != "" {
		e.pair("since", a.since)
	}
	if a.deprecated != "" {
		e.pair("deprecated_since", a.deprecated)
	}
	e.argumentFlags(a)
	if a.children != nil {
		e.bulk("arguments")
		e.arguments(a.children)
	}
}

func (e *encoder) argumentFlags(a *argument) {
	n := countTrue(a.optional, a.multiple, a.multipleToken)
	if n == 0 {
		return
	}
	e.bulk("flags")
	e.set(n)
	if a.optional {
		e.simple("optional")
	}
	if a.multiple {
		e.simple("multiple")
	}
	if a.multipleToken {
		e.simple("multiple_token")
	}
}

// pair encodes the name of a field and its value.
func (e *encoder) pair(name, value string) {
	e.bulk(name)
	e.bulk(value)
}

// countTrue returns how many of the conditions are true.
func countTrue(conditions ...bool) int {
	n := 0
	for _, c := range conditions {
		if c {
			n++
		}
	}
	return n
}

// Command.Args describes the syntax of a command's arguments in one line:
//
//	name             an argument of type string
//	"ip:port"        quotes allow special characters in a name
//	name:int         an argument of another type: int, double, pattern, time (Unix time)
//	name@1           a key, found by the KeySpec with index 1 (the first KeySpec has index 0)
//	NX               a keyword; it needs quotes, as in '*', unless it begins with a capital
//	CH/change        the keyword CH with the name "change"; without /change, its name would be "ch"
//	EX=seconds       a keyword followed by an argument
//	name(a b c)      a block of arguments
//	name(a|b)        one of several arguments
//	[…]              optional
//	…*  …**          can be repeated; with two asterisks, its keyword is repeated, too
//	…^6.2.0  …!7.0.0 added in this version; deprecated since this version
//
// The parts of an argument have this order: KEYWORD=name(…)@0:type*^since!deprecated.

// argument is one node of the tree that COMMAND DOCS returns.
type argument struct {
	name, kind, token string
	key               int // the index of the KeySpec, or -1 if the argument is not a key
	since, deprecated string
	optional          bool
	multiple          bool
	multipleToken     bool
	children          []argument
}

// kinds maps the types in Command.Args to the names of these types in Redis.
var kinds = map[string]string{"int": "integer", "double": "double", "pattern": "pattern", "time": "unix-time"}

// parseArgs parses the syntax of a whole command.
func parseArgs(syntax string) ([]argument, error) {
	if syntax == "" {
		return nil, nil
	}
	p := syntaxParser{rest: syntax}
	args := p.list(' ')
	if p.rest != "" || p.failed {
		return nil, fmt.Errorf("syntax %q is invalid before %q", syntax, p.rest)
	}
	return args, nil
}

// syntaxParser parses a text from left to right. rest is the text that it has not parsed yet. If
// the text is invalid, a part of it stays in rest.
type syntaxParser struct {
	rest   string
	failed bool
}

// If p.rest begins with the byte b, accept removes this byte, and returns true.
func (p *syntaxParser) accept(b byte) bool {
	if p.rest == "" || p.rest[0] != b {
		return false
	}
	p.rest = p.rest[1:]
	return true
}

// until removes the text before the first delimiter from p.rest, and returns this text. delimiters has all
// bytes that count as delimiters. If p.rest contains none of them, until removes and returns everything.
func (p *syntaxParser) until(delimiters string) string {
	n := strings.IndexAny(p.rest, delimiters)
	if n < 0 {
		n = len(p.rest)
	}
	taken := p.rest[:n]
	p.rest = p.rest[n:]
	return taken
}

// list parses one or more items with a separator between them.
func (p *syntaxParser) list(separator byte) []argument {
	list := []argument{p.item()}
	for p.accept(separator) {
		list = append(list, p.item())
	}
	return list
}

// item parses one argument, including its marks such as [ ] and *.
func (p *syntaxParser) item() argument {
	optional := p.accept('[')
	a := argument{kind: "string", key: -1, optional: optional}
	if !p.keyword(&a) {
		p.body(&a)
	}
	if p.accept('*') {
		a.multiple, a.multipleToken = true, p.accept('*')
	}
	if p.accept('^') {
		a.since = p.until(" ])|!")
	}
	if p.accept('!') {
		a.deprecated = p.until(" ])|")
	}
	if a.name == "" || optional && !p.accept(']') {
		p.failed = true
	}
	return a
}

// ends are the characters that end a name or a keyword.
const ends = " =/()[]|@:*^!"

// keyword parses the keyword of an argument, if there is one. It reports whether the argument
// consists only of this keyword. If not, the caller must parse the rest of the argument with
// p.body.
func (p *syntaxParser) keyword(a *argument) bool {
	switch {
	case p.accept('\''):
		a.token = p.until("'")
		p.failed = !p.accept('\'') || p.failed
	case p.rest != "" && 'A' <= p.rest[0] && p.rest[0] <= 'Z':
		a.token = p.until(ends)
	default:
		return false
	}
	if p.accept('=') {
		return false
	}
	a.kind, a.name = "pure-token", strings.ToLower(a.token)
	if p.accept('/') {
		a.name = p.until(ends)
	}
	return true
}

// body parses the name of an argument and everything that belongs to it, such as its type.
func (p *syntaxParser) body(a *argument) {
	if p.accept('"') {
		a.name = p.until(`"`)
		p.failed = !p.accept('"') || p.failed
	} else {
		a.name = p.until(ends)
	}
	if p.accept('(') {
		p.group(a)
	}
	if p.accept('@') {
		digit := p.until(ends)
		if len(digit) != 1 || digit[0] < '0' || digit[0] > '9' {
			p.failed = true
			return
		}
		a.kind, a.key = "key", int(digit[0]-'0')
	}
	if p.accept(':') {
		kind, known := kinds[p.until(ends)]
		p.failed = p.failed || !known
		a.kind = kind
	}
}

// group parses a block of arguments or a choice between arguments. The opening parenthesis has already been
// parsed.
func (p *syntaxParser) group(a *argument) {
	a.kind, a.children = "block", p.list(' ')
	if len(a.children) == 1 && p.accept('|') {
		a.kind, a.children = "oneof", append(a.children, p.list('|')...)
	}
	p.failed = !p.accept(')') || p.failed
}
