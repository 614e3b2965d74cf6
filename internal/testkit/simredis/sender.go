package simredis

import "net"

// Sender returns the host from which a client has connected, and the name of its connection. Both are "" if there is no such client.
func (s *Server) Sender(clientID int64) (host, name string) {
	for _, c := range s.clients {
		if c.id == clientID {
			host, _, _ = net.SplitHostPort(c.conn.RemoteAddr())
			return host, c.name
		}
	}
	return "", ""
}
