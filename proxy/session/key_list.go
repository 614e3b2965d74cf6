package session

import "encoding/binary"

// maxKeyList limits a KeyList, in bytes. A record has no room for more names either.
const maxKeyList = 16 << 20

// KeyList has copies of the keys of a request, in their order. The zero value is empty.
type KeyList struct {
	packed     []byte // each key behind its length
	incomplete bool   // the keys exceed maxKeyList, so it has none
}

// Add appends a key.
func (l *KeyList) Add(key []byte) {
	if l.incomplete || len(l.packed)+len(key) > maxKeyList {
		*l = KeyList{incomplete: true}
		return
	}
	l.packed = append(binary.AppendUvarint(l.packed, uint64(len(key))), key...)
}

func (l *KeyList) empty() bool { return len(l.packed) == 0 }

// take removes the first key, and returns it. The list must not be empty.
func (l *KeyList) take() (key []byte) {
	size, n := binary.Uvarint(l.packed)
	key, l.packed = l.packed[n:][:size], l.packed[n+int(size):]
	return key
}
