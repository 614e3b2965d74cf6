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

// Header splits a complete reply into its cursor and the n encoded elements in rest, without copying. n is 0 unless ok is set.
func Header(reply []byte) (cursor []byte, n int, rest []byte, ok bool) {
	parts, rest, _ := resp.Array(reply)
	element, rest, _ := resp.Element(rest)
	if cursor, ok = resp.Bulk(element); !ok || parts != 2 {
		return nil, 0, nil, false
	}
	n, rest, ok = resp.Array(rest)
	return cursor, n, rest, ok
}

// Parse decodes a complete reply. Unless it is a cursor and an array of strings, all results are zero.
func Parse(reply []byte) (keys []string, cursor string, ok bool) {
	next, n, rest, ok := Header(reply)
	keys = make([]string, n) // resp.Array bounds n by the reply's size
	for i := 0; ok && i < n; i++ {
		var element []byte
		element, rest, _ = resp.Element(rest)
		element, ok = resp.Bulk(element)
		keys[i] = string(element)
	}
	if !ok {
		return nil, "", false
	}
	return keys, string(next), true
}
