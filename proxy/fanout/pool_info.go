package fanout

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

var infoRequest = resp.AppendCommand(nil, "INFO")

// Info asks all servers for INFO, and adds up their answers in view.Totals. When all have answered or failed, slot seq gets
// the result of reply.
func Info(s *session.Session, seq uint64, cmd *command.Command, view *local.View, reply func() []byte) {
	snapshot, scope := s.Servers().Snapshot(), s.Scope()
	places := snapshot.AllPlaces(scope)
	m := NewParts(s, seq, cmd, places, places.Count, places.Place).Merge
	m.Instead = func(parts []Part) []byte {
		view.Totals = local.NewTotals(int(places.Database), int(places.Refuge))
		if places.Refuge != 0 && s.Options(places.First).Permit != nil { // several proxies reroute
			view.Totals.RefugeKeys = int64(2 + len(s.Servers().RecordKeys(scope))) // Marker, Notice and the records
		}
		refugeInUse := map[int32]bool{}
		snapshot.EachRefugeOf(scope, func(p router.Place) { refugeInUse[p.Server] = true })
		for i := range parts {
			view.Totals.HomeKeys = int64(keepingOf(s).OwnKeys)
			if s.Servers().Server(places.Place(i).Server).CountsWrites() {
				view.Totals.HomeKeys += 2 // Counter and Format
			}
			view.Totals.Add(parts[i].Node, parts[i].Reply, refugeInUse[places.Place(i).Server])
		}
		return reply()
	}
	for part := range places.Count {
		s.ConnTo(places.Place(part)).Send(m, uint64(part), infoRequest, false, false)
	}
}
