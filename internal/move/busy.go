package move

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// Some work is too long for the seal: the last copy of large keys that clients keep changing, and the comparison of many streams. A
// *pass* does it ahead of the seal, while only the commands wait that would undo it. The seal relies on none of this.

// Busy names the writes that wait during a pass. It must not be changed.
type Busy struct {
	Keys map[string]struct{}
	// Commands reports whether a command waits whatever its keys. Any goroutine may call it.
	Commands func(name string) bool
}

// hold is what Busy is made of.
type hold struct {
	keys             map[string]struct{}
	streams, scripts bool
}

func (h hold) isEmpty() bool { return len(h.keys) == 0 && !h.streams }

func (h hold) busy() *Busy {
	return &Busy{Keys: h.keys, Commands: func(name string) bool {
		return h.streams && ChangesStreamsSilently(name) || h.scripts && (name == "eval" || name == "evalsha" || name == "fcall")
	}}
}

// heavyKey is a key above heavyBytes that has changed since the scan.
type heavyKey struct {
	size int64
	// The times of its latest report and its latest copy.
	changed, copied time.Duration
}

const (
	heavyBytes = 16 << 10
	// maxHeavy limits party.heavy. Further keys are copied after each change.
	maxHeavy = 10_000
	// A heavy key is copied again once it has not changed for restTime, and is forgotten after twice that time.
	restTime = time.Second
	// Up to busyDumpBytes, a heavy key goes in one piece, which blocks its servers for some milliseconds but is several times faster.
	busyDumpBytes = 4 << 20
	// After a hold has begun, pending commands count as executed when nothing has changed for calmTime, or after maxCalmWait.
	calmTime, maxCalmWait = 5 * time.Millisecond, 50 * time.Millisecond
)

// noteHeavy is called when changed keys have been copied.
func (c *Copier) noteHeavy(items []*item) {
	for _, it := range items {
		g := it.from
		known, is := g.heavy[it.key]
		if it.size > heavyBytes && (is || len(g.heavy) < maxHeavy) {
			now := c.host.World.Clock()
			g.heavy[it.key] = heavyKey{size: it.size, changed: cmp.Or(known.changed, now), copied: now}
		}
	}
}

// noteReport is called for each key that a giver reports.
func (c *Copier) noteReport(g *party, key string) {
	if known, is := g.heavy[key]; is {
		known.changed = c.host.World.Clock()
		g.heavy[key] = known
	}
}

// putsOff reports whether a copy of a dirty key would be in vain, because clients keep changing it, or must wait for copyLarge.
func (c *Copier) putsOff(g *party, key string) bool {
	known, is := g.heavy[key]
	if c.large.names[key] || is && c.skipsHeavy {
		return true
	}
	return is && !c.eager && c.host.World.Clock()-known.changed < restTime
}

// forgetResting forgets the heavy keys that no longer change.
func (c *Copier) forgetResting() {
	now := c.host.World.Clock()
	for _, g := range c.givers {
		maps.DeleteFunc(g.heavy, func(_ string, known heavyKey) bool { return now-max(known.changed, known.copied) > 2*restTime })
	}
}

// dumpsLarge reports whether a key above pieceBytes goes in one piece. No reply may be pending.
func (c *Copier) dumpsLarge(it *item) bool {
	g := it.from
	if _, is := g.heavy[it.key]; !is || it.size > busyDumpBytes || it.to.foreign[g] || it.wouldBeMisread() {
		return false
	}
	if r := &it.to.room; r.limited && r.spare < dumpDemand(it, it.size).most {
		return false
	}
	free, limited := freeMemory(g.info("memory"))
	return !limited || free > 4*it.size // for the payload and the reply
}

// pass is a request to the goroutine of Start. If held is empty, it is a rehearsal, during which no client waits.
type pass struct {
	held   hold
	result atomic.Pointer[outlook] // set when it has ended
}

// outlook is the result of a pass.
type outlook struct {
	// needs is what must wait during the next pass, and ahead is the work that depends on it.
	needs hold
	ahead effort
	// seal is the work that remains for the seal. Only a rehearsal measures it.
	seal effort
	// roundTrip is that of the most distant server.
	roundTrip time.Duration
	// leaks is set if something has changed although its commands were held.
	leaks bool
}

// effort is the time for some work, with its main cause.
type effort struct {
	time   time.Duration
	burden string
}

