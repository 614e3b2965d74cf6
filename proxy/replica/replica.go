// Package replica chooses the server that executes a read, in pools that read from replicas.
package replica

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/proxy/hedge"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// Reader is a client that reads. It is a struct and no interface, because a plain GET can need it. Only the loop of Servers
// may use it.
type Reader struct {
	Servers  *servers.Set
	Protocol int
	Database int // the one that the client has selected
}

// conn returns the client's shared connection to a place that is no refuge.
func (rd Reader) conn(p router.Place) *backend.Conn {
	return rd.Servers.Server(p.Server).Conn(rd.Protocol, int(p.Database)+rd.Database)
}

// Choose returns the place for a read of keys at p. list has the servers that may answer the read. Of those that are
// connected, it chooses the one with the fewest pending replies. If several servers have equally few, they take turns, as
// next grows. If no such server is connected, Choose returns p.
func (rd Reader) Choose(list []int32, next int, p router.Place) router.Place {
	chosen, fewest := p, -1
	for i := range list {
		at := router.Place{Server: list[(next+i)%len(list)], Database: p.Database, HashSlot: p.HashSlot}
		conn := rd.conn(at)
		if n := conn.InFlight(); conn.Ready() && (fewest < 0 || n < fewest) {
			chosen, fewest = at, n
		}
	}
	return chosen
}

// Second returns the second server for a late read, and the connection to this server. home is the place of the
// keys. If no other server can answer the read now, conn is nil. Second prefers servers whose oldest pending
// request is not late, and then the server with the fewest pending replies. A request is late after the time after.
func (rd Reader) Second(home router.Place, r *hedge.Request, after time.Duration) (p router.Place, conn *backend.Conn) {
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
