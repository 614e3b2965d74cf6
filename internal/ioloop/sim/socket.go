package sim

import "time"

// socket is one end of a connection in the kernel of its host. The process's data waits in queue. When it is sent, it
// moves to flight, and when it arrives, to peer.in. After the process has closed the socket, the kernel still delivers
// this data.
type socket struct {
	w             *World
	host          string
	local, remote string
	peer          *socket
	conn          *Conn     // nil for a Peer, and after the process has closed the socket
	backlog       *listener // the listener that accepts the connection; nil after the TCP handshake
	onDeliver     func()    // s.deliver, stored here to avoid an allocation for each call

	queue      []byte        // accepted from the process, but not sent
	flight     []segment     // sent, but not arrived, the oldest first
	outCap     int           // the maximum size of queue and inFlight together
	inFlight   int           // the number of bytes that were sent but not acknowledged
	unread     int           // the number of sent bytes that the peer's process has not read yet, as far as the sender knows
	lastArrive time.Duration // when the last segment arrives
	held       bool          // a partition blocks the oldest segment
	forgotten  bool          // no segment arrives any more, see World.Forget
	ackArrive  int           // bytes that have arrived, but a partition blocks their acknowledgement
	ackRead    int           // bytes that the peer's process has read, but because of a partition, the sender does not know this yet
	fin        bool          // the process has closed the socket for writing
	finSent    bool
	rstSent    bool

	in     []byte // received, but not read
	inCap  int
	eof    bool // a FIN has arrived
	reset  bool // a reset has arrived
	closed bool // the process has closed the socket
}

type segmentKind uint8

const (
	segData segmentKind = iota
	segAck              // the last step of the TCP handshake
	segFIN
	segRST
)

type segment struct {
	at   time.Duration
	kind segmentKind
	data []byte
}

// newSocket creates one end of a connection. The caller sets its peer.
func (w *World) newSocket(host, local, remote string) *socket {
	if len(w.sockets) >= w.sweepAt {
		w.sweep()
	}
	s := &socket{w: w, host: host, local: local, remote: remote, outCap: w.bufferSize(), inCap: w.bufferSize()}
	s.onDeliver = s.deliver
	w.sockets = append(w.sockets, s)
	return s
}

// sweep removes connections that are completely finished.
func (w *World) sweep() {
	live := w.sockets[:0]
	for _, s := range w.sockets {
		if !s.finished() || !s.peer.finished() {
			live = append(live, s)
		}
	}
	clear(w.sockets[len(live):])
	w.sockets = live
	w.sweepAt = 2*len(live) + 64
}

// finished reports whether the process has closed the socket and all its data has arrived.
func (s *socket) finished() bool {
	return s.closed && len(s.flight) == 0 && len(s.queue) == 0
}

// room returns how many more bytes the kernel accepts for sending.
func (s *socket) room() int {
	if s.fin || s.reset || s.rstSent {
		return 0
	}
	return max(0, s.outCap-len(s.queue)-s.inFlight)
}

// send accepts as much of b as fits into the buffer, and returns the number of bytes.
func (s *socket) send(b []byte) int {
	n := min(s.room(), len(b))
	if n > 0 {
		s.queue = append(s.queue, b[:n]...)
		s.transmit()
	}
	return n
}

// transmit sends data from the queue, as much as fits into the peer's buffer.
func (s *socket) transmit() {
	if s.rstSent || s.reset {
		return
	}
	for len(s.queue) > 0 && s.unread < s.peer.inCap {
		n := s.w.segmentSize(min(len(s.queue), s.peer.inCap-s.unread))
		s.push(segment{kind: segData, data: s.queue[:n:n]})
		s.queue = s.queue[n:]
		s.unread += n
		s.inFlight += n
	}
	if len(s.queue) > 0 {
		return
	}
	s.queue = nil
	if s.fin && !s.finSent {
		s.finSent = true
		s.push(segment{kind: segFIN})
	}
}

// push sends a segment. Segments arrive in the order in which they were sent.
func (s *socket) push(g segment) {
	g.at = max(s.lastArrive, s.w.now+s.w.delay(s.host, s.peer.host))
	s.lastArrive = g.at
	s.flight = append(s.flight, g)
	s.w.at(g.at, s.onDeliver)
}

