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

// noteSilent is called before a key in the giver's selected database is read.
func (c *Copier) noteSilent(g *party, it *item) {
	at := place{g.database, it.key}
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

// noteRestored is called when a taker has restored the dump of a key in the giver's selected database.
func (p *party) noteRestored(it *item, dump reply) {
	set, at := p.silentOf(it.kind), place{p.database, it.key}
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

// compareStreams soils the streams of a giver that have changed before the latest watch.
func (c *Copier) compareStreams(g *party) {
	if g.compared != g.epoch {
		c.compareSilent(g, g.streams, func(known silentKey) bool { return known.epoch != g.epoch })
		g.compared = g.epoch
	}
}

// compareModules soils the keys of modules that have changed.
func (c *Copier) compareModules(g *party) {
	c.compareSilent(g, g.modules, func(silentKey) bool { return true })
}

// compareSilent makes sure that each doubtful key of a set is equal to its copy, or is dirty. No reply may be pending.
func (c *Copier) compareSilent(g *party, set map[place]silentKey, isDoubtful func(silentKey) bool) {
	for _, database := range g.databases {
		var dumped []restoredKey
		for at, known := range set {
			switch {
			case at.database != database || !isDoubtful(known) || g.isDirty(at.key) || c.failure() != nil:
			case known.digest != digest{}:
				dumped = append(dumped, restoredKey{at.key, known})
			case known.size <= pieceBytes || !c.renewGroups(g, at):
				c.soil(g, at.key)
			}
		}
		if len(dumped) > 0 {
			g.mustUse(database)
			c.compareDumps(g, dumped)
		}
	}
}

// restoredKey is a silent key with a digest.
type restoredKey struct {
	key string
	silentKey
}

// compareDumps soils the keys in the selected database whose DUMP has changed. The giver works on one batch while another is compared.
func (c *Copier) compareDumps(g *party, keys []restoredKey) {
	budget := int64(comparedBytes)
	if g.room.limited {
		budget = c.readBudget(g) / 2
	}
	for pending := []restoredKey(nil); len(keys)+len(pending) > 0 && c.failure() == nil; {
		n := 0
		for size := int64(0); n < min(len(keys), comparedKeys) && size < budget; n++ {
			g.send("DUMP", keys[n].key)
			size += keys[n].size
		}
		g.flush()
		for _, k := range pending {
			if digestOf(g.expect("DUMP")) != k.digest {
				c.soil(g, k.key)
			}
		}
		pending, keys = keys[:n], keys[n:]
		for _, p := range c.all {
			if p != g {
				p.keepAlive()
			}
		}
	}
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
