package move

import (
	"maps"
	"slices"
	"time"
)

// Pause estimates the work of a switch beyond that for a few small keys.
type Pause struct {
	// BusyKeys counts the large keys that clients keep changing, and Streams the moving streams if consumer groups are in use. Writes to
	// these wait for about Ahead.
	BusyKeys, Streams int64
	Ahead             time.Duration
	// Unreported counts the keys for whose comparison all commands wait, for about Seal.
	Unreported int64
	Seal       time.Duration
}

const (
	// foresight is how long Foresee watches the givers, and maxForeseen how many changed keys of each it looks at.
	foresight   = 300 * time.Millisecond
	maxForeseen = 10_000
	// Rough speeds on an idle machine: the copy of a heavy key per MiB of memory, and the comparison of a small silent key.
	timePerMiB, timePerComparison = 30 * time.Millisecond, 6 * time.Microsecond
)

// Foresee watches the clients of the givers for a moment, and estimates the pause. It changes nothing, and takes the place of Start.
func (c *Copier) Foresee() (p Pause, err error) {
	if c.job.Embedded {
		return p, nil
	}
	changes := map[*party]map[string]int{}
	c.watch()
	for _, g := range c.givers {
		seen := map[string]int{}
		changes[g] = seen
		g.reported = func(keys reply) {
			for _, key := range keys.texts() {
				if (seen[key] > 0 || len(seen) < maxForeseen) && c.destination(g, key) >= 0 {
					seen[key]++
				}
			}
		}
		g.do("CLIENT", "TRACKING", "ON", "BCAST")
	}
	w := c.host.World
	for end := w.Clock() + foresight; w.Clock() < end && c.failure() == nil; c.readReports() {
		w.Wait(c.ctx, w.Clock()+shortRound, nil)
	}
	for _, g := range c.givers {
		g.do("CLIENT", "TRACKING", "OFF")
	}
	c.watch()
	for _, g := range c.givers {
		maps.DeleteFunc(changes[g], func(_ string, reports int) bool { return reports < 2 })
		c.foreseeOn(g, slices.Collect(maps.Keys(changes[g])), &p)
	}
	if p.Streams <= fewStreams {
		p.Streams = 0
	}
	p.Ahead += time.Duration(p.Streams) * timePerComparison
	p.Seal = time.Duration(p.Unreported) * timePerComparison
	return p, c.failure()
}

// foreseeOn adds the keys of a giver to p. changing has those that have changed repeatedly.
func (c *Copier) foreseeOn(g *party, changing []string, p *Pause) {
	databases, counts := Databases(g.info("keyspace"), c.job.Refuge)
	for i, database := range databases {
		g.mustUse(database)
		for _, key := range changing {
			g.send("MEMORY", "USAGE", key)
		}
		for range changing {
			if size := g.expect("MEMORY USAGE").number(); size > heavyBytes {
				p.BusyKeys++
				p.Ahead += time.Duration(float64(size) / (1 << 20) * float64(timePerMiB))
			}
		}
		keys, each, _ := c.sampleMoving(g, counts[i])
		for _, key := range keys {
			g.send("TYPE", key)
		}
		var streams, unreported float64
		for range keys {
			switch kind := g.expect("TYPE").text(); {
			case kind == "stream" && !g.blind:
				streams += each
			case g.silentOf(kind) != nil:
				unreported += each
			}
		}
		if g.epoch > 0 {
			p.Streams += int64(streams + 0.5)
		}
		p.Unreported += int64(unreported + 0.5)
	}
}
