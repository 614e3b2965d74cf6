package health

import (
	"net"

	"ringmain/internal/servererr"
	"ringmain/resp"
)

// refusedConn is a connection to a server. If the server has too many clients, it sends an error reply
// and closes the connection. The client library ignores this reply, and only sees that a later read or
// write fails. So refusedConn returns the server's reply as the error of that read or write. Only one goroutine
// may use it.
type refusedConn struct {
	net.Conn
	begun   bool
	refused bool
}

// Read implements net.Conn.
func (g *refusedConn) Read(b []byte) (int, error) {
	n, err := g.Conn.Read(b)
	if !g.begun && n > 0 {
		g.begun, g.refused = true, servererr.OfReply(b[:n]) == servererr.TooManyClients
	}
	return n, g.cause(err)
}

// Write implements net.Conn.
func (g *refusedConn) Write(b []byte) (int, error) {
	n, err := g.Conn.Write(b)
	return n, g.cause(err)
}

// cause returns the error of a failed read or write. If the server has refused the connection, cause returns this
// refusal. If not, it returns err.
func (g *refusedConn) cause(err error) error {
	if err != nil && g.refused {
		return refusal(resp.TextMaxClients)
	}
	return err
}
