package hotkeys

import "math/rand/v2"

const (
	ways    = 8   // the number of keys in each bucket
	buckets = 128 // the number of buckets in a sketch
)

// Memory is the approximate size of a Recorder, in bytes.
const Memory = 2 * Measures * buckets * ways * counterSize

// counterSize is the size of a key and its numbers in a sketch, in bytes.
const counterSize = 128

// sketch has the keys with the highest numbers. A key's hash selects its bucket. The rank of a key grows with the
// number of its commands or bytes. If the bucket is full, a new key can replace the key with the lowest rank. The new
// key gets a higher rank than the replaced key had. With a low rank, the new key would itself be replaced at once.
type sketch [buckets]bucket

type bucket struct {
	ids   [ways]uint64 // see Key.id; 0: free
	ranks [ways]float64
	keys  [ways]Counted
}

// amounts has a number for each Measure.
type amounts [Measures]float64

// Counted is a key with its numbers: its commands, and the bytes of their requests and replies.
type Counted struct {
	Key
	amounts
}

// Of returns the key's number for a measure.
func (c *Counted) Of(m Measure) float64 { return c.amounts[m] }

// add increases the amounts of a key. m is the measure by which the sketch ranks keys.
func (s *sketch) add(k *Key, id uint64, more amounts, m Measure, random *rand.Rand) {
	b := &s[id%buckets]
	lowest := 0
	for i := range b.ids {
		if b.ids[i] == id {
			b.ranks[i] += more[m]
			for n := range more {
				b.keys[i].amounts[n] += more[n]
			}
			return
		}
		if b.ranks[i] < b.ranks[lowest] {
			lowest = i
		}
	}
	rank := b.ranks[lowest] + more[m]
	if random.Float64()*rank >= more[m] { // the new key is stored with the probability more[m]/rank
		return
	}
	b.ids[lowest], b.ranks[lowest], b.keys[lowest] = id, rank, Counted{*k, more}
}

// appendAll appends all keys of the sketch.
func (s *sketch) appendAll(dst []Counted) []Counted {
	for i := range s {
		for n, id := range s[i].ids {
			if id != 0 {
				dst = append(dst, s[i].keys[n])
			}
		}
	}
	return dst
}
