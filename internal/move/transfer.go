package move

import (
	"slices"
	"time"

	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
)

// transfer is the pipeline for the pieces of one large key: the giver reads the next ones while the taker stores the earlier ones.
// It works in bursts. Between two, no reply is pending, so the connections are free for other keys.
type transfer struct {
	c    *Copier
	g    *party
	it   *item
	kind *kind

	// reads has the pending reads, oldest first. There may be up to window, with replies of about budget bytes in all.
	reads          []pendingRead
	window, budget int64
	// count is the number of elements for the next read, and offset its position if the kind is indexed.
	count, offset int64
	// received is the sum of the pieces so far. size is the exact memory of a list, or 0.
	received, size int64

	// writes has the pieces that the taker has not acknowledged, oldest first.
	writes []pendingWrite
}

type pendingRead struct {
	command string
	count   int64
}

type pendingWrite struct {
	commands [][]string
	// demand is the most memory that they take on the taker.
	bytes, elements, demand int64
}

const (
	// Up to maxWindow pieces of about windowBytes in all are on their way from the giver, and as many to the taker.
	maxWindow   = 32
	windowBytes = maxWindow * pieceBytes
	// A read with a cursor must wait for the previous one, so it asks a distant giver for up to maxStretch pieces at once.
	maxStretch = 8
	// pieceTime is about how long a giver works on a piece.
	pieceTime = 500 * time.Microsecond
	// maxBurst limits the time of a burst.
	maxBurst = time.Second
)

// depth returns how many pieces keep a giver busy for a round trip. More would only make its clients wait.
func (p *party) depth() int64 { return min(1+int64(p.roundTrip/pieceTime), maxWindow) }

// transfer copies the elements of a key that has been measured. No reply may be pending.
func (c *Copier) transfer(it *item) {
	g := it.from
	t := &transfer{c: c, g: g, it: it, kind: kinds[it.kind], window: 1, count: it.count}
	if it.kind == "zset" && !g.noRanks {
		t.kind = ranked
	}
	t.measureGiver()
	for t.goesOn() {
		c.payFor(t.burst())
	}
}

// measureGiver limits the replies to the giver's room. It also weighs a list, whose first elements say little about the others. That
// costs the server about as much as two reads in its middle.
func (t *transfer) measureGiver() {
	g, it := t.g, t.it
	if t.budget = pieceBytes; it.length <= 2*it.count { // not worth a round trip
		return
	}
	if g.send("INFO", "memory"); it.kind == "list" {
		it.askGiver("MEMORY", "USAGE", it.key, "SAMPLES", "0")
	}
	t.budget = windowBytes
	if free, limited := freeMemory(serverinfo.Info(g.expect("INFO").text())); limited {
		t.budget = min(max(free/8, pieceBytes), windowBytes)
	}
	if it.kind == "list" {
		t.size = g.expect("MEMORY USAGE").number()
		t.count = min(t.count, elementsPerPiece(it.length, t.size))
	}
}

// goesOn reports whether more pieces are wanted.
func (t *transfer) goesOn() bool { return !t.it.hasEnded() && t.c.failure() == nil }

// burst copies pieces until it is time for a pause or for other keys, and returns their size.
func (t *transfer) burst() (bytes int64) {
	c, g, it := t.c, t.g, t.it
	began, before := c.readClocks([]*item{it}), t.received
	allowance := c.allowance(max(shortRound, maxWindow*max(g.roundTrip, it.to.roundTrip)))
	c.look([]*item{it})
	for t.read(); len(t.reads) > 0; {
		it.writes = t.receive()
		now := c.host.World.Clock()
		asked := askForElementTTLs([]*item{it})
		for t.mayRead() && t.received-before+int64(len(t.reads))*pieceBytes < allowance && now-began < maxBurst && !c.othersAreDue() {
			t.read()
		}
		g.flush()
		addElementTTLs(asked, now)
		t.write(it.writes)
		it.writes = nil
		t.attend()
	}
	t.drain()
	return t.received - before
}

// mayRead reports whether there is another piece, and a place for it in the window.
func (t *transfer) mayRead() bool {
	if !t.kind.indexed {
		return t.goesOn() && len(t.reads) == 0
	}
	return t.goesOn() && int64(len(t.reads)) < t.window && t.offset < t.it.length
}

