package backend

import (
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/resp"
)

type state uint8

const (
	waiting     state = iota // until it is time to dial again
	dialling                 // dialling has begun
	handshaking              // connected, but Ringmain has not sent any client's command yet
	ready
	closing // aborted; the loop will call the method Closed before this iteration ends
	stopped
)

// Conn is a connection to a server. It sends requests without waiting for the replies to earlier requests. When the
// connection is lost, Conn reconnects by itself. Conn implements ioloop.Handler.
type Conn struct {
	server   *Server
	protocol int
	database int
	index    int // 0, except for additional shared connections (see ParallelConn) and spare connections (see spareIndex)
	state    state
	attempt  *attempt // the latest attempt to connect; nil if there was none
	conn     ioloop.Conn
	framer   resp.Framer
	inReply  bool // the framer is in the middle of a reply or push
	arrived  int  // how many bytes of the current reply have arrived
	bulk     bool // the last input ended with a large value, or in the middle of one

	tokens      tokens
	inspection  inspection
	held        []byte // input that waits for the echo of a token, or at the gate
	transaction transaction
	queuedJob   job // of the open transaction, in a cache
	passage     passage
	silence     silence
	staging     staging
	upload      upload
	delivered   uint64 // the most bytes of requests that the server is known to have read, see countUpload

	queue    queue
	backlog  []byte // requests to send when the handshake is done
	written  uint64 // how many bytes of requests were passed to conn
	answered uint64 // how many of them belong to requests whose replies are complete
	overdue  int32  // how many writes in the queue are overdue, see overdue.go
	// late is the error for the overdue writes whose clients still wait.
	late *Failure
	// If failFast is not nil, new requests get this error at once. This begins when Ringmain cannot connect, or when a
	// reply is late. It ends when a handshake is complete, or when a reply arrives.
	failFast *Failure
	// lastByte is when the server last sent something, and lastReply is when it last completed a reply. Both are times of
	// the loop's clock (ioloop.Loop.Elapsed).
	lastByte, lastReply time.Duration
	deadlines
	handshake handshake
	closeInfo closeInfo
	// If an error from a node of a Redis Cluster arrives in pieces, errorStart collects them. Only the whole text shows
	// whether the error is a redirect.
	errorStart []byte
	onClosed   []func() // called when the aborted connection is closed
	epoch      uint64   // how often this connection was lost, see the method Epoch
	// control is set if the connection is only for SCRIPT KILL and FUNCTION KILL, see Server.Control.
	control   bool
	nearby    bool // see Nearby
	exhausted bool // see Exhausted
	// counted is set while the connection counts in Facts.connected.
	counted bool
	// usesPermit is set while the connection is in permitUse.users.
	usesPermit bool
	// dedicated is set if the connection is reserved for one session.
	dedicated *Dedicated
	// pubSub is set if the connection is for subscriptions.
	pubSub *PubSubConn

	attempts   int           // how many attempts to connect have failed since the last success
	problem    string        // why the last attempt failed, or ""
	readySince time.Duration // when the connection became ready; 0 after the connection was lost
	wasReady   bool          // set when the connection is ready for the first time
	redial     ioloop.Timer  // starts the next attempt
}

// reasonStopping is the reason that errors give when Ringmain stops.
const reasonStopping = "is not used any more: the proxy is stopping"

// closeInfo says why a connection was closed. The texts in reason and cause are for the log and for errors. If the
// connection was ready before, wasReady is set: Ringmain may have sent clients' commands on it.
type closeInfo struct {
	wasReady bool
	reason   string
	cause    error
}

func newConn(s *Server, protocol, database int) *Conn {
	c := &Conn{server: s, protocol: protocol, database: database}
	c.deadlines.init(c)
	return c
}

// Send sends a request, which is one complete command. It copies the request. The Receiver gets the outcome, together
// with the number seq. Set mayWrite if the command can change data. Set slow if the command can take long. The timeout
// is then Options.Slow.
func (c *Conn) Send(to Receiver, seq uint64, request []byte, mayWrite, slow bool) {
	c.submit(&entry{to: to, seq: seq, mayWrite: mayWrite, slow: slow, script: slow && callsScript(request)}, request, nil)
}

// SendQueued is Send for a command between MULTI and EXEC. The server only queues it, so an error is the server's own
// even if the command calls a script.
func (c *Conn) SendQueued(to Receiver, seq uint64, request []byte, slow bool) {
	c.submit(&entry{to: to, seq: seq, slow: slow, queued: true}, request, nil)
}

// SendExec is Send for EXEC. brief is set if only scripts can make the transaction slow.
func (c *Conn) SendExec(to Receiver, seq uint64, request []byte, mayWrite, slow, brief bool) {
	c.submit(&entry{to: to, seq: seq, mayWrite: mayWrite, slow: slow, brief: brief}, request, nil)
}

