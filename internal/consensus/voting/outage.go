package voting

import "time"

const (
	// ReconnectTime is how long commands wait if no majority can vote. Usually, Ringmain restores lost connections within
	// this time. If there has been no majority for longer than this, Ringmain refuses new commands at once.
	ReconnectTime = 500 * time.Millisecond
	// If two calls of Update find no majority, and at least outageMemory has passed between them, the second call
	// counts as the beginning of a new outage: there may have been a majority in between.
	outageMemory = 10 * time.Second
)

// Outage tracks how long there has been no majority that can vote. The zero value means that there is a majority. An
// Outage must only be used on one event loop.
type Outage struct {
	on                bool
	since, lastUpdate Instant
}

// Update records whether there is a majority now.
func (o *Outage) Update(majority bool, now Instant) {
	if !majority && (!o.on || now.Since(o.lastUpdate) >= outageMemory) {
		o.since = now
	}
	o.on, o.lastUpdate = !majority, now
}

// On reports whether there was no majority at the last call of Update.
func (o *Outage) On() bool { return o.on }

// LongerThan reports whether there is an outage that has already lasted for at least the time d.
func (o *Outage) LongerThan(d time.Duration, now Instant) bool {
	return o.on && now.Since(o.since) >= d
}
