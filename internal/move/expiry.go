package move

import "time"

// A proxy that sees a copy expire makes the giver look at the key, so that subscribers hear of its expiry before the switch (see
// proxy/pubsub/DESIGN.md). For copies whose expiry no proxy can see, the Copier does so itself, by reading the key again.

const (
	// clockError is how far the rounding of clocks and TTLs can shift a deadline.
	clockError = 2 * time.Millisecond
	// listenTime is how long the proxies of a fleet may need to subscribe on a server that has joined.
	listenTime = time.Second
	// maxUnheard limits party.unheard.
	maxUnheard = 100_000
)

// followShortLived is called when keys have been copied. A copy that arrives after its deadline leaves no trace.
func (c *Copier) followShortLived(items []*item) {
	if c.job.Embedded {
		return
	}
	now := c.host.World.Clock()
	for _, it := range items {
		g := it.from
		endsBy := func(t time.Duration) bool { return it.expires <= it.to.deadline(0, t+it.to.clockLag+clockError) }
		switch {
		case it.expires == 0:
		case endsBy(now):
			c.soil(g, it.key)
		case now < c.heard && endsBy(c.heard) && len(g.unheard) < maxUnheard:
			g.unheard = append(g.unheard, it.key)
		}
	}
}

// soilUnheard has the keys read again whose copies have expired before all proxies listened.
func (c *Copier) soilUnheard() {
	if c.host.World.Clock() < c.heard {
		return
	}
	for _, g := range c.givers {
		for _, key := range g.unheard {
			c.soil(g, key)
		}
		g.unheard = nil
	}
}

// announceSeal publishes on Job.SealChannel. A refusal does no harm to the keys, and is ignored.
func (c *Copier) announceSeal() error {
	if c.job.SealChannel == "" {
		return nil
	}
	sendAll(c.all, "PUBLISH", c.job.SealChannel, "")
	for _, p := range c.all {
		p.next()
	}
	return c.failure()
}
