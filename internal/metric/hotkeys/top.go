package hotkeys

import (
	"bytes"
	"cmp"
	"slices"
	"time"
)

// Listed is the maximum number of keys that Top returns.
const Listed = 20

// Top adds up the counts of all loops, and returns the keys with the highest numbers, in descending order. It ignores
// keys that do not begin with prefix. prefix must not be longer than MaxName. over is the time that the counts cover.
func Top(loops []Counts, by Measure, prefix []byte) (top []Counted, over time.Duration) {
	index := map[uint64]int{} // the index of each key in the slice top, by the hash of the key
	for i := range loops {
		over = max(over, loops[i].Over)
		for n := range loops[i].Keys[by] {
			c := &loops[i].Keys[by][n]
			if name, _ := c.Name(); !bytes.HasPrefix(name, prefix) {
				continue
			}
			known, ok := index[c.id()]
			if !ok {
				index[c.id()] = len(top)
				top = append(top, *c)
				continue
			}
			for m := range c.amounts {
				top[known].amounts[m] += c.amounts[m]
			}
		}
	}
	slices.SortFunc(top, func(a, b Counted) int {
		nameA, _ := a.Name()
		nameB, _ := b.Name()
		return cmp.Or(cmp.Compare(b.Of(by), a.Of(by)), bytes.Compare(nameA, nameB))
	})
	return top[:min(len(top), Listed)], over
}
