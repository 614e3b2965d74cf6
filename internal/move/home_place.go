package move

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/remote/erase"
)

// homecoming is the state of a stray on its way home. It is zero in a move.
type homecoming struct {
	// staged is the reserved name under which a copy by type is built, because clients use its taker.
	staged string
	// rival is the server that has a key of the same name in its way, or nil. differs is set if that key has another value.
	rival   *party
	differs bool
	// isRepeated is set in a preview if an earlier Pass has the key, too.
	isRepeated bool
	// ownSize is item.size before a comparison has raised that to the size of the rival.
	ownSize int64
}

// name returns the name of the copy on its taker.
func (it *item) name() string {
	if it.staged != "" {
		return it.staged
	}
	return it.key
}

const (
	// maxStaged is how many copies are built at a time.
	maxStaged = 250
	// stagedLife is the TTL of an incomplete copy after its latest piece, in case no process cleans up.
	stagedLife = 10 * time.Minute
)

// StagedKeys returns all names that the incomplete copies of a Homing can have. Its owner must delete them on the homes before the
// first round, and after a failure.
func StagedKeys() (keys []string) {
	for n := range maxStaged {
		keys = append(keys, stagedKey(n))
	}
	return keys
}

func stagedKey(n int) string { return reserved + "staged:" + strconv.Itoa(n) }

// limitLife adds the TTL of an incomplete copy to the writes of a piece.
func (it *item) limitLife() {
	if it.staged != "" {
		it.writes = append(it.writes, []string{"PEXPIRE", it.staged, digits(stagedLife.Milliseconds())})
	}
}

// place copies the strays that have no rival. Afterwards, each is at home, has a rival, or is gone.
func (h *Homing) place(g *party, items []*item) {
	c := h.c
	items = slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.rival != nil })
	c.look(items)
	if !c.job.Restores { // its sizes are exact
		c.weigh(items)
	}
	for _, group := range groups(items, c.readBudget(g)) {
		var dumped, typed []*item
		for _, it := range group {
			refusesDump := it.to.foreign[g] || expiringKinds[it.kind] != nil && g.shiftsElementsFor(it.to)
			if kinds[it.kind] != nil && (it.size > pieceBytes && !it.isWholeString() || refusesDump || it.to.room.isTight(dumpDemand(it, 0))) {
				typed = append(typed, it)
			} else {
				dumped = append(dumped, it)
			}
		}
		typed = append(typed, c.copyDumps(dumped)...) // RESTORE never replaces a key
		for part := range slices.Chunk(c.dumpExtras(typed), maxStaged) {
			c.stage(g, part)
			c.publish(part)
		}
	}
}

// MaxWholeString is the size from which the allocator's rounding hides what APPEND reserves in advance.
const MaxWholeString = 8 * greedyBytes

// isWholeString reports whether a large string of a restore goes in one piece. In several, it would take up to twice its former memory.
func (it *item) isWholeString() bool {
	r := &it.to.room
	hasRoom := !r.evicts() || dumpDemand(it, it.size).likely <= r.spare
	return r.isWide && it.kind == "string" && it.size <= MaxWholeString && hasRoom
}

// groups splits keys into parts of about budget bytes. A large key is a part of its own.
func groups(items []*item, budget int64) (groups [][]*item) {
	var group []*item
	size := int64(0)
	for _, it := range items {
		if it.size > pieceBytes {
			groups = append(groups, []*item{it})
			continue
		}
		group = append(group, it)
		size += it.size
		if size >= budget {
			groups = append(groups, group)
			group = nil
			size = 0
		}
	}
	if len(group) > 0 {
		groups = append(groups, group)
	}
	return groups
}

// stage copies keys by type, under reserved names. A key that changes or expires meanwhile is gone, because its pieces need not fit.
func (c *Copier) stage(g *party, items []*item) {
	watched := map[string]bool{}
	for n, it := range items {
		it.staged = stagedKey(n)
		watched[it.key] = true
	}
	g.reported = func(keys reply) {
		if keys == nil {
			g.stop(fmt.Errorf("node %q was flushed", g.Name))
		}
		for _, key := range keys.texts() {
			if watched[key] {
				g.dirty[key] = struct{}{}
			}
		}
	}
	g.do("CLIENT", "TRACKING", "ON", "BCAST")
	c.copyByType(items)
	c.barrier()
	g.reported = nil
	g.do("CLIENT", "TRACKING", "OFF")
	for _, it := range items {
		if g.isDirty(it.key) {
			it.gone = true
		}
	}
	clear(g.dirty)
}

// publish gives complete copies their names, unless a client was faster, and deletes the others.
func (c *Copier) publish(items []*item) {
	if c.failure() != nil { // a copy may lack pieces
		return
	}
	for _, it := range items {
		if it.gone {
			continue
		}
		if it.expires == 0 {
			it.to.send("PERSIST", it.staged)
		}
		it.to.send("RENAMENX", it.staged, it.key)
	}
	c.flushAll()
	for _, it := range items {
		if it.gone {
			continue
		}
		if it.expires == 0 {
			it.to.expect("PERSIST")
		}
		r := it.to.next()
		if r.refusal() == "ERR no such key" { // it has expired, or a client has flushed the pool
			it.gone = true
		} else if it.to.check("RENAMENX", r).number() == 0 {
			it.rival = it.to
		}
	}
	for _, it := range items {
		if it.gone || it.rival != nil {
			it.to.eraseStaged(it.staged)
		}
	}
}

func (p *party) eraseStaged(key string) {
	send := func(args ...string) error {
		p.do(args...)
		return nil
	}
	if err := (erase.Server{Send: send}).Own(key); err != nil {
		p.stop(err)
	}
}
