package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Prefixes is the setting spread of a pool. nil stands for all keys, and an empty list for none.
type Prefixes []string

// The limits of Prefixes, which each marker and each script's guard contains. The length is in bytes.
const maxSpreadPrefixes, maxSpreadPrefix = 100, 256

// String returns the prefixes in alphabetical order as a list in YAML, or "all keys".
func (p Prefixes) String() string {
	if p == nil {
		return "all keys"
	}
	var quoted []string
	for _, prefix := range slices.Sorted(slices.Values(p)) {
		quoted = append(quoted, strconv.Quote(prefix))
	}
	return "[" + strings.Join(slices.Compact(quoted), ", ") + "]"
}

// AnchorName returns the name of the node for the keys that are not spread. It is "" if the pool spreads all keys or lists no nodes.
func (p *Pool) AnchorName() string {
	switch {
	case p.Spread == nil || len(p.Nodes) == 0:
		return ""
	case slices.ContainsFunc(p.Nodes, func(n Node) bool { return n.Name == p.Anchor }):
		return p.Anchor
	}
	return p.Nodes[0].Name
}

// SameHashing reports whether two versions of a pool have the same settings for the places of keys, apart from their nodes.
func SameHashing(a, b *Pool) bool {
	return a.Distribution == b.Distribution && a.Hash == b.Hash && a.HashTag == b.HashTag && a.Spread.String() == b.Spread.String()
}

// spread checks the prefixes of a pool.
func (v *validator) spread(path string, p *Pool) {
	switch {
	case p.Spread == nil:
		return
	case p.ByCluster():
		v.problem(path, "must be left out with discovery: cluster: the cluster decides where keys are; keep keys together with hash tags in braces")
		return
	case len(p.Spread) > maxSpreadPrefixes:
		v.problem(path, "must have at most %d prefixes, has %d: use shorter ones, which cover several", maxSpreadPrefixes, len(p.Spread))
		return
	}
	for i, prefix := range p.Spread {
		if problem := spreadProblem(prefix, p.HashTag); problem != "" {
			v.problem(fmt.Sprintf("%s[%d]", path, i), "%s", problem)
		}
	}
}

// CheckSpread returns an error unless a pool with the default hash_tag can have these prefixes as its spread.
func CheckSpread(prefixes []string) error {
	if len(prefixes) > maxSpreadPrefixes {
		return fmt.Errorf("must have at most %d prefixes, has %d", maxSpreadPrefixes, len(prefixes))
	}
	for i, prefix := range prefixes {
		if problem := spreadProblem(prefix, DefaultPool().HashTag); problem != "" {
			return fmt.Errorf("prefix %d %s", i+1, problem)
		}
	}
	return nil
}

// spreadProblem says why a prefix would not do what its author expects, or returns "". tag is the pool's hash_tag.
func spreadProblem(prefix, tag string) string {
	const all = "to spread all keys, leave spread out"
	literal := prefix
	if i := strings.IndexAny(prefix, "*?"); i >= 0 {
		literal = prefix[:i]
	}
	switch {
	case prefix == "":
		return "is empty: " + all + "; to spread none, write spread: []"
	case len(prefix) > maxSpreadPrefix:
		return fmt.Sprintf("must be at most %d bytes, is %d: use its beginning", maxSpreadPrefix, len(prefix))
	case strings.ToValidUTF8(prefix, "") != prefix:
		return "must be UTF-8: use the part before the first other byte"
	case literal == "":
		return fmt.Sprintf("must be the beginning of keys, not a pattern, is %q: write one such as \"cache:\"; %s", clip(prefix), all)
	case literal != prefix:
		return fmt.Sprintf("must be the beginning of keys, not a pattern, is %q: write %q", clip(prefix), clip(literal))
	case len(tag) != 2:
		return ""
	}
	_, inner, opens := strings.Cut(prefix, tag[:1])
	inner, _, closes := strings.Cut(inner, tag[1:])
	if inner != "" && (closes || opens && prefix[0] == tag[0]) {
		return fmt.Sprintf("is compared with the text inside a key's hash tag, so %q would not match: write %q", clip(prefix), clip(inner))
	}
	return ""
}