// submit sends a request and its further pieces, unless the connection refuses it. It copies the entry e.
func (c *Conn) submit(e *entry, request []byte, pieces [][]byte) {
	form := formOf(request)
	if f := c.refusalOf(form); f != nil {
		c.countRejected()
		e.to.Failed(e.seq, f)
		return
	}
	if c.server.gate != nil && form != formExec && c.refusesWrite(e, request) {
		return
	}
	e.module = form == formUnusual && e.mayWrite && c.server.gate != nil && callsModule(request)
	if !c.enqueue(e, request) {
		return
	}
	if len(pieces) > 0 {
		c.writePieces(pieces)
	}
	if form != formPlain {
		c.follow(form, request)
	}
}

// send does the work of Send, but does not check Refusal first. It copies the entry e.
func (c *Conn) send(e *entry, request []byte) {
	form := formOf(request)
	if c.enqueue(e, request) && form != formPlain {
		c.follow(form, request)
	}
}

// enqueue sends a request without a token, and makes it pending. If the connection has ended, the request fails, and the result
// is false.
func (c *Conn) enqueue(e *entry, request []byte) (pending bool) {
	s := c.server
	switch c.state {
	case ready:
		if s.opt.Permit != nil && !e.internal {
			c.usePermit()
		}
		if s.gate != nil {
			c.enterGate(e)
		}
	case closing, stopped:
		reason := reasonStopping
		if c.state == closing {
			reason = c.closeInfo.reason
		}
		c.countUnanswered(e)
		e.to.Failed(e.seq, s.failure(reason))
		return false
	}
	e.sent = s.loop.Elapsed()
	e.deadline = c.deadlines.clock(e.sent) + c.timeout(e)
	e.end = c.write(request)
	c.countSlow(e, request)
	c.queue.push(e)
	if e.mayWrite && !e.keyless {
		c.passage.afterWrites = c.queue.tail
	}
	c.deadlines.added(e.deadline)
	return true
}

// write sends bytes, or keeps them until the handshake is done. It returns their end, as in entry.end.
func (c *Conn) write(b []byte) (end uint64) {
	s := c.server
	s.queuedBound += len(b)
	if c.state != ready {
		c.backlog = append(c.backlog, b...)
		return uint64(len(c.backlog))
	}
	c.output(b)
	c.written += uint64(len(b))
	s.stats.Sent += uint64(len(b))
	return c.written
}

// Epoch returns a number that changes each time the connection is lost. The server may have been restarted in the
// meantime, and a restarted server has lost its scripts. So a script that was loaded in one epoch must be loaded again
// in the next epoch.
func (c *Conn) Epoch() uint64 { return c.epoch }

// Gone reports whether the connection is closed for good.
func (c *Conn) Gone() bool { return c.state == stopped }

// Refusal returns nil if the connection accepts new requests. Otherwise, new requests fail at once, and Refusal returns
// their error.
func (c *Conn) Refusal() *Failure {
	// The control connection and the connections for subscriptions are also used while the server is marked as down, and
	// without a permit.
	special := (c.control || c.pubSub != nil) && c.server.address != ""
	if c.failFast != nil || special {
		return c.failFast // this error describes the problem more exactly than the errors below
	}
	s := c.server
	if s.markedDown != nil {
		return s.explainedDown()
	}
	if s.opt.Fence.overdue.any() {
		return s.failure(reasonSilent)
	}
	if !s.permitted() { // the request cannot wait here for a new permit, because its key may be on another server by then
		return s.failure(ReasonNoPermit)
	}
	return nil
}

// Ready reports whether a new request would be sent at once, without waiting for a handshake, and the connection is not Silent.
func (c *Conn) Ready() bool { return c.state == ready && !c.silence.noticed && c.Refusal() == nil }

// Stalled reports whether the oldest pending request has at least the given age.
func (c *Conn) Stalled(age time.Duration) bool {
	return c.queue.len() > 0 && c.server.loop.Elapsed()-c.queue.at(c.queue.head).sent >= age
}

// InFlight returns the number of pending requests.
func (c *Conn) InFlight() int { return c.queue.len() }

func (c *Conn) queued() int {
	if c.conn == nil {
		return len(c.backlog)
	}
	return len(c.backlog) + c.unsent()
}

// dial begins to connect. If the address of the server is not known,
// the connection waits until Server.Move calls dial again.
// A dedicated connection also waits for its inbox and its turn.
func (c *Conn) dial() {
	s := c.server
	c.redial = nil
	if s.address == "" || c.dedicated != nil && c.dedicated.AwaitsInbox() {
		c.state = waiting
		if c.dedicated != nil && c.dedicated.turn == hasTurn {
			c.dedicated.endTurn()
		}
		if c.pubSub != nil && c.attempt != nil && s.markedDown != nil { // call Down now: a server that is down can be without an address for a long time, and then there is no attempt to connect
			c.pubSub.handler.Down(true)
		}
		return
	}
	if c.dedicated != nil && !c.dedicated.takeTurn() {
		c.state = waiting
		return
	}
	c.beginAttempt()
}

