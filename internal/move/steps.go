package move

import "time"

// A *step* sends its commands to all servers and databases before it waits for any. So it takes a few round trips, however many there
// are. Between distant servers, it also has more keys.

const (
	// stepTrips is about how many round trips a step of a copy takes, and sealTrips how many a Seal takes that has changes to copy.
	stepTrips, sealTrips = 4, 12
	// maxStep limits the keys of a step on all givers together, and maxStepBytes the values that it reads at once.
	maxStep      = 16 * MaxBatch
	maxStepBytes = 4 << 20
)

// roundTrip returns that of the most distant server.
func (c *Copier) roundTrip() (longest time.Duration) {
	for _, p := range c.all {
		longest = max(longest, p.roundTrip)
	}
	return longest
}

// stepKeys returns how many keys a step should have if each is so much work.
func (c *Copier) stepKeys(cost float64) int {
	return min(c.host.Board.Step(stepTrips*c.roundTrip(), c.weight*cost), maxStep)
}

// pageKeys returns how many keys to list at once on a single server, if most of them need no further work.
func (c *Copier) pageKeys() int { return min(c.stepKeys(ExamineCost), MaxBatch) }

// share returns how many of a step's keys each of so many givers should have.
func (c *Copier) share(keys, givers int) int {
	return min(max(keys/givers, c.host.Board.Batch()), MaxBatch)
}

// flushAll sends the queued commands, so that the servers execute them at the same time.
func (c *Copier) flushAll() {
	for _, p := range c.all {
		p.flush()
	}
}

// sendAll sends a command to servers at the same time. The caller must take the replies.
func sendAll(to []*party, args ...string) {
	for _, p := range to {
		p.send(args...)
		p.flush()
	}
}

// ping makes a round trip to servers. No reply may be pending.
func ping(to []*party) {
	sendAll(to, "PING")
	for _, p := range to {
		p.next() // an error serves as well, for an account without PING
	}
}

// keepAlive pings those of some servers whose connections have been idle for maxIdle. No reply may be pending.
func keepAlive(among []*party) {
	isIdle := func(p *party, limit time.Duration) bool { return p.host.World.Clock()-p.sentAt >= limit }
	var idle []*party
	isDue := false
	for _, p := range among {
		if isIdle(p, maxIdle/2) { // so that they do not become due one after the other
			idle = append(idle, p)
			isDue = isDue || isIdle(p, maxIdle)
		}
	}
	if isDue {
		ping(idle)
	}
}
