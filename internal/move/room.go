package move

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"time"

	"ringmain/internal/serverinfo"
)

// room is what a Copier knows of a taker's memory. A server that exceeds its maxmemory evicts keys, or refuses its clients' writes.
// The zero value has no limit.
type room struct {
	limited bool
	limit   int64
	// spare is how many bytes copies may still take. It can be negative. widest is its highest value so far.
	spare, widest int64
	// freeing is set while the server frees deleted keys in the background.
	freeing bool
	// tables has the databases with keys.
	tables map[int]tables
	// buckets is set if the server's hash tables have buckets of seven entries, as in Valkey 8.1 and later.
	buckets bool
	// seen is the time of the latest reply to INFO. used is set once copies have been written since.
	seen time.Duration
	used bool

	// restores is set in a restore. refuses is then set while the server has a limit and never evicts, so a wrong estimate loses nothing.
	restores, refuses bool
	// isWide is set in a restore if the server bears megabytes of pending commands from one client.
	isWide bool
	// granted is the result of StrayHome.Overdraft. overdraft is the part of spare that lies beyond the limit, see overdraft.go.
	granted, overdraft int64
	// largest is the highest demand so far. The server may keep a buffer of that size.
	largest int64
}

// tables counts the entries of the two hash tables of a database.
type tables struct{ keys, expiring int64 }

// demand is the memory that the writes of an item take on its taker, in bytes.
type demand struct {
	likely int64
	// most allows for an encoding that is less compact than the giver's.
	most int64
	// isNew is set if the writes add a key to database, and expires if that has a TTL.
	isNew, expires bool
	database       int
}

const (
	// reserve is left free for the buffers of a taker's connections, and so is one part in reserveShare of its maxmemory.
	reserve      = 256 << 10
	reserveShare = 256
	// entryCost is the memory for an entry of a hash table with the headers of its strings, and packedCost for one of a listpack.
	entryCost, packedCost = 112, 16
	// expansion is how many times larger a value can become if its taker does not pack it: a hash table instead of an intset.
	expansion = 32
	// greedyBytes is the most that APPEND allocates in advance.
	greedyBytes = 1 << 20
	// limitAge is how long a taker is trusted to have no maxmemory: for one turn of writes, or for all while clients wait.
	limitAge = 250 * time.Millisecond
	// freeTime is how long a lossless job waits for a taker that makes no progress in freeing the earlier copies.
	freeTime = 2 * time.Second
)

// noRoom is the reason for Copier.forget if a key does not fit.
const noRoom = "it has no room below its maxmemory"

// freeMemory returns how many bytes a server can allocate before it is full. It takes the section memory of INFO.
func freeMemory(memory serverinfo.Info) (bytes int64, limited bool) {
	limit := memory.Number("maxmemory")
	return limit - memory.Number("used_memory") + memory.Number("mem_not_counted_for_evict"), limit > 0
}

// readMemory takes the section memory of INFO. If the server also gives keys, it needs room for the replies to the Copier.
func (r *room) readMemory(memory serverinfo.Info, gives bool) {
	r.spare, r.limited = freeMemory(memory)
	r.limit = memory.Number("maxmemory")
	r.spare -= reserve + r.limit/reserveShare
	r.refuses = r.restores && r.limited && memory.Text("maxmemory_policy") == "noeviction"
	if r.overdraft = 0; r.refuses && r.granted > 0 {
		r.overdraft = r.granted + r.largest
		r.spare += r.overdraft
	}
	if gives {
		r.spare -= pieceBytes
	}
	r.widest = max(r.widest, r.spare)
	r.freeing = memory.Number("lazyfree_pending_objects") > 0
}

// evicts reports whether the server must be taken to evict keys when it is full.
func (r *room) evicts() bool { return r.limited && !r.refuses }

// belowLimit returns how many bytes copies may still take without an overdraft.
func (r *room) belowLimit() int64 { return r.spare - r.overdraft }

// readKeyspace takes the section keyspace of INFO.
func (r *room) readKeyspace(keyspace serverinfo.Info) {
	r.tables = map[int]tables{}
	for d := range keyspace.Databases() {
		keys, _ := d.Figure("keys")
		expiring, _ := d.Figure("expires")
		r.tables[d.Number] = tables{keys, expiring}
	}
}

