package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/consensus/terms"
)

const (
	maxQuorums  = 16
	maxPatterns = 100
	minTTL      = 10 * Millisecond
	// maxNodeTimeout is the maximum for node_timeout. A server that has lost its locks votes again after the longest
	// TTL plus one second. By then, all lost locks must have expired, even a lock that a client was just acquiring.
	// Ringmain takes up to twice node_timeout to acquire a lock, so twice node_timeout must be less than this second.
	maxNodeTimeout = 400 * Millisecond
)

// quorumKeys checks quorums, locks and counters.
func (v *validator) quorumKeys(c *Config) {
	v.quorums(c)
	v.patternLists(c)
	for i := range c.Locks {
		v.lock(fmt.Sprintf("locks[%d]", i), &c.Locks[i], c.Quorums)
	}
	for i := range c.Counters {
		v.counter(fmt.Sprintf("counters[%d]", i), &c.Counters[i], c.Quorums)
	}
	v.sameRepair(c)
	v.topologyQuorum(c)
}

// quorums checks all quorums.
func (v *validator) quorums(c *Config) {
	if len(c.Quorums) > maxQuorums {
		v.problem("quorums", "must be at most %d, are %d", maxQuorums, len(c.Quorums))
		return
	}
	for _, name := range slices.Sorted(maps.Keys(c.Quorums)) {
		path := join("quorums", name)
		if !isName(name) {
			v.problem(path, "the name must be 1 to 64 letters, digits, - and _")
		}
		if q := c.Quorums[name]; q != nil {
			v.quorum(path, q)
		}
	}
	v.quorumServers(c)
}

// quorum checks the settings of one quorum.
func (v *validator) quorum(path string, q *Quorum) {
	odd := func(n int) bool { return n == 1 || n == 3 || n == 5 }
	switch {
	case q.Embedded != 0 && len(q.Nodes) > 0:
		v.problem(path, "give either embedded or nodes, not both")
	case q.Embedded == 0 && len(q.Nodes) == 0:
		v.problem(path, "must have nodes (3 or 5 servers), or embedded servers")
	case q.Embedded != 0 && !odd(q.Embedded):
		v.problem(path+".embedded", "must be 1, 3 or 5, is %d: an even number survives no more failures than one less", q.Embedded)
	case q.Embedded == 0 && !odd(len(q.Nodes)):
		v.problem(path+".nodes", "must be 1, 3 or 5, are %d: an even number survives no more failures than one less", len(q.Nodes))
	}
	for i, text := range q.Nodes {
		v.serverAddress(fmt.Sprintf("%s.nodes[%d]", path, i), text)
	}
	v.oneOf(path+".persistence", &q.Persistence, fsyncAlways, "none")
	inRange(v, path+".node_timeout", q.NodeTimeout, 5*Millisecond, maxNodeTimeout)
	inRange(v, path+".timeouts.connect", q.Timeouts.Connect, 10*Millisecond, Minute)
	v.auth(path+".auth", &q.Auth)
	if q.Embedded != 0 {
		if q.Persistence == "none" {
			v.problem(path+".persistence", "must be left out for embedded servers: they exist as long as the quorum; use nodes to try out restarts")
		}
		if q.Auth.source().given() == 1 {
			v.problem(path+".auth", embeddedHasNoPassword)
		}
	}
	v.tlsSettings(path+".tls", &q.Secure, q.Embedded != 0, slices.IndexFunc(q.Nodes, isUnix))
}

// quorumServers checks that the servers of each quorum are not in another quorum or in a pool. Otherwise, clients of
// the pool could delete locks and counters, for example with FLUSHALL.
func (v *validator) quorumServers(c *Config) {
	first := serversOfPools(c) // for each server, the first place where the configuration lists it
	for _, name := range slices.Sorted(maps.Keys(c.Quorums)) {
		q := c.Quorums[name]
		if q == nil {
			continue
		}
		for i, text := range q.Nodes {
			path := fmt.Sprintf("%s.nodes[%d]", join("quorums", name), i)
			a, err := splitAddress(text)
			if err != nil {
				continue
			}
			if other, taken := first[a.server()]; taken {
				v.problem(path, "is the same server as %s: the servers of a quorum must not be used for anything else", other)
				continue
			}
			first[a.server()] = path
		}
	}
}

