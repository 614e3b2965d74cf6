package sample

import (
	"cmp"
	"slices"
	"strings"
)

// Prefix is the beginning of many keys.
type Prefix struct {
	Text string
	// Share is from 0 to 1.
	Share float64
}

const (
	// minShare is the share below which a prefix is not worth naming.
	minShare = 0.01
	// maxPrefix is the length in bytes beyond which no prefix is sought.
	maxPrefix = 64
	// separators are the characters with which a prefix can end.
	separators = ":/.|_-#"
	// A prefix is replaced by up to maxParts longer ones, if these have at least the share covered of its keys.
	maxParts = 8
	covered  = 0.9
)

// Largest returns the prefixes of the most keys, beginning with the largest. None begins with another. Where an application has one
// prefix for all its keys, the result has the longer ones that tell them apart.
func Largest(keys []Key) []Prefix {
	var total float64
	for _, k := range keys {
		total += k.Weight
	}
	var found []Prefix
	for _, g := range groupsOf(keys, 0, total) {
		found = append(found, g.refined(total)...)
	}
	slices.SortFunc(found, func(a, b Prefix) int { return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.Text, b.Text)) })
	return found
}

// group has the keys with a prefix.
type group struct {
	prefix string
	keys   []Key
	weight float64
}

// groupsOf groups keys by their text up to the first separator after the index from. It leaves out small groups, and single keys.
func groupsOf(keys []Key, from int, total float64) (groups []*group) {
	byPrefix := map[string]*group{}
	for _, k := range keys {
		name := string(k.Name[:min(len(k.Name), maxPrefix)])
		n := strings.IndexAny(name[from:], separators)
		if n < 0 {
			continue
		}
		prefix := name[:from+n+1]
		g := byPrefix[prefix]
		if g == nil {
			g = &group{prefix: prefix}
			byPrefix[prefix] = g
			groups = append(groups, g)
		}
		g.keys, g.weight = append(g.keys, k), g.weight+k.Weight
	}
	return slices.DeleteFunc(groups, func(g *group) bool { return g.weight < minShare*total || len(g.keys) < 2 })
}

// refined returns the group's prefix, or the longer ones of its parts. A single part only counts if it has several itself.
func (g *group) refined(total float64) (longer []Prefix) {
	parts := groupsOf(g.keys, len(g.prefix), total)
	var weight float64
	for _, part := range parts {
		weight += part.weight
		longer = append(longer, part.refined(total)...)
	}
	isBare := strings.Trim(g.prefix, separators) == "" // as ":" of Django's ":1:"
	if weight < covered*g.weight || len(longer) > maxParts || len(longer) < 2 && !isBare {
		return []Prefix{{g.prefix, g.weight / total}}
	}
	return longer
}
