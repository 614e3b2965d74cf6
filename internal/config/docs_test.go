package config

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const docsPath = "../../docs/reference/configuration.md"

// docsHead is the text before the tables, with ~ for the backticks that a raw string cannot contain.
var docsHead = strings.ReplaceAll(`<!-- Generated from the comments in package config: go generate ./... -->
# Configuration

Start with the short file that ~ringmain generate config SETUP~ prints for ~cache~, ~durable~ or ~pass-through~.
~ringmain generate config full~ prints a file that explains all settings, with their defaults.

Ringmain reads the file that you give with ~--config FILE~, or else ~config.yaml~ in the working directory.
If there is no such file, it runs three embedded servers inside its own process, so that you can try Ringmain out.

~ringmain check --config FILE~ lists up to 1,000 errors with their lines. It also warns of valid values that are probably
mistakes, such as ~keys: "lock:"~ without a ~*~. When Ringmain starts, it logs the same warnings.

For completion and checks in your editor, run ~ringmain generate schema > ringmain.schema.json~, and begin the file with
~# yaml-language-server: $schema=ringmain.schema.json~. The schema knows keys, types and choices; ranges, required keys and
combinations are left to ~ringmain check~.

## Format

- The file is YAML of at most 1 MiB, in UTF-8, or in UTF-16 with a byte order mark. Unknown and duplicate keys are errors.
- The file can be a pipe, such as /dev/stdin. Ringmain reads it once, so reloads and upgrades are refused.
- Invisible characters and unusual spaces around an unquoted key or value are errors. In other places of a value, they are part of
  the text, and a warning names them, as in variables and files with secrets.
- If you leave a setting out, or give it no value, the default applies.
- Write durations as ~250ms~, ~30s~ or ~1h30m~, and sizes as ~64KiB~, ~64MiB~, ~1GiB~ or in bytes.
- **Environment variables:** ~${NAME}~ in a value stands for the variable ~NAME~. ~${NAME:-text}~ stands for ~text~ if the
  variable is not set. Write ~$${~ if you mean ~${~ itself. A variable contains a single value, not a list or a mapping. Inside
  ~[ ]~ and ~{ }~, put the value in quotes: ~["${HOST}:7001"]~.
- **Quotes:** put a text in quotes if it begins with one of ~* & ! @ % | > [ ] { } , # "~, contains ~: ~ or ~ #~, or ends with
  a colon. Inside single quotes, only the single quote is special: to get one, write two.
  Inside double quotes, a backslash begins an escape.
- **File paths** are relative to the working directory. If there is no such file, they are relative to the folder of the
  configuration file.
- **Shared values:** with the anchors, aliases and merge keys of YAML, several pools can share values. Ringmain ignores top-level
  keys that begin with ~x-~, so you can define anchors there:

~~~yaml
x-defaults: &defaults
  timeouts: {request: 2s}
pools:
  main: {<<: *defaults, nodes: ["127.0.0.1:7001"]}
  sessions: {<<: *defaults, nodes: ["127.0.0.1:7002"]}
routes: [{prefix: "session:", pool: sessions}, {pool: main}]
~~~

## Top level

`, "~", "`")

