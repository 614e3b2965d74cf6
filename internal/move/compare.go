package move

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"

	"ringmain/resp"
)

// Equal values can have different DUMPs, even on one version, because each process orders the elements of a hash table in its own
// way. So they are compared by type: they have the same length, and the rival has each piece of the stray. TTLs do not count.

// question is a command for a rival, and the test for its reply.
type question struct {
	command []string
	agrees  func(reply) bool
}

// compare finds out whether strays differ from their rivals. A stray is gone if it or its rival has disappeared. All servers must be in
// the database.
func (c *Copier) compare(g *party, items []*item) {
	items = slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.rival == nil })
	for _, it := range items {
		it.reading = reading{}
		it.rival.send("TYPE", it.key)
		it.rival.send("MEMORY", "USAGE", it.key)
	}
	c.flushAll()
	for _, it := range items {
		kind := it.rival.expect("TYPE").text()
		it.size = max(it.size, it.rival.expect("MEMORY USAGE").number())
		it.gone = kind == "none"
		it.differs = kind != it.kind
	}
	budget := c.readBudget(g)
	if c.job.Restores {
		budget = min(budget, c.spareRivals(items))
	}
	for _, group := range groups(slices.DeleteFunc(items, (*item).isDecided), budget) {
		c.compareLengths(g, group)
		c.comparePieces(g, group)
		for _, it := range group {
			if it.kind == "stream" && !it.gone && !it.differs {
				it.differs = !slices.Equal(g.groupsOf(it), it.rival.groupsOf(it))
			}
		}
	}
}

// replyCost is how many times its own size a part of a key can take in a server's buffers, in the question and the reply.
const replyCost = 4

// spareRivals keeps a comparison from causing an eviction. It returns how many bytes of keys may be compared at a time.
func (c *Copier) spareRivals(items []*item) (budget int64) {
	c.look(items)
	budget = math.MaxInt64
	for _, it := range items {
		if r := &it.rival.room; r.evicts() && !it.isDecided() {
			budget = min(budget, r.spare/replyCost/2) // the last key of a group exceeds it
			if it.size <= pieceBytes || kinds[it.kind] == nil {
				c.mayAskRival(it, 2*it.size)
			}
		}
	}
	return budget
}

// mayAskRival reports whether a rival has room to show so many bytes of a key. If not, the key counts as different.
func (c *Copier) mayAskRival(it *item, bytes int64) bool {
	if r := &it.rival.room; !c.job.Restores || !r.evicts() || bytes*replyCost <= r.spare {
		return true
	}
	it.differs = true
	c.leavesOut(fmt.Sprintf("the comparison of some keys on node %q, which is so full that it would evict others; they count as conflicts", it.rival.Name))
	return false
}

func (it *item) isDecided() bool { return it.done || it.gone || it.differs }

// compareLengths also chooses the length of the pieces. The keys of modules have none, so it compares their DUMPs.
func (c *Copier) compareLengths(g *party, items []*item) {
	command := func(it *item) string {
		if kinds[it.kind] == nil {
			return "DUMP"
		}
		return kinds[it.kind].length
	}
	for _, it := range items {
		g.send(command(it), it.key)
		it.rival.send(command(it), it.key)
	}
	c.flushAll()
	for _, it := range items {
		length := g.aboutKey(it, command(it))
		it.differs = !bytes.Equal(length, it.rival.aboutKey(it, command(it)))
		it.done = kinds[it.kind] == nil
		it.choosePieces(length.number())
	}
}

func (c *Copier) comparePieces(g *party, items []*item) {
	open := slices.Clone(items)
	for c.failure() == nil {
		open = slices.DeleteFunc(open, (*item).isDecided)
		if len(open) == 0 {
			return
		}
		reads := make([][]string, len(open))
		for n, it := range open {
			reads[n] = kinds[it.kind].read(it)
			g.send(reads[n]...)
		}
		questions := make([]*question, len(open))
		size := 0
		for n, it := range open {
			piece := g.aboutKey(it, reads[n][0])
			if piece == nil || !c.mayAskRival(it, int64(len(piece))+it.size-it.ownSize) { // the rival's excess may be one element
				continue
			}
			size += len(piece)
			questions[n] = questionAbout(it, reads[n], piece)
			if questions[n] != nil {
				it.rival.send(questions[n].command...)
			}
		}
		c.flushAll()
		for n, it := range open {
			if q := questions[n]; q != nil && !q.agrees(it.rival.aboutKey(it, q.command[0])) {
				it.differs = true
			}
		}
		c.spend(max(float64(len(open)), float64(size)/bytesPerKey))
	}
}

// questionAbout advances an item past a piece, which is the reply to read. It returns nil if the piece is an empty page.
func questionAbout(it *item, read []string, piece reply) *question {
	writes := kinds[it.kind].write(it, piece)
	it.differs = it.refusal != ""
	if it.kind == "string" || it.kind == "list" || it.kind == "stream" {
		return &question{read, func(r reply) bool { return bytes.Equal(r, piece) }}
	}
	if len(writes) == 0 {
		return nil
	}
	elements := writes[0][2:]
	switch it.kind {
	case "set":
		all := slices.Repeat([]string{"1"}, len(elements))
		return askForValues("SMISMEMBER", it.key, elements, all, sameText)
	case "hash":
		fields, values := unzip(elements)
		return askForValues("HMGET", it.key, fields, values, sameText)
	}
	scores, members := unzip(elements)
	return askForValues("ZMSCORE", it.key, members, scores, sameScore)
}

func askForValues(command, key string, names, values []string, same func(reply, string) bool) *question {
	return &question{
		command: append([]string{command, key}, names...),
		agrees:  func(r reply) bool { return slices.EqualFunc(r.list(), values, same) },
	}
}

func sameText(r reply, text string) bool { return !resp.IsNull(r) && r.text() == text }

// sameScore compares numbers, because versions print them with different numbers of digits.
func sameScore(r reply, text string) bool {
	got, err := strconv.ParseFloat(r.text(), 64)
	want, invalid := strconv.ParseFloat(text, 64)
	return err == nil && invalid == nil && got == want
}

func unzip(pairs []string) (first, second []string) {
	for n := 0; n+1 < len(pairs); n += 2 {
		first = append(first, pairs[n])
		second = append(second, pairs[n+1])
	}
	return first, second
}

// groupsOf describes how far the consumer groups of a stream have got.
func (p *party) groupsOf(it *item) (state []string) {
	p.send("XINFO", "GROUPS", it.key)
	for _, group := range p.aboutKey(it, "XINFO").list() {
		for _, field := range []string{"name", "last-delivered-id", "pending"} {
			state = append(state, group.field(field).text())
		}
	}
	return state
}
