package move

import (
	"cmp"
	"slices"

	"ringmain/internal/state/traits"
)

// This file says which way of copying keeps a value the same between the releases of its servers.

// misreads reports whether a taker or one of its replicas may corrupt a giver's DUMP of a packed type. No figure rules that out for a
// single key: MEMORY USAGE samples, and a DUMP is compressed.
func (p *party) misreads(g *party) bool {
	misreads := func(reader string) bool {
		return traits.Misreads(reader, g.about.Release()) || traits.Misreads(reader, g.fileRelease)
	}
	verdict, isKnown := p.misreadsOf[g]
	if !isKnown {
		verdict = misreads(p.about.Release()) || slices.ContainsFunc(p.Replicas, func(r traits.Server) bool { return misreads(r.Release) })
		p.misreadsOf[g] = verdict
	}
	return verdict
}

// wouldBeMisread reports whether a key must go by type, although its taker may accept its DUMP.
func (it *item) wouldBeMisread() bool {
	return kinds[it.kind] != nil && it.kind != "string" && it.to.misreads(it.from)
}

// unknownParts names what a copy by type may lose of any key of a giver, or returns "".
func (p *party) unknownParts() string {
	if release := cmp.Or(p.fileRelease, p.about.Release()); traits.IsNewerThanKnown(release) {
		return "whatever " + release + ", which is newer than Ringmain knows, has added to its type"
	}
	return ""
}
