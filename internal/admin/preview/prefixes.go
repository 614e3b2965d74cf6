package preview

import (
	"bytes"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/pools"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/sample"
	"ringmain/router"
)

// maxPrefixes is how many prefixes of a pool a Preview has.
const maxPrefixes = 10

// Prefix is the beginning of many keys of a pool, or of their hash tags. It is a candidate for the setting spread.
type Prefix struct {
	Pool   string `json:"pool"`
	Prefix string `json:"prefix"`
	// Share is from 0 to 1, by the number of keys.
	Share float64 `json:"share"`
	// Spread is set if the new configuration hashes these keys.
	Spread bool `json:"spread"`
	// UsedTogetherBy is a command, transaction or script that may have used such keys together with others, or "".
	UsedTogetherBy string `json:"used_together_by,omitempty"`
}

// largestPrefixes returns those of each pool, as the configuration next sees its keys, and the prefixes in its spread that no key has.
func largestPrefixes(next *config.Config, contents map[string]pools.Contents) (list []Prefix) {
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		cfg, has := next.Pools[name], contents[name]
		if cfg.ByCluster() {
			continue
		}
		placed, err := place(name, cfg)
		if err != nil { // the comparison has reported it
			continue
		}
		parts := slices.Clone(has.Keys)
		for i := range parts {
			parts[i].Name = placed.snapshot.HashedPart(router.ByRoutes, parts[i].Name)
		}
		largest := sample.Largest(parts)
		for _, found := range largest[:min(len(largest), maxPrefixes)] {
			p := Prefix{Pool: name, Prefix: found.Text, Share: found.Share, Spread: !placed.snapshot.IsAnchored(router.ByRoutes, []byte(found.Text))}
			p.UsedTogetherBy, _ = cost.UsedWithOthers(has.Families, found.Text)
			list = append(list, p)
		}
		for _, prefix := range cfg.Spread {
			if len(parts) > 0 && !hasPrefix(parts, prefix) {
				list = append(list, Prefix{Pool: name, Prefix: prefix, Spread: true})
			}
		}
	}
	return list
}

func hasPrefix(keys []sample.Key, prefix string) bool {
	return slices.ContainsFunc(keys, func(k sample.Key) bool { return bytes.HasPrefix(k.Name, []byte(prefix)) })
}

// HidePrefixes removes the prefixes, for a reader who must not see the names of keys.
func (p *Preview) HidePrefixes() {
	p.PrefixesHidden, p.Prefixes = len(p.Prefixes) > 0, nil
}

// noteAnchor says where the keys that a pool does not spread will be, if that changes.
func (k *movingKeys) noteAnchor(pool string, before, after *config.Pool, keys sample.Sample) {
	switch was, is := before.AnchorName(), after.AnchorName(); {
	case is == "":
	case was == "":
		k.note("Pool %s: the keys that are not spread stay together on node %s.", pool, is)
	case was != is:
		k.note("Pool %s: the keys that are not spread go from node %s to node %s.", pool, was, is)
	}
	if len(keys.Real) == 0 && len(keys.Prefixes) > 0 {
		k.note("Pool %s: no real keys were sampled, so the shares assume as many keys with each prefix as without any.", pool)
	}
}
