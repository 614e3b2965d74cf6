package move

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/servererr"
	"ringmain/resp"
)

// item is a key while it is copied.
type item struct {
	key      string
	from, to *party
	database int

	kind string // the reply to TYPE
	size int64  // the reply to MEMORY USAGE
	// expires is the end of its TTL on the taker's clock, in Unix milliseconds, or 0.
	expires int64
	// usage has the options of RESTORE for the count by which servers evict it.
	usage   []string
	reading // for a copy by type
	// demand is that of its next writes.
	demand demand
	homecoming
}

// askGiver and askTaker queue a command in the key's database. The caller must take the reply.
func (it *item) askGiver(args ...string) { it.from.sendIn(it.database, args...) }
func (it *item) askTaker(args ...string) { it.to.sendIn(it.database, args...) }

// write is askTaker for a command whose demand the room has taken.
func (it *item) write(args ...string) {
	it.to.enter(it.database)
	it.to.sendWrite(args...)
}

// pieceBytes is roughly the most that one command reads or writes. Larger keys go in pieces, so that they block no server.
const pieceBytes = 128 << 10

// itemsOf finds the takers of moving keys in a database of a giver.
func (c *Copier) itemsOf(g *party, database int, keys []string) []*item {
	all := make([]item, len(keys))
	items := make([]*item, 0, len(keys))
	for i, key := range keys {
		switch to := c.job.To([]byte(key)); {
		case to >= 0 && c.job.Servers[to].Takes:
			all[i] = item{key: key, from: g, to: c.parties[to], database: database}
			items = append(items, &all[i])
		case to >= 0 && c.job.Servers[to].Out && !c.job.Lossless:
			c.host.Board.Update(func(s *Status) { s.Forgotten++ })
		default:
			g.stop(ErrUnexpected)
		}
	}
	return items
}

// inspect finds the types and sizes of keys.
func (c *Copier) inspect(items []*item) {
	c.askForTypes(items)
	c.flushAll()
	c.readTypes(items)
}

func (c *Copier) askForTypes(items []*item) {
	for _, it := range items {
		if it.askGiver("TYPE", it.key); !c.job.Embedded {
			it.askGiver("MEMORY", "USAGE", it.key)
		}
	}
}

func (c *Copier) readTypes(items []*item) {
	for _, it := range items {
		if it.kind = it.from.expect("TYPE").text(); !c.job.Embedded {
			it.size = it.from.expect("MEMORY USAGE").number()
		}
		if it.kind != "none" {
			c.found++
		}
		c.noteSilent(it)
	}
}

// copyKeys makes the takers' copies of inspected keys equal to these keys. It returns those that it has not put off. The caller must
// call copyLarge for those that go in pieces.
func (c *Copier) copyKeys(items []*item) []*item {
	items = slices.DeleteFunc(items, c.postponeLarge)
	existing := c.clear(items)
	c.weigh(existing)
	var small []*item
	for _, it := range existing {
		if r := &it.to.room; !c.job.Lossless && it.size > pieceBytes && r.limited && !r.freeing && it.size > 2*r.widest {
			c.forget(it, noRoom) // rather than fill the taker first
			continue
		}
		if c.postponeLarge(it) { // only weigh has shown its size
			it.from.pieced[it.key] = struct{}{} // its copy is missing meanwhile
			continue
		}
		if it.size > pieceBytes {
			c.blame(largeBurden(it.from, it.key))
		}
		if it.size > pieceBytes && kinds[it.kind] != nil && !c.dumpsLarge(it) {
			c.large.waiting = append(c.large.waiting, it)
			continue
		}
		small = append(small, it)
	}
	for len(small) > 0 && c.failure() == nil {
		var group []*item
		group, small = c.nextGroup(small)
		c.copySmall(group)
	}
	c.followShortLived(items)
	return items
}

// nextGroup returns the first keys of each giver, as far as they can be read at once, and the others.
func (c *Copier) nextGroup(items []*item) (group, later []*item) {
	left := map[*party]int64{}
	for _, g := range c.givers {
		left[g] = c.readBudget(g)
	}
	size := int64(0)
	for _, it := range items {
		if left[it.from] <= 0 || size >= maxStepBytes {
			later = append(later, it)
			continue
		}
		group = append(group, it)
		left[it.from] -= it.size
		size += it.size
	}
	return group, later
}

// site is a database of a taker.
type site struct {
	*party
	number int
}