// hasBuckets returns room.buckets for the section server of INFO.
func hasBuckets(server serverinfo.Info) bool {
	var major, minor int
	_, err := fmt.Sscanf(server.Text("valkey_version"), "%d.%d", &major, &minor)
	return err == nil && (major > 8 || major == 8 && minor > 0)
}

// table returns the capacity of the smallest hash table for so many entries, and its size in bytes.
func (r *room) table(entries int64) (capacity, bytes int64) {
	perSlot, slotBytes := int64(1), int64(8)
	if r.buckets {
		perSlot = 7
		slotBytes = 64
	}
	slots := int64(1) << bits.Len64(uint64(max(0, entries-1)/perSlot))
	return slots * perSlot, slots * slotBytes
}

// doubling returns the size of the hash table that a server allocates when one with so many entries gets more, or 0.
func (r *room) doubling(entries, more int64) int64 {
	capacity, _ := r.table(entries)
	if entries+more <= capacity {
		return 0
	}
	_, bytes := r.table(entries + more)
	return bytes
}

// nextKey returns the size of the hash table that a database allocates for one more key, or 0. A server that lacks the memory puts
// this off until the table is overloaded, and then evicts.
func (r *room) nextKey(entries int64) int64 {
	const overload = 1.618
	capacity, bytes := r.table(entries)
	if bytes > r.widest && entries == int64(float64(capacity/2)*overload)+1 {
		return bytes
	}
	return r.doubling(entries, 1)
}

// take reserves the memory for a demand, and reports whether it fits. The first demand after a look may take all that is spare.
// Others must leave a margin for wrong estimates and for the writes of clients.
func (r *room) take(d demand, first bool) bool {
	if !r.limited {
		return true
	}
	entries, growth := r.tables[d.database], int64(0)
	if d.isNew {
		growth += r.nextKey(entries.keys)
		entries.keys++
	}
	if d.expires {
		growth += r.nextKey(entries.expiring)
		entries.expiring++
	}
	if r.refuses {
		d.most = d.likely
	}
	need := growth + 2*d.most
	switch {
	case first && r.refuses: // the server decides
		need = 0
	case first:
		need = growth + d.likely
	}
	if need > r.spare {
		return false
	}
	r.largest = max(r.largest, d.likely)
	r.spare -= growth + 2*d.most
	if r.tables == nil {
		r.tables = map[int]tables{}
	}
	r.tables[d.database] = entries
	return true
}

// fitsFirst is take for the first demand after a look, but reserves nothing.
func (r *room) fitsFirst(d demand) bool {
	trial := *r
	trial.tables = maps.Clone(r.tables)
	return trial.take(d, true)
}

// isTight reports whether a demand fits only if the taker packs the value as the giver does.
func (r *room) isTight(d demand) bool {
	return r.evicts() && d.likely <= r.spare && r.spare < d.most
}

// dumpDemand returns the demand of a RESTORE with a payload of so many bytes, which may be compressed.
func dumpDemand(it *item, payload int64) demand {
	d := restoreDemand(max(it.size, payload), payload+int64(len(it.key)), it.kind != "string" && it.kind != "stream", it.expires != 0)
	d.database = it.database
	return d
}

// restoreDemand takes the memory of a value, and the bytes that pass through the query buffer and the replication backlog.
func restoreDemand(stored, sent int64, mayExpand, expires bool) demand {
	d := demand{likely: stored + stored/4 + entryCost + 2*sent, isNew: true, expires: expires}
	d.most = d.likely
	if mayExpand {
		d.most += expansion * stored
	}
	return d
}

// pieceDemand returns the demand of item.writes.
func pieceDemand(it *item) demand {
	var bytes, words int64
	for _, command := range it.writes {
		words += int64(len(command) - 2)
		for _, word := range command {
			bytes += int64(len(word))
		}
	}
	need := bytes + bytes/4 + 2*(bytes+words*packedCost) // allocators round up by as much as a quarter; buffers as in dumpDemand
	switch it.kind {
	case "string":
		need += min(it.written+bytes, greedyBytes) + it.written/4
	case "list":
		need += words * packedCost
	case "stream":
		need += words*packedCost + int64(len(it.writes))*entryCost
	case "set":
		need += words*entryCost + it.to.room.doubling(it.written, words)
	default:
		need += words/2*entryCost + it.to.room.doubling(it.written, words/2)
	}
	isNew := it.written == 0
	return demand{likely: need, most: need, isNew: isNew, expires: it.expires != 0 && (isNew || it.done), database: it.database}
}

