// Package replica chooses the server that executes a read, in pools that read from replicas. It also sends a read to a second
// server if the first one does not reply in time. The client gets the reply that comes first.
//
// A Hedger does this for one pool on one event loop. It does not know which servers have a copy of a key: the Client
// chooses the second server, and must use the Hedger only for reads.
package replica

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// Reader is a client that reads. It is a struct and no interface, because a plain GET can need it. Only the loop of Servers
// may use it.
type Reader struct {
	Servers  *servers.Set
	Turns    *Turns
	Protocol int
	Database int  // the one that the client has selected
	Watches  bool // the client has a transaction, or tracks keys
}

// Turns is a loop's state for choosing which replica executes a read.
type Turns struct {
	next  int            // where the next search begins; it grows with each choice, so that equally good replicas take turns
	parts []router.Place // the place that was chosen for each part of a split command, see Reader.Parts
}

func (t *Turns) part(i int) router.Place { return t.parts[i] }

// MayUse reports whether a replica may execute a command. p is the place of the command's keys, and keys is
// their number. If a client watches or tracks keys, it always reads from the primary, because only the primary watches
// or tracks them. In a Redis Cluster, the primary also gets all requests with several keys: some of the keys can be
// moving to another node, and replicas do not know about that.
func (rd Reader) MayUse(cmd *command.Command, p router.Place, keys int) bool {
	return cmd.OnReplica() && !rd.Watches && (keys < 2 || p.HashSlot == 0)
}

// Place returns the place to which a command is sent: a replica if one may execute it, and otherwise p. p is the place of the
// command's keys, and keys is their number.
func (rd Reader) Place(cmd *command.Command, p router.Place, keys int) router.Place {
	list := rd.Servers.Readers(p.Server)
	if len(list) == 0 || !rd.MayUse(cmd, p, keys) {
		return p
	}
	rd.Turns.next++
	return rd.choose(list, rd.Turns.next, p)
}

// Parts is called when a command is split because its keys are on several servers. It chooses the place to
// which each part is sent (see Place). The resulting function returns the place of a part, and is valid until
// the next command is split.
func (rd Reader) Parts(cmd *command.Command, split *router.Split) func(part int) router.Place {
	t := rd.Turns
	t.parts = t.parts[:0]
	for g := range split.Groups() {
		t.parts = append(t.parts, rd.Place(cmd, split.Place(g), len(split.KeysOf(g))))
	}
	return t.part
}

// conn returns the client's shared connection to a place that is no refuge.
func (rd Reader) conn(p router.Place) *backend.Conn {
	return rd.Servers.Server(p.Server).Conn(rd.Protocol, int(p.Database)+rd.Database)
}

// choose returns the place for a read of keys at p. list has the servers that may answer the read. Of those that are
// connected, it chooses the best one, see isBetter. If several servers are equally good, they take turns, as
// next grows. If no such server is connected, choose returns p.
func (rd Reader) choose(list []int32, next int, p router.Place) router.Place {
	chosen := p
	var best *backend.Conn
	for i := range list {
		at := router.Place{Server: list[(next+i)%len(list)], Database: p.Database, HashSlot: p.HashSlot}
		if conn := rd.conn(at); isBetter(conn, best) {
			chosen = at
			best = conn
		}
	}
	return chosen
}

// isBetter reports whether a connection can take a read, and is preferred to best, which may be nil: first by the proxy's own zone,
// then by fewer pending replies.
func isBetter(conn, best *backend.Conn) bool {
	switch {
	case !conn.Ready():
		return false
	case best == nil:
		return true
	case conn.Nearby() != best.Nearby():
		return conn.Nearby()
	}
	return conn.InFlight() < best.InFlight()
}

// InSync chooses the replica in sync that answers a read of size bytes, whose keys are at p. It returns nil if the primary does,
// or would fail it.
func (rd Reader) InSync(p router.Place, size int) (replica *backend.Server, conn *backend.Conn) {
	primary := rd.Servers.Server(p.Server)
	list := primary.Readers()
	if len(list) == 0 || rd.conn(p).Refusal() != nil {
		return nil, nil
	}
	rd.Turns.next++
	for i := range list {
		server := list[(rd.Turns.next+i)%len(list)]
		if c := server.Conn(rd.Protocol, int(p.Database)+rd.Database); isBetter(c, conn) && server.Admits(size) {
			replica = server
			conn = c
		}
	}
	if replica == primary {
		return nil, nil
	}
	return replica, conn
}

// Second returns the second server for a late read, and the connection to this server. home is the place of the
// keys. If no other server can answer the read now, conn is nil. Second prefers servers whose oldest pending
// request is not late, and then the server with the fewest pending replies. A request is late after the time after.
func (rd Reader) Second(home router.Place, r *LateRead, after time.Duration) (p router.Place, conn *backend.Conn) {
	p = home
	chosenLate := false
	for _, server := range rd.Servers.Readers(home.Server) {
		c := rd.conn(router.Place{Server: server, Database: home.Database})
		if server == r.Server || !c.Ready() || !rd.Servers.Server(server).Admits(len(r.Text)) {
			continue
		}
		late := c.Stalled(after)
		if conn == nil || chosenLate && !late || chosenLate == late && c.InFlight() < conn.InFlight() {
			p.Server, conn, chosenLate = server, c, late
		}
	}
	return p, conn
}
