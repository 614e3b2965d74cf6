package move

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/servererr"
)

// This file has the parts of a key besides its value and its TTL, and says what happens if one cannot be copied.

// maxWholeKey limits the size of a key that goes in one piece because only DUMP shows all of it. It blocks both servers meanwhile.
const maxWholeKey = 64 << 20

// timeSeries is the type of the keys of RedisTimeSeries.
const timeSeries = "TSDB-TYPE"

// usageFor returns the subcommand of OBJECT, and option of RESTORE, for the count by which a maxmemory_policy evicts, or "".
func usageFor(policy string) string {
	switch {
	case strings.HasSuffix(policy, "-lfu"):
		return "FREQ"
	case strings.HasSuffix(policy, "-lru"), strings.HasSuffix(policy, "-lrm"):
		return "IDLETIME"
	}
	return ""
}

// askForExtras queues the question whose reply extrasIn takes.
func (it *item) askForExtras() { it.askGiver("XINFO", "STREAM", it.key, "FULL", "COUNT", "1") }

// extrasIn names what a stream has that no command can rebuild, or returns "".
func extrasIn(about reply) string {
	if about.field("pids-tracked").number() > 0 {
		return "its idempotent producers"
	}
	for _, group := range about.field("groups").list() {
		if group.field("nacked-count").number() > 0 {
			return "the state of its released entries (XNACK)"
		}
	}
	return ""
}

// dumpExtras takes keys that are about to be copied by type. It copies those with extras by DUMP instead, and returns the others.
func (c *Copier) dumpExtras(items []*item) (typed []*item) {
	asks := func(it *item) bool { return it.kind == "stream" && !c.job.Embedded }
	for _, it := range items {
		if asks(it) {
			it.askForExtras()
		}
	}
	c.flushAll()
	extras := map[*item]string{}
	for _, it := range items {
		if asks(it) {
			extras[it] = extrasIn(it.from.next())
		}
		if !c.job.Embedded {
			extras[it] = cmp.Or(extras[it], it.from.unknownParts())
		}
	}
	for _, it := range items {
		switch {
		case extras[it] == "":
		case it.size > maxWholeKey:
			c.lose(it, fmt.Sprintf("%s, because it is larger than %d MiB", extras[it], maxWholeKey>>20))
		case it.to.foreign[it.from] || len(c.copyDumps([]*item{it})) > 0:
			c.lose(it, fmt.Sprintf("%s, because node %q cannot read its DUMP", extras[it], it.to.Name))
		default:
			continue
		}
		typed = append(typed, it)
	}
	return typed
}

// checkRules looks for time series with compaction rules, which RESTORE drops.
func (c *Copier) checkRules(items []*item) {
	items = slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.kind != timeSeries })
	for _, it := range items {
		it.askGiver("TS.INFO", it.key)
	}
	c.flushAll()
	for _, it := range items {
		about := it.from.next()
		if refusal := about.refusal(); servererr.IsDenial(refusal) || isPassing(refusal) { // after other errors, a report of a change follows
			it.from.check("TS.INFO", about)
		}
		if len(about.field("rules").list()) > 0 || about.field("sourceKey").text() != "" {
			c.lose(it, "its compaction rules")
		}
	}
}

// lose is called if the copy of a key lacks a part, which what names.
func (c *Copier) lose(it *item, what string) {
	if g := it.from; c.job.Lossless && !c.job.AcceptsLoss {
		g.stop(Impossible("%s on node %q would lose %s: to accept this for all keys, set moves.accept_loss: true", named(it.key), g.Name, what))
		return
	}
	if c.leavesOut != nil {
		c.leavesOut(fmt.Sprintf("of %s, %s", named(it.key), what))
	}
	c.host.Board.Update(func(s *Status) {
		s.Incomplete = true
		s.Note = fmt.Sprintf("some keys are incomplete: %s loses %s", named(it.key), what)
	})
}

// copyStreamSettings gives the copies of streams the settings of XCFGSET, if both servers have such. abouts has the replies to XINFO STREAM.
func (c *Copier) copyStreamSettings(items []*item, abouts []reply) {
	var asked []int
	for n, it := range items {
		if abouts[n].field("idmp-duration").text() != "" && !it.gone && it.refusal == "" {
			it.askTaker("XINFO", "STREAM", it.name())
			asked = append(asked, n)
		}
	}
	c.flushAll()
	for _, n := range asked {
		it, has := items[n], items[n].to.next()
		duration, size := abouts[n].field("idmp-duration").text(), abouts[n].field("idmp-maxsize").text()
		if own := has.field("idmp-duration").text(); own != "" && (own != duration || has.field("idmp-maxsize").text() != size) {
			it.writes = [][]string{{"XCFGSET", it.name(), "IDMP-DURATION", duration, "IDMP-MAXSIZE", size}}
		}
	}
	c.store(items)
}
