package sidecarcheck

import (
	"fmt"
	"time"
)

// counter checks a counter that is only incremented. Unlike package countercheck, it is quick with any number of unknown outcomes.
type counter struct {
	possible int64 // increments that were sent and not refused
	highest  int64
	returned map[int64]bool
	// repeated describes numbers that were returned twice, or after a higher one. excessive describes those above possible.
	repeated, excessive []string
}

// send records an increment, and returns the function that takes its reply.
func (c *counter) send(key string) func(now time.Duration, reply any) {
	if c.returned == nil {
		c.returned = map[int64]bool{}
	}
	c.possible++
	before := c.highest
	return func(now time.Duration, reply any) {
		if errorCode(reply) == "NOQUORUM" {
			c.possible--
		}
		n, counted := reply.(int64)
		switch {
		case !counted:
			return
		case c.returned[n] || n <= before:
			c.repeated = append(c.repeated, fmt.Sprintf("%s returns %d at %v, and has reached %d before", key, n, now, c.highest))
		case n > c.possible:
			c.excessive = append(c.excessive, fmt.Sprintf("%s returns %d at %v, after at most %d increments", key, n, now, c.possible))
		}
		c.returned[n] = true
		c.highest = max(c.highest, n)
	}
}
