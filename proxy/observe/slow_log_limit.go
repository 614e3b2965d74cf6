package observe

import "time"

// Limit decides which slow commands an event loop adds to the slow log. Adding a command to the slow log is more
// work for the loop than executing it. If the servers are overloaded, all commands can be slow, and adding all of them
// to the slow log would make them even slower.
type Limit struct {
	began   time.Duration // the value of loop.Elapsed() when the current period began
	noted   int           // the number of commands that were added in this period
	slowest time.Duration // how long the slowest of these commands took
}

const (
	slowPeriod = 100 * time.Millisecond
	// In each period, the first maxSlowNotes slow commands are added. After these, a command is only added if it took
	// at least a quarter longer than the slowest one in this period so far.
	maxSlowNotes = 128
)

// Admit reports whether the loop adds a slow command to the slow log. took is how long the command took.
func (n *Limit) Admit(now, took time.Duration) bool {
	if now-n.began >= slowPeriod {
		*n = Limit{began: now}
	}
	if n.noted >= maxSlowNotes && took < n.slowest+n.slowest/4 {
		return false
	}
	n.noted++
	n.slowest = max(n.slowest, took)
	return true
}
