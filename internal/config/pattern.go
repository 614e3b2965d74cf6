package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/consensus/terms"
)

const (
	ownerMode   = "owner"
	fsyncAlways = "fsync_always"
)

// Pattern is a pattern of locks or counters.
type Pattern struct {
	// Path is the path of the pattern in the configuration, such as locks[0]. Index is the index of the pattern in
	// Config.Locks or Config.Counters.
	Path  string
	Index int
	// Kind is "lock" or "counter".
	Kind string
	// Keys is the text of the pattern, such as lock:*. Mode is the value of the setting `mode`. Quorum is the name of
	// the quorum, or "" if Mode is owner.
	Keys, Mode, Quorum string
}

// Name describes the pattern in messages, such as locks[0] "lock:*".
func (p Pattern) Name() string { return fmt.Sprintf("%s %q", p.Path, p.Keys) }

// Owner reports whether the pattern has mode: owner. Its keys are then ordinary keys in a pool.
func (p Pattern) Owner() bool { return p.Mode == ownerMode }

// MayOverlap reports whether some keys may match both patterns.
func (p Pattern) MayOverlap(other Pattern) bool { return terms.MayOverlap(p.Keys, other.Keys) }

// Covers reports whether all keys of another pattern certainly match p.
func (p Pattern) Covers(other Pattern) bool { return covers(p.Keys, other.Keys) }

// MayRouteLocksTo reports whether a pool could get the key of a lock on a quorum, if that were an ordinary key.
func (c *Config) MayRouteLocksTo(pool string) bool {
	return c.hasListenerFor(pool) || slices.ContainsFunc(c.Locks, func(l Lock) bool { return l.Mode != ownerMode && c.MayRouteTo(pool, l.Keys) })
}

// MayRouteTo reports whether a pool could get an ordinary key that matches a glob.
func (c *Config) MayRouteTo(pool, glob string) bool {
	prefix, _ := terms.Literal(glob)
	takesSome := func(r Route) bool { return r.Pool == pool && strings.HasPrefix(r.Prefix, prefix) }
	return c.hasListenerFor(pool) || c.PoolFor(prefix) == pool || slices.ContainsFunc(c.Routes, takesSome)
}

func (c *Config) hasListenerFor(pool string) bool {
	return slices.ContainsFunc(c.KeyListeners(), func(l Listener) bool { return l.Pool == pool })
}

// Patterns returns the patterns of locks, followed by those of counters. If a key matches several
// patterns, the first one applies.
func (c *Config) Patterns() []Pattern {
	var all []Pattern
	for i, l := range c.Locks {
		all = append(all, Pattern{fmt.Sprintf("locks[%d]", i), i, "lock", l.Keys, l.Mode, l.Quorum})
	}
	for i, n := range c.Counters {
		all = append(all, Pattern{fmt.Sprintf("counters[%d]", i), i, "counter", n.Keys, n.Mode, n.Quorum})
	}
	return all
}

// Persistent reports whether the servers never lose acknowledged writes. It also returns true for embedded servers:
// these only lose their data when Ringmain stops, and then the whole quorum ends.
func (q *Quorum) Persistent() bool { return q.Embedded != 0 || q.Persistence == fsyncAlways }

// Servers returns the number of servers.
func (q *Quorum) Servers() int { return len(q.Nodes) + q.Embedded }

// HasNumbers reports whether a quorum keeps counters or fencing numbers on disks.
func (c *Config) HasNumbers(quorum string) bool {
	if q := c.Quorums[quorum]; q == nil || q.Embedded > 0 || !q.Persistent() {
		return false
	}
	return slices.ContainsFunc(c.Counters, func(n Counter) bool { return n.Quorum == quorum }) ||
		slices.ContainsFunc(c.Locks, func(l Lock) bool { return l.Quorum == quorum && l.Fencing != "off" })
}

// Repairs reports whether Ringmain repairs the servers of a quorum. If a server has lost its data, a repair copies
// the data back from the other servers.
func (c *Config) Repairs(quorum string) bool {
	return !slices.ContainsFunc(c.Counters, func(n Counter) bool { return n.Quorum == quorum && n.Repair == "off" })
}

