package fanout

import (
	"math"
	"slices"

	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

var (
	infoRequest        = resp.AppendCommand(nil, "INFO")
	replicationRequest = resp.AppendCommand(nil, "INFO", "replication")
)

// Info asks all servers for INFO, and adds up their answers in view.Totals. When all have answered or failed, slot seq gets
// the result of reply. With replicas, Info also asks the client's other pools for theirs, because WAIT covers these, too.
func Info(s *session.Session, seq uint64, cmd *command.Command, view *local.View, replicas bool, reply func() []byte) {
	snapshot, scope := s.Servers().Snapshot(), s.Scope()
	places := snapshot.AllPlaces(scope)
	var asked, waited []router.Place
	for i := range places.Count {
		asked = append(asked, places.Place(i))
	}
	if replicas {
		snapshot.EachHome(scope, func(p router.Place) {
			if waited = append(waited, p); !slices.Contains(asked[:places.Count], p) {
				asked = append(asked, p)
			}
		})
	}
	m := NewParts(s, seq, cmd, places, len(asked), func(part int) router.Place { return asked[part] }).Merge
	m.Instead = func(parts []Part) []byte {
		view.Totals = totalsOf(s, snapshot, places, parts[:places.Count])
		for i, p := range asked {
			if parts[i].Failure == "" && slices.Contains(waited, p) {
				view.Totals.AddReplicas(parts[i].Reply, replicaLimit(s, p))
			}
		}
		return reply()
	}
	for part, p := range asked {
		request := infoRequest
		if part >= places.Count {
			request = replicationRequest
		}
		s.ConnTo(p).Send(m, uint64(part), request, false, false)
	}
}

// InfoSteps is Info for a transaction at one place. The pool's other nodes count as not answering. It cannot ask other pools, so their
// clients see no replicas.
func InfoSteps(s *session.Session, place router.Place, view *local.View, reply func() []byte) Steps {
	snapshot := s.Servers().Snapshot()
	places := snapshot.AllPlaces(s.Scope())
	return Steps{Requests: [][]byte{infoRequest}, Reply: func(replies [][]byte) []byte {
		parts := make([]Part, places.Count)
		for i := range parts {
			server := places.Place(i).Server
			if parts[i].Node = snapshot.Servers[server].Name; server == place.Server {
				parts[i].Reply = replies
			}
		}
		view.Totals = totalsOf(s, snapshot, places, parts)
		if !places.OtherPools {
			view.Totals.AddReplicas(replies, replicaLimit(s, place))
		}
		return reply()
	}}
}

// totalsOf adds up the replies to INFO. parts[i] is from places.Place(i).
func totalsOf(s *session.Session, snapshot *router.Snapshot, places router.PoolPlaces, parts []Part) *local.Totals {
	totals := local.NewTotals(int(places.Database), snapshot.RefugesOf(places.First))
	totals.RefugeKeys = refugeKeys(s, places)
	totals.Records = int64(len(s.Servers().RecordKeys(s.Scope())))
	refugeInUse := map[int32]bool{}
	snapshot.EachRefugeOf(s.Scope(), func(p router.Place) { refugeInUse[p.Server] = true })
	for i := range parts {
		totals.HomeKeys = homeKeys(s, places.Place(i))
		totals.Add(parts[i].Node, parts[i].Reply, refugeInUse[places.Place(i).Server])
	}
	return totals
}

// homeKeys returns how many of Ringmain's own keys are in database 0 of a server in the session's default pool.
func homeKeys(s *session.Session, p router.Place) int64 {
	n := int64(keepingOf(s).OwnKeys)
	if s.Servers().Server(p.Server).CountsWrites() {
		n += 2 // Counter and Format
	}
	return n
}

// refugeKeys returns how many of Ringmain's own keys are in each main refuge of the session's default pool.
func refugeKeys(s *session.Session, places router.PoolPlaces) int64 {
	switch {
	case places.Refuge == 0:
		return 0
	case keepingOf(s).Rosters:
		return int64(3 + len(s.Servers().RecordKeys(s.Scope()))) // Marker, Notice, Roster and the records
	case s.Options(places.First).Permit != nil: // several proxies reroute
		return int64(2 + len(s.Servers().RecordKeys(s.Scope()))) // Marker, Notice and the records
	}
	return 1 // Marker
}

// replicaLimit returns how many replicas of a server count at most. A replica that its node has dropped can stay connected for a minute.
func replicaLimit(s *session.Session, p router.Place) int {
	if server := s.Servers().Server(p.Server); server.Replicated() {
		return len(server.AwaitedReplicas())
	}
	return math.MaxInt
}
