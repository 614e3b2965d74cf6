package follow

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/config"
)

// hashDigits is the number of digits in a placement. This is enough, because it only has to detect accidental differences.
const hashDigits = 16

// PlacementOf returns a hash of all settings that decide where clients find a key. Proxies that share their servers
// compare this hash, to find out whether they look for each key at the same place. Other settings, such as timeouts,
// accounts and passwords, do not change the hash.
func PlacementOf(c *config.Config) string {
	var b strings.Builder
	b.WriteString("placement 1\n")
	for _, r := range slices.SortedFunc(slices.Values(c.Routes), func(a, b config.Route) int { return strings.Compare(a.Prefix, b.Prefix) }) {
		fmt.Fprintf(&b, "route %q %q\n", r.Prefix, r.Pool)
	}
	var bound []string
	for _, l := range c.KeyListeners() {
		bound = append(bound, l.Pool)
	}
	slices.Sort(bound)
	fmt.Fprintf(&b, "listeners %q\n", slices.Compact(bound))
	for _, p := range c.Patterns() {
		fmt.Fprintf(&b, "pattern %q %v %q\n", p.Keys, p.Owner(), p.Quorum)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		writePool(&b, name, c.Pools[name])
	}
	sum := sha256.Sum256([]byte(b.String()))
	return hex.EncodeToString(sum[:])[:hashDigits]
}

// writePool writes the settings of a pool that decide on which server and in which database a key is.
func writePool(b *strings.Builder, name string, p *config.Pool) {
	fmt.Fprintf(b, "pool %q %d %q %q %q %d\n", name, p.Embedded, p.Distribution, p.Hash, p.HashTag, p.Database)
	if p.Spread != nil {
		fmt.Fprintf(b, "spread %v\n", p.Spread)
	}
	fmt.Fprintf(b, "discovery %q %q %q\n", p.Discovery, p.DNS.Server, p.Sentinel.Addresses)
	if p.IsManaged() {
		fmt.Fprintf(b, "refuge %d\n", p.Refuge())
	}
	for _, n := range p.Nodes {
		servers := n.Address
		if p.MayReplicate() { // any of them can be the primary
			servers = strings.Join(slices.Sorted(slices.Values(n.Servers())), " ")
		}
		fmt.Fprintf(b, "node %q %q %q %d\n", n.Name, servers, n.Master, n.Weight)
	}
	for _, s := range p.Shares {
		fmt.Fprintf(b, "share %q %d %d\n", s.Name, s.Weight, s.Server)
	}
}
