package move

import (
	"cmp"
	"fmt"
	"math"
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

// ask executes a read of a key, see aboutKey.
func (p *party) ask(it *item, args ...string) reply {
	p.sendIn(it.database, args...)
	return p.aboutKey(it, args[0])
}

// completeStream copies all that a stream has besides its entries.
func (c *Copier) completeStream(it *item) {
	g := it.from
	if it.written == 0 {
		const group = reserved + "creates" // the only way to make an empty stream without using up an id
		it.writes = [][]string{{"XGROUP", "CREATE", it.name(), group, "0", "MKSTREAM"}, {"XGROUP", "DESTROY", it.name(), group}}
	}
	about := g.ask(it, "XINFO", "STREAM", it.key)
	if last := about.field("last-generated-id").text(); last != "" { // its entry may have been deleted
		setID := []string{"XSETID", it.name(), last}
		if added := about.field("entries-added"); added != nil && !it.to.isRedisBefore("7.0") {
			setID = append(setID, "ENTRIESADDED", added.text(), "MAXDELETEDID", about.field("max-deleted-entry-id").text())
		}
		it.writes = append(it.writes, setID)
	}
	for _, group := range g.ask(it, "XINFO", "GROUPS", it.key).list() {
		c.copyGroup(it, group)
	}
	c.store([]*item{it})
	if c.copyStreamSettings(it, about); it.gone {
		c.soil(g, it.key) // the loss of a group is not reported
	}
}

// copyGroup copies a consumer group, with its consumers and their pending entries.
func (c *Copier) copyGroup(it *item, group reply) {
	g := it.from
	name := group.field("name").text()
	create := []string{"XGROUP", "CREATE", it.name(), name, group.field("last-delivered-id").text()}
	if read := group.field("entries-read").text(); read != "" && !it.to.isRedisBefore("7.0") {
		create = append(create, "ENTRIESREAD", read)
	}
	it.writes = append(it.writes, create)
	for _, consumer := range g.ask(it, "XINFO", "CONSUMERS", it.key, name).list() {
		it.writes = append(it.writes, it.createConsumer(name, consumer.field("name").text()))
	}
	for from := "-"; from != "" && c.failure() == nil; {
		pending := g.ask(it, "XPENDING", it.key, name, from, "+", digits(maxPiece)).list()
		for _, entry := range pending {
			if e := entry.texts(); len(e) == 4 { // id, consumer, idle time, deliveries
				it.writes = append(it.writes, []string{"XCLAIM", it.name(), name, e[1], "0", e[0], "IDLE", e[2], "RETRYCOUNT", e[3], "FORCE", "JUSTID"})
				from = it.idAfter(e[0])
			}
		}
		if c.store([]*item{it}); len(pending) < maxPiece {
			return
		}
	}
}

// createConsumer returns the command that adds a consumer to a group of the copy.
func (it *item) createConsumer(group, consumer string) []string {
	if it.to.isRedisBefore("6.2") { // this reads its pending entries, of which it has none yet
		return []string{"XREADGROUP", "GROUP", group, consumer, "STREAMS", it.name(), "0"}
	}
	return []string{"XGROUP", "CREATECONSUMER", it.name(), group, consumer}
}

// renewGroups replaces the consumer groups in the copy of a stream whose entries have not changed. If it returns false, the whole
// stream must be copied again.
func (c *Copier) renewGroups(g *party, at place) bool {
	t := c.parties[c.job.To([]byte(at.key))]
	if t.use(at.database) != "" {
		return false
	}
	it := &item{key: at.key, from: g, to: t, database: at.database, kind: "stream"}
	if it.askForExtras(); extrasIn(g.next()) != "" {
		return false
	}
	for _, group := range t.ask(it, "XINFO", "GROUPS", it.key).list() {
		it.writes = append(it.writes, []string{"XGROUP", "DESTROY", it.key, group.field("name").text()})
	}
	if it.gone {
		return false
	}
	it.written = t.ask(it, "XLEN", it.key).number()
	c.completeStream(it)
	return !it.gone && it.refusal == ""
}
