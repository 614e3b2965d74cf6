package proxy

import (
	"ringmain/proxy/cluster"
	"ringmain/proxy/settings"
)

// selectDatabase executes SELECT.
func (s *Session) selectDatabase(args [][]byte) (done bool) {
	n, ok, done := settings.Select(s.host(), &s.databasesQueried, args)
	if !ok {
		return done
	}
	if n != 0 && cluster.TrySelect(s.host(), n) {
		return true
	}
	s.client.Database = n
	s.databaseChanged(s.openSlot(0))
	return true
}

// Databases implements local.Describer.
func (h *host) Databases() int { return settings.Databases(h) }
