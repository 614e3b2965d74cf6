package move

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/state/traits"
	"ringmain/resp"
)

// burst is the shortcut of a restore: it sends the values in the files straight to RESTORE, several pages ahead of the replies. A key
// that it does not bring home, for whatever reason, takes the usual way through Homing.bring.
type burst struct {
	h *Homing
	// lanes take turns. They are in one database, and have no key in common.
	lanes []turn
	homes []burstHome // by index in Job.Servers
	// pending has the pages whose replies have not been read, the oldest first.
	pending []shipment
	// left has the keys for the usual way, by lane.
	left [][]string
	// keys and bytes count what has arrived.
	keys  int
	bytes int64
}

// burstHome is the state of a home during a burst.
type burstHome struct {
	// open is set if it is in the database, and is sent keys.
	open bool
	// room is how many bytes it could take below its maxmemory at the beginning.
	room     int64
	replicas int
}

// shipment is the commands for a page.
type shipment struct {
	lane    int
	parcels []parcel
	// waits has the homes whose commands end with WAIT.
	waits []*party
}

type parcel struct {
	name  []byte
	to    *party
	bytes int
}

const (
	// maxLanes is how many files are read at a time. Each keeps another server busy if the pool has the layout of the backup.
	maxLanes = 4
	// pagesAhead is how many pages of each lane may await their replies.
	pagesAhead = 2
	// replicaPatience is how long a page waits for a slow replica.
	replicaPatience = 100 * time.Millisecond
)

// sendBurst copies keys of the first turns, until it is time for another look at the homes.
func (h *Homing) sendBurst() {
	c := h.c
	b := &burst{h: h, lanes: h.lanes(), homes: make([]burstHome, len(c.parties))}
	b.left = make([][]string, len(b.lanes))
	h.compareClocks()
	b.examineHomes()
	end := c.host.World.Clock() + limitAge
	for goesOn := true; goesOn; {
		h.lane = (h.lane + 1) % len(b.lanes)
		b.ship(h.lane)
		b.settle(pagesAhead * len(b.lanes))
		goesOn = b.mayGoOn(h.lane) && c.host.World.Clock() < end
	}
	b.settle(0)
	c.count(b.keys, b.bytes)
	for lane, keys := range b.left {
		h.bringAll(&b.lanes[lane], keys)
	}
}

// lanes returns the first turns, as far as their order does not matter.
func (h *Homing) lanes() []turn {
	n := 1
	for h.isDisjoint() && n < min(maxLanes, len(h.turns)) && h.turns[n].database == h.turns[0].database && h.isListed(&h.turns[n]) {
		n++
	}
	return h.turns[:n]
}

// widen exempts the connection from maxmemory-clients if it may, and returns room.isWide. No reply may be pending.
func (p *party) widen() bool {
	limits := []string{"client-query-buffer-limit", "proto-max-bulk-len"}
	if p.send("CLIENT", "NO-EVICT", "ON"); p.next().refusal() != "" {
		limits = append(limits, "maxmemory-clients")
	}
	p.send(append([]string{"CONFIG", "GET"}, limits...)...)
	_, values := unzip(p.next().texts())
	return !slices.ContainsFunc(values, func(value string) bool {
		bytes, _ := strconv.ParseInt(value, 10, 64) // a percentage counts as low
		return value != "0" && bytes < 4*MaxWholeString
	})
}

func (b *burst) examineHomes() {
	c := b.h.c
	for _, t := range c.takers {
		b.homes[t.index].open = t.room.isWide && t.useWithReplicas(b.lanes[0].database) == ""
		t.askForRoom()
		t.send("INFO", "replication")
		t.flush()
	}
	for _, t := range c.takers {
		c.readRoom(t)
		home := &b.homes[t.index]
		home.room = t.room.belowLimit()
		for _, replica := range t.expectInfo().Replicas() {
			if replica.Online && !replica.IsTool() {
				home.replicas++
			}
		}
	}
}

