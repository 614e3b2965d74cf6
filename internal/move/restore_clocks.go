package move

import (
	"time"

	"ringmain/internal/serverinfo"
)

// A file has the time at which a key ends. The clock of the machine that reads the file says how long that is from now, and the key
// gets this TTL on its home, whatever time that has.

// NodeClock is a node whose clock differs from that of the machine with the files by more than serverinfo.ClockTolerance.
type NodeClock struct {
	Node string `json:"node"`
	// AheadSeconds is negative if the node's clock is behind.
	AheadSeconds int64 `json:"ahead_seconds"`
}

// clockReading is a time that a server has shown between two times of World.Clock. shown counts from 1970, and is 0 if unknown.
type clockReading struct{ shown, asked, answered time.Duration }

// aheadOf returns the least by which a clock is ahead of another, or 0 if the two may agree. So a key never outlives its TTL, and
// keeps its exact end unless a difference is certain.
func (r clockReading) aheadOf(other clockReading) time.Duration {
	least := r.shown - r.answered - (other.shown - other.asked)
	most := r.shown - r.asked - (other.shown - other.answered)
	if r.shown == 0 || other.shown == 0 || least <= clockError && most >= -clockError {
		return 0
	}
	return least
}

// compareClocks sets aheadOfFiles for all homes. No reply may be pending.
func (h *Homing) compareClocks() {
	c := h.c
	if len(h.files) == 0 {
		return
	}
	servers := append([]*party{h.files[0].server}, c.takers...) // one machine has all files
	readings := make([]clockReading, len(servers))
	asked := c.host.World.Clock()
	sendAll(servers, "INFO", "server") // an account for small keys need not have TIME
	for i, p := range servers {
		shown := time.Duration(max(0, p.expectInfo().Count("server_time_usec"))) * time.Microsecond
		readings[i] = clockReading{shown, asked, c.host.World.Clock()}
		if i > 0 {
			p.aheadOfFiles = readings[i].aheadOf(readings[0])
		}
	}
}

// wrongClocks returns the value of Strays.Clocks.
func (h *Homing) wrongClocks() (list []NodeClock) {
	for _, t := range h.c.takers {
		if t.aheadOfFiles.Abs() > serverinfo.ClockTolerance {
			list = append(list, NodeClock{t.Name, int64(t.aheadOfFiles.Round(time.Second) / time.Second)})
		}
	}
	return list
}

// shiftTo returns what to add to the times in the file of a giver for a home, in milliseconds.
func (p *party) shiftTo(home *party) int64 { return home.aheadOfFiles.Milliseconds() - p.ttlExcess }

// shiftsElementsFor reports whether a giver's expiringKinds must be copied by type, because a dump has the times at which elements end.
func (p *party) shiftsElementsFor(home *party) bool {
	return p.savesElementTTLs && p.shiftTo(home) != 0
}

// mayHaveElementTTLs reports whether a dump has one of the types that are newer than Redis 7.2, as such hashes and sets do.
func mayHaveElementTTLs(dump []byte) bool {
	const firstType = 22
	return len(dump) > 0 && dump[0] >= firstType
}