// serversOfPools returns the servers of all pools. The key is the address of a server, and the value is the first place
// where the configuration lists it, such as pools.main.nodes[0].
func serversOfPools(c *Config) map[string]string {
	paths := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		p := c.Pools[name]
		if p == nil {
			continue
		}
		p.eachAddress(join("pools", name), func(path, text string) {
			if a, err := splitAddress(text); err == nil && paths[a.server()] == "" {
				paths[a.server()] = strings.TrimSuffix(path, ".address")
			}
		})
	}
	return paths
}

// patternLists checks the patterns of locks and counters.
func (v *validator) patternLists(c *Config) {
	for _, list := range []struct {
		path string
		n    int
	}{{"locks", len(c.Locks)}, {"counters", len(c.Counters)}} {
		if list.n > maxPatterns {
			v.problem(list.path, "must be at most %d patterns, are %d", maxPatterns, list.n)
		}
	}
	seen := map[string]string{}
	for _, p := range c.Patterns() {
		path := p.Path + ".keys"
		prefix, _ := terms.Literal(p.Keys)
		if p.Keys == "" || len(p.Keys) > maxPrefix {
			v.problem(path, "must be a pattern of keys of 1 to %d bytes, such as %s:*, is of %d", maxPrefix, p.Kind, len(p.Keys))
			continue
		}
		if strings.HasPrefix(prefix, Reserved) {
			v.problem(path, "keys that begin with %s are reserved for the proxy", Reserved)
		}
		if other, twice := seen[p.Keys]; twice {
			v.problem(path, "%q is the pattern of %s too, which takes all its keys", clip(p.Keys), other)
		} else {
			seen[p.Keys] = p.Path
		}
	}
}

// quorumName returns the quorum with this name. If there is no such quorum, quorumName adds an error and returns nil.
func (v *validator) quorumName(path, name string, quorums map[string]*Quorum) *Quorum {
	q := quorums[name]
	switch {
	case name == "":
		v.problem(path, "must name a quorum")
	case q == nil:
		v.problem(path, "there is no quorum %q; known quorums: %s", clip(name), shortList(slices.Sorted(maps.Keys(quorums))))
	}
	return q
}

// lock checks the settings of one pattern of locks.
func (v *validator) lock(path string, l *Lock, quorums map[string]*Quorum) {
	v.oneOf(path+".mode", &l.Mode, "redlock", ownerMode)
	if l.Mode == ownerMode {
		plain := DefaultLock()
		plain.Keys, plain.Mode = l.Keys, l.Mode
		v.checkOwnerMode(path, *l == plain)
		return
	}
	v.quorumName(path+".quorum", l.Quorum, quorums)
	inRange(v, path+".max_ttl", l.MaxTTL, minTTL, Hour)
	longestMin := min(l.MaxTTL, Hour)
	if l.MaxTTL < minTTL { // that is the mistake
		longestMin = Hour
	}
	inRange(v, path+".min_ttl", l.MinTTL, minTTL, longestMin)
	if l.DefaultTTL != 0 && (l.DefaultTTL < l.MinTTL || l.DefaultTTL > l.MaxTTL) {
		v.problem(path+".default_ttl", "must be 0s, or min_ttl (%v) to max_ttl (%v), is %v", l.MinTTL, l.MaxTTL, l.DefaultTTL)
	}
	if l.MaxHold != 0 && (l.MaxHold < l.MaxTTL || l.MaxHold > 8760*Hour) {
		v.problem(path+".max_hold", "must be 0s, or max_ttl (%v) to %v, is %v", l.MaxTTL, 8760*Hour, l.MaxHold)
	}
	inRange(v, path+".drift_factor", l.DriftFactor, 0, 0.1)
	inRange(v, path+".node_timeout_factor", l.NodeTimeoutFactor, 0.001, 0.25)
	inRange(v, path+".split_retries", l.SplitRetries, 0, 20)
	v.oneOf(path+".fencing", &l.Fencing, "auto", "off")
	if l.UnknownScripts == ownerMode {
		v.problem(path+".unknown_scripts", "must be reject: in a pool, a script would not see the lock, so two clients could hold it; give the keys of the script their own pattern with mode: owner")
	} else {
		v.oneOf(path+".unknown_scripts", &l.UnknownScripts, "reject")
	}
}