// mayGoOn reports whether another page may follow that of a lane. A server that evicts gets a look before each, as in writeWithinRoom.
func (b *burst) mayGoOn(lane int) bool {
	c := b.h.c
	needsLook := func(t *party) bool {
		r := &t.room
		return r.limited && r.used && (!r.refuses || r.belowLimit() < b.homes[t.index].room/2)
	}
	return !b.lanes[lane].ended && len(b.left[lane]) < c.host.Board.Batch() && !c.host.Board.HasRate() &&
		c.failure() == nil && !slices.ContainsFunc(c.takers, needsLook)
}

// ship sends the next page of a lane.
func (b *burst) ship(lane int) {
	c := b.h.c
	file := b.h.files[b.lanes[lane].source]
	s := shipment{lane: lane, parcels: make([]parcel, 0, c.host.Board.Batch())}
	b.h.readPage(&b.lanes[lane], func(k SavedKey) {
		t := b.admit(file, k)
		if t == nil {
			b.left[lane] = append(b.left[lane], string(k.Name))
			return
		}
		if k.Expires != 0 {
			k.Expires = max(1, k.Expires+file.server.shiftTo(t))
		}
		t.sendRestore(k)
		s.parcels = append(s.parcels, parcel{k.Name, t, len(k.Dump)})
	})
	for _, t := range c.takers {
		if replicas := b.homes[t.index].replicas; replicas > 0 && t.queued > 0 { // one that fell behind would need a full copy
			t.send("WAIT", strconv.Itoa(replicas), digits(max(1, min(replicaPatience, t.Way.Reply/2).Milliseconds())))
			s.waits = append(s.waits, t)
		}
		t.flush()
	}
	b.pending = append(b.pending, s)
}

// admit reserves room for a key on its home, and returns that. It returns nil if the key must take the usual way.
func (b *burst) admit(file *savedFile, k SavedKey) *party {
	c := b.h.c
	home := c.job.To(k.Name)
	if k.Size == 0 || !b.homes[home].open || file.reads[home] == formatRefused {
		return nil
	}
	t := c.parties[home]
	isString := len(k.Dump) > 0 && k.Dump[0] == 0
	if file.server.shiftsElementsFor(t) && mayHaveElementTTLs(k.Dump) || !isString && t.misreads(file.server) {
		return nil
	}
	if file.reads[home] == formatUnknown {
		file.reads[home] = formatAccepted
		if t.formatRefusal(traits.FormatOfPayload(k.Dump)) != "" {
			file.reads[home] = formatRefused
			return nil
		}
	}
	d := restoreDemand(k.Size, int64(len(k.Name)+len(k.Dump)), !isString, k.Expires != 0)
	d.database = b.lanes[0].database
	if t.room.limited && t.room.belowLimit() < d.likely || !t.room.take(d, false) {
		return nil
	}
	t.room.used = true
	return t
}

// sendRestore is send for the RESTORE of a saved key, which never replaces one.
func (l *link) sendRestore(k SavedKey) {
	if l.out == nil {
		l.out = make([]byte, 0, l.batchBytes+l.batchBytes/8)
	}
	var digits [20]byte
	args := [][]byte{[]byte("RESTORE"), k.Name, strconv.AppendInt(digits[:0], k.Expires, 10), k.Dump, []byte("ABSTTL")}
	if k.Expires == 0 {
		args = args[:len(args)-1]
	}
	l.out = resp.AppendCommand(l.out, args...)
	l.queued++
}

// settle reads replies until at most so many pages are pending.
func (b *burst) settle(pages int) {
	h := b.h
	for len(b.pending) > pages {
		s := b.pending[0]
		b.pending = slices.Delete(b.pending, 0, 1)
		source := b.lanes[s.lane].source
		for _, p := range s.parcels {
			r := p.to.next()
			if string(r) == "+OK\r\n" {
				h.countCopied(source, p.to.index)
				h.noteHome(p.to.index)
				b.keys, b.bytes = b.keys+1, b.bytes+int64(p.bytes)
				continue
			}
			if strings.Contains(p.to.judge("RESTORE", r), "version") {
				h.files[source].reads[p.to.index] = formatRefused
			}
			b.left[s.lane] = append(b.left[s.lane], string(p.name))
		}
		for _, t := range s.waits {
			t.nextOfWait() // it only slows the burst down, so the account need not have it
		}
	}
}
