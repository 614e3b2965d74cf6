package router

import (
	"github.com/cespare/xxhash/v2"

	"ringmain/router/keyhash"
)

const defaultHash = "xxh64"

// keyHash is a hash function.
type keyHash struct {
	name string
	// of32 is the hash function if its results have 32 bits. It is nil for xxh64, because keyHash.value
	// calls the library for xxh64 directly, which is faster.
	of32 keyhash.Func
}

// hashNames has the names of all hash functions, in the order of the manual: the default, xxh64 with seed 0, and then those of
// twemproxy. hashes has the functions by their names.
var hashNames, hashes = func() ([]string, map[string]keyHash) {
	names, byName := []string{defaultHash}, map[string]keyHash{defaultHash: {name: defaultHash}}
	for _, f := range keyhash.All() {
		names, byName[f.Name] = append(names, f.Name), keyHash{f.Name, f.Hash}
	}
	return names, byName
}()

// value returns the hash of b.
func (h keyHash) value(b []byte) uint64 {
	if h.of32 == nil {
		return xxhash.Sum64(b)
	}
	return uint64(h.of32(b))
}

// golden is the step of SplitMix64: 2^64 divided by the golden ratio, rounded to an odd number.
const golden = 0x9e3779b97f4a7c15

// mix64 returns the number with index n in the sequence of SplitMix64 (Steele, Lea and Flood, OOPSLA
// 2014) for the seed x. For each n, mix64 is a bijection, so it spreads 32-bit values evenly over 64
// bits without collisions.
func mix64(x, n uint64) uint64 {
	x += (n + 1) * golden
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