// clear deletes the earlier copies of keys, so that none stays if a taker refuses the new one. It returns the keys that exist. In the
// same round trip, it learns whether their takers have a maxmemory.
func (c *Copier) clear(items []*item) (existing []*item) {
	var sites []site
	keys := map[site][]string{}
	for _, it := range items {
		at := site{it.to, it.database}
		if keys[at] == nil {
			sites = append(sites, at)
		}
		keys[at] = append(keys[at], it.key)
	}
	refusals := c.tryDatabases(sites)
	for _, it := range items {
		switch refusal := refusals[site{it.to, it.database}]; {
		case it.kind == "none":
		case refusal != "":
			c.forget(it, fmt.Sprintf(noDatabase, it.database, refusal))
		default:
			existing = append(existing, it)
		}
	}
	each := MaxBatch
	if c.job.Cluster { // a command must not have keys of several hash slots
		each = 1
	}
	sent := map[*party]int{}
	for _, at := range sites {
		if refusals[at] != "" {
			continue
		}
		for batch := range slices.Chunk(keys[at], each) {
			c.eraseCopies(at.party, at.number, batch...)
			sent[at.party]++
		}
	}
	cleared := slices.DeleteFunc(slices.Clone(c.takers), func(t *party) bool { return sent[t] == 0 })
	sendAll(cleared, "INFO", "memory")
	for _, t := range cleared {
		for range sent[t] {
			t.expectErased()
		}
		c.readMemory(t)
	}
	return existing
}

// tryDatabases returns why takers, or their replicas, refuse some databases. sendIn may be used for all others.
func (c *Copier) tryDatabases(sites []site) (refusals map[site]string) {
	refusals = map[site]string{}
	var asked []site
	for _, at := range sites {
		if refusal := at.databaseRefusal(at.number); refusal != "" {
			refusals[at] = refusal
		} else if !at.selectable[at.number] {
			at.send("SELECT", strconv.Itoa(at.number))
			asked = append(asked, at)
		}
	}
	c.flushAll()
	for _, at := range asked {
		refusals[at] = at.takeSelect(at.number)
	}
	return refusals
}

// copySmall copies keys that each fit into a command.
func (c *Copier) copySmall(items []*item) {
	var dumped, typed []*item
	for _, it := range items {
		if kinds[it.kind] != nil && (c.job.Embedded || it.to.foreign[it.from]) {
			typed = append(typed, it)
		} else if kinds[it.kind] != nil && it.to.room.isTight(dumpDemand(it, 0)) {
			typed = append(typed, it) // its elements show what it takes
		} else if c.job.Embedded {
			c.forget(it, "it cannot copy the type "+it.kind)
		} else {
			dumped = append(dumped, it)
		}
	}
	typed = append(typed, c.copyDumps(dumped)...)
	c.copyByType(c.dumpExtras(typed))
}

// copyDumps copies keys with DUMP and RESTORE. It returns those whose takers, or their replicas, do not accept the giver's format, or would
// misread it.
func (c *Copier) copyDumps(all []*item) (foreign []*item) {
	var items []*item
	for _, it := range all {
		if it.wouldBeMisread() {
			foreign = append(foreign, it)
		} else {
			items = append(items, it)
		}
	}
	c.checkRules(items)
	now := c.readClocks(items)
	for _, it := range items {
		if it.from.usage != "" { // before DUMP, which counts as a use
			it.askGiver("OBJECT", it.from.usage, it.key)
		}
		it.askGiver("PTTL", it.key)
		it.askGiver("DUMP", it.key)
	}
	c.flushAll()
	var read []*item
	dumps := make(map[*item]reply, len(items))
	for _, it := range items {
		g := it.from
		if it.usage = nil; g.usage != "" {
			if count, told := resp.Integer(g.next()); told { // the account need not have OBJECT
				it.usage = []string{g.usage, digits(count)}
			}
		}
		exists := it.setTTL(g.expect("PTTL").number(), now)
		if dump := g.expect("DUMP"); exists && !resp.IsNull(dump) && g.err == nil {
			dumps[it] = dump
			it.demand = dumpDemand(it, int64(len(dump)))
			read = append(read, it)
		}
	}
	var readable []*item
	for _, it := range read {
		switch refusal := it.to.dumpRefusal(dumps[it]); {
		case refusal == "":
			readable = append(readable, it)
		case kinds[it.kind] != nil:
			it.to.foreign[it.from] = true
			foreign = append(foreign, it)
		default:
			c.forget(it, refusal)
		}
	}
	unfit := c.writeWithinRoom(readable, func(turn []*item) { foreign = append(foreign, c.restore(turn, dumps)...) })
	for _, it := range unfit {
		c.forget(it, noRoom)
	}
	return foreign
}

