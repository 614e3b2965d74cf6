package fairness

import (
	"time"

	"github.com/cespare/xxhash/v2"
)

const (
	// heavyFor is how long a command counts as heavy.
	heavyFor = time.Minute
	// slots is the size of the hash table. A new command replaces an older one in the same slot.
	slots = 1 << 10
	// hashedBytes is how many bytes of a key are hashed. Longer keys are cut, because callers may know only the
	// beginning of the request.
	hashedBytes = 64
)

// HeavyCommands has the heavy commands of one event loop. The zero value is empty. All times are those of the loop's Elapsed.
type HeavyCommands struct {
	slots []slot // nil until the first heavy command
	// forgetAt is the time when all commands will be forgotten, or 0 if there are none.
	forgetAt time.Duration
}

// slot has one heavy command on one key.
type slot struct {
	mark     HeavyMark
	forgetAt time.Duration // when the command is forgotten
}

// HeavyMark identifies a heavy command with its key. It is 0 for commands that are not known to be heavy.
type HeavyMark uint64

// markOf returns the mark of a command. id is command.Command.ID, and key is the first key or, if the command calls a
// script, this script.
func markOf(id int, key []byte) HeavyMark {
	return HeavyMark(xxhash.Sum64(key[:min(len(key), hashedBytes)])+uint64(id)<<1) | 1
}

// Any reports whether any command is known to be heavy. If not, callers need not call Find.
func (c *HeavyCommands) Any() bool { return c.forgetAt != 0 }

// Learn remembers a command that was heavy.
func (c *HeavyCommands) Learn(now time.Duration, id int, key []byte) {
	if c.slots == nil {
		c.slots = make([]slot, slots)
	}
	c.forgetAt = now + heavyFor
	mark := markOf(id, key)
	*c.at(mark) = slot{mark, c.forgetAt}
}

// Find returns the mark of a command, or 0 if it was not heavy lately.
func (c *HeavyCommands) Find(now time.Duration, id int, key []byte) HeavyMark {
	if now >= c.forgetAt {
		c.forgetAt = 0
		return 0
	}
	mark := markOf(id, key)
	if known := c.at(mark); known.mark != mark || now >= known.forgetAt {
		return 0
	}
	return mark
}

// Forget must be called when a command with this mark was executed again, and was not heavy this time.
func (c *HeavyCommands) Forget(mark HeavyMark) {
	if known := c.at(mark); known.mark == mark {
		*known = slot{}
	}
}

// at returns the slot in which a command with this mark is stored.
func (c *HeavyCommands) at(mark HeavyMark) *slot { return &c.slots[mark>>1%slots] }