func (s *Server) dial(address string, timeout time.Duration, h ioloop.Handler) {
	if s.opt.Dial != nil {
		s.opt.Dial(s.loop, address, timeout, h)
	} else {
		s.loop.Dial(address, timeout, h)
	}
}

// Opened implements ioloop.Handler.
func (c *Conn) Opened(conn ioloop.Conn, err error) {
	if c.state != dialling { // the connection was stopped in the meantime
		if conn != nil {
			conn.Abort()
		}
		return
	}
	if err != nil {
		c.dialFailed(err)
		return
	}
	c.conn = conn
	c.forgetPartialReply()
	c.state = handshaking
	c.beginHandshake()
}

// forgetPartialReply makes the next input begin a new reply.
func (c *Conn) forgetPartialReply() {
	c.framer = resp.Framer{}
	c.inReply = false
	c.arrived = 0
	c.errorStart = nil
}

// Data implements ioloop.Handler.
func (c *Conn) Data(b []byte) int {
	c.lastByte = c.server.loop.Elapsed()
	c.server.stats.Received += uint64(len(b))
	c.passage.delays.received += int64(len(b))
	c.consume(b)
	if c.silence != (silence{}) {
		c.endSilence()
	}
	return len(b)
}

// consume passes on the held input and then b, as far as tokens and the gate allow.
func (c *Conn) consume(b []byte) {
	if c.passage.holds {
		c.endHold()
	}
	c.passage.permitted = false
	if c.inReply || c.inspection.active { // the server has done its part, so the wait for b was the network's
		c.deadlines.transferred(c.lastByte, uint64(len(b)))
	} else {
		c.deadlines.received(c.lastByte, len(b))
	}
	rest := b
	if len(c.held) > 0 {
		rest = append(c.held, b...)
		c.held = rest[:0]
	}
	for len(rest) > 0 && (c.state == ready || c.state == handshaking) {
		if c.server.gate != nil && c.holdsReply(rest) {
			break
		}
		if c.tokens.len() > 0 && c.mustInspect(rest) {
			rest = c.inspect(rest)
		} else {
			rest = rest[c.readPiece(rest):]
		}
	}
	if c.held != nil && len(c.held) == 0 && !c.keepsHeld() {
		c.held = nil
	}
	if c.passage.paused {
		c.readAgain()
	}
}

// readPiece passes on the beginning of b, up to the end of the current reply or push. It returns the number of these bytes.
func (c *Conn) readPiece(b []byte) int {
	n, last, err := c.framer.Scan(b)
	if err != nil {
		c.server.stats.Errors[metric.ErrorProtocol]++
		c.abort("sent an invalid reply", err)
		return len(b)
	}
	piece := b[:n]
	c.inReply = !last
	switch {
	case c.framer.Kind() == '>':
		// A push is not the reply to a request. Commands that make the server send pushes never use a shared
		// connection. So if a push arrives on a shared connection, Ringmain drops it.
		switch {
		case c.state != ready:
		case c.dedicated != nil:
			c.dedicated.pushPiece(piece, last)
		case c.pubSub != nil:
			c.pubSub.piece(piece, last)
		}
	case c.state == handshaking:
		c.handshakePiece(piece, last)
	case c.pubSub != nil:
		c.pubSub.piece(piece, last)
	default:
		c.bulk = n+c.framer.Left() >= bulkValue
		c.replyPiece(piece, last)
	}
	return n
}

// bulkValue is the size in bytes from which a value is worth larger reads.
const bulkValue = 8 << 10

// ExpectsBulk implements ioloop.BulkReader. It is never true for subscriptions, whose messages go to many clients.
func (c *Conn) ExpectsBulk() bool { return c.bulk }

