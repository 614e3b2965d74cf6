package move

import (
	"cmp"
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
	// watchTime is how long EstimatePause watches the givers, and maxWatchedKeys how many changed keys of each it looks at.
	watchTime      = 300 * time.Millisecond
	maxWatchedKeys = 10_000
	// It watches for longWatchTime if a giver has enough data for a key above busyDumpBytes. Such a key counts as busy after one change.
	longWatchTime = restTime + 100*time.Millisecond
	// Rough speeds on an idle machine: the copy of a heavy key per MiB of memory, and the comparison of a small silent key.
	timePerMiB, timePerComparison = 5 * time.Millisecond, 6 * time.Microsecond
	// tripsPerPass is about how many round trips a pass takes without large keys, and tripsPerKey how many each adds besides its pieces.
	tripsPerPass, tripsPerKey = 10, 8
)

// timePerElement is roughly what each element adds to timePerMiB, by type.
var timePerElement = map[string]time.Duration{
	"list": 300 * time.Nanosecond, "set": 1200 * time.Nanosecond, "hash": 1500 * time.Nanosecond, "zset": 1500 * time.Nanosecond,
	"stream": 5 * time.Microsecond,
}

// EstimatePause watches the clients of the givers for a moment, and estimates the pause. It changes nothing, and takes the place of Start.
func (c *Copier) EstimatePause() (p Pause, err error) {
	if c.job.Embedded {
		return p, nil
	}
	changes := map[*party]map[string]int{}
	watches := c.chooseWatchTime()
	c.watch()
	for _, g := range c.givers {
		seen := map[string]int{}
		changes[g] = seen
		g.reported = func(keys reply) {
			for _, key := range keys.texts() {
				if (seen[key] > 0 || len(seen) < maxWatchedKeys) && c.destination(g, key) >= 0 {
					seen[key]++
				}
			}
		}
		g.do("CLIENT", "TRACKING", "ON", "BCAST")
	}
	w := c.host.World
	for end := w.Clock() + watches; w.Clock() < end && c.failure() == nil; c.readReports() {
		w.Wait(c.ctx, w.Clock()+shortRound, nil)
	}
	for _, g := range c.givers {
		g.do("CLIENT", "TRACKING", "OFF")
	}
	c.watch()
	for _, g := range c.givers {
		c.estimatePauseOn(g, changes[g], &p)
	}
	if p.BusyKeys > 0 {
		p.Ahead += tripsPerPass * c.roundTrip()
	}
	if p.Streams <= fewStreams {
		p.Streams = 0
	}
	p.Ahead += time.Duration(p.Streams) * timePerComparison
	p.Seal = time.Duration(p.Unreported) * timePerComparison
	return p, c.failure()
}

// chooseWatchTime returns how long to watch.
func (c *Copier) chooseWatchTime() time.Duration {
	watches := watchTime
	for _, p := range c.all {
		if p.info("memory").Number("used_memory") > busyDumpBytes && p.Gives {
			watches = longWatchTime
		}
	}
	return watches
}

// estimateBusyKeys adds the busy keys in a giver's selected database to p. reports counts the changes by key.
func (c *Copier) estimateBusyKeys(g *party, reports map[string]int, p *Pause) {
	keys := slices.Sorted(maps.Keys(reports))
	for _, key := range keys {
		g.send("TYPE", key)
		g.send("MEMORY", "USAGE", key)
	}
	var busy []*item
	for _, key := range keys {
		kind, size := g.expect("TYPE").text(), g.expect("MEMORY USAGE").number()
		if size > busyDumpBytes || size > heavyBytes && reports[key] > 1 {
			busy = append(busy, &item{key: key, kind: kind, size: size, to: cmp.Or(c.parties[c.destination(g, key)], g)})
		}
	}
	for _, it := range busy {
		if kinds[it.kind] != nil {
			g.send(kinds[it.kind].length, it.key)
		}
	}
	for _, it := range busy {
		if kinds[it.kind] != nil {
			it.length = g.next().number() // without it, the size must do
		}
		p.BusyKeys++
		p.Ahead += copyTime(g, it)
	}
}

// copyTime estimates how long the copy of a heavy key takes.
func copyTime(g *party, it *item) time.Duration {
	work := time.Duration(float64(it.size)/(1<<20)*float64(timePerMiB)) + time.Duration(it.length)*timePerElement[it.kind]
	if it.size <= busyDumpBytes || kinds[it.kind] == nil {
		return work
	}
	it.choosePieces(it.length)
	pieces, trip := time.Duration(it.length/it.count), max(g.roundTrip, it.to.roundTrip)
	if !kinds[it.kind].indexed && it.kind != "zset" {
		work += pieces * g.roundTrip / maxStretch
	}
	return tripsPerKey*trip + max(work, pieces*trip/maxWindow)
}

// estimatePauseOn adds the keys of a giver to p. reports is as for estimateBusyKeys.
func (c *Copier) estimatePauseOn(g *party, reports map[string]int, p *Pause) {
	databases, counts := Databases(g.info("keyspace"), c.job.Refuges...)
	for i, database := range databases {
		g.mustUse(database)
		c.estimateBusyKeys(g, reports, p)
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
