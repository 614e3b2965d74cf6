package fanout

import (
	"math/rand/v2"

	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/session"
	"ringmain/router"
)

// Parts are the requests of one command for the servers of a pool, with the Merge for their replies.
type Parts struct {
	*Merge
	s     *session.Session
	place func(part int) router.Place
}

// NewParts returns the Parts of a command whose reply slot seq is open. parts is their number, and place(i) returns the
// place of part i.
func NewParts(s *session.Session, seq uint64, cmd *command.Command, places router.PoolPlaces, parts int, place func(int) router.Place) Parts {
	m, snapshot := NewMerge(s, seq, cmd, parts), s.Servers().Snapshot()
	for i := range parts {
		m.AddPart(snapshot.Servers[place(i).Server].Name, 0)
		m.Parts[i].Subtract = cmd.Policy == command.PoolSum && i >= places.Count
	}
	switch m.How.Kind {
	case Arrays, Random, Page:
		m.Complete = func(how *Command) {
			f := s.Finder()
			f.Snapshot = snapshot // from which the places were read
			how.OwnsKey, how.Intn, how.Protocol = ownsKey(f, places.First, place), rand.Int64N, s.Client().Protocol
		}
	}
	return Parts{m, s, place}
}

// ownsKey returns a function that reports whether the client may see a key that the server of a part has returned. This is the case if the
// client's own commands on the key go to the same place, and if the key is not one of Ringmain's own. first is the
// index of the pool's first server.
func ownsKey(f locate.Finder, first int32, place func(int) router.Place) func(part int, key []byte) bool {
	if f.Snapshot.IsCluster(first) { // all keys on a node belong there, except keys that are just moving
		return func(_ int, key []byte) bool { return !locate.IsReserved(key) }
	}
	return func(part int, key []byte) bool { return isAt(f, key, place(part)) }
}

// isAt reports whether a client's key is stored at a place. A key that is about to move still is at its home.
func isAt(f locate.Finder, key []byte, place router.Place) bool {
	at := f.Place(key)
	if !f.Snapshot.Has(at.Server) {
		at = f.Snapshot.Home(f.Scope, key)
	}
	return at == place && !locate.IsReserved(key)
}

// Send sends the parts to their places. request(dst, part) appends the request for a part to dst. p must not be used
// afterwards.
func (p Parts) Send(request func(dst []byte, part int) []byte) {
	var b []byte
	for part := range len(p.Parts) {
		b = request(b[:0], part)
		p.s.RememberWrite(p.Cmd, p.place(part))
		p.s.ConnTo(p.place(part)).Send(p.Merge, uint64(part), b, p.Cmd.MayWrite(), p.s.IsSlow(p.Cmd))
	}
}
