package router

import (
	"bytes"
	"fmt"
)

// If a key has a hash tag, only this part of the key is hashed. The type hashTag has the two
// characters around hash tags.
type hashTag struct {
	enabled     bool
	open, close byte
	text        string // both characters
}

// newHashTag parses a pool's HashTag: two ASCII characters, or nothing.
func newHashTag(s string) (hashTag, error) {
	switch {
	case s == "":
		return hashTag{}, nil
	case len(s) != 2 || s[0] >= 0x80 || s[1] >= 0x80:
		return hashTag{}, fmt.Errorf("hash tag %q: must be two ASCII characters like %q, or empty", s, "{}")
	}
	return hashTag{true, s[0], s[1], s}, nil
}

// hashedPart returns the part of a key that is hashed. As in Redis Cluster, this is the text between
// the first opening character and the next closing one. If one of them is missing or the text is
// empty, the whole key is hashed.
func (t hashTag) hashedPart(key []byte) []byte {
	if !t.enabled {
		return key
	}
	from := bytes.IndexByte(key, t.open) + 1
	if from == 0 {
		return key
	}
	n := bytes.IndexByte(key[from:], t.close)
	if n <= 0 {
		return key
	}
	return key[from : from+n]
}