func TestConfigurationReferenceIsCurrent(t *testing.T) {
	page := newPage(t).text()
	if *update {
		if err := os.WriteFile(docsPath, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	have, err := os.ReadFile(docsPath)
	if err != nil {
		t.Fatal(err)
	}
	if string(have) != page {
		t.Errorf("docs/reference/configuration.md is out of date: run go generate ./...")
	}
}

func TestConfigurationReferenceHasEveryKey(t *testing.T) {
	data, err := os.ReadFile(docsPath)
	if err != nil {
		t.Fatal(err)
	}
	documented := documentedKeys(string(data))
	for _, key := range keysOf(reflect.TypeFor[Config](), "") {
		if !documented[key] {
			t.Errorf("%s is missing", key)
		}
		delete(documented, key)
	}
	for key := range documented {
		t.Errorf("%s is documented, but no key", key)
	}
}

// sharedSections has the only section of each type that many settings have. The rows of the others refer to it.
var sharedSections = map[reflect.Type]string{reflect.TypeFor[Auth](): "pools.NAME.auth", reflect.TypeFor[PoolTLS](): "pools.NAME.tls"}

// sameKeys precedes the path of a shared section in a row that refers to it.
const sameKeys = "It has the same keys as [`"

// documentedKeys returns the paths of all keys in the page's tables, with the names and indexes that keysOf uses.
func documentedKeys(page string) map[string]bool {
	paths := strings.NewReplacer("quorums.NAME", "quorums.safe", "NAME", "main", "[]", "[0]")
	section, documented := "", map[string]bool{}
	keys, refersTo := map[string][]string{}, map[string]string{} // by section
	for line := range strings.Lines(page) {
		if heading, ok := strings.CutPrefix(strings.TrimSpace(line), "## `"); ok {
			section = strings.TrimSuffix(heading, "`") + "."
		}
		if row, ok := strings.CutPrefix(line, "| `"); ok {
			key, _, _ := strings.Cut(row, "`")
			documented[paths.Replace(section+key)] = true
			keys[section] = append(keys[section], key)
			if _, link, ok := strings.Cut(row, sameKeys); ok {
				shared, _, _ := strings.Cut(link, "`")
				refersTo[section+key+"."] = shared + "."
			}
		}
	}
	for section, shared := range refersTo {
		for _, key := range keys[shared] {
			documented[paths.Replace(section+key)] = true
		}
	}
	return documented
}

// sharedSection returns the path of the other section that explains the keys below path, if there is one. v has the defaults
// at path, which must be those of that section.
func sharedSection(path string, v reflect.Value) (shared string, ok bool) {
	shared, ok = sharedSections[v.Type()]
	return shared, ok && shared != path && v.IsZero()
}

// page generates the reference from the types of the configuration.
type page struct {
	t *testing.T
	// types has the comment of each type, by its name. fields has the comment of each field, by Type.Field.
	types, fields map[string]string
	// required has the paths of values that must be given.
	required map[string]bool
	b        strings.Builder
}

func newPage(t *testing.T) *page {
	t.Helper()
	p := &page{t: t, types: map[string]string{}, fields: map[string]string{}, required: map[string]bool{}}
	p.readComments()
	p.findRequired()
	return p
}

// readComments fills types and fields.
func (p *page) readComments() {
	var declarations []ast.Decl
	for _, name := range []string{"config.go", "auth.go", "managed.go", "near.go", "pool.go", "pool_access.go", "quorum.go", "replicas.go", "topology.go", "raft.go", "zookeeper.go", "tracing.go"} {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			p.t.Fatal(err)
		}
		declarations = append(declarations, file.Decls...)
	}
	for _, d := range declarations {
		g, ok := d.(*ast.GenDecl)
		if !ok || g.Tok != token.TYPE {
			continue
		}
		for _, s := range g.Specs {
			name := s.(*ast.TypeSpec).Name.Name
			p.types[name] = g.Doc.Text()
			structure, ok := s.(*ast.TypeSpec).Type.(*ast.StructType)
			if !ok {
				continue
			}
			for _, f := range structure.Fields.List {
				for _, n := range f.Names {
					p.fields[name+"."+n.Name] = f.Doc.Text()
				}
			}
		}
	}
}

// findRequired fills required. A value is required if validation reports that an empty element lacks it.
func (p *page) findRequired() {
	bare := Default()
	bare.Listeners, bare.Routes, bare.Users = []Listener{{}}, []Route{{}}, []User{{}}
	bare.Pools = map[string]*Pool{"NAME": DefaultPool()}
	n := Node{}
	n.setDefaults()
	bare.Pools["NAME"].Nodes = []Node{n}
	bare.Pools["NAME"].Addresses = []ServerAccess{{}}
	bare.Quorums = map[string]*Quorum{"NAME": DefaultQuorum()}
	bare.Locks, bare.Counters = []Lock{DefaultLock()}, []Counter{DefaultCounter()}
	for _, c := range []*Config{Default(), bare} {
		var problems Problems
		if !errors.As(c.Validate(), &problems) {
			p.t.Fatal("an empty configuration is valid")
		}
		for _, f := range problems {
			p.required[strings.ReplaceAll(f.Path, "[0]", "[]")] = true
		}
	}
}

func (p *page) text() string {
	p.b.WriteString(docsHead)
	p.section("", reflect.ValueOf(*Default()))
	return p.b.String()
}

// section writes a table of v's keys, followed by a section for each key with keys of its own.
func (p *page) section(path string, v reflect.Value) {
	if path != "" {
		fmt.Fprintf(&p.b, "\n## `%s`\n\n%s\n\n", path, p.intro(path, v.Type()))
		path += "."
	}
	p.b.WriteString("| key | value | default | meaning |\n|---|---|---|---|\n")
	fields := documentedFields(v.Type())
	for _, f := range fields {
		p.row(path+f.Tag.Get("yaml"), v.Type(), f, v.FieldByIndex(f.Index))
	}
	for _, f := range fields {
		key, field := path+f.Tag.Get("yaml"), v.FieldByIndex(f.Index)
		if _, shared := sharedSection(key, field); shared {
			continue
		}
		if suffix, below, ok := below(field); ok {
			p.section(key+suffix, below)
		}
	}
}

// intro is the first paragraph of the comment of a section's type. The other paragraphs are about the Go code.
func (p *page) intro(path string, t reflect.Type) string {
	comment, _, _ := strings.Cut(p.types[t.Name()], "\n\n")
	return p.prose(t, p.sentence(path, comment, t.Name()))
}

// sentence turns a comment such as "Loops is the number of …" into "The number of …".
func (p *page) sentence(path, comment string, names ...string) string {
	name, rest, _ := strings.Cut(comment, " ")
	if !slices.Contains(names, name) || rest == "" {
		p.t.Errorf("%s: the comment does not begin with the name: %q", path, comment)
		return ""
	}
	rest = strings.TrimPrefix(strings.TrimPrefix(rest, "is "), "are ")
	return strings.ToUpper(rest[:1]) + rest[1:]
}

func (p *page) row(path string, in reflect.Type, f reflect.StructField, v reflect.Value) {
	comment := p.fields[in.Name()+"."+f.Name]
	suffix, sub, hasBelow := below(v)
	if comment == "" && hasBelow {
		first, _, more := strings.Cut(strings.Join(strings.Fields(p.types[sub.Type().Name()]), " "), ". ")
		if comment = first; more { // the section below has the whole comment
			comment += "."
		}
	}
	meaning := p.prose(in, p.sentence(path, comment, f.Name, sub.Type().Name()))
	if shared, ok := sharedSection(path, v); ok {
		meaning += fmt.Sprintf(" %s%s`](#%s).", sameKeys, shared, anchor(shared))
	} else if hasBelow {
		meaning += fmt.Sprintf(" See [below](#%s).", anchor(path+suffix))
	}
	fmt.Fprintf(&p.b, "| `%s` | %s | %s | %s |\n", f.Tag.Get("yaml"), kind(v), p.defaultOf(path, v), meaning)
}

// below returns the structure whose keys are below v: v itself, or an element with the defaults if v is a list or
// mapping. The path of the element is that of v and suffix. ok is false if there are no keys below v.
func below(v reflect.Value) (suffix string, element reflect.Value, ok bool) {
	element = v
	switch v.Kind() {
	case reflect.Slice:
		suffix, element = "[]", reflect.New(v.Type().Elem())
	case reflect.Map:
		suffix, element = ".NAME", reflect.New(v.Type().Elem().Elem())
	}
	if e, defaults := element.Interface().(interface{ setDefaults() }); defaults {
		e.setDefaults()
	}
	element = reflect.Indirect(element)
	return suffix, element, element.Kind() == reflect.Struct && len(documentedFields(element.Type())) > 0
}

// documentedFields are the fields of a structure that have a documented key.
func documentedFields(t reflect.Type) []reflect.StructField {
	var fields []reflect.StructField
	index, names := fieldsOf(t)
	for _, name := range names {
		if f := t.Field(index[name]); f.Tag.Get("docs") != "-" {
			fields = append(fields, f)
		}
	}
	return fields
}

// kind is the type of a value in the reader's words.
func kind(v reflect.Value) string {
	switch v.Interface().(type) {
	case Duration:
		return "duration"
	case HedgeAfter:
		return "duration or `p99`"
	case Size:
		return "size"
	case Secret:
		return "text"
	case Splitting:
		return "`true`, `false` or `plain`"
	}
	switch v.Kind() {
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "`true` or `false`"
	case reflect.Int:
		return "whole number"
	case reflect.Float64:
		return "number"
	case reflect.Slice:
		return "list"
	case reflect.Map:
		return "mapping of names"
	}
	return "mapping"
}

// defaultOf returns the column "default" for the setting at path. v has the default value.
func (p *page) defaultOf(path string, v reflect.Value) string {
	if p.required[path] {
		return "required"
	}
	switch {
	case v.Type() == reflect.TypeFor[Prefixes](), v.Type() == reflect.TypeFor[Splitting]():
		return fmt.Sprint(v.Interface())
	case v.Kind() == reflect.Slice:
		var elements []string
		for i := range v.Len() {
			elements = append(elements, flow(v.Index(i)))
		}
		return "`[" + strings.Join(elements, ", ") + "]`"
	case v.Kind() == reflect.Struct && len(documentedFields(v.Type())) > 0:
		return "" // its keys have their own defaults
	case v.Kind() == reflect.Map:
		return "`{}`"
	}
	return "`" + scalar(v) + "`"
}

// flow writes the fields of a structure that are not zero as a YAML mapping in braces.
func flow(v reflect.Value) string {
	var pairs []string
	for _, f := range documentedFields(v.Type()) {
		if field := v.FieldByIndex(f.Index); !field.IsZero() {
			pairs = append(pairs, f.Tag.Get("yaml")+": "+scalar(field))
		}
	}
	return "{" + strings.Join(pairs, ", ") + "}"
}

func scalar(v reflect.Value) string {
	if s, ok := v.Interface().(Secret); ok {
		return strconv.Quote(s.Reveal())
	}
	if v.Kind() == reflect.String && (v.String() == "" || strings.ContainsAny(v.String(), "{}")) {
		return strconv.Quote(v.String())
	}
	return fmt.Sprint(v.Interface())
}

var goLists = map[string]func() []string{"one of Distributions": Distributions, "one of Hashes": Hashes}

// prose replaces the Go names in a comment by the keys of the file.
func (p *page) prose(in reflect.Type, comment string) string {
	text := strings.Join(strings.Fields(comment), " ")
	for phrase, list := range goLists {
		text = strings.ReplaceAll(text, phrase, "one of `"+strings.Join(list(), "`, `")+"`")
	}
	names := map[string]string{}
	for _, f := range documentedFields(in) {
		key := f.Tag.Get("yaml")
		names[f.Name] = "`" + key + "`"
		if _, sub, ok := below(reflect.Zero(f.Type)); ok {
			names[sub.Type().Name()] = "`" + key + "`"
		}
	}
	text = identifier.ReplaceAllStringFunc(text, func(word string) string {
		if key, ok := names[word]; ok {
			return key
		}
		return word
	})
	text = guideLink.ReplaceAllString(text, "](../$1")
	text = docsFile.ReplaceAllString(text, "[docs/$1](../$1)")
	return strings.ReplaceAll(text, "|", `\|`)
}

// guideLink matches a link in a comment, which is relative to docs.
var guideLink = regexp.MustCompile(`\]\(([\w-]+\.md)`)

// docsFile matches another page of the documentation, or a section of it.
var docsFile = regexp.MustCompile(`\bdocs/([\w/-]+\.md\b(?:#[\w-]+)?)`)

var identifier = regexp.MustCompile(`\b[A-Z][A-Za-z]*\b`)

// anchor is the link to a heading.
func anchor(heading string) string {
	return strings.ToLower(strings.Map(func(r rune) rune {
		if strings.ContainsRune(".[]", r) {
			return -1
		}
		return r
	}, heading))
}
