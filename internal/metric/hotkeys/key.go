package hotkeys

import (
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"
)

// MaxName is how many bytes of a key are stored. Longer keys are told apart by their hash.
const MaxName = 84

// Key has the beginning of a key, and the length and the hash of the whole key. It is a copy, and
// has no pointers to the original.
type Key struct {
	hash   uint64 // of the whole key; only set if the key does not fit into the field text
	length uint32 // of the whole key
	text   [MaxName]byte
}

// Set stores a key.
func (k *Key) Set(key []byte) {
	k.length = uint32(len(key))
	if copy(k.text[:], key) < len(key) {
		k.hash = xxhash.Sum64(key)
	}
}

// id returns the hash of the whole key. The result is never 0.
func (k *Key) id() uint64 {
	if k.length > MaxName {
		return max(k.hash, 1)
	}
	return max(xxhash.Sum64(k.text[:k.length]), 1)
}

// Name returns the key or, if it is long, its beginning. missing is the number of bytes after this beginning. name points into k.
func (k *Key) Name() (name []byte, missing int) {
	stored := min(int(k.length), MaxName)
	return k.text[:stored], int(k.length) - stored
}

// Choice is one of the keys of a command, chosen at random.
type Choice struct {
	Key
	// Keys is the number of keys of the command.
	Keys int
}

// Offer must be called for each key of the command. After these calls, the Choice has one of the keys, and
// each key was equally likely to be chosen.
func (c *Choice) Offer(key []byte) {
	if c.Keys++; c.Keys == 1 || rand.IntN(c.Keys) == 0 {
		c.Set(key)
	}
}
