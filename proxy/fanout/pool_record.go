package fanout

import (
	"slices"
	"strconv"

	"ringmain/internal/command"
	"ringmain/internal/state/record"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// A search or a flush of a cache skips the servers that are out. So it makes their records incomplete, and they return empty.

// Searches reports whether a command is KEYS or SCAN. A client takes the keys that they do not return for missing.
func Searches(cmd *command.Command) bool {
	return cmd.Policy == command.PoolArrays || cmd.Policy == command.PoolScan
}

// search is KEYS, or a page of SCAN. Each page counts, because an iteration can begin before a server goes out, or end after its return.
type search struct {
	parts   int
	place   func(part int) router.Place
	cursors Cursors // for SCAN
}

// send sends the same request to each part's place. places is the result of KeyPlaces.
func (q search) send(s *session.Session, cmd *command.Command, places router.PoolPlaces, size int, request func(dst []byte) []byte) (done bool) {
	parts, place := q.parts, q.place
	var records []string
	if server := s.Servers().Switching(s.Scope()); server != nil { // the coordinator may already be deleting the keys that have moved
		if server.Held() {
			s.WaitFor(server)
			return false
		}
		s.Fail("CLUSTERDOWN pool " + strconv.Quote(places.Pool) + " cannot be searched until its keys have moved: try again")
		return true
	}
	if places.Refuge != 0 {
		if awaitsView(s) {
			return false
		}
		if failIfUnserved(s) {
			return true
		}
		if records = s.Servers().RecordKeys(s.Scope()); len(records) > 0 {
			parts, place = withRefuge(s, parts, place)
		}
	}
	switch {
	case !s.AdmitsAll(parts, place, size):
		return false
	case parts > 1 && s.FailIfDown(parts, place):
		return true
	case keepingOf(s).LacksRefuge, len(records) > 0 && parts == q.parts:
		s.Fail("CLUSTERDOWN pool " + strconv.Quote(places.Pool) + " cannot be searched while its refuges are being cleared: try again")
		return true
	case places.Refuge != 0:
		s.Servers().Snapshot().EachOut(s.Scope(), s.Servers().RecordSearch)
	}
	m := NewParts(s, s.OpenSlot(size), cmd, places, parts, place)
	m.How.Cursors = q.cursors
	m.Parts[parts-1].Aside = parts > q.parts
	m.Send(func(dst []byte, part int) []byte {
		if part == q.parts {
			return appendVoid(dst, records, record.Searched)
		}
		return request(dst)
	})
	return true
}

// awaitsView makes the session wait while a server of its default pool is held. A return can still be cancelled then, which would
// bring back the keys of the refuges that a search has skipped.
func awaitsView(s *session.Session) bool {
	all := s.Servers().Snapshot().AllPlaces(s.Scope())
	for i := range all.Count {
		if server := s.Servers().Server(all.Place(i).Server); server.Held() {
			s.WaitFor(server)
			return true
		}
	}
	return false
}

// failIfUnserved answers with the error of a server that is out, but not rerouted. It may keep its data, so a search must not skip it.
func failIfUnserved(s *session.Session) bool {
	snapshot := s.Servers().Snapshot()
	needed, used := snapshot.PlacesToFlush(s.Scope()), snapshot.UsedPlaces(s.Scope(), true)
	for i := range needed.Count { // both are in the order of the servers
		if i == used.Count || needed.Place(i) != used.Place(i) {
			return s.FailIfDown(1, func(int) router.Place { return needed.Place(i) })
		}
	}
	return false
}

// withRefuge adds a last part at a refuge, for appendVoid, unless none is in use. The coordinator closes the connections to refuges
// before it reads a record, so a command whose part comes later than that fails.
func withRefuge(s *session.Session, parts int, place func(int) router.Place) (int, func(int) router.Place) {
	used := s.Servers().Snapshot().UsedPlaces(s.Scope(), false)
	if used.Count == 0 || !used.Place(used.Count-1).Rerouted {
		return parts, place
	}
	return parts + 1, func(part int) router.Place {
		if part == parts {
			return used.Place(used.Count - 1)
		}
		return place(part)
	}
}

// appendVoid appends the request that marks a fleet's records as incomplete.
func appendVoid(dst []byte, records []string, reason string) []byte {
	return resp.AppendCommand(dst, slices.Concat([]string{"EVAL", record.Void, strconv.Itoa(len(records))}, records, []string{reason})...)
}
