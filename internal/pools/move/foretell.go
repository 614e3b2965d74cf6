package move

import (
	"slices"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// foretelling is what the preview of a restore adds to a Homing: the memory that each home would need, and the keys that one would refuse.
type foretelling struct {
	// files has an element for each source.
	files []fileFigures
	// accepted has the types of modules that a home has taken in a trial.
	accepted map[trial]bool
}

type trial struct {
	home int
	kind string
}

// fileFigures is about the server that has loaded a file.
type fileFigures struct {
	// memory is what its stored keys take in all, in bytes.
	memory, stored int64
	// seen keys have been examined so far, and their MEMORY USAGE adds up to seenBytes.
	seen, seenBytes int64
	// copied counts the keys for each home, by its index.
	copied map[int]int64
	// hasFieldTTLs is set if a hash has fields that expire.
	hasFieldTTLs bool
}

const (
	// maxOverhead limits the memory of a key that MEMORY USAGE leaves out: its TTL, and its places in two hash tables.
	maxOverhead = 128
	// rehashCost is what a key needs in addition while these tables grow.
	rehashCost = 16
)

// beginForetelling measures the homes and the files.
func (h *Homing) beginForetelling() {
	c := h.c
	for _, t := range c.takers {
		h.homes[t.index].Room = roomOf(t.info("memory"))
	}
	h.foretold = &foretelling{accepted: map[trial]bool{}}
	for _, s := range h.sources {
		g := c.parties[s.Server]
		memory, keyspace := g.info("memory"), g.info("keyspace")
		h.foretold.files = append(h.foretold.files, fileFigures{
			memory: memory.Number("used_memory") - memory.Number("used_memory_startup"), stored: keyspace.AllKeys(),
			copied: map[int]int64{}, hasFieldTTLs: hasFieldTTLs(keyspace),
		})
	}
}

// hasFieldTTLs takes the section keyspace of INFO from Redis or Valkey.
func hasFieldTTLs(keyspace serverinfo.Info) bool {
	for database := range keyspace.Databases() {
		for _, name := range []string{"subexpiry", "keys_with_volatile_items"} {
			if hashes, _ := database.Figure(name); hashes > 0 {
				return true
			}
		}
	}
	return false
}

// foretell adds compared keys of a source to the figures, and fails the job if a home would refuse one.
func (h *Homing) foretell(source int, items []*item) {
	g := h.c.parties[h.sources[source].Server]
	file := &h.foretold.files[source]
	for _, it := range items {
		file.seen++
		file.seenBytes += it.size
		if it.rival != nil || it.gone {
			continue
		}
		file.copied[it.to.index]++
		h.homes[it.to.index].Bytes += it.size
		switch {
		case kinds[it.kind] == nil:
			h.tryModuleKey(g, it)
		case it.kind == "hash" && file.hasFieldTTLs:
			h.tryFieldTTLs(g, it)
		}
	}
}

// tryModuleKey sends a home the first key of each type of a module. The copy has expired long ago, so the home reads it, but stores nothing.
func (h *Homing) tryModuleKey(g *party, it *item) {
	if h.foretold.accepted[trial{it.to.index, it.kind}] {
		return
	}
	dump := g.do("DUMP", it.key)
	if resp.IsNull(dump) || g.err != nil {
		return
	}
	refusal := it.to.dumpRefusal(dump)
	if refusal == "" {
		it.to.send("RESTORE", stagedKey(0), "1", dump.text(), "ABSTTL")
		refusal = it.to.result("RESTORE")
	}
	if refusal != "" {
		h.c.forget(it, "it cannot read the type "+it.kind+" ("+refusal+")")
	}
	h.foretold.accepted[trial{it.to.index, it.kind}] = true
}

// tryFieldTTLs fails the job if a hash has fields that expire, and its home does not know such.
func (h *Homing) tryFieldTTLs(g *party, it *item) {
	known := trial{it.to.index, "hash"}
	if _, isAsked := h.foretold.accepted[known]; !isAsked {
		it.to.send("HPTTL", reserved+"absent", "FIELDS", "1", "field")
		h.foretold.accepted[known] = it.to.next().refusal() == "" && it.to.replicaRefusal([]string{"HPEXPIREAT"}) == ""
	}
	for cursor := "0"; !h.foretold.accepted[known] && h.c.failure() == nil; {
		var pairs []string
		cursor, pairs = g.do("HSCAN", it.key, cursor, "COUNT", "1000").page()
		if fields, _ := unzip(pairs); len(fields) > 0 {
			ttls := g.do(append([]string{"HPTTL", it.key, "FIELDS", digits(int64(len(fields)))}, fields...)...).list()
			if slices.ContainsFunc(ttls, func(ttl reply) bool { return ttl.number() >= 0 }) {
				h.c.forget(it, "its fields have TTLs, which need Redis 7.4 or Valkey 9")
			}
		}
		if cursor == "0" {
			return
		}
	}
}

// overhead returns the memory that the keys for a home take besides their MEMORY USAGE, judging by the servers with the files.
func (f *foretelling) overhead(home int) (bytes int64) {
	for _, file := range f.files {
		each := file.memory/max(1, file.stored) - file.seenBytes/max(1, file.seen)
		bytes += file.copied[home] * (min(max(0, each), maxOverhead) + rehashCost)
	}
	return bytes
}