// counter checks the settings of one pattern of counters.
func (v *validator) counter(path string, n *Counter, quorums map[string]*Quorum) {
	v.oneOf(path+".mode", &n.Mode, "linearizable", ownerMode)
	if n.Mode == ownerMode {
		plain := DefaultCounter()
		plain.Keys, plain.Mode = n.Keys, n.Mode
		v.checkOwnerMode(path, *n == plain)
		return
	}
	if q := v.quorumName(path+".quorum", n.Quorum, quorums); q != nil && !q.Persistent() {
		v.problem(path+".quorum", "must have persistence: fsync_always, unlike quorum %q: counters must not lose acknowledged changes; use another quorum, or mode: owner", n.Quorum)
	}
	inRange(v, path+".deadline", n.Deadline, 50*Millisecond, Minute)
	inRange(v, path+".max_batch", n.MaxBatch, 1, 65_536)
	v.oneOf(path+".read", &n.Read, "consistent_quorum", "identity")
	inRange(v, path+".max_keys", n.MaxKeys, 1, 100_000_000)
	v.oneOf(path+".repair", &n.Repair, "auto", "off")
}

// checkOwnerMode checks a pattern with mode: owner. onlyKeysAndMode says whether keys and mode are the only settings of
// the pattern. If not, checkOwnerMode adds an error.
func (v *validator) checkOwnerMode(path string, onlyKeysAndMode bool) {
	if !onlyKeysAndMode {
		v.problem(path, "with mode: owner, only keys may be given, because these keys are in a pool")
	}
}

// sameRepair checks that the setting `repair` has the same value for all counters of a quorum, because a repair always
// copies all counters of a server.
func (v *validator) sameRepair(c *Config) {
	first := map[string]int{}
	for i, n := range c.Counters {
		if n.Mode == ownerMode || n.Quorum == "" {
			continue
		}
		before, twice := first[n.Quorum]
		switch expected := c.Counters[before].Repair; {
		case !twice:
			first[n.Quorum] = i
		case expected != n.Repair:
			v.problem(fmt.Sprintf("counters[%d].repair", i), "must be %[2]q, as in counters[%[1]d], which has the same quorum", before, clip(expected))
		}
	}
}

// hasRealPool reports whether a pool has servers that other proxies can use, too.
func (c *Config) hasRealPool() bool {
	for _, p := range c.Pools {
		if p.Embedded == 0 {
			return true
		}
	}
	return false
}

// quorumWarnings adds warnings about quorums, locks and counters.
func (v *validator) quorumWarnings(c *Config, d *decoder) {
	if len(c.Quorums) > maxQuorums || len(c.Locks) > maxPatterns || len(c.Counters) > maxPatterns {
		return // this is already reported as an error, and comparing so many patterns would take long
	}
	patterns := c.Patterns()
	for _, name := range slices.Sorted(maps.Keys(c.Quorums)) {
		q, path := c.Quorums[name], join("quorums", name)
		switch {
		case q.Embedded > 0:
			v.problem(path+".embedded", "embedded servers are for trying Ringmain out: locks and counters are lost when it stops")
		case len(q.Nodes) == 1:
			v.problem(path+".nodes", "is a single server: if it fails, locks and counters do not work; use 3 or 5")
		}
		if q.Embedded > 0 && c.hasRealPool() {
			v.problem(path, "is embedded, beside real servers: other proxies cannot see these locks and counters; give it nodes, or remove it with its patterns")
		}
		if !slices.ContainsFunc(patterns, func(p Pattern) bool { return p.Quorum == name }) && c.Topology.Quorum != name {
			v.problem(path, "is used by no lock and no counter")
		}
		v.authWarnings(path+".auth", &q.Auth, d)
	}
	for i, p := range patterns {
		if before := slices.IndexFunc(patterns[:i], func(b Pattern) bool { return covers(b.Keys, p.Keys) }); before >= 0 {
			v.problem(p.Path+".keys", "%q is never used: %s matches all its keys", clip(p.Keys), patterns[before].Name())
		}
	}
	for i, l := range c.Locks {
		if q := c.Quorums[l.Quorum]; q != nil && l.Fencing == "auto" && !q.Persistent() {
			v.problem(fmt.Sprintf("locks[%d].fencing", i), "auto means off, because quorum %q has persistence: none: fencing numbers must survive a restart; use a quorum with fsync_always, or turn fencing off", l.Quorum)
		}
	}
}
