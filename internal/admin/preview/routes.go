package preview

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"ringmain/internal/config"
)

// poolChange describes keys that would belong to another pool.
type poolChange struct {
	from, to string   // the names of their old and new pool
	prefixes []string // the prefixes of these keys
}

// poolChanges compares the routes of two configurations. Each element of the result is about the keys that
// would move from one pool to another. The elements are sorted by their first prefix.
func poolChanges(current, next *config.Config) (changes []*poolChange) {
	prefixes := map[string]bool{"": true}
	for _, r := range slices.Concat(current.Routes, next.Routes) {
		prefixes[r.Prefix] = true
	}
	for _, prefix := range slices.Sorted(maps.Keys(prefixes)) {
		from, to := current.PoolFor(prefix), next.PoolFor(prefix)
		if from == to || from == "" || to == "" {
			continue
		}
		i := slices.IndexFunc(changes, func(c *poolChange) bool { return c.from == from && c.to == to })
		if i < 0 {
			i = len(changes)
			changes = append(changes, &poolChange{from: from, to: to})
		}
		changes[i].prefixes = append(changes[i].prefixes, prefix)
	}
	return changes
}

// compareRoutes adds notes to k about the keys that would belong to another pool.
func (k *movingKeys) compareRoutes(current, next *config.Config) error {
	for _, c := range poolChanges(current, next) {
		if err := k.comparePools(c, current.Pools[c.from], next.Pools[c.to]); err != nil {
			return err
		}
	}
	return nil
}

// comparePools adds a note to k about the keys that would belong to another pool. The note also says how many
// of these keys would move to another server. before and after are the settings of the two pools.
func (k *movingKeys) comparePools(c *poolChange, before, after *config.Pool) error {
	text := fmt.Sprintf("%s belong to pool %s instead of %s.", keysWith(c.prefixes), c.to, c.from)
	if !listed(before) || !listed(after) {
		k.note("%s", text)
		return nil
	}
	from, to, err := placeBoth(c.from, before, c.to, after)
	if err != nil {
		return err
	}
	share := movedShare(from, to, func(i int) string { return c.prefixes[i%len(c.prefixes)] + "key:" + strconv.Itoa(i) })
	if share == 0 {
		k.note("%s They stay on the same servers.", text)
	} else {
		k.noteMove("%s %s of them move.", text, Percent(share))
	}
	return nil
}

// keysWith returns the beginning of a sentence about the keys with these prefixes.
func keysWith(prefixes []string) string {
	if len(prefixes) == 1 && prefixes[0] == "" {
		return "Keys that no route with a prefix matches"
	}
	var quoted []string
	for _, p := range prefixes {
		if p == "" {
			quoted = append(quoted, "no such prefix")
		} else {
			quoted = append(quoted, quote(p))
		}
	}
	return "Keys with the prefix " + Enumerate(quoted, "or")
}
