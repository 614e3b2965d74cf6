package rdb

import (
	"encoding/binary"
	"hash/crc64"
	"sync"
)

// jones is the polynomial of a DUMP's checksum, with its bits reversed.
const jones = 0x95ac9329ac4bc9b5

// tables has the effect of a byte that 0 to 7 others follow. Package crc64 keeps such tables only for its own polynomials.
var tables = sync.OnceValue(func() *[8]crc64.Table {
	t := &[8]crc64.Table{*crc64.MakeTable(jones)}
	for n := 1; n < len(t); n++ {
		for b, sum := range t[n-1] {
			t[n][b] = t[0][byte(sum)] ^ sum>>8
		}
	}
	return t
})

func checksum(b []byte) (sum uint64) {
	t := tables()
	for ; len(b) >= 8; b = b[8:] {
		w := sum ^ binary.LittleEndian.Uint64(b)
		sum = t[7][byte(w)] ^ t[6][byte(w>>8)] ^ t[5][byte(w>>16)] ^ t[4][byte(w>>24)] ^
			t[3][byte(w>>32)] ^ t[2][byte(w>>40)] ^ t[1][byte(w>>48)] ^ t[0][byte(w>>56)]
	}
	for _, c := range b {
		sum = t[0][byte(sum)^c] ^ sum>>8
	}
	return sum
}
