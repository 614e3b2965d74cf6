// Package terms compares the settings that all proxies of a quorum must share. Its servers store them as a text, and the hash of this text.
// So a proxy with another file can tell which keys the difference concerns, and go on with all others.
package terms

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/command"
)

// Shared is what the servers of a quorum must store for one configuration.
type Shared struct {
	// Nodes is the hash of Addresses, which has the servers in their order, each in one spelling.
	Nodes     string
	Addresses []string
	// Hash is that of Text. Text is "" if only the hash is known.
	Hash, Text string
	// LockLife is the result of LockLife for the largest max_ttl and drift_factor.
	LockLife time.Duration
}

// Equal reports whether servers store the same for both.
func (s Shared) Equal(other Shared) bool { return s.Nodes == other.Nodes && s.Hash == other.Hash }

// LockLife returns the time after which a lock has certainly ended on all servers. maxTTL is the longest TTL, and 0 if there are no
// locks. drift is the maximum difference in speed between clocks: 0.01 is 1 %.
func LockLife(maxTTL time.Duration, drift float64) time.Duration {
	const margin = time.Second // for the time that it takes to grant a lock
	if maxTTL == 0 {
		return 0
	}
	return maxTTL + time.Duration(float64(maxTTL)*drift) + margin
}

// HashDigits is the length of a hash. A short one is enough, because it only has to detect accidental differences.
const HashDigits = 16

// Hash returns the hash of a text.
func Hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])[:HashDigits]
}

// Kind says what the keys of a Pattern are.
type Kind string

const (
	Lock    Kind = "lock"
	Counter Kind = "counter"
	// Elsewhere is for a pattern of a pool or of another quorum, which takes keys from a later pattern of this one.
	Elsewhere Kind = "not"
)

// Rule has the settings of a pattern. Only locks have more than a Kind.
type Rule struct {
	Kind           Kind
	MinTTL, MaxTTL time.Duration
	Drift          float64
	Pad            bool
}

// Pattern is a glob with the rule for its keys.
type Pattern struct {
	Keys string
	Rule
}

// Terms are the shared settings of a quorum. The first pattern that matches a key applies.
type Terms struct {
	Persistent bool
	Patterns   []Pattern
}

const (
	headFormat = "settings 1\npersistent %v\n"
	lockFormat = " ttl %d %d drift %v pad %v"
)

