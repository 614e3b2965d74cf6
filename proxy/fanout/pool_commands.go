package fanout

import (
	"strconv"
	"strings"

	"ringmain/internal/command"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Execute executes a command that concerns all keys or all servers of the session's default pool, such as DBSIZE.
// In a Redis Cluster, the session must know all nodes.
func Execute(s *session.Session, cmd *command.Command, r *resp.Request, size int) (done bool) {
	keeping := keepingOf(s)
	switch {
	case s.Tenant() != nil && (cmd.Policy == command.PoolSum || cmd.Policy == command.PoolRandom), cmd.Policy == command.PoolSum && keeping.Strays:
		return beginCount(s, cmd, size)
	case IsFlush(cmd):
		return flush(s, cmd, r, size)
	case cmd.Policy == command.PoolOK || cmd.Policy == command.PoolSame: // these commands also concern servers that are out
		places := s.Servers().Snapshot().AllPlaces(s.Scope())
		return sendToPlaces(s, cmd, places, places.Count, places.Place, size, func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, r.Args...) })
	}
	places := KeyPlaces(s)
	switch cmd.Policy {
	case command.PoolRandom:
		each := 2                                                               // see appendRandomRequest
		hasRefuges := places.Count > 0 && places.Place(places.Count-1).Rerouted // they have markers and records
		if keeping.Strays || keeping.OwnKeys > 0 || hasRefuges {
			each *= randomDraws(s, places)
		}
		place := func(part int) router.Place { return places.Place(part / each) }
		return sendToPlaces(s, cmd, places, each*places.Count, place, size, appendRandomRequest)
	case command.PoolSum:
		return dbsize(s, cmd, places, size)
	}
	if places.Refuge != 0 && places.Count > 0 { // KEYS
		q := search{parts: places.Count, place: places.Place}
		return q.send(s, cmd, places, size, func(dst []byte) []byte { return resp.AppendCommand(dst, r.Args...) })
	}
	return sendToPlaces(s, cmd, places, places.Count, places.Place, size, func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, r.Args...) })
}

// randomDraws returns how many random keys RANDOMKEY asks a server for if it has keys that clients must not see. All draws miss the only
// key of a client about once in a million times.
func randomDraws(s *session.Session, places router.PoolPlaces) int {
	for i := range places.Count {
		if s.Servers().Server(places.Place(i).Server).CountsWrites() || keepingOf(s).Rosters {
			return 64 // Counter and Format, or a record and the Roster, double the hidden keys
		}
	}
	return 32
}

// keepingOf returns the state of the session's default pool.
func keepingOf(s *session.Session) servers.Keeping {
	return s.Servers().Keeping(s.Servers().Snapshot().AllPlaces(s.Scope()).First)
}

// KeyPlaces returns the places in the session's default pool that can have keys of the client. They include refuges
// only if the client's database is rerouted. In a durable pool, they include servers that are out, whose keys still exist.
func KeyPlaces(s *session.Session) router.PoolPlaces {
	if keepingOf(s).OwnKeys > 0 {
		return s.Servers().Snapshot().PlacesToFlush(s.Scope())
	}
	return s.Servers().Snapshot().UsedPlaces(s.Scope(), !refugesOf(s).Databases.Has(s.Client().Database))
}

// refugesOf returns the refuges of the session's default pool.
func refugesOf(s *session.Session) router.Refuges {
	snapshot := s.Servers().Snapshot()
	return snapshot.RefugesOf(snapshot.AllPlaces(s.Scope()).First)
}

// dbsize executes DBSIZE. Ringmain's own keys (ownKeys) are also in the refuges, and must not be counted. So
// each refuge gets a second request, which asks how many of these keys exist. The merge subtracts this number.
func dbsize(s *session.Session, cmd *command.Command, places router.PoolPlaces, size int) (done bool) {
	refuges := 0
	for refuges < places.Count && places.Place(places.Count-refuges-1).Rerouted {
		refuges++
	}
	if sharesDatabase(s) {
		refuges = places.Count
	}
	place := func(part int) router.Place {
		if part >= places.Count { // the refuges are at the end of the list places
			part -= refuges
		}
		return places.Place(part)
	}
	return sendToPlaces(s, cmd, places, places.Count+refuges, place, size, func(dst []byte, part int) []byte {
		if part >= places.Count {
			return appendCountOwnKeys(dst, s)
		}
		return resp.AppendCommand(dst, "DBSIZE")
	})
}

// sharesDatabase reports whether all homes have Ringmain's own keys in the client's database, as in a managed pool without refuges.
func sharesDatabase(s *session.Session) bool {
	return keepingOf(s).OwnKeys > 0 && s.Client().Database == 0
}

// appendCountOwnKeys appends the request that counts Ringmain's own keys at a place.
func appendCountOwnKeys(dst []byte, s *session.Session) []byte {
	words := append([]string{"EXISTS"}, ownKeys(s.Servers(), s.Scope())...)
	if keeping := keepingOf(s); keeping.Shared && keeping.OwnKeys == 0 { // it can outlast the plan that has it
		words = append(words, Roster)
	}
	return resp.AppendCommand(dst, words...)
}

// sendToPlaces sends several requests for one command, and merges the replies. Each of these requests is called a part,
// and parts is the number of parts. place(i) returns the place that gets part i, and request(dst, i) appends part i to
// dst. If one of the servers is known to be down, sendToPlaces sends nothing and answers with an error.
func sendToPlaces(s *session.Session, cmd *command.Command, places router.PoolPlaces, parts int, place func(int) router.Place, size int, request func([]byte, int) []byte) (done bool) {
	switch {
	case parts == 0:
		FailNoServers(s, places)
		return true
	case s.Servers().Snapshot().IsCluster(places.First) && !s.CaughtUp(): // wait, because an earlier command can still be redirected, and would then be executed after this one
		return false
	case !s.AdmitsAll(parts, place, size):
		return false
	case s.FailIfDown(parts, place), cmd.Flags&command.Write != 0 && s.FailIfRefused(parts, place):
		return true
	}
	NewParts(s, s.OpenSlot(size), cmd, places, parts, place).Send(request)
	return true
}

// FailNoServers answers with an error because all servers of the pool are out.
func FailNoServers(s *session.Session, places router.PoolPlaces) {
	var names []string
	s.Servers().Snapshot().EachOut(s.Scope(), func(server int32) {
		names = append(names, strconv.Quote(s.Servers().Snapshot().Servers[server].Name))
	})
	s.Fail("CLUSTERDOWN no node of pool " + strconv.Quote(places.Pool) + " is in use: " + strings.Join(names, ", ") + " are out")
}
