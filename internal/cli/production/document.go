package production

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// document is the text of a ConfigFile. An edit only rewrites the lines of its setting, so the operator's comments and layout stay.
// A path has keys and indexes with dots between them, such as listeners.0.tls.
type document struct {
	text string
	// err is the first failure. After it, edits do nothing.
	err error
}

// entry is a key with its value, or an element of a list, whose key is its index.
type entry struct {
	key   string
	value ast.Node
	line  int // from 0; only in block style
}

var errUnusual = errors.New("it is written in an unusual way: write it out as a plain mapping or list, without anchors")

// fail records an error, unless there is an earlier one.
func (d *document) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

// parse returns the top of the document, or nil after an error.
func (d *document) parse() (top ast.Node) {
	if d.err != nil {
		return nil
	}
	defer func() {
		if recover() != nil { // the library panics on some input
			d.err = errors.New("it cannot be read as YAML")
		}
	}()
	file, err := parser.ParseBytes([]byte(d.text), 0)
	switch {
	case err != nil:
		d.err = errors.New(yaml.FormatError(err, false, false)) // without the lines, which may have a password
	case len(file.Docs) != 1 || file.Docs[0].Body == nil:
		d.err = errors.New("it must have one YAML document: copy it from /etc/ringmain on that machine")
	default:
		return file.Docs[0].Body
	}
	return nil
}

// entriesOf returns the entries of a mapping or a list, and whether each has lines of its own.
func entriesOf(node ast.Node) (entries []entry, isBlock bool) {
	switch n := node.(type) {
	case *ast.MappingNode:
		for _, pair := range n.Values {
			key := pair.Key.GetToken()
			entries = append(entries, entry{key.Value, pair.Value, key.Position.Line - 1})
		}
		return entries, !n.IsFlowStyle
	case *ast.SequenceNode:
		for i, value := range n.Values {
			e := entry{key: strconv.Itoa(i), value: value}
			if !n.IsFlowStyle {
				e.line = n.Entries[i].Start.Position.Line - 1
			}
			entries = append(entries, e)
		}
		return entries, !n.IsFlowStyle
	}
	return nil, false
}

func indexOf(entries []entry, key string) int {
	return slices.IndexFunc(entries, func(e entry) bool { return e.key == key })
}

// find returns the value at a path, or nil.
func (d *document) find(path string) ast.Node {
	node := d.parse()
	for key := range strings.SplitSeq(path, ".") {
		entries, _ := entriesOf(node)
		i := indexOf(entries, key)
		if i < 0 {
			return nil
		}
		node = entries[i].value
		if anchor, ok := node.(*ast.AnchorNode); ok {
			node = anchor.Value
		}
	}
	return node
}

func (d *document) has(path string) bool { return d.find(path) != nil }

// get returns the single value at a path, or "".
func (d *document) get(path string) string {
	if node, ok := d.find(path).(ast.ScalarNode); ok {
		return node.GetToken().Value
	}
	return ""
}

// children returns the paths of the entries at a path.
func (d *document) children(path string) (paths []string) {
	entries, _ := entriesOf(d.find(path))
	for _, e := range entries {
		paths = append(paths, path+"."+e.key)
	}
	return paths
}

// section returns the lines of a key at the top, or "".
func (d *document) section(key string) string {
	entries, isBlock := entriesOf(d.parse())
	i := indexOf(entries, key)
	if i < 0 || !isBlock {
		return ""
	}
	lines := strings.Split(d.text, "\n")
	return strings.Join(lines[entries[i].line:endOf(lines, entries[i].line, false)], "\n") + "\n"
}

// add appends an element to the list at a path.
func (d *document) add(path, value string) {
	d.set(fmt.Sprint(path, ".", len(d.children(path))), value)
}

func (d *document) remove(path string) {
	if d.has(path) {
		d.set(path, "")
	}
}

// set gives a path a value in YAML's flow style, or lines in block style if value begins with a line break. "" removes the entry. A new key
// goes before the last one, so that long lists stay at the end.
func (d *document) set(path, value string) {
	top := d.parse()
	if top == nil {
		return
	}
	lines, err := setInBlock(strings.Split(d.text, "\n"), top, strings.Split(path, "."), value)
	edited := document{text: strings.Join(lines, "\n"), err: err}
	if edited.has(path) != (value != "") || edited.err != nil {
		d.err = fmt.Errorf("cannot change %s, because %w", path, errUnusual)
		return
	}
	d.text = edited.text
}

