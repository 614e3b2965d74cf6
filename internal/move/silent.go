package move

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// Streams can change without a report, and so may the keys of modules. Before the switch, these *silent* keys are compared with
// their copies. Streams need no comparison if the server has executed no command that could have changed them, see activity.go.

// silentKey is what is known of the copy of a silent key.
type silentKey struct {
	// digest is that of the DUMP from which the copy was made, or zero for a copy by type.
	digest digest
	// epoch is party.epoch from before the key was last read.
	epoch int
	// size is that of the DUMP, or else the key's memory.
	size int64
}

type digest [16]byte

func digestOf(dump reply) digest {
	sum := sha256.Sum256(dump)
	return digest(sum[:len(digest{})])
}

const (
	// maxSilent limits the memory for the silent keys of all givers, in bytes. Besides its name, each takes silentCost.
	maxSilent  = 64 << 20
	silentCost = 120
	// Up to fewStreams small streams are compared within the seal.
	fewStreams = 100
	// A batch of a comparison has up to comparedKeys keys, and about comparedBytes.
	comparedKeys, comparedBytes = 1000, 1 << 20
)

// reportsChanges has the types without an entry in kinds whose changes are all reported.
var reportsChanges = []string{"array", "vectorset"}

// silentOf returns the set to which keys of a type belong, or nil.
func (p *party) silentOf(kind string) map[place]silentKey {
	switch {
	case kind == "stream":
		return p.streams
	case kind == "none", kinds[kind] != nil, slices.Contains(reportsChanges, kind):
		return nil
	}
	return p.modules
}

// noteSilent is called before a key is read.
func (c *Copier) noteSilent(it *item) {
	g, at := it.from, place{it.database, it.key}
	known := len(g.streams) + len(g.modules)
	delete(g.streams, at)
	delete(g.modules, at)
	if set := g.silentOf(it.kind); set != nil && !c.job.Embedded {
		set[at] = silentKey{epoch: g.epoch, size: it.size}
		c.largeStreams = c.largeStreams || it.kind == "stream" && it.size > heavyBytes
	}
	c.silentBytes += (len(g.streams) + len(g.modules) - known) * (len(at.key) + silentCost)
	if c.silentBytes > maxSilent {
		g.stop(Impossible("more streams and keys of modules leave node %q than Ringmain can keep track of: move fewer keys at a time", g.Name))
	}
}

// noteRestored is called when a taker has restored the dump of a key.
func (it *item) noteRestored(dump reply) {
	set, at := it.from.silentOf(it.kind), place{it.database, it.key}
	if known, is := set[at]; is {
		known.digest = digestOf(dump)
		known.size = int64(len(dump))
		set[at] = known
	}
}

// hasManyStreams reports whether the streams should be compared ahead of the seal. That is in vain on a server without statistics.
func (c *Copier) hasManyStreams() bool {
	n := 0
	for _, g := range c.givers {
		if !g.blind {
			n += len(g.streams)
		}
	}
	return n > fewStreams || n > 0 && c.largeStreams
}

// compareStreams soils the streams that have changed before the latest watch, on the givers for which counts returns true.
func (c *Copier) compareStreams(counts func(*party) bool) {
	var all []*comparison
	for _, g := range c.givers {
		if g.compared != g.epoch && counts(g) {
			all = append(all, c.planComparison(g, g.streams, func(known silentKey) bool { return known.epoch != g.epoch }))
			g.compared = g.epoch
		}
	}
	c.compareSilent(all)
}

// compareModules soils the keys of modules that have changed.
func (c *Copier) compareModules() {
	var all []*comparison
	for _, g := range c.givers {
		all = append(all, c.planComparison(g, g.modules, func(silentKey) bool { return true }))
	}
	c.compareSilent(all)
}

// comparison has the silent keys of a giver whose DUMP is to be compared. Those in pending have been asked for.
type comparison struct {
	*party
	keys, pending []restoredKey
	// renewed has the large streams that went by type.
	renewed []*item
}

// restoredKey is a silent key with a digest.
type restoredKey struct {
	place
	silentKey
}

// planComparison sorts the doubtful keys of a set, and soils those that can only be copied again.
func (c *Copier) planComparison(g *party, set map[place]silentKey, isDoubtful func(silentKey) bool) *comparison {
	plan := &comparison{party: g}
	for _, database := range g.databases {
		for at, known := range set {
			switch {
			case at.database != database || !isDoubtful(known) || g.isDirty(at.key):
			case known.digest != digest{}:
				plan.keys = append(plan.keys, restoredKey{at, known})
			case known.size <= pieceBytes:
				c.soil(g, at.key)
			default:
				to := c.parties[c.job.To([]byte(at.key))]
				it := &item{key: at.key, from: g, to: to, database: database, kind: "stream", size: pieceBytes} // XINFO shows some entries
				plan.renewed = append(plan.renewed, it)
			}
		}
	}
	return plan
}

// compareSilent makes sure that each key of some comparisons is equal to its copy, or is dirty. No reply may be pending.
func (c *Copier) compareSilent(all []*comparison) {
	var renewed []*item
	for _, of := range all {
		renewed = append(renewed, of.renewed...)
	}
	for len(renewed) > 0 && c.failure() == nil {
		var group []*item
		group, renewed = c.nextGroup(renewed)
		c.renewGroups(group)
	}
	c.compareDumps(all)
}

// compareDumps soils the keys whose DUMP has changed. Each giver works on one batch while another is compared.
func (c *Copier) compareDumps(open []*comparison) {
	for c.failure() == nil {
		if open = slices.DeleteFunc(open, func(of *comparison) bool { return len(of.keys)+len(of.pending) == 0 }); len(open) == 0 {
			return
		}
		asked := make([][]restoredKey, len(open))
		for n, of := range open {
			asked[n] = c.askForDumps(of, min(comparedBytes, maxStepBytes/int64(len(open))))
		}
		idle := slices.Clone(c.all)
		for n, of := range open {
			for _, k := range of.pending {
				if digestOf(of.expect("DUMP")) != k.digest {
					c.soil(of.party, k.key)
				}
			}
			of.pending = asked[n]
			idle = slices.DeleteFunc(idle, func(p *party) bool { return p == of.party })
		}
		keepAlive(idle)
	}
}

// askForDumps sends the next batch of a comparison, of about budget bytes, and returns its keys.
func (c *Copier) askForDumps(of *comparison, budget int64) (asked []restoredKey) {
	if of.room.limited {
		budget = c.readBudget(of.party) / 2
	}
	n := 0
	for size := int64(0); n < min(len(of.keys), comparedKeys) && size < budget; n++ {
		of.sendIn(of.keys[n].database, "DUMP", of.keys[n].key)
		size += of.keys[n].size
	}
	of.flush()
	asked, of.keys = of.keys[:n], of.keys[n:]
	return asked
}

// silentBurden says that the sets that of returns take long to compare, or returns "" if they are empty. what is their name.
func (c *Copier) silentBurden(what string, of func(*party) map[place]silentKey) string {
	n, example := 0, ""
	for _, g := range c.givers {
		n += len(of(g))
		for at := range of(g) {
			example = fmt.Sprintf("%s on node %q", named(at.key), g.Name)
			break
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("the %s that move (%d, such as %s) can change without notice, and must be compared meanwhile", what, n, example)
}

func (c *Copier) streamsBurden() string {
	return c.silentBurden("streams", func(g *party) map[place]silentKey { return g.streams })
}

func (c *Copier) modulesBurden() string {
	return c.silentBurden("keys of modules", func(g *party) map[place]silentKey { return g.modules })
}
