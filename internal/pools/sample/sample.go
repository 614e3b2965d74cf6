// Package sample has the keys from which shares are estimated. If all keys are hashed, made-up ones are as good as any. With the setting
// spread, only real ones tell how many are. It does no I/O.
package sample

import "strconv"

// Key is a real key, which stands for Weight keys of its pool.
type Key struct {
	Name   []byte
	Weight float64
}

// Sample has real keys, or else the recipe for made-up ones. The zero value makes up keys for a pool that hashes all.
type Sample struct {
	Real []Key
	// Prefixes has those that any of the compared placements spread.
	Prefixes []string
}

// madeUpWeight is the weight of one real key relative to a made-up one.
const madeUpWeight = 1 << 24

// Each calls f for each real key, or for n made-up ones if there are none. It returns the sum of the weights. f must not keep the key.
func (s Sample) Each(n int, f func(key []byte, weight int64)) (total int64) {
	if len(s.Real) == 0 {
		return s.makeUp(n, f)
	}
	for _, k := range s.Real {
		weight := int64(k.Weight * madeUpWeight)
		f(k.Name, weight)
		total += weight
	}
	return total
}

// EachPossible is Each, but also adds made-up keys to real ones. Their weight is negligible, but shows what happens to rare keys.
func (s Sample) EachPossible(n int, f func(key []byte, weight int64)) (total int64) {
	if len(s.Real) > 0 {
		total = s.makeUp(n, f)
	}
	return total + s.Each(n, f)
}

// makeUp gives each prefix as many keys as it leaves without one.
func (s Sample) makeUp(n int, f func(key []byte, weight int64)) int64 {
	var key []byte
	for i := range n {
		key = key[:0]
		if k := i % (len(s.Prefixes) + 1); k > 0 {
			key = append(key, s.Prefixes[k-1]...)
		}
		key = strconv.AppendInt(append(key, "key:"...), int64(i), 10)
		f(key, 1)
	}
	return int64(n)
}
