package proxy

import (
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

var (
	swapDBID      = command.ByName([]byte("swapdb")).ID()
	memoryStatsID = command.ByName([]byte("memory|stats")).ID()
)

// sendToOnlyServer executes a command with the policy OnlyServer.
func (s *Session) sendToOnlyServer(cmd *command.Command, r *resp.Request, size int) (done bool) {
	place, reason := s.OnlyServer(cmd)
	if reason != "" {
		s.Unsupported(session.NotSupported(cmd, reason))
		return true
	}
	s.Checker().NoteNeed(s.core.Servers.Snapshot().AllPlaces(s.Scope()).Pool, metric.MixedCommand, cmd, scripts.OnlyNode, nil)
	switch {
	case cmd.MayBlockUnannounced():
		return s.sendApart(place, cmd, r, size)
	case cmd.ID() == memoryStatsID:
		s.SetCurrentEdit(func(reply []byte) []byte { return fanout.MemoryStats(&s.Session, place, reply) }, false)
	}
	return s.sendWhole(place, cmd, r, size)
}

// OnlyServer implements multi.Features.
func (s *Session) OnlyServer(cmd *command.Command) (place router.Place, reason string) {
	place, ok := fanout.OnlyPlace(s.core.Servers.Snapshot(), s.Scope())
	switch {
	case !ok:
		return place, cmd.Reason
	case cmd.ID() == swapDBID:
		return place, s.reasonNotToSwap(cmd, place)
	}
	return place, ""
}

// reasonNotToSwap returns why the only place of the default pool must not execute SWAPDB, or "".
func (s *Session) reasonNotToSwap(cmd *command.Command, place router.Place) string {
	switch places := s.core.Servers.Snapshot().AllPlaces(s.Scope()); {
	case places.OtherPools:
		return cmd.Reason
	case places.Refuge != 0 || s.core.Servers.Keeping(places.First).Managed:
		return "it would displace the records of a managed pool"
	case places.Database != 0:
		return "the pool has a `database` setting, so it owns no second database"
	case s.core.NearLoop != nil && s.core.NearLoop.Covers(place.Server):
		return "servers do not report it to near caches, which would keep old values"
	}
	return ""
}
