// Package scan follows the cursors of SCAN and its relatives, and parses their replies. It does no I/O itself.
package scan

import (
	"iter"

	"ringmain/resp"
)

// Page is one reply. Any page may be empty, and may repeat keys of earlier ones.
type Page struct {
	Keys   []string // for HSCAN, fields and values in turn; the receiver may change them
	Number int      // counted from 1
	Last   bool
}

// Pages calls read with the cursor zero, and then with each cursor that it returns, until that is zero again. It reads a page only
// when the loop asks for it. An error comes with a zero Page, and ends the sequence.
func Pages[C comparable](zero C, read func(cursor C) (keys []string, next C, err error)) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		for cursor, number := zero, 1; ; number++ {
			keys, next, err := read(cursor)
			if err != nil {
				yield(Page{}, err)
				return
			}
			if cursor = next; !yield(Page{keys, number, next == zero}, nil) || next == zero {
				return
			}
		}
	}
}

// Parse splits a complete reply. Unless it is a cursor and an array of strings, all results are zero. Byte slices point into reply.
func Parse[T string | []byte](reply []byte) (keys []T, cursor T, ok bool) {
	parts, rest, _ := resp.Array(reply)
	element, rest, _ := resp.Element(rest)
	next, isText := resp.Bulk(element)
	n, rest, isArray := resp.Array(rest)
	if parts != 2 || !isText || !isArray {
		return nil, cursor, false
	}
	keys = make([]T, n) // resp.Array bounds n by the reply's size
	for i := range keys {
		element, rest, _ = resp.Element(rest)
		key, isText := resp.Bulk(element)
		if !isText {
			return nil, cursor, false
		}
		keys[i] = T(key)
	}
	return keys, T(next), true
}
