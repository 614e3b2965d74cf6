package backend

import (
	"time"

	"ringmain/resp"
)

// If no message has arrived for pubSubPing, Ringmain sends a PING. This time is short, because clients miss messages until
// Ringmain notices that the connection is broken.
const pubSubPing = 5 * time.Second

// PubSubHandler gets the events of a PubSubConn. The methods of PubSubHandler are called on the loop.
type PubSubHandler interface {
	// Up is called when there is a new connection. This connection has no subscriptions yet.
	Up()
	// Down is called when the connection was lost, or when an attempt to connect has failed. In the second case,
	// unreachable is set. PubSubConn reconnects by itself.
	Down(unreachable bool)
	// Published is called for each message of a subscription. raw is the complete message, as an array in RESP2, and p has
	// the parts of the message. Both are only valid during the call.
	Published(raw []byte, p *resp.Published)
	// Unrequested is called for each reply. It returns true if the server has sent the reply without a request, for
	// example to end a subscription. No Receiver gets such a reply.
	Unrequested(reply []byte) bool
}

// PubSubConn is a loop's connection to one server, either for subscriptions (RESP2), or for reports of changed keys
// (RESP3, see Track). It has no fence, because it never writes.
//
// Requests on this connection have the long timeout, Options.Slow. While a server is busy with a script, it does not
// answer, but keeps the messages and sends them later. If Ringmain closed the connection too early, these messages would
// be lost.
type PubSubConn struct {
	conn    *Conn
	handler PubSubHandler
	max     int
	pinned  bool // the handshake checks the run id
	// parts is the argument of Published, which would otherwise be allocated for each message.
	parts resp.Published
	// message is the beginning of an incomplete message.
	message  []byte
	skipping bool // set while Ringmain ignores the current message, because it is longer than max
}

// PubSub opens the connection for subscriptions. Call it only once. Messages with more than max bytes are ignored.
func (s *Server) PubSub(handler PubSubHandler, max int) *PubSubConn {
	s.pubSub = &PubSubConn{conn: newConn(s, 2, 0), handler: handler, max: max}
	return s.pubSub.open()
}

// open connects to the server.
func (p *PubSubConn) open() *PubSubConn {
	s, handler := p.conn.server, p.handler
	p.conn.pubSub = p
	if !s.closed {
		p.conn.dial()
	}
	if p.conn.state == waiting { // the address is not known
		s.loop.After(0, func() { // call Down when open has returned
			if p.conn.state == waiting {
				handler.Down(true)
			}
		})
	}
	return p
}

// Send sends a request that has exactly one reply. Call it only after Up, and before Down.
func (p *PubSubConn) Send(to Receiver, seq uint64, request []byte) {
	p.conn.Send(to, seq, request, false, true)
}

// Reconnect closes the connection and opens a new one. Call it if the server did something unexpected. reason says what
// the server did. It appears in errors and in the log.
func (p *PubSubConn) Reconnect(reason string) { p.conn.abort(reason, nil) }

// HandTo makes the connection that of another Server for the same address, which must have none for subscriptions yet. The
// connection stays open.
func (p *PubSubConn) HandTo(s *Server) {
	p.conn.server.pubSub = nil
	p.conn.server = s
	s.pubSub = p
}

// Detach lets the connection outlive its Server: it hands it to a new one with the same settings, which the caller must close.
func (p *PubSubConn) Detach() *Server {
	from := p.conn.server
	s := NewServer(from.loop, from.opt)
	s.name = from.name
	s.address = from.address
	s.clientName = from.clientName
	s.markedDown = from.markedDown
	p.HandTo(s)
	return s
}

// Buffered returns the size of the buffer for an incomplete message, in bytes.
func (p *PubSubConn) Buffered() int { return cap(p.message) }

// reset is called when the connection was lost. It forgets the incomplete message.
func (p *PubSubConn) reset() { p.message, p.skipping = nil, false }

// piece handles a piece of a message or of a reply.
func (p *PubSubConn) piece(b []byte, last bool) {
	switch {
	case p.skipping:
		p.skipping = !last
		return
	case len(p.message)+len(b) > p.max && p == p.conn.server.tracker:
		p.Reconnect("sent an invalidation that is too large")
		return
	case len(p.message)+len(b) > p.max:
		p.message, p.skipping = nil, !last
		s := p.conn.server
		s.opt.Log.Log(noContext, levelOf(s.opt.Facts.problems.isNew("long message")), "message skipped: it is too long",
			"pool", s.opt.Pool, "node", s.name, "address", s.address, "limit", p.max)
		return
	case !last:
		p.message = append(p.message, b...)
		return
	case len(p.message) > 0:
		b = append(p.message, b...)
		p.message = nil
	}
	if p.conn.handshake.pushes && b[0] == '>' {
		b = append([]byte{'*'}, b[1:]...) // all else is as in RESP2
	}
	if m, ok := resp.ReadPublished(b); ok {
		p.parts = m
		p.handler.Published(b, &p.parts)
		p.parts = resp.Published{}
		return
	}
	if !p.handler.Unrequested(b) {
		p.conn.replyPiece(b, true)
	}
}
