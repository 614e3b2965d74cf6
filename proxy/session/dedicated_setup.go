package session

import (
	"ringmain/internal/backend"
	"ringmain/resp"
)

// Setup sends Ringmain's own request on a connection. If release is set, the session no longer needs the connection after
// the reply.
func (c *Conns) Setup(d *backend.Dedicated, request []byte, release bool) {
	d.Conn().Send(setupRequest{c, d, release}, 0, request, false, false)
}

// setupRequest receives the reply to Ringmain's own request on a dedicated connection, such as
// SELECT. If the request fails, the connection is closed.
type setupRequest struct {
	c    *Conns
	conn *backend.Dedicated
	// release is set if the session no longer needs the connection after the reply.
	release bool
}

// Reply implements backend.Receiver.
func (r setupRequest) Reply(_ uint64, b []byte, last bool) {
	switch {
	case resp.IsError(b):
		r.c.Drop(r.conn)
	case last && r.release:
		r.c.Return(r.conn, true)
	}
}

// Failed implements backend.Receiver.
func (r setupRequest) Failed(uint64, *backend.Failure) { r.c.Drop(r.conn) }
