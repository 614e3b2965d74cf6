package config

import (
	"fmt"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"
)

// maxRepeated limits what aliases repeat, because a few lines could expand to billions of values. Each key and value counts with the
// bytes of its text, and with nodeWeight.
const (
	maxRepeated = 4 * maxFile
	nodeWeight  = 16
)

// aliases has the anchors (&name) of a file that aliases (*name) refer to. The library limits aliases only when it fills Go values.
type aliases struct {
	used     map[*yaml.Node]bool
	weights  map[*yaml.Node]int // of complete anchors, with their aliases expanded
	repeated int
}

// findAliases returns an error if the aliases below n repeat too much, or make a value contain itself.
func findAliases(n *yaml.Node) (*aliases, *Problem) {
	a := &aliases{used: map[*yaml.Node]bool{}, weights: map[*yaml.Node]int{}}
	_, problem := a.weigh(n)
	return a, problem
}

func (a *aliases) weigh(n *yaml.Node) (int, *Problem) {
	if n.Kind == yaml.AliasNode {
		weight, isComplete := a.weights[n.Alias]
		if !isComplete {
			return 0, problemAt(n, "an alias (*) cannot be inside the value of its own anchor (&): remove it")
		}
		if a.repeated += weight; a.repeated > maxRepeated {
			return 0, problemAt(n, fmt.Sprintf("aliases and merge keys repeat more than %v: use fewer or smaller ones", Size(maxRepeated)))
		}
		a.used[n.Alias] = true
		return weight, nil
	}
	sum := nodeWeight + len(n.Value)
	for _, child := range n.Content {
		weight, problem := a.weigh(child)
		if problem != nil {
			return 0, problem
		}
		sum += weight
	}
	if n.Anchor != "" {
		a.weights[n] = sum
	}
	return sum, nil
}

// standardTags are the YAML tags that a value may have. Ringmain already knows the type of each value.
var standardTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!map", "!!seq"}

// target returns the value that n stands for if it is an alias, and otherwise n. It reports an error and returns false if an anchor or
// a tag is probably a text without its quotes. The message omits their names, which could be a password.
func (d *decoder) target(n *yaml.Node, path string, secret bool) (*yaml.Node, bool) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	switch hasTag := n.Style&yaml.TaggedStyle != 0 || n.Tag == "!"; {
	case d.literal && (hasTag || n.Anchor != ""):
		d.unreadable(n, path, "anchors, aliases and tags are not allowed; a text that begins with &, * or ! must be in quotes")
	case n.Anchor != "" && htmlEntity.MatchString("&"+n.Anchor):
		d.unreadable(n, path, "%s", hasEntity)
	case n.Anchor != "" && secret && !d.source.aliases.used[n]:
		d.unreadable(n, path, "%s", needsQuotes("&"))
	case hasTag && !slices.Contains(standardTags, n.Tag):
		d.unreadable(n, path, "has an unknown tag; %s", needsQuotes("!"))
	default:
		return n, true
	}
	return n, false
}

// merge appends the entries of source, the value of a merge key (<<), to list, unless their keys are in lines. lines has the line of each
// key in list, and t is the type of the mapping.
func (d *decoder) merge(list []entry, lines map[string]int, source *yaml.Node, path string, t reflect.Type) []entry {
	n, ok := d.target(source, path, false)
	if !ok || isNull(n) {
		return list
	}
	if n.Kind == yaml.SequenceNode {
		for _, mapping := range n.Content {
			list = d.merge(list, lines, mapping, path, t)
		}
		return list
	}
	for _, e := range d.entries(n, path, t) {
		if _, known := lines[e.key]; !known {
			lines[e.key] = e.at.Line
			list = append(list, e)
		}
	}
	return list
}
