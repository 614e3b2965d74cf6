package backend

import (
	"slices"

	"ringmain/resp"
)

// SetWatcher marks the connection as one with a watch, until it is called with nil. A drain passes to, the Receiver of the WATCH, to
// its Stays. No write may be pending meanwhile, unless the connection Tracks.
func (d *Dedicated) SetWatcher(to Receiver) { d.watcher = to }

// Watched reports whether a client of this loop is between WATCH and EXEC on the server.
func (s *Server) Watched() bool {
	return slices.ContainsFunc(s.dedicated, func(d *Dedicated) bool { return d.watcher != nil })
}

// renameWatching renames the connections with a watch in place, because a new connection would not have the watch. The server executes
// their earlier requests under the old name. The result spares these connections in a drain.
func (s *Server) renameWatching(name string) Stays {
	renamed := map[Receiver]bool{}
	for _, d := range s.dedicated {
		if d.watcher != nil && d.conn.state == ready && !d.tracks && !d.Draining() {
			d.conn.send(&entry{to: discard{}, internal: true}, resp.AppendCommand(nil, "CLIENT", "SETNAME", name))
			renamed[d.watcher] = true
		}
	}
	return func(to Receiver) bool { return renamed[to] }
}
