package fanout

import (
	"bytes"
	"math"
	"math/bits"
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/resp"
)

// Cursors converts cursors of SCAN. Each place has a number, counted from 0. A client's cursor is the server's
// cursor times Places, plus the number of the place. For example, if Places is 3, the client's cursor 22 stands
// for the server's cursor 7 at the place with the number 1. So if the server's cursor is small, the client's cursor is
// small too, and fits into the 53 bits that some clients have for it.
type Cursors struct {
	// Place is the number of the place that executes this SCAN. Places is larger than the number of any place.
	Place, Places int
	// Next is the number of the place that is scanned after Place, or 0 if Place is the last one.
	Next int
}

// ParseCursor splits a client's cursor into the number of the place and the server's own cursor. ok
// is false if the client's cursor is invalid.
func ParseCursor(text []byte, places int) (place int, own uint64, ok bool) {
	n, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil {
		return 0, 0, false
	}
	return int(n % uint64(places)), n / uint64(places), true
}

// next returns the client's next cursor. own is the cursor that the server has returned. If own is 0, the server
// has no more keys, and the result leads to the next place. ok is false if the result does not fit into 64 bits.
func (c Cursors) next(own uint64) (cursor uint64, ok bool) {
	if own == 0 {
		return uint64(c.Next), true
	}
	high, low := bits.Mul64(own, uint64(c.Places))
	cursor = low + uint64(c.Place)
	return cursor, high == 0 && cursor >= low
}

// AppendScanRequest appends a SCAN with the server's own cursor. args is the client's request. All its arguments
// except the cursor are kept.
func AppendScanRequest(dst []byte, args [][]byte, own uint64) []byte {
	dst = redcon.AppendArray(dst, len(args))
	dst = redcon.AppendBulk(dst, args[0])
	dst = redcon.AppendBulkString(dst, strconv.FormatUint(own, 10))
	for _, arg := range args[2:] {
		dst = redcon.AppendBulk(dst, arg)
	}
	return dst
}

// appendRandomRequest appends one of the requests into which Ringmain splits a RANDOMKEY. part is the number of
// this request. Each server gets two requests: request 2i asks server i for a random key, and request 2i+1 asks
// the same server for its number of keys.
func appendRandomRequest(dst []byte, part int) []byte {
	if part%2 == 0 {
		return resp.AppendCommand(dst, "RANDOMKEY")
	}
	return resp.AppendCommand(dst, "DBSIZE")
}

// emitRandom emits one of the servers' keys, or null if there are none. Each server has two parts: a random
// key, and its number of keys. A server with more keys is chosen more often, so that all keys of the pool
// have the same chance.
func emitRandom(emit func([]byte), cmd *Command, parts []Part) {
	chosen := resp.AppendNull(nil, cmd.Protocol)
	var total int64
	for i := 0; i+1 < len(parts); i += 2 {
		reply := bytes.Join(parts[i].Reply, nil)
		key, ok := resp.Bulk(reply)
		size, _ := resp.Integer(parts[i+1].firstChunk())
		if !ok || size <= 0 || size > math.MaxInt64-total || !cmd.OwnsKey(i, key) {
			continue
		}
		if total += size; cmd.Intn(total) < size {
			chosen = reply
		}
	}
	emit(chosen)
}
