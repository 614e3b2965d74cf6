package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file has the names that listeners get without sentinel_names. Adding something to a file must not take them away, not even after
// a restart, so they depend on nothing but the file.

// usualPoolName is the name of the first pool in all generated files.
const usualPoolName = "main"

// addKeptNames adds to chosenNames those that listeners would have had before others were added.
func (c *Config) addKeptNames(names map[string]int) {
	byPool := c.listenersByPool()
	for named, variants := range c.variantsOf(names) {
		pool := c.poolOfListener(c.Listeners[named])
		if k, found := variants[VariantTLS]; found && has(byPool, pool) && byPool[pool] == k {
			byPool[pool] = named // which sends clients with TLS on to k
		}
	}
	for pool, i := range byPool {
		if !has(names, pool) {
			names[pool] = i
		}
	}
	if i, found := byPool[c.originalPool(byPool)]; found && !has(names, usualMasterName) {
		names[usualMasterName] = i
	}
}

// originalPool returns the pool that the others were most likely added to. c must have a Sentinel listener, and byPool is from
// listenersByPool.
func (c *Config) originalPool(byPool map[string]int) string {
	served := c.poolsServedBy(c.Listeners)
	if len(served) == 0 || slices.Contains(served, c.PoolFor("")) {
		return c.PoolFor("")
	}
	keepsKeys := func(pool string) bool { return c.Pools[pool] != nil && !c.Pools[pool].Reroutes() }
	// Files usually end with their Sentinel listener, so the listeners after it were appended.
	first, early := served[0], c.poolsServedBy(c.Listeners[:slices.IndexFunc(c.Listeners, Listener.IsSentinel)])
	mainMayBeOlder := keepsKeys(usualPoolName) && (len(early) == 0 || slices.Contains(early, usualPoolName))
	if keepsKeys(first) || slices.Index(c.PoolOrder, first) == 0 && !mainMayBeOlder {
		return first
	}
	for _, pool := range served {
		if has(byPool, pool) && keepsKeys(pool) {
			return pool
		}
	}
	return first
}

// poolsServedBy returns the pool of each of these listeners that can be named.
func (c *Config) poolsServedBy(listeners []Listener) (pools []string) {
	for _, l := range listeners {
		if l.canBeNamed() {
			pools = append(pools, c.poolOfListener(l))
		}
	}
	return pools
}

// guessedNameWarning warns if mymaster stands for a pool although the file gives reasons for another one.
func (v *validator) guessedNameWarning(c *Config) {
	i, found := c.SentinelNames()[usualMasterName]
	if !found || has(c.chosenNames(), usualMasterName) {
		return
	}
	pool, byPool := c.poolOfListener(c.Listeners[i]), c.listenersByPool()
	if pool == c.PoolFor("") || c.Pools[pool] == nil {
		return
	}
	for place, other := range c.PoolOrder {
		k, isServed := byPool[other]
		if !isServed || other == pool || c.Pools[other] == nil {
			continue
		}
		isEarlier := k < i || place < slices.Index(c.PoolOrder, pool)
		if isEarlier || other == usualPoolName || c.Pools[pool].Reroutes() && !c.Pools[other].Reroutes() {
			v.problem(fmt.Sprintf("listeners[%d]", i), "the Sentinel name %s stands for pool %s, but its clients may expect pool %s: "+
				"list it in sentinel_names of the right listener, with the name of that pool", usualMasterName, clip(pool), clip(other))
			return
		}
	}
}

// CheckImplicitNames returns an error if next gives a Sentinel name to another listener without saying so, and that harms its clients.
// The names themselves cannot avoid this: files of 0.5.0 must keep theirs, and a client may ask without TLS for a listener with TLS.
func (c *Config) CheckImplicitNames(next *Config) error {
	before, after := c.SentinelNames(), next.SentinelNames()
	for _, name := range slices.Sorted(maps.Keys(before)) {
		i, stays := after[name]
		if !stays || slices.Contains(next.Listeners[i].SentinelNames, name) {
			continue
		}
		if harm := c.harmOfPassing(before[name], next, i); harm != "" {
			// sentinel_names ends all implicit names of a listener, so the advice lists them all.
			all := slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(other string) bool { return before[other] != before[name] })
			return fmt.Errorf("the Sentinel name %s would lead to %s: set sentinel_names: [%s] on the listener that has it now. "+
				"To make the change nevertheless, run ringmain reload --force", name, harm, strings.Join(all, ", "))
		}
	}
	return nil
}

// harmOfPassing describes where a name leads if it passes from listener i of c to listener k of next. It returns "" if that is as good
// for its clients, or if next no longer offers what they had.
func (c *Config) harmOfPassing(i int, next *Config, k int) string {
	was, is := c.Listeners[i], next.Listeners[k]
	from, to := c.poolOfListener(was), next.poolOfListener(is)
	servesFormer := func(l Listener) bool { return l.canBeNamed() && next.poolOfListener(l) == from }
	isFormer := func(l Listener) bool { return servesFormer(l) && SameAddress(l.Address, was.Address) }
	switch {
	case SameAddress(was.Address, is.Address):
		return ""
	case from != to && slices.ContainsFunc(next.Listeners, servesFormer):
		return fmt.Sprintf("the data of pool %s instead of %s", to, from)
	case !slices.ContainsFunc(next.Listeners, isFormer):
		return ""
	case is.Secure.Required() && !was.Secure.Required():
		return is.Address + ", which refuses clients without TLS"
	case is.Secure.RequiresCertificate() && !was.Secure.RequiresCertificate():
		return is.Address + ", which refuses clients without a certificate"
	case c.offersTLS(i) && !next.offersTLS(k):
		return is.Address + ", which refuses clients with TLS"
	}
	return ""
}

// offersTLS reports whether the names of listener i can lead to a listener with TLS.
func (c *Config) offersTLS(i int) bool {
	return c.Listeners[i].Secure.On || has(c.SentinelVariants()[i], VariantTLS)
}

// listenersByPool returns the index of the best listener without sentinel_names for each pool that has one.
func (c *Config) listenersByPool() map[string]int {
	best, ranks := map[string]int{}, map[string]int{}
	for i, l := range c.Listeners {
		if !l.canBeNamed() || len(l.SentinelNames) > 0 {
			continue
		}
		rank := 1
		if !l.isLocal() {
			rank += 2
		}
		if l.Pool != "" {
			rank++
		}
		if pool := c.poolOfListener(l); rank > ranks[pool] {
			best[pool], ranks[pool] = i, rank
		}
	}
	return best
}

// setsNames reports whether a listener of the pool has sentinel_names.
func (c *Config) setsNames(pool string) bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool {
		return l.canBeNamed() && len(l.SentinelNames) > 0 && c.poolOfListener(l) == pool
	})
}

// poolOfListener returns the pool in which clients of l find the keys that match no prefix.
func (c *Config) poolOfListener(l Listener) string { return cmp.Or(l.Pool, c.PoolFor("")) }

// canBeNamed reports whether a Sentinel listener can name l as a master.
func (l Listener) canBeNamed() bool {
	a, err := splitAddress(l.Address)
	return err == nil && a.path == "" && !l.IsSentinel() && !l.IsReplica()
}