var (
	// keyHead and elementHead match a line up to the value of its entry.
	keyHead     = regexp.MustCompile(`^[^:]*:`)
	elementHead = regexp.MustCompile(`^ *-`)
	// lineComment matches a line, and its comment with the spaces before it.
	lineComment = regexp.MustCompile(`^(?:[^"'#]|"(?:[^"\\]|\\.)*"|'[^']*')*?( +#.*)$`)
)

// setInBlock does the work of set below a node in block style.
func setInBlock(lines []string, node ast.Node, path []string, value string) ([]string, error) {
	entries, isBlock := entriesOf(node)
	if !isBlock || len(entries) == 0 || entries[len(entries)-1].line >= len(lines) {
		return nil, errUnusual
	}
	_, isList := node.(*ast.SequenceNode)
	i := indexOf(entries, path[0])
	if i < 0 {
		text, err := setInFlow(nil, path[1:], value)
		return insertEntry(lines, entries[len(entries)-1].line, isList, path[0], text), err
	}
	e := entries[i]
	if _, goesOn := entriesOf(e.value); goesOn && len(path) > 1 {
		return setInBlock(lines, e.value, path[1:], value)
	}
	text, err := setInFlow(e.value, path[1:], value)
	first, end := lines[e.line], endOf(lines, e.line, isList)
	column := columnOf(first, isList)
	if text == "" {
		if strings.Contains(first[:column], "-") { // the dash of the element that this key begins
			return slices.Replace(lines, e.line, end, elementHead.FindString(first)), err
		}
		return slices.Delete(lines, e.line, end), err
	}
	head, comment := keyHead.FindString(first), ""
	if isList {
		head = elementHead.FindString(first)
	}
	if match := lineComment.FindStringSubmatch(first); match != nil {
		comment = match[1]
	}
	return slices.Replace(lines, e.line, end, entryText(head, column, text, comment)), err
}

// insertEntry adds an entry to the block whose last entry begins in line last.
func insertEntry(lines []string, last int, isList bool, key, value string) []string {
	column, head, at := columnOf(lines[last], isList), key+":", last
	if isList {
		head = "-"
	}
	if elementHead.MatchString(lines[last]) {
		at = endOf(lines, last, isList)
	}
	for at > 0 && strings.HasPrefix(strings.TrimSpace(lines[at-1]), "#") && lines[at-1]+"\n" != sharedLine {
		at--
	}
	return slices.Insert(lines, at, entryText(strings.Repeat(" ", column)+head, column, value, ""))
}

func entryText(head string, column int, value, comment string) string {
	if strings.HasPrefix(value, "\n") {
		return head + comment + strings.ReplaceAll(value, "\n", "\n"+strings.Repeat(" ", column+2))
	}
	return head + " " + value + comment
}

// columnOf returns where the dash of an element is in its line, or else the key.
func columnOf(line string, isElement bool) int {
	if isElement {
		return len(line) - len(strings.TrimLeft(line, " "))
	}
	return len(line) - len(strings.TrimLeft(line, " -"))
}

// endOf returns the index after the last line of the entry that begins in line first.
func endOf(lines []string, first int, isElement bool) int {
	column, end := columnOf(lines[first], isElement), first+1
	for i := end; i < len(lines); i++ {
		text := strings.TrimLeft(lines[i], " ")
		if text == "" || text[0] == '#' {
			continue
		}
		// A key's list, and a closing bracket, need not be indented.
		continues := text[0] == ']' || text[0] == '}' || text[0] == '-' && !isElement
		if indent := len(lines[i]) - len(text); indent < column || indent == column && !continues {
			break
		}
		end = i + 1
	}
	return end
}

// setInFlow returns the text of a node in flow style, with a value at a path below it. A nil node is an empty mapping.
func setInFlow(node ast.Node, path []string, value string) (string, error) {
	if len(path) == 0 {
		return value, nil
	}
	_, isList := node.(*ast.SequenceNode)
	if _, isMapping := node.(*ast.MappingNode); node != nil && !isList && !isMapping {
		return "", errUnusual
	}
	entries, _ := entriesOf(node)
	if indexOf(entries, path[0]) < 0 {
		entries = append(entries, entry{key: path[0]})
	}
	var parts []string
	for _, e := range entries {
		var text string
		var err error
		if e.key != path[0] {
			text = strings.TrimSpace(e.value.String())
		} else if text, err = setInFlow(e.value, path[1:], value); err != nil || strings.Contains(text, "\n") {
			return "", errUnusual
		} else if text == "" {
			continue
		}
		if !isList {
			text = e.key + ": " + text
		}
		parts = append(parts, text)
	}
	if isList {
		return "[" + strings.Join(parts, ", ") + "]", nil
	}
	return "{" + strings.Join(parts, ", ") + "}", nil
}
