package move

import (
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/servererr"
)

// kind says how to copy a type with its own commands. This works between all versions of servers, and in pieces.
type kind struct {
	// length is the command that counts the elements.
	length string
	// read returns the command for the next piece.
	read func(it *item) []string
	// write returns the commands that store a piece, and advances the item.
	write func(it *item, piece reply) [][]string
	// indexed is set if a read depends on reading.offset, and not on the previous reply.
	indexed bool
}

// reading is the progress of a copy by type.
type reading struct {
	length int64  // of the key when its copy began
	count  int64  // elements in a piece
	offset int64  // of the next piece, if the kind is indexed
	cursor string // otherwise
	done   bool   // the last piece was read
	gone   bool   // the key has changed, and a report of that follows

	writes   [][]string // of the present piece
	written  int64      // elements
	expiring bool       // some have a TTL
	refusal  string     // why the taker lacks a part
}

func (r *reading) hasEnded() bool { return r.done || r.gone || r.refusal != "" }

// maxPiece limits the elements in a piece.
const maxPiece = 1000

var kinds = map[string]*kind{
	"string": {"STRLEN", readRange("GETRANGE"), writeString, true},
	"list":   {"LLEN", readRange("LRANGE"), writeList, true},
	"set":    {"SCARD", readPage("SSCAN"), writePage("SADD"), false},
	"hash":   {"HLEN", readPage("HSCAN"), writePage("HSET"), false},
	"zset":   {"ZCARD", readPage("ZSCAN"), writePage("ZADD"), false},
	"stream": {"XLEN", readEntries, writeEntries, false},
}

// ranked is for large sorted sets. A taker inserts members in their order about three times as fast as in that of ZSCAN.
var ranked = &kind{"ZCARD", readRange("ZRANGE", "WITHSCORES"), writeRanks, true}

func digits(n int64) string { return strconv.FormatInt(n, 10) }

func readRange(command string, options ...string) func(*item) []string {
	return func(it *item) []string {
		return append([]string{command, it.key, digits(it.offset), digits(it.offset + it.count - 1)}, options...)
	}
}

func writeString(it *item, piece reply) [][]string {
	text, command := piece.text(), "APPEND"
	if it.offset == 0 {
		command = "SET"
	}
	it.offset, it.done = it.offset+it.count, int64(len(text)) < it.count
	return [][]string{{command, it.name(), text}}
}

// oddReply is the refusal for a piece that cannot be parsed.
const oddReply = "its present server does not reply like Redis"

// wordsOf is reply.words for a piece. An invalid one must not look like the end of the key.
func (it *item) wordsOf(piece reply, expected int64) []string {
	words := piece.words(expected)
	if words == nil {
		it.refusal = oddReply
	}
	return words
}

func writeList(it *item, piece reply) [][]string {
	elements := it.wordsOf(piece, it.count)
	it.offset, it.done = it.offset+it.count, int64(len(elements)) < it.count
	return withElements("RPUSH", it.name(), elements)
}

func writeRanks(it *item, piece reply) [][]string {
	words := it.wordsOf(piece, 2*it.count)
	it.offset, it.done = it.offset+it.count, int64(len(words)) < 2*it.count
	slices.Reverse(words) // each score before its member
	return withElements("ZADD", it.name(), words)
}

func readPage(command string) func(*item) []string {
	return func(it *item) []string {
		if it.cursor == "" {
			it.cursor = "0"
		}
		return []string{command, it.key, it.cursor, "COUNT", digits(it.count)}
	}
}

func writePage(command string) func(*item, reply) [][]string {
	return func(it *item, piece reply) [][]string {
		words := piece.words(2 * it.count)
		if len(words) == 0 || words[0] == "" {
			it.refusal = oddReply
			return nil
		}
		elements := words[1:]
		it.cursor = words[0]
		if it.done = it.cursor == "0"; command == "ZADD" {
			slices.Reverse(elements) // each score before its member
		}
		return withElements(command, it.name(), elements)
	}
}

// added returns how many elements a command has added to a key. r is its reply.
func added(command []string, r reply) int64 {
	switch command[0] {
	case "SET", "APPEND":
		return int64(len(command[2]))
	case "RPUSH":
		return int64(len(command) - 2)
	case "SADD", "HSET", "ZADD": // a scan can return an element twice
		return r.number()
	case "XADD":
		return 1
	}
	return 0
}

func withElements(command, key string, elements []string) [][]string {
	if len(elements) == 0 {
		return nil
	}
	return [][]string{append([]string{command, key}, elements...)}
}

// copyByType copies keys piece by piece. Their takers must have their databases, but not these keys. Large keys go one after the
// other, each in a pipeline. Small ones share their round trips.
func (c *Copier) copyByType(items []*item) {
	if len(items) == 0 {
		return
	}
	c.measure(items)
	for _, it := range items {
		if it.size > pieceBytes {
			c.transfer(it)
		}
	}
	for open := slices.Clone(items); c.failure() == nil; {
		if open = slices.DeleteFunc(open, (*item).hasEnded); len(open) == 0 {
			break
		}
		for _, it := range open {
			it.askGiver(kinds[it.kind].read(it)...)
		}
		c.flushAll()
		bytes := int64(0)
		for _, it := range open {
			if piece := it.from.aboutKey(it, kinds[it.kind].read(it)[0]); piece != nil {
				it.writes, bytes = kinds[it.kind].write(it, piece), bytes+int64(len(piece))
			}
		}
		now := c.readClocks(open)
		asked := askForElementTTLs(open)
		c.flushAll()
		addElementTTLs(asked, now)
		c.store(open)
		c.count(0, bytes)
	}
	c.completeStreams(slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.kind != "stream" || it.gone || it.refusal != "" }))
	c.finish(items)
}