// String returns the text that servers store. It is a frozen spelling: they have its hash, and refuse a proxy with another one.
func (t Terms) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, headFormat, t.Persistent)
	for _, p := range t.Patterns {
		fmt.Fprintf(&b, "%s %q", p.Kind, p.Keys)
		if p.Kind == Lock {
			fmt.Fprintf(&b, lockFormat, p.MinTTL, p.MaxTTL, p.Drift, p.Pad)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// maxPatterns and maxKeys are the limits of a configuration, for the number of patterns and the bytes of one.
const maxPatterns, maxKeys = 200, 1024

// Parse reads a result of Terms.String. ok is false if text is anything else, or does not have this hash. That happens when an earlier
// release has changed the settings.
func Parse(text, hash string) (t Terms, ok bool) {
	const headLines = 2
	lines := strings.SplitN(text, "\n", headLines+maxPatterns+1)
	if len(lines) <= headLines || Hash(text) != hash {
		return Terms{}, false
	}
	t.Persistent = lines[1] == "persistent true"
	for _, line := range lines[headLines : len(lines)-1] {
		p, ok := parsePattern(line)
		if !ok {
			return Terms{}, false
		}
		t.Patterns = append(t.Patterns, p)
	}
	return t, t.String() == text
}

func parsePattern(line string) (p Pattern, ok bool) {
	kind, rest, _ := strings.Cut(line, " ")
	quoted, err := strconv.QuotedPrefix(rest)
	if err != nil {
		return p, false
	}
	p.Kind = Kind(kind)
	if p.Keys, err = strconv.Unquote(quoted); err == nil && p.Kind == Lock {
		_, err = fmt.Sscanf(rest[len(quoted):], lockFormat, &p.MinTTL, &p.MaxTTL, &p.Drift, &p.Pad)
	}
	isSane := p.MaxTTL >= 0 && p.MaxTTL <= time.Hour && p.Drift >= 0 && p.Drift <= 1 && len(p.Keys) <= maxKeys
	return p, err == nil && isSane && slices.Contains([]Kind{Lock, Counter, Elsewhere}, p.Kind)
}

// ruleFinder returns a function that finds the rule of a key.
func (t Terms) ruleFinder() func(key []byte) Rule {
	var globs []func([]byte) bool
	for _, p := range t.Patterns {
		globs = append(globs, command.NewGlob(p.Keys).Matches)
	}
	return func(key []byte) Rule {
		for i, matches := range globs {
			if matches(key) {
				return t.Patterns[i].Rule
			}
		}
		return Rule{Kind: Elsewhere}
	}
}

// admits reports whether a proxy with the rule own may use a server with the rule stored, which may have a longer MaxTTL. Without
// persistence, it must not: the restart that loses a longer lock also loses the terms that tell of it.
func (t Terms) admits(own, stored Rule) bool {
	if t.Persistent && stored.MaxTTL > own.MaxTTL {
		stored.MaxTTL = own.MaxTTL
	}
	return own == stored
}

// Differences returns a function that reports whether a proxy with t must keep a client's key from a server with other, because the key has
// another rule there. In a persistent quorum, a longer MaxTTL is no difference. Any goroutine may call the function.
func (t Terms) Differences(other Terms) func(key []byte) bool {
	own, theirs := t.ruleFinder(), other.ruleFinder()
	return func(key []byte) bool { return !t.admits(own(key), theirs(key)) }
}

// Lengthens reports whether t may give a longer MaxTTL to a key with which a proxy with the terms own goes on.
func (t Terms) Lengthens(own Terms) bool {
	return slices.ContainsFunc(t.Patterns, func(stored Pattern) bool {
		return slices.ContainsFunc(own.Patterns, func(p Pattern) bool {
			return stored.MaxTTL > p.MaxTTL && own.admits(p.Rule, stored.Rule) && MayOverlap(p.Keys, stored.Keys)
		})
	})
}

// OnlyLengthens reports whether t differs from own, but a proxy with own goes on with all keys.
func (t Terms) OnlyLengthens(own Terms) bool {
	return !slices.Equal(own.Patterns, t.Patterns) && slices.EqualFunc(own.Patterns, t.Patterns, func(p, stored Pattern) bool {
		return p.Keys == stored.Keys && own.admits(p.Rule, stored.Rule)
	})
}

// Keeps returns a function that reports whether a client's key is on the quorum. Any goroutine may call it.
func (t Terms) Keeps() func(key []byte) bool {
	rule := t.ruleFinder()
	return func(key []byte) bool { return rule(key).Kind != Elsewhere }
}

// MayAddTo reports whether t may keep a key that before does not.
func (t Terms) MayAddTo(before Terms) bool {
	for i, p := range t.Patterns {
		if p.Kind != Elsewhere && !before.keepsAll(p.Keys, t.Patterns[:i]) {
			return true
		}
	}
	return false
}

// keepsAll reports whether t certainly keeps the keys of a glob, apart from those that match one of except.
func (t Terms) keepsAll(glob string, except []Pattern) bool {
	for _, p := range t.Patterns {
		switch {
		case p.Kind != Elsewhere && p.Keys == glob:
			return true
		case p.Kind == Elsewhere && MayOverlap(p.Keys, glob) && !slices.Contains(except, p):
			return false
		}
	}
	return false
}

// Locks returns the patterns of locks.
func (t Terms) Locks() []Pattern {
	return slices.DeleteFunc(slices.Clone(t.Patterns), func(p Pattern) bool { return p.Kind != Lock })
}
