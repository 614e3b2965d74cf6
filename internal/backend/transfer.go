package backend

import (
	"slices"
	"strconv"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// A large request or reply that makes progress is not late, and neither are the requests behind it. See "Slow transfers" in DESIGN.md.

// minRate is the rate in bytes per second from which a transfer uses up no timeout.
const minRate = 64 << 10

// uploadsPerQuestion keeps the reply to a CLIENT LIST well below maxHandshakeReply.
const uploadsPerQuestion = 32

// transferred turns the connection's clock back by the time that n bytes take at minRate, but not beyond the start of the oldest request.
// No request gets more than its whole timeout, so a transfer that stops is late as soon as any other request. A small n does nothing.
func (d *deadlines) transferred(now time.Duration, n uint64) {
	c, q := d.c, &d.c.queue
	if n < minRate/1000 || q.len() == 0 || c.state != ready {
		return
	}
	head, clock := q.at(q.head), d.clock(now)
	back := min(time.Duration(n)*(time.Second/minRate), clock-(head.deadline-c.timeout(head)))
	if back <= 0 {
		return
	}
	d.paused += back
	for p := q.tail - 1; p > q.head; p-- {
		e := q.at(p)
		latest := clock - back + c.timeout(e)
		if e.deadline <= latest {
			break
		}
		e.deadline = latest
	}
}

// upload follows large requests that have been pending for a quarter of Options.Request. The zero value stands for none.
type upload struct {
	answered, accepted uint64        // Conn.answered and Conn.accepted at the latest look
	movedAt            time.Duration // Elapsed time of the latest progress, or of the beginning
}

// reviewUpload has the witness ask for the progress of large requests. Call it at each witness.interval.
func (c *Conn) reviewUpload(now time.Duration) {
	opt := c.server.opt
	if !c.confirms() || !c.Stalled(opt.Request/silentPart) || !c.hasLargeRequest() {
		c.upload = upload{}
		return
	}
	if c.upload == (upload{}) {
		c.upload = upload{answered: c.answered, accepted: c.accepted(), movedAt: now}
		c.delivered = max(c.delivered, c.answered)
	}
	u := &c.upload
	if now-u.movedAt >= opt.Request && u.answered == c.answered && u.accepted >= c.accepted() {
		return // it has arrived or is stuck, and a busy server gets no more questions
	}
	w := c.server.witnessAt(c.attempt.address)
	if w.conn == nil {
		w.forUploads = true
	}
	if w.lacksConnection() { // a lost SYN or a full server is no hang: a server that hangs still accepts connections
		c.countUpload(0, false)
	}
	w.ask(c.handshake.id)
}

// hasLargeRequest reports whether a request of at least bulkValue bytes is pending, and its reply has not begun.
func (c *Conn) hasLargeRequest() bool {
	start := c.answered
	for p := c.queue.head; p < c.queue.tail && c.written-start >= bulkValue; p++ {
		e := c.queue.at(p)
		if e.end-start >= bulkValue && !e.started && !e.blocking {
			return true
		}
		start = e.end
	}
	return false
}

// accepted returns how many bytes of requests the kernel has accepted from a ready connection.
func (c *Conn) accepted() uint64 { return c.written - min(c.written, uint64(c.unsent())) }

// countUpload credits the progress since its last call. If isListed is set, the server has read at least so many bytes of requests.
// Otherwise, the kernel's progress counts.
func (c *Conn) countUpload(read uint64, isListed bool) {
	u, now := &c.upload, c.server.loop.Elapsed()
	accepted := max(u.accepted, c.accepted())
	n := accepted - u.accepted
	if isListed {
		read = max(c.delivered, min(read, accepted))
		n, c.delivered = read-c.delivered, read
	}
	u.answered, u.accepted = c.answered, accepted
	if n == 0 {
		return
	}
	u.movedAt = now
	if standsStill := c.passage.holds || c.staging.withheld || c.dedicated != nil && c.dedicated.paused; !standsStill {
		c.deadlines.transferred(now, n)
	}
}

// lacksConnection reports whether the witness has dialled, but has no open connection.
func (w *witness) lacksConnection() bool {
	return w.conn != nil && (w.conn.conn == nil || w.conn.closed)
}

// uploads reports whether the connection has an upload to the server of a witness.
func (c *Conn) uploads(w *witness) bool {
	return c.upload != (upload{}) && c.state == ready && c.attempt.address == w.address
}

// askAboutUploads asks the server how much it has of the uploads to it, if there are any.
func (c *witnessConn) askAboutUploads() {
	w := c.w
	var conns []*Conn
	w.s.eachConn(func(conn *Conn) {
		if conn.uploads(w) && (conn.handshake.runID == c.runID || conn.handshake.runID == "") {
			conns = append(conns, conn)
		}
	})
	if len(conns) > 0 && w.startOver() { // otherwise, earlier answers would buy a server that hangs more time
		w.forUploads = true
	}
	for some := range slices.Chunk(conns, uploadsPerQuestion) {
		question := []string{"CLIENT", "LIST", "ID"}
		var answered []uint64 // by the time of the reply, it could include what the server reports as held
		for _, conn := range some {
			answered = append(answered, conn.answered)
			question = append(question, strconv.FormatInt(conn.handshake.id, 10))
		}
		c.send(step{question, func(reply []byte) error {
			w.countUploads(some, answered, reply)
			return nil
		}})
	}
}

// countUploads gets the reply to a question of askAboutUploads, with each Conn.answered at the time of the question. A refusal only shows
// that the server is running, so that the kernel's progress counts.
func (w *witness) countUploads(conns []*Conn, answered []uint64, reply []byte) {
	list, _ := resp.Bulk(reply)
	held := map[string]uint64{}
	for client := range serverinfo.Clients(string(list)) {
		held[client.ID] = client.Input
	}
	for i, c := range conns {
		if n, isListed := held[strconv.FormatInt(c.handshake.id, 10)]; c.uploads(w) {
			c.countUpload(answered[i]+n, isListed)
		}
	}
}