// replyPiece passes on a piece of the reply to the oldest pending request.
func (c *Conn) replyPiece(b []byte, last bool) {
	if c.queue.len() == 0 {
		c.server.stats.Errors[metric.ErrorProtocol]++
		c.abort("sent an unexpected reply", errUnexpectedReply)
		return
	}
	e := c.queue.at(c.queue.head)
	beginsError := !e.started && b[0] == '-'
	if beginsError {
		if e.required {
			if e.to != nil {
				e.to.Reply(e.seq, b, last)
			}
			c.abort(reasonRequired, nil)
			return
		}
		if len(c.errorStart) == 0 {
			c.countError(e, b)
		}
		if e.barrier {
			c.barrierRefused()
		}
		if e.module {
			c.server.opt.Facts.moduleRefusals.Add(1)
		}
	}
	if beginsError && (c.server.opt.Cluster && !e.script || e.blocking) || len(c.errorStart) > 0 { // only the whole error shows whether it is a redirect or an interruption
		if b = c.joinError(b, last); b == nil {
			return
		}
		if to, seq, mayWrite := e.to, e.seq, e.mayWrite; e.blocking && c.dedicated.resumes(to, b) {
			c.endRequest(e)
			c.dedicated.resume(to, seq, mayWrite)
			return
		}
	}
	to, seq, script, whole := e.to, e.seq, e.script, last && !e.started
	if e.work != noWork { // the server has done its part
		c.endJob(e, !beginsError)
	}
	if last {
		c.endRequest(e)
		c.arrived = 0
	} else {
		e.started = true
		if c.arrived += len(b); c.arrived+c.framer.Left() >= c.server.opt.LargeReply {
			c.relieve()
		}
	}
	if f := c.serverFailure(b, whole, script); to != nil && f != nil {
		to.Failed(seq, f)
	} else if to != nil {
		to.Reply(seq, b, last)
	}
	if last && c.dedicated != nil {
		c.dedicated.closeIfDrained()
	}
}

// endRequest is called when the reply to e, the oldest pending request, is complete. It removes e from the queue.
func (c *Conn) endRequest(e *entry) {
	if e.overdue {
		c.overdueReplied()
	}
	c.countDuration(e)
	*c.server.latest = Exchange{Server: c.server, Sent: e.sent, Begun: max(e.sent, c.lastReply), Ended: c.lastByte}
	c.lastReply, c.answered = c.lastByte, e.end
	c.uncountSlow(e)
	c.queue.pop()
	c.failFast = nil
}

// Drained implements ioloop.Handler.
func (c *Conn) Drained() { c.server.wake() }

// HalfClosed implements ioloop.Handler. The server will send nothing more, so the connection is useless.
func (c *Conn) HalfClosed() { c.abort(reasonClosed, nil) }

// abort closes the connection at once. The loop then calls Closed, which handles the pending requests.
func (c *Conn) abort(reason string, err error) {
	if c.state != ready && c.state != handshaking {
		return
	}
	c.closeInfo = closeInfo{c.state == ready, reason, err}
	c.state = closing
	c.conn.Abort()
}

// Closed implements ioloop.Handler.
func (c *Conn) Closed(err error) {
	c.deadlines.stop()
	c.countConnected(false)
	if c.state != closing && c.state != stopped {
		c.closeInfo = closeInfo{c.state == ready, reasonClosed, err}
		c.state = closing
	}
	c.passLastReply()
	if c.state == stopped {
		return
	}
	unsent := c.unsent()
	c.conn, c.staging, c.silence = nil, staging{}, silence{}
	if c.closeInfo.wasReady {
		c.connectionLost(unsent)
	} else {
		c.server.stats.Errors[metric.ErrorHandshake]++
		c.attemptFailed(c.closeInfo.reason, c.closeInfo.cause)
	}
	c.runOnClosed()
}

// connectionLost is called when a ready connection was closed. unsent is the number of bytes that the kernel has not
// accepted.
func (c *Conn) connectionLost(unsent int) {
	s := c.server
	isNew := c.isNewLoss()
	s.opt.Log.Log(noContext, levelOf(isNew), "connection to server lost", "pool", s.opt.Pool,
		"node", s.name, "address", c.attempt.address, "reason", c.closeInfo.reason, causeOf(c.closeInfo.cause),
		"pending", c.queue.len())
	c.state = waiting
	c.epoch++
	s.suspect(false)
	if c.hasClientRequests() {
		s.fenceOff(c.pendingKill(), c.takeOverdue())
	}
	errs := s.failuresAt(c.attempt.address, c.closeInfo.reason)
	acceptedBytes := c.written - uint64(unsent)
	c.written, c.answered, c.delivered, c.upload = 0, 0, 0, upload{}
	if c.dedicated != nil {
		c.dedicated.lost(errs, acceptedBytes)
		return
	}
	c.failAll(errs, acceptedBytes)
	if c.pubSub != nil {
		c.pubSub.handler.Down(false)
	}
	c.reconnect()
	s.wake()
}

// atCurrentAddress reports whether the connection was opened to the server's current address. If not, the log already has a
// message about the change of address.
func (c *Conn) atCurrentAddress() bool { return c.attempt.address == c.server.address }

// mayHaveSent reports whether Ringmain may have sent requests on the connection. This is possible if the connection is
// ready, or was ready until it was aborted in this iteration of the loop.
func (c *Conn) mayHaveSent() bool {
	return c.state == ready || c.state == closing && c.closeInfo.wasReady
}
