package lock

import (
	"math"
	"strconv"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/resp"
)

func intReply(n int64) []byte { return redcon.AppendInt(nil, n) }

// intsReply encodes an array of integers.
func intsReply(all ...int64) []byte {
	b := redcon.AppendArray(nil, len(all))
	for _, n := range all {
		b = redcon.AppendInt(b, n)
	}
	return b
}

// okOrNull encodes the reply of SET.
func okOrNull(ok bool, protocol int) []byte {
	if ok {
		return redcon.AppendOK(nil)
	}
	return resp.AppendNull(nil, protocol)
}

// boolReply encodes 1 or 0.
func boolReply(ok bool) []byte {
	if ok {
		return intReply(1)
	}
	return intReply(0)
}

// parseNumber parses an integer as Redis does: no plus sign, no leading zeros.
func parseNumber(b []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == string(b)
}

// multiply returns n units of time. ok is false if n is not positive or the result overflows.
func multiply(n int64, unit time.Duration) (d time.Duration, ok bool) {
	return time.Duration(n) * unit, n > 0 && n <= math.MaxInt64/int64(unit)
}
