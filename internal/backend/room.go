package backend

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// Dedicated connections must not use up what Ringmain needs to stay in control: the server's maxclients, and the file descriptors of
// the process. Each new one asks the server how many clients it has, which includes those of all other proxies.

// The errors for a client that gets no dedicated connection, see Server.NoneFree.
const (
	textTooMany = "ERR too many clients wait, watch keys or track them: "
	// TextNoneFree is the error at Options.Dedicated.
	TextNoneFree = textTooMany + "all dedicated connections to the server are in use: raise limits.clients"
	textNoFiles  = textTooMany + "the proxy cannot open another connection to the server: raise its limit of open files"
)

var errNoRoom = errors.New("has no room for more clients that wait, watch keys or track them")

// roomPause is for how long a loop opens no dedicated connection after the server has had no room.
const roomPause = 250 * time.Millisecond

// reserveOf returns how many of a server's connections are left to Ringmain's other connections, to replicas and to operators.
func reserveOf(maxClients int64) int64 { return min(max(maxClients/20, 16), 512, maxClients/4) }

// room is what a loop knows about the server's free connections.
type room struct {
	known bool
	left  int64 // besides the reserve, at the latest handshake; negative if that one has exceeded it
	// refusal is the error of the latest handshake that has found no room, and until the Elapsed time up to which it applies.
	refusal *Failure
	until   time.Duration
}

// window returns how many connections may be opened at once. Other loops and proxies open theirs at the same time, and all of them
// count until their handshakes have ended.
func (r *room) window() int {
	if !r.known {
		return math.MaxInt
	}
	return int(min(max(1, r.left/8), math.MaxInt32))
}

func (s *Server) lacksRoom() bool { return s.loop.Elapsed() < s.room.until }

// lasts reports whether the client may keep the connection for long. Otherwise, it is for a single large or heavy command.
func (d *Dedicated) lasts() bool {
	return d.blocker() != nil || d.watcher != nil || d.tracks || d.inbox != nil
}

// readRoom checks the reply to INFO clients in the handshake of a dedicated connection. Servers before Redis 6.2 do not tell their limit.
func (c *Conn) readRoom(reply []byte) error {
	text, _ := resp.Bulk(reply)
	s, info := c.server, serverinfo.Info(text)
	limit := info.Number("maxclients")
	if limit <= 0 {
		return nil
	}
	reserve := reserveOf(limit)
	s.room.known, s.room.left = true, limit-reserve-info.Number("connected_clients")-info.Number("cluster_connections")
	if s.room.left >= 0 || !c.dedicated.lasts() {
		return nil
	}
	refusal := fmt.Sprintf("%s: %s %v, because the last %d of its %d connections are reserved for Ringmain and replicas: raise its maxclients",
		resp.TextMaxClients, s.label(c.attempt.address), errNoRoom, reserve, limit)
	s.room.refusal = &Failure{Outage: true, Rebuffed: true, Denied: true, Full: true, Node: s.name, Reason: refusal, Text: refusal}
	s.room.until = s.loop.Elapsed() + roomPause
	return errNoRoom
}

// NoneFree returns the error for a client that has just got no dedicated connection.
func (s *Server) NoneFree() string {
	switch {
	case s.lacksRoom():
		return s.room.refusal.Text
	case !s.opt.Files.allows(1):
		return textNoFiles
	}
	return TextNoneFree
}

// mayAdd reports whether n more dedicated connections can be opened. It closes unused ones to make that possible.
func (s *Server) mayAdd(n int) bool {
	if s.lacksRoom() {
		if len(s.free) < n {
			return false
		}
		for range n {
			s.free[0].Close()
		}
		s.room.until = 0
	}
	for len(s.dedicated)+n > s.opt.Dedicated || !s.opt.Files.allows(n) {
		if len(s.free) == 0 {
			return false
		}
		s.free[0].Close()
	}
	return true
}

// Files divides the file descriptors of a process between its clients and its dedicated connections. Any goroutine may use it. Several
// loops can exceed the limit together, by one connection each. A nil *Files has no limit, and neither has one before SetLimit.
type Files struct {
	// Clients returns the number of clients' connections. It must be set before the first use, and must not block.
	Clients     func() int
	limit, open atomic.Int64
}

// ownFiles is how many dedicated connections do not count towards the limit, so that some are possible with any number of clients.
const ownFiles = 32

// SetLimit sets the number of descriptors for both together, besides ownFiles. It must be positive.
func (f *Files) SetLimit(n int) { f.limit.Store(int64(n)) }

// AllowsClient reports whether the dedicated connections leave a descriptor for one more than the given number of clients.
func (f *Files) AllowsClient(clients int) bool { return f.fits(int64(clients) + 1) }

func (f *Files) allows(dedicated int) bool { return f == nil || f.fits(int64(f.Clients()+dedicated)) }

func (f *Files) fits(more int64) bool {
	limit := f.limit.Load()
	return limit == 0 || f.open.Load()+more <= limit+ownFiles
}

// count adds n to the number of dedicated connections.
func (f *Files) count(n int64) {
	if f != nil {
		f.open.Add(n)
	}
}
