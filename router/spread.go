package router

import (
	"bytes"
	"errors"
	"slices"
	"strings"
)

// Spread limits hashing to some keys of a pool. A key is hashed if its hashed part begins with one of the prefixes. All other keys are
// *anchored*: they stay together on one server, the anchor. If that is out, they share their next choices, too.
type Spread struct {
	// Prefixes can be empty, but must not contain the empty string.
	Prefixes []string
	// Anchor is the name of the anchor. If no server with keys has it, the anchor is the first such server. Where servers come and go in
	// no particular order (see Pool.KeepOrder), it is then the one to which the empty key is hashed.
	Anchor string
}

// spread is a Spread that is prepared for look-ups. It is immutable.
type spread struct {
	prefixes []string // the result of MinimalPrefixes
	tree     prefixTree
	anchor   string
}

var errEmptyPrefix = errors.New("spread: a prefix is empty, and would match all keys: leave it out")

// newSpread returns nil if s is nil.
func newSpread(s *Spread) (*spread, error) {
	if s == nil {
		return nil, nil
	}
	if slices.Contains(s.Prefixes, "") {
		return nil, errEmptyPrefix
	}
	prefixes := MinimalPrefixes(s.Prefixes)
	return &spread{prefixes: prefixes, tree: newPrefixTree(prefixes), anchor: s.Anchor}, nil
}

// MinimalPrefixes returns a sorted copy of some prefixes, without those that begin with another one. The result is never nil.
func MinimalPrefixes(prefixes []string) []string {
	minimal := []string{}
	for _, p := range slices.Sorted(slices.Values(prefixes)) {
		if n := len(minimal); n == 0 || !strings.HasPrefix(p, minimal[n-1]) {
			minimal = append(minimal, p)
		}
	}
	return minimal
}

// prefixTree finds the only prefix that a text can begin with, by the bytes at which the prefixes differ.
type prefixTree struct {
	// In an inner node, the byte at the index at selects the child whose index it has in labels.
	at       int
	labels   string
	children []prefixTree
	// prefix is only set in a leaf. The tree for no prefixes is a leaf without one.
	prefix string
}

// newPrefixTree takes the result of MinimalPrefixes.
func newPrefixTree(sorted []string) prefixTree {
	switch len(sorted) {
	case 0:
		return prefixTree{}
	case 1:
		return prefixTree{prefix: sorted[0]}
	}
	var t prefixTree
	for first, last := sorted[0], sorted[len(sorted)-1]; first[t.at] == last[t.at]; {
		t.at++
	}
	for len(sorted) > 0 {
		n := 1
		for n < len(sorted) && sorted[n][t.at] == sorted[0][t.at] {
			n++
		}
		t.labels += sorted[0][t.at : t.at+1]
		t.children = append(t.children, newPrefixTree(sorted[:n]))
		sorted = sorted[n:]
	}
	return t
}

// matches reports whether text begins with one of the prefixes.
func (t *prefixTree) matches(text []byte) bool {
	for t.children != nil {
		if t.at >= len(text) {
			return false
		}
		i := 0
		for i < len(t.labels) && t.labels[i] != text[t.at] { // faster than strings.IndexByte for so few bytes
			i++
		}
		if i == len(t.labels) {
			return false
		}
		t = &t.children[i]
	}
	n := len(t.prefix)
	return n > 0 && n <= len(text) && string(text[:n]) == t.prefix
}

// overlaps reports whether any text that begins with start also begins with one of the prefixes.
func (s *spread) overlaps(start []byte) bool {
	return s.tree.matches(start) || slices.ContainsFunc(s.prefixes, func(p string) bool { return strings.HasPrefix(p, string(start)) })
}

// sameSpread reports whether the same keys are hashed with a and b. Both can be nil.
func sameSpread(a, b *spread) bool {
	return a == b || a != nil && b != nil && slices.Equal(a.prefixes, b.prefixes)
}

// anchors reports whether the keys with this hashed part are anchored.
func (p *pool) anchors(part []byte) bool { return p.spread != nil && !p.spread.tree.matches(part) }

// anchorAmong returns the anchor, as an index in the pool. servers has those with keys, of which there is at least one, and d places
// hashes on them.
func (p *pool) anchorAmong(servers []Slot, d distribution, ordered bool) int {
	if p.spread == nil {
		return 0
	}
	if i := slices.IndexFunc(servers, func(s Slot) bool { return s.Name == p.spread.anchor }); i >= 0 {
		return servers[i].Index
	}
	if ordered {
		return servers[0].Index
	}
	return d.owner(p.hashOf(nil), nil)
}

// spot is all that the place of a key within its pool depends on. Anchored keys have the hash of the empty key, which orders their
// further choices.
type spot struct {
	hash     uint64
	anchored bool
}

// spotOf returns the spot of the keys with this hashed part.
func (p *pool) spotOf(part []byte) spot {
	if p.anchors(part) {
		return spot{hash: p.hashOf(nil), anchored: true}
	}
	return spot{hash: p.hashOf(part)}
}

// ownerOf returns the first choice for a spot, as an index in the pool.
func (p *pool) ownerOf(at spot) int {
	if at.anchored {
		return p.anchor
	}
	return p.distribution.owner(at.hash, nil)
}

// IsAnchored reports whether a key's pool has a Spread that does not name the key.
func (s *Snapshot) IsAnchored(scope Scope, key []byte) bool {
	p := s.poolOf(scope, key)
	return p.spread != nil && p.anchors(p.tag.hashedPart(key))
}

// SpreadOf returns the Spread of a key's pool, with the name of its anchor and with MinimalPrefixes, which must not be modified. ok is
// false if the pool hashes all keys.
func (s *Snapshot) SpreadOf(scope Scope, key []byte) (_ Spread, ok bool) {
	p := s.poolOf(scope, key)
	if p.spread == nil {
		return Spread{}, false
	}
	return Spread{Prefixes: p.spread.prefixes, Anchor: s.Servers[p.first+int32(p.anchor)].Name}, true
}

// Together reports whether two keys have the same hashed part, or are anchored in the same pool. Within a pool, such keys share their
// server however the servers change.
func (s *Snapshot) Together(scope Scope, a, b []byte) bool {
	poolA, poolB := s.poolOf(scope, a), s.poolOf(scope, b)
	partA, partB := poolA.tag.hashedPart(a), poolB.tag.hashedPart(b)
	return bytes.Equal(partA, partB) || poolA == poolB && poolA.anchors(partA) && poolA.anchors(partB)
}

// ExtensionsTogether reports whether the keys that begin with start are Together with start itself: it has a whole hash tag, or no prefix
// of the Spread can match. In the latter case, a hash tag that begins after start can still make a key hashed.
func (s *Snapshot) ExtensionsTogether(scope Scope, start []byte) bool {
	p := s.poolOf(scope, start)
	switch {
	case len(p.tag.hashedPart(start)) < len(start):
		return true
	case p.spread == nil || p.spread.overlaps(start):
		return false
	}
	opening := bytes.IndexByte(start, p.tag.open)
	return !p.tag.enabled || opening < 0 || !p.spread.overlaps(start[opening+1:])
}

// AllExtensionsTogether is ExtensionsTogether without the exception: no later hash tag can put such a key elsewhere.
func (s *Snapshot) AllExtensionsTogether(scope Scope, start []byte) bool {
	p := s.poolOf(scope, start)
	return s.ExtensionsTogether(scope, start) && (len(p.tag.hashedPart(start)) < len(start) || !p.tag.enabled || len(p.spread.prefixes) == 0)
}
