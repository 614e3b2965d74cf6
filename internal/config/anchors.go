package config

import (
	"reflect"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// maxCopied is the maximum number of values that aliases and merge keys can repeat. Without this limit, a few lines
// could expand to billions of values.
const maxCopied = 1 << 15

// maxRepeatedText limits the total length of all values, including those that aliases repeat, in bytes.
const maxRepeatedText = 4 * maxFile

// references has the YAML anchors (&name) and aliases (*name) of a file.
type references struct {
	// targets has the value that each alias refers to.
	targets map[*ast.AliasNode]ast.Node
	// used has the anchors that at least one alias refers to.
	used map[*ast.AnchorNode]bool
	// remaining is the number of values that the decoder may still read. When it reaches 0, the decoder reports an
	// error.
	remaining int
}

// findReferences finds the value of each alias below n. size is the length of the file in bytes. An alias refers to the
// last anchor before it that has the same name. But an alias within the value of an anchor never refers to this anchor,
// so no value can contain itself.
func findReferences(n ast.Node, size int) *references {
	r := &references{map[*ast.AliasNode]ast.Node{}, map[*ast.AnchorNode]bool{}, min(size, maxTokens) + maxCopied}
	r.walk(n, map[string]*ast.AnchorNode{})
	return r
}

// walk finds the anchors and aliases below n. For each name, anchors has the last anchor that walk has found so far.
func (r *references) walk(n ast.Node, anchors map[string]*ast.AnchorNode) {
	switch n := n.(type) {
	case *ast.MappingNode:
		for _, v := range n.Values {
			r.walk(v, anchors)
		}
	case *ast.MappingValueNode:
		r.walk(n.Value, anchors)
	case *ast.SequenceNode:
		for _, v := range n.Values {
			r.walk(v, anchors)
		}
	case *ast.TagNode:
		r.walk(n.Value, anchors)
	case *ast.AnchorNode:
		r.walk(n.Value, anchors)
		anchors[n.Name.GetToken().Value] = n
	case *ast.AliasNode:
		if a := anchors[n.Value.GetToken().Value]; a != nil {
			r.targets[n], r.used[a] = a.Value, true
		}
	}
}

// standardTags are YAML tags that have no effect, because Ringmain already knows the type of each value.
var standardTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!map", "!!seq"}

// target returns the value that n stands for if n is an anchor, an alias or a tag, and otherwise n itself. If there is
// an error, target reports it and returns false. Error messages do not contain the name of an alias: if the operator
// has forgotten the quotes around a password that begins with *, this name is the password.
func (d *decoder) target(n ast.Node, path string, secret bool) (ast.Node, bool) {
	for {
		switch n.(type) {
		case *ast.AnchorNode, *ast.AliasNode, *ast.TagNode:
		default:
			return n, d.withinLimit(n, path, 1)
		}
		next, problem := d.dereference(n, secret)
		if problem != "" {
			d.unreadable(n, path, "%s", problem)
			return n, false
		}
		n = next
	}
}

// dereference returns the value of an anchor, an alias or a tag. problem is the text of an error, or "".
func (d *decoder) dereference(n ast.Node, secret bool) (value ast.Node, problem string) {
	if d.references == nil {
		return nil, "anchors, aliases and tags are not allowed; a text that begins with &, * or ! must be in quotes"
	}
	switch node := n.(type) {
	case *ast.AnchorNode:
		if htmlEntity.MatchString("&" + node.Name.GetToken().Value) {
			return nil, hasEntity
		}
		if secret && !d.references.used[node] {
			return nil, needsQuotes("&")
		}
		return node.Value, ""
	case *ast.AliasNode:
		if to, known := d.references.targets[node]; known {
			return to, ""
		}
		if strings.HasPrefix(strings.TrimSpace(d.source.line(n.GetToken().Position.Line)), "* ") {
			return nil, "begins with *: write a dash and a space before each element of a list"
		}
		return nil, "is an alias (*), but there is no anchor (&) with this name above it; " + needsQuotes("*")
	case *ast.TagNode:
		if !slices.Contains(standardTags, node.Start.Value) {
			return nil, "has an unknown tag; " + needsQuotes("!")
		}
		return node.Value, ""
	}
	return n, ""
}

// withinLimit is called before count values are decoded. It returns false if aliases and merge keys have repeated too
// many values.
func (d *decoder) withinLimit(n ast.Node, path string, count int) bool {
	r := d.references
	if r == nil {
		return true
	}
	if r.remaining <= 0 {
		return false
	}
	if r.remaining -= count; r.remaining <= 0 {
		d.unreadable(n, path, "aliases and merge keys repeat more than %d values", maxCopied)
		d.broken = append(d.broken, "") // "" is the whole file: report no other errors about it, because its rest is not decoded
	}
	return r.remaining > 0
}

// merge is called for a mapping with a merge key (<<). This key refers to another mapping, whose entries are added.
// merge appends these entries to list, which has the entries so far, and returns the longer list. It skips keys that
// are already in list. source is the value of the merge key, lines has the line of each key in list, and t is the type
// of the mapping.
func (d *decoder) merge(list []entry, lines map[string]int, source ast.Node, path string, t reflect.Type) []entry {
	n, ok := d.target(source, path, false)
	if !ok {
		return list
	}
	switch n := n.(type) {
	case *ast.SequenceNode:
		for _, mapping := range n.Values {
			list = d.merge(list, lines, mapping, path, t)
		}
		return list
	case *ast.NullNode:
		return list
	}
	for _, e := range d.entries(n, path, t) {
		if !d.withinLimit(n, path, 1) {
			break
		}
		if _, known := lines[e.key]; !known {
			lines[e.key] = e.at.GetToken().Position.Line
			list = append(list, e)
		}
	}
	return list
}
