package move

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// idAfter returns the lowest id of a stream above another one, because Redis 6.0 has no exclusive ranges. It returns "" if there is
// none. An invalid id refuses the key, so that it does not look like its end.
func (it *item) idAfter(id string) string {
	first, second, _ := strings.Cut(id, "-")
	milliseconds, errFirst := strconv.ParseUint(first, 10, 64)
	sequence, errSecond := strconv.ParseUint(second, 10, 64)
	switch {
	case errFirst != nil || errSecond != nil:
		it.refusal = oddReply
	case sequence < math.MaxUint64:
		return fmt.Sprintf("%d-%d", milliseconds, sequence+1)
	case milliseconds < math.MaxUint64:
		return fmt.Sprintf("%d-0", milliseconds+1)
	}
	return ""
}

// readEntries is kind.read for a stream.
func readEntries(it *item) []string {
	return []string{"XRANGE", it.key, cmp.Or(it.cursor, "-"), "+", "COUNT", digits(it.count)}
}

// writeEntries is kind.write for a stream.
func writeEntries(it *item, piece reply) (commands [][]string) {
	entries, last := piece.list(), ""
	for _, entry := range entries {
		if words := it.wordsOf(entry, 3); len(words) > 0 { // the id, then fields and values
			last = words[0]
			commands = append(commands, withElements("XADD", it.name(), words)...)
		}
	}
	if len(entries) > 0 {
		it.cursor = it.idAfter(last)
	}
	it.done = int64(len(entries)) < it.count || it.cursor == ""
	return commands
}

// groupCopy is the progress of the copy of a consumer group.
type groupCopy struct {
	stream *item
	name   string
	// entries is about how many consumers and pending entries its next turn has.
	entries int64
	// next is the id of the next pending entry: "-" in its first turn, and "" after the last one.
	next string
}

// completeStreams copies all that streams have besides their entries.
func (c *Copier) completeStreams(items []*item) {
	for _, it := range items {
		it.askGiver("XINFO", "STREAM", it.key)
		it.askGiver("XINFO", "GROUPS", it.key)
	}
	c.flushAll()
	abouts := make([]reply, len(items))
	var groups []*groupCopy
	for n, it := range items {
		abouts[n] = it.from.aboutKey(it, "XINFO")
		it.setLastID(abouts[n])
		for _, group := range it.from.aboutKey(it, "XINFO").list() {
			groups = append(groups, it.createGroup(group))
		}
	}
	for {
		groups = c.readGroups(groups)
		if c.store(items); len(groups) == 0 || c.failure() != nil {
			break
		}
	}
	c.copyStreamSettings(items, abouts)
	for _, it := range items {
		if it.gone {
			c.soil(it.from, it.key) // the loss of a group is not reported
		}
	}
}

// setLastID adds the writes that give the copy of a stream its counters. about is the reply to XINFO STREAM.
func (it *item) setLastID(about reply) {
	if it.written == 0 {
		const group = reserved + "creates" // the only way to make an empty stream without using up an id
		it.writes = append(it.writes, []string{"XGROUP", "CREATE", it.name(), group, "0", "MKSTREAM"}, []string{"XGROUP", "DESTROY", it.name(), group})
	}
	if last := about.field("last-generated-id").text(); last != "" { // its entry may have been deleted
		setID := []string{"XSETID", it.name(), last}
		if added := about.field("entries-added"); added != nil && !it.to.isRedisBefore("7.0") {
			setID = append(setID, "ENTRIESADDED", added.text(), "MAXDELETEDID", about.field("max-deleted-entry-id").text())
		}
		it.writes = append(it.writes, setID)
	}
}

