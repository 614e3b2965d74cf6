package backend

import "time"

// Sessions of clients that have left need to know whether a server keeps their commands waiting.

// uploadRate is the slowest rate, in bytes a second, at which a large request is not taken for a silence.
const uploadRate = 64 << 20

// KeepsWaiting reports whether the server has sent nothing on a connection for d more than its usual round trip, although a request is
// pending there, or leaves the writes of a closed connection in doubt.
func (s *Server) KeepsWaiting(d time.Duration) bool {
	for _, w := range s.witnesses {
		if len(w.doubts) > 0 {
			return true
		}
	}
	for _, c := range s.conns {
		if c.keepsWaiting(d) {
			return true
		}
	}
	for _, dedicated := range s.dedicated {
		if !dedicated.paused && dedicated.conn.keepsWaiting(d) {
			return true
		}
	}
	return false
}

func (c *Conn) keepsWaiting(d time.Duration) bool {
	now := c.server.loop.Elapsed()
	roundTrip := 2 * c.server.stats.Replies.Quantile(0.1) // the upper end of the quick replies' bucket
	switch {
	case c.state == dialling || c.state == handshaking:
		const handshakeTrips = 4
		return now-c.handshake.began >= d+handshakeTrips*min(roundTrip, c.server.opt.Request/silentPart)
	case c.state != ready || c.queue.len() == 0 || c.queue.at(c.queue.head).blocking:
		return false
	}
	if handshake := c.readySince - c.handshake.began; roundTrip == 0 || handshake < roundTrip {
		roundTrip = handshake
	}
	upload := time.Duration(c.queue.at(c.queue.head).end-c.answered) * time.Second / uploadRate
	return now-c.silentSince() >= d+roundTrip+upload
}
