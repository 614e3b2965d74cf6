package move

import (
	"slices"
	"strings"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// restorePreview is what the preview of a restore adds to a Homing: the memory that each home would need, and the keys that one would refuse.
type restorePreview struct {
	// files has an element for each source.
	files []fileFigures
	// accepted has the types of modules that a home has taken in a trial.
	accepted map[trial]bool
	// present has the names of all keys on each home, by its index, or nil if it has more than fewKeys.
	present []map[string]bool
}

type trial struct {
	home int
	kind string
}

// fewKeys limits the keys of a home that a preview keeps in memory, so that it need not ask for each key of the files.
const fewKeys = 1000

// beginRestorePreview measures the homes and the files.
func (h *Homing) beginRestorePreview() {
	h.restorePreview = &restorePreview{accepted: map[trial]bool{}, present: make([]map[string]bool, len(h.homes))}
	for _, t := range h.c.takers {
		present := t.listIfFew()
		h.restorePreview.present[t.index] = present
		h.measureHome(t, present != nil && len(present) == 0)
	}
	for _, f := range h.files {
		h.restorePreview.files = append(h.restorePreview.files, h.measureFile(f.server))
	}
}

// listIfFew returns the names of the clients' keys in all databases of a server, or nil if they are more than fewKeys.
func (p *party) listIfFew() map[string]bool {
	keyspace := p.info("keyspace")
	if keyspace.AllKeys() > fewKeys {
		return nil
	}
	names := map[string]bool{}
	databases, _ := Databases(keyspace)
	for _, database := range databases {
		p.mustUse(database)
		cursor, keys := p.do("SCAN", "0", "COUNT", digits(2*fewKeys)).page()
		if cursor != "0" {
			return nil
		}
		for _, key := range slices.DeleteFunc(keys, IsReserved) {
			names[key] = true
		}
	}
	return names
}

// previewPage is the preview of a burst. It counts the small keys that nothing can be in the way of, and asks about the others.
func (h *Homing) previewPage(at *turn) {
	c := h.c
	present := make([]map[string]bool, len(h.homes))
	for _, t := range c.takers {
		if (at.pass == 0 || h.isDisjoint()) && t.useWithReplicas(at.database) == "" {
			present[t.index] = h.restorePreview.present[t.index]
		}
	}
	var others []string
	h.readPage(at, func(k SavedKey) {
		home := c.job.To(k.Name)
		if k.Size == 0 || present[home] == nil || present[home][string(k.Name)] {
			others = append(others, string(k.Name))
			return
		}
		w := weight{guessed: keyCost + int64(len(k.Name)) + k.Size}
		if k.Expires != 0 {
			w.guessed += ttlCost
		}
		h.restorePreview.files[at.source].note(home, w, true, true)
		h.countCopied(at.source, home)
	})
	h.bringAll(at, others)
	c.spend(float64(len(others)) * ExamineCost)
}

// hasElementTTLs takes the section keyspace of INFO from Redis or Valkey.
func hasElementTTLs(keyspace serverinfo.Info) bool {
	for database := range keyspace.Databases() {
		for _, name := range []string{"subexpiry", "keys_with_volatile_items"} {
			if hashes, _ := database.Figure(name); hashes > 0 {
				return true
			}
		}
	}
	return false
}

// previewKeys adds compared keys of a source to the figures, and fails the job if a home would refuse one.
func (h *Homing) previewKeys(source int, items []*item) {
	g := h.c.parties[h.sources[source].Server]
	file := &h.restorePreview.files[source]
	h.c.checkRules(slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.rival != nil }))
	for _, it := range items {
		if it.gone {
			continue
		}
		file.note(it.to.index, weight{exact: it.ownSize, guessed: keyCost}, !it.isRepeated, it.rival == nil)
		switch {
		case it.rival != nil:
		case kinds[it.kind] == nil:
			h.tryModuleKey(g, it)
		case expiringKinds[it.kind] != nil && file.hasElementTTLs:
			h.tryElementTTLs(g, it)
		}
	}
}

// tryModuleKey sends a home the first key of each type of a module. The copy has expired long ago, so the home reads it, but stores nothing.
func (h *Homing) tryModuleKey(g *party, it *item) {
	if h.restorePreview.accepted[trial{it.to.index, it.kind}] {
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
	h.restorePreview.accepted[trial{it.to.index, it.kind}] = true
}

// tryElementTTLs fails the job if a key has elements that expire, and its home does not know such.
func (h *Homing) tryElementTTLs(g *party, it *item) {
	known, e, kind := trial{it.to.index, it.kind}, expiringKinds[it.kind], kinds[it.kind]
	absent := e.question(reserved+"absent", "element")
	if _, isAsked := h.restorePreview.accepted[known]; !isAsked {
		it.to.send(absent...)
		h.restorePreview.accepted[known] = it.to.next().refusal() == "" && it.to.replicaRefusal([]string{e.write}) == ""
	}
	if _, isAsked := g.noElementTTLs[it.kind]; !isAsked {
		g.send(absent...)
		g.noElementTTLs[it.kind] = resp.IsUnsupported(g.next().refusal())
	}
	scan := item{key: it.key, reading: reading{count: maxPiece}}
	for !h.restorePreview.accepted[known] && !g.noElementTTLs[it.kind] && !scan.hasEnded() && h.c.failure() == nil {
		for _, write := range kind.write(&scan, g.do(kind.read(&scan)...)) {
			if slices.ContainsFunc(g.do(e.question(it.key, namesIn(write)...)...).list(), func(ttl reply) bool { return ttl.number() >= 0 }) {
				h.c.forget(it, "its "+strings.ToLower(e.keyword)+" have TTLs, which need "+e.needs)
			}
		}
	}
}
