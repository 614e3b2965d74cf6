package proxy

import (
	"strconv"
	"strings"

	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/resp"
	"ringmain/router"
)

// wholePool executes a command that concerns all keys or all servers of the session's default pool, such as DBSIZE.
func (s *Session) wholePool(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if ok, done := s.knowsAllNodes(); !ok {
		return done
	}
	switch {
	case s.tenant != nil && (cmd.Policy == command.PoolSum || cmd.Policy == command.PoolRandom):
		return s.tenantScan(cmd, size)
	case isFlush(cmd):
		return s.flush(cmd, r, size)
	case cmd.Policy == command.PoolOK || cmd.Policy == command.PoolSame: // these commands also concern servers that are out
		places := s.core.Servers.Snapshot().AllPlaces(s.scope)
		return s.sendToPlaces(cmd, places, places.Count, places.Place, size, func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, r.Args...) })
	}
	places := s.keyPlaces()
	switch cmd.Policy {
	case command.PoolRandom:
		place := func(part int) router.Place { return places.Place(part / 2) } // each place gets two requests, see AppendRandomRequest
		return s.sendToPlaces(cmd, places, 2*places.Count, place, size, fanout.AppendRandomRequest)
	case command.PoolSum:
		return s.dbsize(cmd, places, size)
	}
	return s.sendToPlaces(cmd, places, places.Count, places.Place, size, func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, r.Args...) })
}

// keyPlaces returns the places in the session's default pool that can have keys of the client. They include refuges
// only if the client uses database 0.
func (s *Session) keyPlaces() router.PoolPlaces {
	return s.core.Servers.Snapshot().UsedPlaces(s.scope, s.client.Database != 0)
}

// dbsize executes DBSIZE. Ringmain's own keys, Marker and Notice, are also in the refuges, and must not be counted. So
// each refuge gets a second request, which asks how many of these keys exist. The merge subtracts this number.
func (s *Session) dbsize(cmd *command.Command, places router.PoolPlaces, size int) (done bool) {
	refuges := 0
	for refuges < places.Count && places.Place(places.Count-refuges-1).Rerouted {
		refuges++
	}
	place := func(part int) router.Place {
		if part >= places.Count { // the refuges are at the end of the list places
			part -= refuges
		}
		return places.Place(part)
	}
	return s.sendToPlaces(cmd, places, places.Count+refuges, place, size, func(dst []byte, part int) []byte {
		if part >= places.Count {
			return resp.AppendCommand(dst, "EXISTS", Marker, Notice)
		}
		return resp.AppendCommand(dst, "DBSIZE")
	})
}

// sendToPlaces sends several requests for one command, and merges the replies. Each of these requests is called a part,
// and parts is the number of parts. place(i) returns the place that gets part i, and request(dst, i) appends part i to
// dst. If one of the servers is known to be down, sendToPlaces sends nothing and answers with an error.
func (s *Session) sendToPlaces(cmd *command.Command, places router.PoolPlaces, parts int, place func(int) router.Place, size int, request func([]byte, int) []byte) (done bool) {
	switch {
	case parts == 0:
		s.failNoServers(places)
		return true
	case s.core.Servers.Snapshot().IsCluster(places.First) && !s.caughtUp(): // wait, because an earlier command can still be redirected, and would then be executed after this one
		return false
	case !s.admitsAll(parts, place, size):
		return false
	case s.failIfDown(parts, place):
		return true
	}
	s.sendParts(s.newPoolMerge(cmd, places, parts, place, size), request)
	return true
}

// sendParts sends the parts of a merge to their places. request(dst, part) appends the request for a part to dst.
func (s *Session) sendParts(m *merge, request func(dst []byte, part int) []byte) {
	for part := range len(m.parts) {
		b := request(s.scratch(), part)
		s.core.keepScratch(b)
		s.rememberWrite(m.cmd, m.pool.place(part))
		s.connTo(m.pool.place(part)).Send(m, uint64(part), b, m.cmd.MayWrite(), m.cmd.Slow)
	}
}

// failNoServers answers with an error because all servers of the pool are out.
func (s *Session) failNoServers(places router.PoolPlaces) {
	var names []string
	s.core.Servers.Snapshot().EachOut(s.scope, func(server int32) {
		names = append(names, strconv.Quote(s.core.Servers.Snapshot().Servers[server].Name))
	})
	s.fail("CLUSTERDOWN no node of pool " + strconv.Quote(places.Pool) + " is in use: " + strings.Join(names, ", ") + " are out")
}

// newPoolMerge opens a reply slot for a command, and returns a merge for the replies of the servers. The merge already
// has all its parts: parts is their number, and place(i) returns the place of part i. size is the length of the
// client's request in bytes.
func (s *Session) newPoolMerge(cmd *command.Command, places router.PoolPlaces, parts int, place func(int) router.Place, size int) *merge {
	m := s.newMerge(cmd, parts, size)
	m.pool = poolMerge{scope: s.scope, first: places.First, place: place, snapshot: s.core.Servers.Snapshot()}
	for i := range parts {
		m.addPart(s.core.Servers.Snapshot().Servers[place(i).Server].Name, 0)
		m.parts[i].Subtract = cmd.Policy == command.PoolSum && i >= places.Count
	}
	return m
}

// ownsKey reports whether the client may see a key that the server of a part has returned. This is the case if the
// client's own commands on the key go to the same place, and if the key is not one of Ringmain's own.
func (m *merge) ownsKey(part int, key []byte) bool {
	if m.pool.snapshot.IsCluster(m.pool.first) { // all keys on a node belong there, except keys that are just moving
		return !isReserved(key)
	}
	return m.s.finderIn(m.pool.snapshot).Place(key) == m.pool.place(part) && !isReserved(key)
}