// deliver delivers the segments that have arrived by now.
func (s *socket) deliver() {
	for !s.held && !s.forgotten && len(s.flight) > 0 && s.flight[0].at <= s.w.now {
		if s.w.cut(s.host, s.peer.host) {
			s.held = true
			return
		}
		g := s.flight[0]
		s.flight[0] = segment{}
		s.flight = dropFirst(s.flight)
		s.arrive(g)
	}
}

// arrive handles the arrival of a segment at the peer.
func (s *socket) arrive(g segment) {
	p := s.peer
	switch g.kind {
	case segData:
		s.w.traceSegment(s, "%d bytes", len(g.data))
		if s.w.cut(p.host, s.host) {
			s.ackArrive += len(g.data)
		} else {
			s.inFlight -= len(g.data)
			s.wakeWriter()
		}
		p.receive(g.data)
	case segAck:
		s.w.accepted(p)
	case segFIN:
		s.w.traceSegment(s, "FIN")
		p.eof = true
		p.wakeReader()
	case segRST:
		s.w.traceSegment(s, "RST")
		if !p.reset {
			p.reset, p.queue = true, nil
			p.closed = p.closed || p.backlog != nil
			p.wakeReader()
		}
	}
}

// receive stores arriving data. If the process has closed the socket, the reply is a reset.
func (s *socket) receive(b []byte) {
	switch {
	case s.reset:
	case s.closed:
		s.sendReset()
	default:
		s.in = join(s.in, b)
		s.wakeReader()
	}
}

// take removes the first n received bytes and returns them to the process.
func (s *socket) take(n int) []byte {
	b := s.in[:n:n]
	s.in = s.in[n:]
	if len(s.in) == 0 {
		s.in = nil
	}
	if s.w.cut(s.host, s.peer.host) {
		// There is room for more data now, but the sender does not learn this until the partition has ended.
		s.peer.ackRead += n
	} else {
		s.peer.unread -= n
		s.peer.transmit()
	}
	return b
}

// acknowledged processes the acknowledgements that a partition has blocked.
func (s *socket) acknowledged() {
	if s.ackArrive == 0 && s.ackRead == 0 {
		return
	}
	s.inFlight -= s.ackArrive
	s.unread -= s.ackRead
	s.ackArrive, s.ackRead = 0, 0
	s.transmit()
	s.wakeWriter()
}

// shutdownWrite sends a FIN after the data that the kernel has accepted.
func (s *socket) shutdownWrite() {
	if !s.fin {
		s.fin = true
		s.transmit()
	}
}

// close is called when the process closes the socket. If abort is true, or if there is unread input, the kernel sends a
// reset. Otherwise, it sends the remaining data and a FIN.
func (s *socket) close(abort bool) {
	if s.closed {
		return
	}
	unread := len(s.in) > 0
	s.closed, s.conn, s.in = true, nil, nil
	if s.reset {
		return
	}
	if abort || unread {
		s.sendReset()
	} else {
		s.shutdownWrite()
	}
}

// sendReset discards unsent data and sends a reset. The data in flight may still arrive before the
// reset, completely or in part.
func (s *socket) sendReset() {
	if s.rstSent || s.reset {
		return
	}
	s.rstSent, s.queue = true, nil
	if len(s.flight) > 0 && s.w.chance(0.5) {
		keep := s.w.rng.IntN(len(s.flight) + 1)
		for _, g := range s.flight[keep:] {
			s.inFlight -= len(g.data)
		}
		clear(s.flight[keep:])
		s.flight = s.flight[:keep]
	}
	s.push(segment{kind: segRST})
}

// wakeReader makes the loop handle new input, or the end of the input.
func (s *socket) wakeReader() {
	if s.conn != nil {
		s.conn.serveLater()
	}
}

// wakeWriter makes the loop continue with output that did not fit into the buffer.
func (s *socket) wakeWriter() {
	if s.conn != nil && s.conn.blocked() {
		s.conn.serveLater()
	}
}

func (w *World) traceSegment(s *socket, format string, args ...any) {
	if w.trace != nil {
		w.Logf(s.peer.host, "<- "+s.local+" "+format, args...)
	}
}