// MaxTTL returns the largest max_ttl and the largest drift_factor of all locks on a quorum. Both are 0
// if the quorum has no locks.
func (c *Config) MaxTTL(quorum string) (longest Duration, drift float64) {
	for _, l := range c.Locks {
		if l.Quorum == quorum {
			longest, drift = max(longest, l.MaxTTL), max(drift, l.DriftFactor)
		}
	}
	return longest, drift
}

// LongestLock returns the largest max_ttl of all locks on quorums. Without any, it is that of a quorum from flags.
func (c *Config) LongestLock() (longest Duration) {
	for _, l := range c.Locks {
		if l.Mode != ownerMode {
			longest = max(longest, l.MaxTTL)
		}
	}
	return cmp.Or(longest, inlineMaxTTL)
}

// SetHash returns a hash of the list of servers. The hash does not depend on how an address is written: localhost:1 and
// 127.0.0.1:1, for example, have the same hash.
func (q *Quorum) SetHash() string {
	var b strings.Builder
	fmt.Fprintf(&b, "set 1\nembedded %d\n", q.Embedded)
	for _, address := range q.Addresses() {
		fmt.Fprintf(&b, "node %q\n", address)
	}
	return terms.Hash(b.String())
}

// Addresses returns Nodes in a form that does not depend on how they are written.
func (q *Quorum) Addresses() (list []string) {
	for _, text := range q.Nodes {
		if a, err := splitAddress(text); err == nil {
			text = a.String()
		}
		list = append(list, text)
	}
	return list
}

// SettingsHash returns a hash of the settings that must be the same in all proxies that use a quorum:
// which keys are locks and counters, the order of the patterns, how long locks last, and whether the
// servers keep acknowledged writes. It does not include settings that may differ between the proxies,
// such as timeouts.
func (c *Config) SettingsHash(quorum string) string { return c.Shared(quorum).Hash }

// Shared returns what the servers of a quorum must store for this configuration, or the zero value if there is no such quorum.
func (c *Config) Shared(quorum string) terms.Shared {
	q := c.Quorums[quorum]
	if q == nil {
		return terms.Shared{}
	}
	t := terms.Terms{Persistent: q.Persistent()}
	patterns := c.Patterns()
	for i, p := range patterns {
		rule := terms.Rule{Kind: terms.Counter}
		switch {
		case p.Quorum != quorum || p.Owner():
			// The pattern p belongs to a pool or to another quorum. But if some keys match both p and a later pattern
			// of this quorum, p applies to them. So p must be in the hash in this case.
			takes := func(later Pattern) bool { return later.Quorum == quorum && !later.Owner() && p.MayOverlap(later) }
			if !slices.ContainsFunc(patterns[i+1:], takes) {
				continue
			}
			rule.Kind = terms.Elsewhere
		case p.Kind == "lock":
			l := c.Locks[p.Index]
			rule = terms.Rule{Kind: terms.Lock, MinTTL: time.Duration(l.MinTTL), MaxTTL: time.Duration(l.MaxTTL), Drift: l.DriftFactor, Pad: l.PadTTL}
		}
		t.Patterns = append(t.Patterns, terms.Pattern{Keys: p.Keys, Rule: rule})
	}
	text := t.String()
	maxTTL, drift := c.MaxTTL(quorum)
	return terms.Shared{
		Nodes: q.SetHash(), Addresses: q.Addresses(), Hash: terms.Hash(text), Text: text, LockLife: terms.LockLife(time.Duration(maxTTL), drift),
	}
}

// covers reports whether all keys that match the pattern b also match the pattern a. If the patterns are too complex for an
// answer, it returns false.
func covers(a, b string) bool {
	prefixA, restA := terms.Literal(a)
	prefixB, restB := terms.Literal(b)
	if restA == "" {
		return restB == "" && prefixA == prefixB
	}
	return strings.Trim(restA, "*") == "" && strings.HasPrefix(prefixB, prefixA)
}
