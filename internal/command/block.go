package command

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"ringmain/resp"
)

// maxBlock is the longest timeout that BlockTime returns. If a request has a longer timeout, BlockTime
// returns 0, as if there were no limit.
const maxBlock = 100 * 365 * 24 * time.Hour

// BlockTime returns the timeout in the arguments of a blocking request. Only call BlockTime if
// Blocks returns true for the request. If the request waits without limit, BlockTime returns 0. It
// also returns 0 if the timeout is invalid: in this case, the server replies with an error at once.
func (c *Command) BlockTime(args [][]byte) time.Duration {
	at, unit := c.timeoutArgument(args)
	if at < 1 || at >= len(args) {
		return 0
	}
	n, err := strconv.ParseFloat(string(args[at]), 64)
	switch {
	case err != nil || !(n > 0):
		return 0
	case n*float64(unit) > float64(maxBlock):
		return 0
	}
	return time.Duration(math.Ceil(n * float64(unit)))
}

// timeoutArgument returns the position and the unit of the timeout in a blocking request. at is 0 if it is not known.
func (c *Command) timeoutArgument(args [][]byte) (at int, unit time.Duration) {
	if c.id == Unlisted() {
		return 0, 0
	}
	switch c.Name {
	case "blmpop", "bzmpop":
		return 1, time.Second
	case "wait":
		return 2, time.Millisecond
	case "waitaof":
		return 3, time.Millisecond
	case "xread", "xreadgroup":
		_, at = streamOptions(args)
		return at, time.Millisecond
	case "ts.read":
		if string(args[2]) == "$" || string(args[2]) == "+" { // the request would mean something else if it were sent again
			return 0, 0
		}
		return c.blockOption(args), time.Millisecond
	}
	return len(args) - 1, time.Second
}

// blockOption returns the position of the number that follows the word BLOCK, or 0 if there is none.
func (c *Command) blockOption(args [][]byte) int {
	for i := 1; i+1 < len(args); i++ {
		if i == c.firstKey || !IsWord(args[i], "block") {
			continue
		}
		if _, err := strconv.ParseFloat(string(args[i+1]), 64); err == nil {
			return i + 1
		}
	}
	return 0
}

// MayBlockUnannounced reports whether the server could delay the reply although Blocks is false. A module need not flag the
// commands that block, so this holds for all its unlisted ones and its searches, unless it calls them fast.
func (c *Command) MayBlockUnannounced() bool {
	return (c.id == Unlisted() || c.Policy == OnlyServer) && c.Flags&(Module|Fast) == Module
}

// BlockPosition returns the position of the timeout in a request for which Blocks is true, or 0 if it is not known.
func (c *Command) BlockPosition(args [][]byte) int {
	at, _ := c.timeoutArgument(args)
	return at
}

// SetBlockTime replaces the timeout in args with d, but at least a millisecond. Only call it if BlockTime is not 0. An
// invalid timeout stays invalid.
func (c *Command) SetBlockTime(args [][]byte, d time.Duration) {
	at, unit := c.timeoutArgument(args)
	ms := max(1, (d + time.Millisecond - 1).Milliseconds())
	if unit == time.Second {
		args[at] = fmt.Appendf(nil, "%d.%03d5", ms/1000, ms%1000) // Redis 7.0 can round 0.001 down to 0, which means forever
	} else if _, ok := resp.ParseInteger(args[at]); ok {
		args[at] = strconv.AppendInt(nil, ms, 10)
	}
}

// waitsForLock reports whether a RINGMAIN.LOCK request has the option WAIT. The options begin at
// args[3]. Each option is followed by its value.
func waitsForLock(args [][]byte) bool {
	for i := 3; i < len(args); i += 2 {
		if IsWord(args[i], "wait") {
			return true
		}
	}
	return false
}
