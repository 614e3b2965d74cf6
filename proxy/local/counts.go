package local

import (
	"maps"
	"slices"
	"time"

	"ringmain/internal/metric"
)

// Counts has statistics for INFO, either from one event loop or from all loops together. CONFIG RESETSTAT sets the
// totals to zero.
type Counts struct {
	// Commands is indexed by command.Command.ID.
	Commands []CommandCount
	// Errors counts the errors that clients got, by the first word of the reply.
	Errors map[string]uint64
	// Received and Sent are bytes from and to clients.
	Received, Sent uint64
	// Blocked is how many clients are waiting at the moment, in a blocking command or for the end of a CLIENT PAUSE.
	// Tracking is how many clients use CLIENT TRACKING at the moment.
	Blocked, Tracking int

	lookups []poolLookups // no map, because each read adds to it, and pools are few
}

type poolLookups struct {
	pool string
	metric.Lookups
}

// AddLookups counts hits and misses in a pool.
func (c *Counts) AddLookups(pool string, n metric.Lookups) {
	for i := range c.lookups {
		if c.lookups[i].pool == pool {
			c.lookups[i].Add(n)
			return
		}
	}
	c.lookups = append(c.lookups, poolLookups{pool, n})
}

func (c *Counts) lookupsIn(pool string) metric.Lookups {
	for _, l := range c.lookups {
		if l.pool == pool {
			return l.Lookups
		}
	}
	return metric.Lookups{}
}

// CommandCount has the statistics of one command.
type CommandCount struct {
	// Calls counts all executions, and Failed the executions that returned an error. Rejected counts
	// the commands that were not executed.
	Calls, Failed, Rejected uint64
	// Spent is the total time of all executions, each from its start to the complete reply.
	Spent time.Duration
}

// maxErrors limits the number of different errors, as in Redis.
const maxErrors = 128

// CountError counts an error. word is the first word of the error. If there are already maxErrors different words,
// CountError ignores new ones.
func (c *Counts) CountError(word []byte) {
	if c.Errors == nil {
		c.Errors = map[string]uint64{}
	}
	if _, known := c.Errors[string(word)]; known || len(c.Errors) < maxErrors {
		c.Errors[string(word)]++
	}
}

// Add adds the statistics of another loop.
func (c *Counts) Add(o *Counts) {
	if c.Commands == nil {
		c.Commands = make([]CommandCount, len(o.Commands))
	}
	if c.Errors == nil {
		c.Errors = map[string]uint64{}
	}
	for i, n := range o.Commands {
		sum := &c.Commands[i]
		sum.Calls += n.Calls
		sum.Failed += n.Failed
		sum.Rejected += n.Rejected
		sum.Spent += n.Spent
	}
	for word, n := range o.Errors {
		c.Errors[word] += n
	}
	for _, l := range o.lookups {
		c.AddLookups(l.pool, l.Lookups)
	}
	c.Received += o.Received
	c.Sent += o.Sent
	c.Blocked += o.Blocked
	c.Tracking += o.Tracking
}

// Clone returns a deep copy.
func (c *Counts) Clone() *Counts {
	o := *c
	o.Commands = append([]CommandCount(nil), c.Commands...)
	o.Errors = maps.Clone(c.Errors)
	o.lookups = slices.Clone(c.lookups)
	return &o
}

// errors returns the number of all errors.
func (c *Counts) errors() uint64 {
	var total uint64
	for _, n := range c.Errors {
		total += n
	}
	return total
}
