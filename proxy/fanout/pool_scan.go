package fanout

import (
	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// stamps is how many layouts a cursor can tell apart. With more, a cursor could exceed 53 bits.
const stamps = 1 << 14

// Scan executes SCAN outside a Redis Cluster. The client's cursor has the number of the place that returns the next keys. If this place is no
// longer in use, the SCAN continues at the beginning of the next place. So the client sometimes gets a key twice,
// which is normal for SCAN. In a managed pool, the cursor also has a stamp of the layout. If keys have moved since, the iteration begins
// again, so that it misses none.
func Scan(s *session.Session, cmd *command.Command, r *resp.Request, size int) (done bool) {
	places := KeyPlaces(s)
	page, ok := nextPage(s, places, r.Args[1])
	switch {
	case !ok:
		s.Fail(errCursor)
		return true
	case places.Count == 0:
		FailNoServers(s, places)
		return true
	case !s.Admits(page.place, size):
		return false
	}
	m := NewParts(s, s.OpenSlot(size), cmd, places, 1, func(int) router.Place { return page.place })
	m.How.Cursors = page.cursors
	m.Send(func(dst []byte, _ int) []byte { return AppendScanRequest(dst, r.Args, page.serverCursor) })
	return true
}

const errCursor = "ERR invalid cursor"

// pageStart is where a SCAN continues.
type pageStart struct {
	place        router.Place
	serverCursor uint64
	cursors      Cursors // for the reply
}

// nextPage reads a client's cursor, and returns false if it is invalid. The result is zero if there are no places.
func nextPage(s *session.Session, places router.PoolPlaces, cursor []byte) (page pageStart, ok bool) {
	all := s.Servers().Snapshot().AllPlaces(s.Scope())
	cursors := Cursors{Places: all.Span}
	if all.Refuge != 0 {
		cursors.Places *= 2 // each server has two numbers: one for its home, and one in the upper half for its refuge
	}
	numbers, stamp := cursors.Places, 0
	if layout := s.Servers().Keeping(all.First).Stamp; layout != 0 {
		cursors.Places, stamp = numbers*stamps, int(layout%stamps)*numbers
	}
	wanted, serverCursor, ok := ParseCursor(cursor, cursors.Places)
	if wanted -= stamp; wanted < 0 || wanted >= numbers {
		wanted, serverCursor = 0, 0
	}
	if !ok || places.Count == 0 {
		return page, ok
	}
	at := ScanAt(all, places, wanted)
	if cursors.Place = ScanNumber(all, places.Place(at)); cursors.Place != wanted {
		serverCursor = 0 // the client's cursor is for another place, so this place starts from the beginning
	}
	if cursors.Place += stamp; at+1 < places.Count {
		cursors.Next = stamp + ScanNumber(all, places.Place(at+1))
	}
	return pageStart{places.Place(at), serverCursor, cursors}, true
}

// ScanAt finds the place with this number (see ScanNumber), and returns its index in the list places. If this place is
// no longer in use, ScanAt returns the index of the next place. If there is no next place, it returns the index of the
// last place. So there always is a server that gets the command. This is necessary because only servers check the
// options of SCAN.
func ScanAt(all, places router.PoolPlaces, number int) int {
	i := 0
	for i < places.Count-1 && ScanNumber(all, places.Place(i)) < number {
		i++
	}
	return i
}

// ScanNumber returns the number of a place in the cursors that clients get. KeyPlaces returns the places in the order
// of these numbers. all is the result of AllPlaces for the same pool.
func ScanNumber(all router.PoolPlaces, p router.Place) int {
	n := int(p.Server - all.First)
	if p.Rerouted {
		n += all.Span
	}
	return n
}