// createGroup adds the write that creates a consumer group, which is an element of the reply to XINFO GROUPS.
func (it *item) createGroup(group reply) *groupCopy {
	name := group.field("name").text()
	create := []string{"XGROUP", "CREATE", it.name(), name, group.field("last-delivered-id").text()}
	if read := group.field("entries-read").text(); read != "" && !it.to.isRedisBefore("7.0") {
		create = append(create, "ENTRIESREAD", read)
	}
	it.writes = append(it.writes, create)
	entries := 1 + group.field("consumers").number() + min(group.field("pending").number(), maxPiece)
	return &groupCopy{stream: it, name: name, entries: entries, next: "-"}
}

// readGroups adds the writes for the consumers and the next pending entries of the first groups. It returns the groups that have more.
func (c *Copier) readGroups(groups []*groupCopy) (open []*groupCopy) {
	const entryBytes = 64
	turn := 0
	for entries := int64(0); turn < len(groups) && entries*entryBytes < c.readBudget(groups[turn].stream.from); turn++ {
		group, it := groups[turn], groups[turn].stream
		if group.next == "-" {
			it.askGiver("XINFO", "CONSUMERS", it.key, group.name)
		}
		it.askGiver("XPENDING", it.key, group.name, group.next, "+", digits(maxPiece))
		entries += group.entries
	}
	c.flushAll()
	for _, group := range groups[:turn] {
		group.read()
	}
	return slices.DeleteFunc(groups, func(group *groupCopy) bool { return group.next == "" })
}

// read takes the replies to a turn of readGroups.
func (g *groupCopy) read() {
	it := g.stream
	if g.next == "-" {
		for _, consumer := range it.from.aboutKey(it, "XINFO").list() {
			it.writes = append(it.writes, it.createConsumer(g.name, consumer.field("name").text()))
		}
	}
	pending := it.from.aboutKey(it, "XPENDING").list()
	g.next, g.entries = "", maxPiece
	for _, entry := range pending {
		if e := entry.texts(); len(e) == 4 { // id, consumer, idle time, deliveries
			it.writes = append(it.writes, []string{"XCLAIM", it.name(), g.name, e[1], "0", e[0], "IDLE", e[2], "RETRYCOUNT", e[3], "FORCE", "JUSTID"})
			g.next = it.idAfter(e[0])
		}
	}
	if len(pending) < maxPiece {
		g.next = ""
	}
}

// createConsumer returns the command that adds a consumer to a group of the copy.
func (it *item) createConsumer(group, consumer string) []string {
	if it.to.isRedisBefore("6.2") { // this reads its pending entries, of which it has none yet
		return []string{"XREADGROUP", "GROUP", group, consumer, "STREAMS", it.name(), "0"}
	}
	return []string{"XGROUP", "CREATECONSUMER", it.name(), group, consumer}
}

// renewGroups replaces the consumer groups in the copies of streams whose entries have not changed. It soils those that must be copied
// again as a whole.
func (c *Copier) renewGroups(items []*item) {
	var sites []site
	for _, it := range items {
		sites = append(sites, site{it.to, it.database})
	}
	refusals := c.tryDatabases(sites)
	items = c.soilIf(items, func(it *item) bool { return refusals[site{it.to, it.database}] != "" })
	for _, it := range items {
		it.askForExtras()
		it.askTaker("XINFO", "GROUPS", it.key)
		it.askTaker("XLEN", it.key)
	}
	c.flushAll()
	items = c.soilIf(items, func(it *item) bool {
		extras := extrasIn(it.from.next())
		for _, group := range it.to.aboutKey(it, "XINFO").list() {
			it.writes = append(it.writes, []string{"XGROUP", "DESTROY", it.key, group.field("name").text()})
		}
		it.written = it.to.aboutKey(it, "XLEN").number()
		return extras != "" || it.gone
	})
	c.completeStreams(items)
	c.soilIf(items, func(it *item) bool { return it.refusal != "" })
}

// soilIf calls isStale once for each key, in their order, and soils those for which it returns true. It returns the others.
func (c *Copier) soilIf(items []*item, isStale func(*item) bool) (others []*item) {
	for _, it := range items {
		if isStale(it) {
			c.soil(it.from, it.key)
		} else {
			others = append(others, it)
		}
	}
	return others
}
