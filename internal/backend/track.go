package backend

import "ringmain/resp"

// TrackingHandler gets the events of the connection that Track opens. The methods of TrackingHandler are called on the
// loop.
type TrackingHandler interface {
	// Up is called when there is a new connection. On this connection, the server does not report changed keys yet.
	Up()
	// Down is called when the connection was lost, or when an attempt to connect has failed.
	Down()
	// Invalidated is called with each push (RESP3). The bytes of b are only valid during the call.
	Invalidated(b []byte)
}

// Track opens a connection on which the server can report changed keys (CLIENT TRACKING). There can be only one such
// connection at a time, see Untrack. Like the connection for subscriptions, this one reconnects by itself, never writes, and has
// no fence.
func (s *Server) Track(handler TrackingHandler) *PubSubConn {
	s.tracker = &PubSubConn{conn: newConn(s, 3, 0), handler: trackingEvents{handler}, max: maxPush}
	return s.tracker.open()
}

// Untrack closes the connection that Track has opened. Its handler is not called any more.
func (s *Server) Untrack() {
	if s.tracker != nil {
		s.tracker.conn.stop("is not used any more: the near cache has changed")
		s.tracker = nil
	}
}

// trackingEvents implements the interface PubSubHandler. It passes the events of the connection to a TrackingHandler.
type trackingEvents struct{ TrackingHandler }

func (t trackingEvents) Down(bool)                         { t.TrackingHandler.Down() }
func (t trackingEvents) Published([]byte, *resp.Published) {}

// Unrequested implements PubSubHandler.
func (t trackingEvents) Unrequested(b []byte) bool {
	if b[0] != '>' {
		return false
	}
	t.Invalidated(b)
	return true
}
