package command

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// Lookup returns the command of a request. It ignores the case of the name. If the first argument
// is a container such as CLIENT, Lookup returns the subcommand, or the container itself if there is
// no second argument. For empty requests and for commands that are not in the table, it returns
// nil. Call Container to find out whether only the subcommand is unknown. Lookup does not allocate,
// and does not keep args.
func Lookup(args [][]byte) *Command {
	if len(args) == 0 {
		return nil
	}
	c := index.find(nil, args[0])
	if c != nil && len(args) > 1 && len(c.children) > 0 {
		return index.find(c, args[1])
	}
	return c
}

// ByName returns the command with this name, or nil if there is none. The name is written as in
// COMMAND INFO, such as "get" or "CLIENT|id".
func ByName(name []byte) *Command {
	word, sub, isSub := bytes.Cut(name, []byte("|"))
	c := index.find(nil, word)
	if c != nil && isSub {
		return index.find(c, sub)
	}
	return c
}

// Container returns the command with this name if the command has subcommands. Otherwise, it returns nil.
func Container(name []byte) *Command {
	c := index.find(nil, name)
	if c == nil || len(c.children) == 0 {
		return nil
	}
	return c
}

// slots is the size of nameIndex. There are at least four slots for each row of the table, so nameIndex.find seldom
// needs to look at more than one slot.
const (
	slotBits = 12
	slots    = 1 << slotBits
	maxRows  = slots / 4
)

// nameIndex is a hash table with open addressing. It finds the row of a command by the name of the command. For a
// subcommand such as CLIENT ID, it uses the container (the row of CLIENT) and the last word (ID).
type nameIndex struct {
	slots [slots]uint16 // the number of a row plus one, or 0 if the slot is empty
	words [maxRows]foldedWord
}

var index nameIndex

// add adds a command. If it is a subcommand, its container must already be in the index.
func (x *nameIndex) add(c *Command) {
	w := foldWord(c.word)
	x.words[c.id] = w
	i := w.hash(c.parent)
	for x.slots[i] != 0 {
		i = (i + 1) % slots
	}
	x.slots[i] = uint16(c.id + 1)
}

// find returns the subcommand of parent with the given word, such as "id" for CLIENT ID. If parent is nil, find returns
// the command with this name. If there is no such command, find returns nil.
func (x *nameIndex) find(parent *Command, word []byte) *Command {
	w := endsOf(word)
	for i := w.hash(parent); x.slots[i] != 0; i = (i + 1) % slots {
		row := x.slots[i] - 1
		// row is always less than maxRows, so %maxRows changes nothing. But without it, the compiler would add a bounds
		// check.
		if x.words[row%maxRows].matches(w) && table[row].parent == parent && (w.n <= 16 || equalFold(word, table[row].word)) {
			return &table[row]
		}
	}
	return nil
}

// wordEnds has the first eight and the last eight bytes of a word. In a word with fewer than 16 bytes, these two parts
// overlap. If a word has fewer than eight bytes, the first part contains the whole word. So wordEnds contains all bytes
// of every word with up to 16 bytes.
type wordEnds struct {
	first, last uint64
	n           int
}

// endsOf loads the ends of a word, without a loop.
func endsOf(word []byte) wordEnds {
	n := len(word)
	switch {
	case n >= 8:
		return wordEnds{binary.LittleEndian.Uint64(word), binary.LittleEndian.Uint64(word[n-8:]), n}
	case n >= 4:
		return wordEnds{uint64(binary.LittleEndian.Uint32(word)) | uint64(binary.LittleEndian.Uint32(word[n-4:]))<<32, 0, n}
	case n > 0:
		return wordEnds{uint64(word[0]) | uint64(word[n/2])<<8 | uint64(word[n-1])<<16, 0, n}
	}
	return wordEnds{}
}

// caseBit is the bit that differs between upper and lower case.
const caseBit = 0x20

// hash returns the first slot to try in nameIndex. It sets caseBit in every byte, so the result is the same for upper
// and lower case.
func (w wordEnds) hash(parent *Command) uint64 {
	const everyByte = 0x0101010101010101 * caseBit
	h := (w.first | everyByte) ^ bits.RotateLeft64(w.last|everyByte, 27) ^ uint64(w.n)<<5
	if parent != nil {
		h += uint64(parent.id+1) << 40
	}
	h *= 0x9e3779b97f4a7c15
	return (h ^ h>>32) * 0x9e3779b97f4a7c15 >> (64 - slotBits)
}

// foldedWord is a word of the table in lower case, prepared for comparisons that ignore case. letters has a byte for
// each character of the word: caseBit if the character is a letter, and 0 otherwise. foldedWord.matches sets these bits
// in its argument before it compares the two words. This turns capital letters in the argument into lower case.
type foldedWord struct {
	wordEnds
	letters wordEnds
}

// foldWord prepares a word of the table. The word must be in lower case.
func foldWord(lower string) foldedWord {
	letters := []byte(lower)
	for i, ch := range letters {
		letters[i] = 0
		if 'a' <= ch && ch <= 'z' {
			letters[i] = caseBit
		}
	}
	return foldedWord{endsOf([]byte(lower)), endsOf(letters)}
}

// matches reports whether w is the same word, ignoring case. It only compares the first eight and the last eight bytes. If the
// word has more than 16 bytes, the caller must also compare the bytes in the middle.
func (f *foldedWord) matches(w wordEnds) bool {
	return w.n == f.n && w.first|f.letters.first == f.first && w.last|f.letters.last == f.last
}

// equalFold reports whether word equals name, ignoring the case of word. name must be in lower
// case, and both must have the same length.
func equalFold(word []byte, name string) bool {
	for i, ch := range word {
		if 'A' <= ch && ch <= 'Z' {
			ch |= caseBit
		}
		if ch != name[i] {
			return false
		}
	}
	return true
}
