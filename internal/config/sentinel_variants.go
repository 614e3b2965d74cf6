package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Variant is a further listener that a master name stands for, with the same keys.
type Variant string

// A name's replica accepts the same clients as the master that they are sent to, because clients use the same settings for both.
const (
	// VariantReplica is the replica of the named listener.
	VariantReplica Variant = "replica"
	// VariantTLS replaces a named listener without TLS for clients that ask with TLS, and VariantTLSReplica is its replica.
	// A listener with tls.optional is its own VariantTLS if the two kinds of clients need different replicas.
	VariantTLS        Variant = "tls"
	VariantTLSReplica Variant = "tls replica"
)

// Variants lists all of them.
var Variants = [...]Variant{VariantReplica, VariantTLS, VariantTLSReplica}

// IsReplica reports whether l tells clients that it is a replica.
func (l Listener) IsReplica() bool { return l.Mode == ModeReplica }

// SentinelVariants returns the variants of each listener in SentinelNames. All numbers are indexes of Listeners. A listener is a variant
// of one other at most, because the members spread its clients by that one's address.
func (c *Config) SentinelVariants() map[int]map[Variant]int {
	return c.variantsOf(c.SentinelNames())
}

// variantsOf returns the variants of the listeners that have these names.
func (c *Config) variantsOf(names map[string]int) map[int]map[Variant]int {
	named := slices.Compact(slices.Sorted(maps.Values(names)))
	turn := func(i int) int { // apart from this, the order of the file decides, so that a later listener takes no variant away
		if c.Listeners[i].isLocal() {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(named, func(a, b int) int { return cmp.Compare(turn(a), turn(b)) })
	search := variantSearch{c, slices.Clone(named)}
	all := map[int]map[Variant]int{}
	for _, i := range named {
		all[i] = search.variants(i)
	}
	return all
}

// variantSearch gives each listener to one named listener at most.
type variantSearch struct {
	*Config
	taken []int
}

// variants takes the variants of listener number i.
func (s *variantSearch) variants(i int) map[Variant]int {
	master, found := s.Listeners[i], map[Variant]int{}
	take := func(v Variant, fits func(Listener) bool) bool {
		for k, l := range s.Listeners {
			if !slices.Contains(s.taken, k) && fits(l) {
				found[v], s.taken = k, append(s.taken, k)
				return true
			}
		}
		return false
	}
	takeReplica := func(v Variant, of Listener, best transport) bool {
		return take(v, s.like(of, true, best)) || take(v, s.like(of, true, plainOrTLS))
	}
	own := master.transport()
	servesAll := takeReplica(VariantReplica, master, own)
	if own == onlyTLS {
		return found
	}
	servesPlain := servesAll || take(VariantReplica, s.like(master, true, onlyPlain))
	asksWithTLS := slices.ContainsFunc(s.Listeners, func(l Listener) bool { return l.IsSentinel() && l.Secure.On })
	switch {
	case take(VariantTLS, func(l Listener) bool { return s.shareNames(master, l) }),
		asksWithTLS && take(VariantTLS, s.like(master, false, onlyTLS)),
		asksWithTLS && own == onlyPlain && take(VariantTLS, s.like(master, false, plainOrTLS)):
		takeReplica(VariantTLSReplica, s.Listeners[found[VariantTLS]], onlyTLS)
	case own == plainOrTLS && !servesAll:
		if takeReplica(VariantTLSReplica, master, onlyTLS) || servesPlain {
			found[VariantTLS] = i
		}
	}
	return found
}

// like matches the listeners without names that have the keys and the reach of another.
func (s *variantSearch) like(other Listener, isReplica bool, t transport) func(Listener) bool {
	return func(l Listener) bool {
		return l.IsReplica() == isReplica && l.transport() == t && len(l.SentinelNames) == 0 && !l.IsSentinel() &&
			!strings.HasPrefix(l.Address, unixPrefix) && s.haveSameKeys(l, other) && (other.isLocal() || !l.isLocal())
	}
}

// transport says which clients a listener accepts. The values are in the order in which TLS is turned on.
type transport int

const (
	onlyPlain transport = iota
	plainOrTLS
	onlyTLS
)

func (l Listener) transport() transport {
	switch {
	case l.Secure.Required():
		return onlyTLS
	case l.Secure.On:
		return plainOrTLS
	}
	return onlyPlain
}

// isLocal reports whether Sentinel listeners would name an address that other machines cannot reach.
func (l Listener) isLocal() bool {
	a, err := splitAddress(l.Address)
	return err != nil || a.local() && l.Announce == ""
}

// haveSameKeys reports whether the clients of two listeners find each key in the same pool.
func (c *Config) haveSameKeys(a, b Listener) bool {
	pool := c.poolOfListener(a)
	leadsElsewhere := func(r Route) bool { return r.Pool != pool }
	return a.Pool == b.Pool || pool == c.poolOfListener(b) && !slices.ContainsFunc(c.Routes, leadsElsewhere)
}

// shareNames reports whether two listeners set the same names, one of them for clients with TLS.
func (c *Config) shareNames(a, b Listener) bool {
	return len(a.SentinelNames) > 0 && a.transport() != b.transport() && c.haveSameKeys(a, b) &&
		slices.Equal(slices.Sorted(slices.Values(a.SentinelNames)), slices.Sorted(slices.Values(b.SentinelNames)))
}

// replicaListener checks a listener with `mode: replica`.
func (v *validator) replicaListener(path string, l *Listener) {
	if strings.HasPrefix(l.Address, unixPrefix) {
		v.problem(path+".address", "a replica needs a port, such as 127.0.0.1:6381, is %q", clip(l.Address))
	}
	if len(l.SentinelNames) > 0 {
		v.problem(path+".sentinel_names", "a replica gets the names of its pool's master: move this to the listener for the master")
	}
}

// replicaWarnings warns of listeners with `mode: replica` that no Sentinel listener lists.
func (v *validator) replicaWarnings(c *Config) {
	var listed []int
	for _, variants := range c.SentinelVariants() {
		listed = slices.AppendSeq(listed, maps.Values(variants))
	}
	for i, l := range c.Listeners {
		if l.IsReplica() && !slices.Contains(listed, i) {
			v.problem(fmt.Sprintf("listeners[%d].mode", i), "no Sentinel listener lists this replica: "+
				"each listener with a master name can have one. Give it the same pool, TLS only if that has TLS, and a loopback address only if that has one")
		}
	}
}