// measured returns the effort of work. burden is called afterwards.
func (c *Copier) measured(work func(), burden func() string) effort {
	began := c.host.World.Clock()
	work()
	return effort{c.host.World.Clock() - began, burden()}
}

// together returns the sum of efforts, with the burden of the longest that has one.
func together(parts ...effort) (sum effort) {
	longest := time.Duration(-1)
	for _, part := range parts {
		sum.time += part.time
		if part.burden != "" && part.time > longest {
			longest = part.time
			sum.burden = part.burden
		}
	}
	return sum
}

// makePass carries out a pass.
func (c *Copier) makePass(p *pass) {
	c.weight = 0
	c.awaitCalm(p.held)
	began := c.host.World.Clock()
	o := &outlook{roundTrip: c.roundTrip()}
	c.barrier()
	c.watch()
	var streams effort
	if o.needs.streams = c.hasManyStreams(); o.needs.streams {
		streams = c.measured(c.compareWatchedStreams, c.streamsBurden)
	}
	o.ahead = together(streams, c.measured(func() { c.copyDirty(0) }, c.heavyBurden))
	if p.held.isEmpty() {
		c.eager = false
		o.seal = c.rehearseSeal(o.needs.streams)
	} else if o.leaks = c.changesAfter(began, p.held); !o.leaks {
		c.catchUp()
	}
	o.needs.keys = map[string]struct{}{}
	for _, g := range c.givers {
		for key := range g.heavy {
			o.needs.keys[key] = struct{}{}
		}
	}
	if c.failure() == nil {
		p.result.Store(o)
	}
}

// compareWatchedStreams compares the streams of the givers that have statistics.
func (c *Copier) compareWatchedStreams() {
	c.compareStreams(func(g *party) bool { return !g.blind })
}

// rehearseSeal measures the work of a seal that follows a pass. withoutStreams is set if that pass takes care of the streams.
func (c *Copier) rehearseSeal(withoutStreams bool) effort {
	c.skipsHeavy = true // the pass takes care of them, even of those that change only now and then
	changes := effort{c.catchUp(), tooManyWrites}
	c.skipsHeavy = false
	streams := c.measured(func() {
		c.compareStreams(func(g *party) bool { return g.blind || !withoutStreams })
	}, c.streamsBurden)
	modules := c.measured(c.compareModules, c.modulesBurden)
	return together(changes, streams, modules)
}

// catchUp copies the changed keys for as long as the rounds get shorter, and returns the time of the last round.
func (c *Copier) catchUp() (round time.Duration) {
	w := c.host.World
	for previous := time.Duration(0); ; previous = round {
		began := w.Clock()
		c.copyDirty(0)
		round = w.Clock() - began
		if round < shortRound || previous > 0 && round > previous*3/4 {
			return round
		}
	}
}

// awaitCalm waits for the commands that were sent before a hold began.
func (c *Copier) awaitCalm(held hold) {
	if held.isEmpty() {
		return
	}
	w := c.host.World
	for end := w.Clock() + maxCalmWait; c.failure() == nil; {
		since := w.Clock()
		w.Wait(c.ctx, since+calmTime, nil)
		if !c.changesAfter(since, held) || since > end {
			return
		}
	}
}

// changesAfter asks the givers for their changes, and reports whether any that a hold should prevent has become known after a time.
func (c *Copier) changesAfter(since time.Duration, held hold) bool {
	c.barrier()
	c.watch()
	return slices.ContainsFunc(c.givers, func(g *party) bool {
		for key := range held.keys {
			if g.heavy[key].changed > since {
				return true
			}
		}
		return held.streams && len(g.streams) > 0 && !g.blind && g.epochAt > since
	})
}

// heavyBurden names the largest heavy key, or returns "".
func (c *Copier) heavyBurden() (burden string) {
	largest := int64(0)
	for _, g := range c.givers {
		for _, key := range slices.Sorted(maps.Keys(g.heavy)) {
			if size := g.heavy[key].size; size > largest {
				largest = size
				burden = largeBurden(g, key)
			}
		}
	}
	return burden
}

func largeBurden(g *party, key string) string {
	return fmt.Sprintf("%s on node %q is large, and clients keep changing it", named(key), g.Name)
}

// tooManyWrites is the burden if no other is known.
const tooManyWrites = "clients write faster than the last changes can be copied"
