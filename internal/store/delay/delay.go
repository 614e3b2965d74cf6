// Package delay helps the clients of a store to tell what is late from what is dead. No result of it matters for safety.
package delay

import (
	"math"
	"sync"
	"time"
)

const (
	// Tick is how often a Clock must be read while it measures something.
	Tick = 100 * time.Millisecond
	// longestStep is the most that a Clock advances between two readings.
	longestStep = Tick + Tick/5

	// outage is the longest delay. What takes longer says nothing about the next answer.
	outage = 5 * time.Second
	// halfLife is the time in which a Peak falls by half.
	halfLife = 10 * time.Second
)

// Clock counts the time in which this process has run. It takes a gap between two readings for a standstill, in which the process could
// not have seen an answer. The zero Clock is ready, and any goroutine may use it.
type Clock struct {
	mu   sync.Mutex
	read time.Time
	ran  time.Duration
}

// Now returns for how long the process has run since the first call.
func (c *Clock) Now() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if !c.read.IsZero() {
		c.ran += min(now.Sub(c.read), longestStep)
	}
	c.read = now
	return c.ran
}

// Peak is the longest of the recent delays. It rises at once, and falls gradually. The zero Peak is ready, and any goroutine may use it.
type Peak struct {
	mu    sync.Mutex
	value time.Duration
	at    time.Time
}

// Note adds a delay that has just ended. It ignores one of more than a few seconds.
func (p *Peak) Note(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d <= outage && d > p.decayed() {
		p.value, p.at = d, time.Now()
	}
}

// Value returns the peak.
func (p *Peak) Value() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.decayed()
}

func (p *Peak) decayed() time.Duration {
	return time.Duration(float64(p.value) * math.Exp2(-float64(time.Since(p.at))/float64(halfLife)))
}