// readMemory takes the reply to INFO memory.
func (c *Copier) readMemory(t *party) {
	t.room.readMemory(t.expectInfo(), t.Gives)
	t.room.seen, t.room.used = c.host.World.Clock(), false
}

// askForRoom queues the commands whose replies readRoom takes.
func (p *party) askForRoom() {
	p.send("INFO", "memory")
	p.send("INFO", "keyspace")
}

func (c *Copier) readRoom(t *party) {
	c.readMemory(t)
	t.room.readKeyspace(t.expectInfo())
}

// look measures the room of the items' takers, unless they have just had no limit. No reply may be pending.
func (c *Copier) look(items []*item) {
	now := c.host.World.Clock()
	asked := map[*party]bool{}
	for _, it := range items {
		if t := it.to; !asked[t] && (t.room.limited || t.room.used && !c.eager || now-t.room.seen > limitAge) {
			asked[t] = true
			t.askForRoom()
			t.flush()
		}
	}
	for _, t := range c.takers {
		if asked[t] {
			c.readRoom(t)
		}
	}
}

// writeWithinRoom calls write for the items whose demands fit, in turns that get shorter as a taker fills up. It returns the other
// items. It fails a lossless job if one of these cannot be split. No reply may be pending, also after write.
func (c *Copier) writeWithinRoom(items []*item, write func([]*item)) (unfit []*item) {
	w := c.host.World
	patience := w.Clock() + shortRound
	if c.job.Lossless {
		patience += freeTime
	}
	most := map[*party]int64{} // the most room that each taker has had
	for len(items) > 0 && c.failure() == nil {
		c.look(items)
		for _, t := range c.takers {
			if had, known := most[t]; !known || t.room.spare > had {
				most[t] = t.room.spare
				if known && t.room.freeing && c.job.Lossless {
					patience = w.Clock() + freeTime
				}
			}
		}
		var turn, later []*item
		written := map[*party]bool{}
		for _, it := range items {
			t := it.to
			switch {
			case t.room.take(it.demand, !written[t]):
				written[t], t.room.used = true, true
				turn = append(turn, it)
			case written[t] || t.room.freeing && w.Clock() < patience:
				later = append(later, it)
			default:
				unfit = append(unfit, it)
			}
		}
		if i := slices.IndexFunc(unfit, func(it *item) bool { return !it.canSplit() }); i >= 0 && c.job.Lossless {
			c.forget(unfit[i], noRoom)
			break
		}
		if len(later) > 0 {
			c.blame(fmt.Sprintf("node %q is close to its maxmemory, and takes few keys at a time", later[0].to.Name))
		}
		if len(turn) > 0 {
			write(turn)
		} else if len(later) > 0 {
			w.Wait(c.ctx, w.Clock()+idlePause, nil)
		}
		items = later
	}
	return unfit
}

// weigh corrects the sizes of small keys for takers with a limit. MEMORY USAGE looks at five elements, and can miss a huge one.
func (c *Copier) weigh(items []*item) {
	var asked []*item
	for _, it := range items {
		if it.to.room.limited && !c.job.Embedded && it.kind != "string" && it.size <= pieceBytes {
			it.askGiver("MEMORY", "USAGE", it.key, "SAMPLES", "0")
			asked = append(asked, it)
		}
	}
	c.flushAll()
	for _, it := range asked {
		it.size = it.from.expect("MEMORY USAGE").number()
	}
}

// readBudget returns how many bytes of keys to read from a giver at once. If it also takes keys, the replies must fit into its room.
func (c *Copier) readBudget(g *party) int64 {
	budget := int64(min(c.stepKeys(1), MaxBatch)) * bytesPerKey
	if g.room.limited {
		return min(budget, max(g.room.spare/2, pieceBytes/2))
	}
	return budget
}