// restore writes the dumps of keys. Its result is as for copyDumps.
func (c *Copier) restore(items []*item, dumps map[*item]reply) (foreign []*item) {
	for _, it := range items {
		args := append(make([]string, 0, 7), "RESTORE", it.key, digits(it.expires), dumps[it].text(), "ABSTTL")
		it.write(append(args, it.usage...)...)
	}
	c.flushAll()
	keys, bytes, refused := 0, int64(0), map[*item]string{}
	for _, it := range items {
		switch refusal := it.to.result("RESTORE"); {
		case refusal == "":
			keys, bytes = keys+1, bytes+int64(len(dumps[it]))
			it.noteRestored(dumps[it])
		case c.spares && servererr.KindOf(refusal) == servererr.KeyExists:
			it.rival = it.to
		case kinds[it.kind] != nil && isAboutPayload(refusal):
			it.to.foreign[it.from], foreign = true, append(foreign, it)
		default:
			refused[it] = refusal
		}
	}
	for _, it := range items {
		if refused[it] != "" {
			c.forget(it, refused[it])
		}
	}
	c.count(keys, bytes)
	return foreign
}

// partEvicted is the refusal for a key of which the taker has evicted some pieces.
const partEvicted = "OOM: it has evicted a part of it"

// result takes the reply to a write, and returns the server's error if it is about the key.
func (p *party) result(command string) (refusal string) { return p.judge(command, p.next()) }

func (p *party) judge(command string, r reply) (refusal string) {
	if refusal = r.refusal(); isPassing(refusal) || servererr.KindOf(refusal) == servererr.NoPermission {
		p.check(command, r)
		return ""
	}
	return refusal
}

// count counts what was copied.
func (c *Copier) count(keys int, bytes int64) {
	c.host.Board.Update(func(s *Status) { s.Copied, s.Bytes = s.Copied+int64(keys), s.Bytes+bytes })
	c.spend(max(float64(keys), float64(bytes)/bytesPerKey))
}

// noDatabase is a reason for forget, with the number of the database and the refusal.
const noDatabase = "it has no database %d (%s), unless you raise its setting databases"

// forget is called if a key is absent on its taker, for this reason.
func (c *Copier) forget(it *item, reason string) {
	text := fmt.Sprintf("node %q does not take %s: %.160s", it.to.Name, named(it.key), reason)
	switch {
	case !c.job.Lossless:
		c.host.Board.Update(func(s *Status) { s.Forgotten, s.Note = s.Forgotten+1, text })
	case reason == noRoom:
		it.to.stop(Impossible("node %q has no room for %s: raise its maxmemory", it.to.Name, named(it.key)))
	case reason == partEvicted, servererr.KindOf(reason) == servererr.OutOfMemory:
		it.to.stop(Impossible("node %q is full: raise its maxmemory", it.to.Name))
	default:
		it.to.stop(Impossible("%s%s", text, c.adviseOn("key", ". Delete the key, or use a server that takes it")))
	}
}

// adviseOn returns the end of an error about a thing that a taker refuses. Nobody can delete it in a file, so a restore has other advice.
func (c *Copier) adviseOn(thing, usual string) string {
	if !c.job.Restores {
		return usual
	}
	return ". Give the pool servers with the version, modules and databases of the one that has written the file. " +
		"Or load the file in such a server, delete the " + thing + " there, and restore a new dump"
}

// readClocks makes sure that the clocks of the keys' takers are known, and returns the time of this process.
func (c *Copier) readClocks(items []*item) time.Duration {
	w := c.host.World
	asked := w.Clock()
	var stale []*party
	for _, it := range items {
		if t := it.to; (t.clockAt == 0 || asked-t.clockAt > time.Second) && !slices.Contains(stale, t) {
			stale = append(stale, t)
		}
	}
	sendAll(stale, "TIME")
	for _, t := range stale {
		if parts := t.expect("TIME").texts(); len(parts) == 2 {
			seconds, _ := strconv.ParseInt(parts[0], 10, 64)
			micros, _ := strconv.ParseInt(parts[1], 10, 64)
			t.clock = seconds*1000 + micros/1000
		} else {
			t.stop(fmt.Errorf("node %q does not answer TIME like Redis", t.Name))
		}
		t.clockAt = w.Clock()
		t.clockLag = t.clockAt - asked
	}
	return w.Clock()
}

// deadline returns when a TTL ends on a taker's clock. asked is a time of this process before the TTL was read, so the copy never
// lives longer than the key.
func (p *party) deadline(ttl int64, asked time.Duration) int64 {
	return p.clock + (asked - p.clockAt).Milliseconds() + ttl
}

// setTTL takes the reply to PTTL, and reports whether the key exists.
func (it *item) setTTL(ttl int64, asked time.Duration) bool {
	if it.expires = 0; ttl >= 0 {
		it.expires = it.to.deadline(ttl-it.from.ttlExcess, asked)
	}
	return ttl != -2
}