// measure reads the TTLs of keys, and chooses the length of their pieces.
func (c *Copier) measure(items []*item) {
	now := c.readClocks(items)
	for _, it := range items {
		it.askGiver("PTTL", it.key)
		it.askGiver(kinds[it.kind].length, it.key)
	}
	c.flushAll()
	for _, it := range items {
		it.gone = !it.setTTL(it.from.expect("PTTL").number(), now)
		it.length = it.from.aboutKey(it, kinds[it.kind].length).number()
		it.choosePieces(it.length)
	}
}

// choosePieces sets the length of the pieces of a key with so many elements.
func (it *item) choosePieces(length int64) {
	switch {
	case it.kind == "string":
		it.count = pieceBytes
	case it.size <= pieceBytes:
		it.count = maxPiece
	default:
		it.count = elementsPerPiece(length, it.size)
	}
}

// elementsPerPiece returns the length of a piece if so many elements take so many bytes.
func elementsPerPiece(elements, bytes int64) int64 {
	return min(max(1, elements*pieceBytes/max(1, bytes)), maxPiece)
}

// aboutKey takes the reply to a read of a key. It returns nil if the key has got another type or has lost a consumer group.
func (p *party) aboutKey(it *item, command string) reply { return p.checkRead(it, command, p.next()) }

func (p *party) checkRead(it *item, command string, r reply) reply {
	if refusal := r.refusal(); servererr.KindOf(refusal).Is(servererr.WrongType, servererr.NoGroup) || refusal == "ERR no such key" {
		it.gone = true
		return nil
	}
	if p.check(command, r); p.err != nil {
		return nil
	}
	return r
}

// store executes the writes of the present pieces, if their takers have room for them.
func (c *Copier) store(items []*item) {
	var whole, tight []*item
	sums := map[*party]int64{}
	for _, it := range items {
		if refusal := it.to.replicaRefusal(it.writes...); refusal != "" {
			it.refusal = refusal
			it.writes = nil
		}
		if len(it.writes) == 0 {
			continue
		}
		it.demand = pieceDemand(it)
		sums[it.to] += it.demand.likely
		if _, bytes := extent(it.writes); bytes > leastSplit && it.to.room.limited && 2*sums[it.to] > it.to.room.spare {
			tight = append(tight, it)
		} else {
			whole = append(whole, it)
		}
	}
	c.storeWhole(whole)
	for _, it := range tight {
		c.storeInParts(it, it.writes)
	}
}

// storeWhole executes the writes of the present pieces, which are expected to fit. It splits those whose room has shrunk meanwhile.
func (c *Copier) storeWhole(items []*item) {
	for _, it := range c.writeWithinRoom(items, c.writePieces) {
		if it.canSplit() {
			c.storeHalves(it)
		} else {
			it.refusal = noRoom
		}
	}
	for _, it := range items {
		it.writes = nil
	}
}

// writePieces executes the writes of the present pieces.
func (c *Copier) writePieces(items []*item) {
	for _, it := range items {
		it.limitLife()
		for _, command := range it.writes {
			it.write(command...)
		}
	}
	c.flushAll()
	for _, it := range items {
		it.takeResults(it.writes)
	}
}

// takeResults takes the taker's replies to commands that store a piece.
func (it *item) takeResults(commands [][]string) {
	for _, command := range commands {
		r := it.to.next()
		if refusal := it.to.judge(command[0], r); refusal != "" && it.refusal == "" {
			it.refusal = refusal
		} else {
			it.written += added(command, r)
		}
		if command[0][0] == 'X' && r.refusal() == "" && ChangesStreamsSilently(strings.ToLower(command[0])) {
			it.to.ownCalls++
		}
	}
}

// finish sets the TTLs of complete copies, and deletes all others. A taker can have evicted the beginning of a key.
func (c *Copier) finish(items []*item) {
	for _, it := range items {
		if it.askTaker(kinds[it.kind].length, it.name()); it.expires != 0 {
			it.askTaker("PEXPIREAT", it.name(), digits(it.expires))
		}
	}
	c.flushAll()
	short := map[*item]bool{}
	for _, it := range items {
		if short[it] = it.to.expect(kinds[it.kind].length).number() != it.written; it.expires != 0 {
			it.to.expect("PEXPIREAT")
		}
	}
	copied := 0
	for _, it := range items {
		if t := it.to; short[it] && it.refusal == "" && (!it.expiring || t.info("stats").Number("evicted_keys") != t.evicted) {
			it.refusal = partEvicted
		}
		if !it.gone && it.refusal == "" {
			copied++
			continue
		}
		c.eraseCopies(it.to, it.database, it.name())
		it.to.expectErased()
		if it.gone {
			continue
		}
		c.barrier() // the pieces need not fit together if the key has changed
		if !it.from.isDirty(it.key) {
			c.forget(it, it.refusal)
		}
	}
	c.count(copied, 0)
}