// read queues the next read.
func (t *transfer) read() {
	at := item{key: t.it.key, reading: reading{count: t.count, offset: t.offset, cursor: t.it.cursor}}
	if !t.kind.indexed {
		at.count *= min(t.window, t.g.depth(), maxStretch)
	}
	command := t.kind.read(&at)
	t.it.askGiver(command...)
	t.reads = append(t.reads, pendingRead{command[0], at.count})
	t.offset += at.count
}

// receive takes the oldest piece, and returns the commands that store it.
func (t *transfer) receive() (commands [][]string) {
	g, it, read := t.g, t.it, t.reads[0]
	t.reads = t.reads[1:]
	r := g.next()
	if t.kind == ranked && t.received == 0 && servererr.IsDenial(r.refusal()) { // the first read is alone
		g.noRanks, t.kind = true, kinds[it.kind]
		return nil
	}
	piece := g.checkRead(it, read.command, r)
	if t.c.startsOver && g.isDirty(it.key) {
		it.gone = true
	}
	if !t.goesOn() {
		return nil
	}
	it.count = read.count
	commands = t.kind.write(it, piece)
	if t.kind.indexed && it.offset >= it.length { // if the key has grown, a report follows
		it.done = true
	}
	t.adapt(read.count, int64(len(piece)))
	return commands
}

// adapt chooses the next reads after one of count elements has returned so many bytes. They shrink at once, and grow step by step.
func (t *transfer) adapt(count, bytes int64) {
	t.received += bytes
	if t.it.kind != "string" {
		t.count = min(2*t.count, elementsPerPiece(count, bytes))
	}
	if t.size > t.received {
		t.count = min(t.count, elementsPerPiece(t.it.length-t.it.offset, t.size-t.received))
	}
	t.window = max(1, min(t.window+1, t.g.depth()+1, t.budget/max(pieceBytes, bytes/count)))
}

// write sends the commands of a piece. Unless the taker has ample room, they go alone, after a fresh look.
func (t *transfer) write(commands [][]string) {
	it, to := t.it, t.it.to
	if len(commands) == 0 || it.gone || it.refusal != "" || t.c.failure() != nil {
		return
	}
	w := pendingWrite{commands: commands}
	if w.elements, w.bytes = extent(commands); w.elements > 2*maxPiece && it.kind != "string" || w.bytes > 2*pieceBytes {
		if first, second := halve(commands); first != nil {
			t.write(first)
			t.write(second)
			return
		}
	}
	for len(t.writes) >= maxWindow || len(t.writes) > 0 && t.unacknowledged().bytes+w.bytes > windowBytes {
		t.acknowledge()
	}
	it.writes = commands
	if to.replicaRefusal(commands...) != "" || !t.hasAmpleRoom(&w) {
		t.drain()
		t.c.store([]*item{it})
		return
	}
	it.limitLife()
	w.commands = it.writes
	for _, command := range w.commands {
		it.askTaker(command...)
	}
	to.send("INFO", "memory")
	to.flush()
	t.writes = append(t.writes, w)
}

// hasAmpleRoom sets the demand of item.writes. It reports whether they fit twice with the pending writes, and leave a margin for clients.
func (t *transfer) hasAmpleRoom(w *pendingWrite) bool {
	pending, ahead := t.unacknowledged(), *t.it
	ahead.written += pending.elements
	d, r := pieceDemand(&ahead), &t.it.to.room
	w.demand = d.most
	growsDatabase := d.isNew || d.expires // only a look shows whether its tables would double
	return !r.limited || !growsDatabase && 2*(pending.demand+w.demand)+windowBytes <= r.belowLimit()
}

// unacknowledged returns the sums of the pending writes.
func (t *transfer) unacknowledged() (sum pendingWrite) {
	for _, w := range t.writes {
		sum.bytes += w.bytes
		sum.elements += w.elements
		sum.demand += w.demand
	}
	return sum
}

// acknowledge takes the replies to the oldest pending write.
func (t *transfer) acknowledge() {
	t.it.takeResults(t.writes[0].commands)
	t.c.readMemory(t.it.to)
	t.writes = slices.Delete(t.writes, 0, 1)
}

func (t *transfer) drain() {
	for len(t.writes) > 0 {
		t.acknowledge()
		t.attend()
	}
}

// attend takes the reports on the connections without pending replies, and keeps these open.
func (t *transfer) attend() {
	var idle []*party
	for _, p := range t.c.all {
		if isBusy := p == t.g && len(t.reads) > 0 || p == t.it.to && len(t.writes) > 0; !isBusy {
			p.read()
			idle = append(idle, p)
		}
	}
	keepAlive(idle)
}
