package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
)

// readsNear reports whether the client's GET of a key at p may use the near cache. Loop.NearLoop must not be nil.
//
// Without a permit, other proxies may be writing the key at another place, of which its former server reports nothing.
func (s *Session) readsNear(p router.Place, key []byte) bool {
	return s.Client().Database == 0 && s.Tx() == nil && s.Tracker() == nil && s.core.NearLoop.Caches(p.Server, key) &&
		s.core.Servers.Server(p.Server).HasPermit()
}

// OpenGet implements near.Session.
func (s *Session) OpenGet(p router.Place, key []byte, size int) (backend.Receiver, uint64) {
	seq := s.OpenSlot(size)
	if p.HashSlot == 0 {
		return s, seq
	}
	return s.Redirects().Follow(s, p, getCommand, resp.AppendCommand(s.Scratch(), []byte("GET"), key)), seq
}

// RecordGet implements near.Session.
func (s *Session) RecordGet(conn *backend.Conn, key []byte) {
	s.RecordKey(key)
	s.core.Servers.SendRecords(conn, false)
}

var (
	getCommand = command.ByName([]byte("get"))
	getID      = getCommand.ID()
)
