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
	}
	q := search{parts: 1, place: func(int) router.Place { return page.place }, cursors: page.cursors}
	return q.send(s, cmd, places, size, func(dst []byte) []byte { return AppendScanRequest(dst, r.Args, page.serverCursor) })
}

const errCursor = "ERR invalid cursor"

// pageStart is where a SCAN continues.
type pageStart struct {
	place        router.Place
	serverCursor uint64
	cursors      Cursors // for the reply
}

// clientCursor is a client's cursor, taken apart.
type clientCursor struct {
	all          router.PoolPlaces
	wanted       int // the ScanNumber of the place at which serverCursor is valid
	serverCursor uint64
	// stamp is added to the number of each place in a new cursor, and places is as in Cursors.
	stamp, places int
}

// readCursor returns false if a cursor is invalid. One from another layout is read as 0.
func readCursor(s *session.Session, text []byte) (c clientCursor, ok bool) {
	c.all = s.Servers().Snapshot().AllPlaces(s.Scope())
	numbers := c.all.Span
	if c.all.Refuge != 0 {
		numbers *= 2 // each server has two numbers: one for its home, and one in the upper half for its refuge
	}
	c.places = numbers
	if layout := s.Servers().Keeping(c.all.First).Stamp; layout != 0 {
		c.places, c.stamp = numbers*stamps, int(layout%stamps)*numbers
	}
	c.wanted, c.serverCursor, ok = ParseCursor(text, c.places)
	if c.wanted -= c.stamp; c.wanted < 0 || c.wanted >= numbers {
		c.wanted, c.serverCursor = 0, 0
	}
	return c, ok
}

// pageAt continues the SCAN at a place, as if this were the last one.
func (c clientCursor) pageAt(place router.Place) pageStart {
	number := ScanNumber(c.all, place)
	page := pageStart{place: place, cursors: Cursors{Place: c.stamp + number, Places: c.places}}
	if number == c.wanted { // otherwise, this place starts from the beginning
		page.serverCursor = c.serverCursor
	}
	return page
}

// nextPage reads a client's cursor, and returns false if it is invalid. The result is zero if there are no places.
func nextPage(s *session.Session, places router.PoolPlaces, cursor []byte) (page pageStart, ok bool) {
	c, ok := readCursor(s, cursor)
	if !ok || places.Count == 0 {
		return page, ok
	}
	at := ScanAt(c.all, places, c.wanted)
	page = c.pageAt(places.Place(at))
	if at+1 < places.Count {
		page.cursors.Next = c.stamp + ScanNumber(c.all, places.Place(at+1))
	}
	return page, true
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
