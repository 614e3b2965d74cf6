package production

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"ringmain/internal/config"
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
	value *yaml.Node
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
func (d *document) parse() (top *yaml.Node) {
	if d.err != nil {
		return nil
	}
	top, err := config.ParseYAML([]byte(d.text))
	switch {
	case err != nil:
		d.err = fmt.Errorf("it cannot be read: %w", err)
	case top == nil || strings.Contains(d.text, "\r"): // edits count lines by \n
		d.err = errors.New("it must have one YAML document: copy it from /etc/ringmain on that machine")
	default:
		return top
	}
	return nil
}

// entriesOf returns the entries of a mapping or a list, and whether each has lines of its own. node may be nil.
func entriesOf(node *yaml.Node) (entries []entry, isBlock bool) {
	if node == nil {
		return nil, false
	}
	for i, child := range node.Content {
		if node.Kind == yaml.SequenceNode {
			entries = append(entries, entry{strconv.Itoa(i), child, child.Line - 1})
		} else if i%2 == 0 {
			entries = append(entries, entry{child.Value, node.Content[i+1], child.Line - 1})
		}
	}
	return entries, len(entries) > 0 && node.Style&yaml.FlowStyle == 0
}

func indexOf(entries []entry, key string) int {
	return slices.IndexFunc(entries, func(e entry) bool { return e.key == key })
}

// find returns the value at a path, or nil.
func (d *document) find(path string) *yaml.Node {
	node := d.parse()
	for key := range strings.SplitSeq(path, ".") {
		entries, _ := entriesOf(node)
		i := indexOf(entries, key)
		if i < 0 {
			return nil
		}
		node = entries[i].value
	}
	return node
}

func (d *document) has(path string) bool { return d.find(path) != nil }

// get returns the single value at a path, or "".
func (d *document) get(path string) string {
	if node := d.find(path); node != nil && node.Kind == yaml.ScalarNode {
		return node.Value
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
func setInBlock(lines []string, node *yaml.Node, path []string, value string) ([]string, error) {
	entries, isBlock := entriesOf(node)
	if !isBlock || node.Anchor != "" {
		return nil, errUnusual
	}
	isList := node.Kind == yaml.SequenceNode
	for i := range entries {
		for e := &entries[i]; isList && e.line > 0 && !elementHead.MatchString(lines[e.line]); {
			e.line-- // the dash is on a line of its own
		}
	}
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
func setInFlow(node *yaml.Node, path []string, value string) (string, error) {
	if len(path) == 0 {
		return value, nil
	}
	isList := node != nil && node.Kind == yaml.SequenceNode
	if node != nil && (!isList && node.Kind != yaml.MappingNode || node.Anchor != "") {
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
			text, err = flowText(e.value)
		} else if text, err = setInFlow(e.value, path[1:], value); err == nil && text == "" {
			continue
		}
		if err != nil || strings.Contains(text, "\n") {
			return "", errUnusual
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

// flowText returns the text of a node in flow style, without comments.
func flowText(node *yaml.Node) (string, error) {
	prepareFlow(node)
	text, err := yaml.Dump(node, yaml.WithLineWidth(-1))
	return strings.TrimSpace(string(text)), err
}

func prepareFlow(node *yaml.Node) {
	node.HeadComment, node.LineComment, node.FootComment = "", "", ""
	if node.Tag == "!!null" {
		node.Value = "null" // inside brackets, the library would write an omitted value as an empty text
	}
	for _, child := range node.Content {
		prepareFlow(child)
	}
}
