package redistest

import "time"

// Send queues b for delivery in direction d, in a write of its own. The link keeps b. A Filter that calls Send must return nil for
// all messages, or these may overtake each other.
func (l *Link) Send(d Direction, b []byte) {
	l.pipes[d].set(func(p *pipe) {
		if !p.broken && !p.ended {
			p.queue = append(p.queue, chunk{b, time.Now().Add(p.delay)})
			p.size += len(b)
		}
	})
}

// End ends the stream in direction d after the queued data, as if the sender had closed its connection. Later calls of Send do nothing.
func (l *Link) End(d Direction) { l.pipes[d].set(func(p *pipe) { p.ended = true }) }
