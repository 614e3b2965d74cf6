package backend

import (
	"slices"
	"strconv"
	"time"

	"ringmain/internal/ioloop"
)

// A client that hears UNCERTAIN may write the key again through another process, which knows nothing of this one's pending
// kills. So a write without a reply keeps its client waiting until the server can no longer execute it: until the reply
// arrives after all, or the server has confirmed the CLIENT KILL for its connection. Only if the server does not answer does
// the client get its error earlier, and this error says that the write may still be executed.

// patience is how long a server that does answer has to confirm a kill, in multiples of Options.Request. A busy server needs
// a turn of its event loop each to accept a connection, to tell its run id and to kill.
const patience = 3

// witness finds out whether the server at one address still answers, and has it confirm kills. It exists while writes to
// this address are late or in doubt, or a connection to it is silent or has an upload.
type witness struct {
	s       *Server
	address string
	// In Elapsed time: when the server was first asked, when it last answered, and when a connection last needed the witness.
	began, heard, needed time.Duration
	conn                 *witnessConn // nil until needed
	doubts               []*doubt
	timer                ioloop.Timer  // calls review
	due                  time.Duration // of the timer
	deferred             bool          // the latest review was put off after a stall
	// forUploads is set while the latest question was about uploads, see askAfresh.
	forUploads bool
	// rounds counts the questions that the server has answered or refused, see ask. asked is when the latest one was put, and redials
	// counts the connections on which one has had no answer.
	rounds, redials int
	asked           time.Duration
}

// doubt has the requests of a closed connection whose failures wait for the confirmation of its kill.
type doubt struct {
	kill     pendingKill
	closed   time.Duration // Elapsed time
	stalled  time.Duration // how long the loop has stood still since
	requests []heldFailure
}

type heldFailure struct {
	to  Receiver
	seq uint64
	f   *Failure
}

// confirms reports whether writes on the connection only fail when the server can no longer execute them.
func (c *Conn) confirms() bool {
	opt := c.server.opt
	return !opt.FailAtOnce && !opt.Unordered && !c.control && c.pubSub == nil
}

// witnessAt returns the witness for an address, and keeps it for at least two more reviews.
func (s *Server) witnessAt(address string) *witness {
	now := s.loop.Elapsed()
	for _, w := range s.witnesses {
		if w.address == address {
			w.needed = now
			return w
		}
	}
	w := &witness{s: s, address: address, began: now, needed: now}
	w.reviewLater()
	s.witnesses = append(s.witnesses, w)
	return w
}

// interval is the time between two reviews.
func (w *witness) interval() time.Duration { return w.s.opt.Request / silentPart }

func (w *witness) reviewLater() {
	w.due = w.s.loop.Elapsed() + w.interval()
	w.timer = w.s.loop.After(w.interval(), w.review)
}

// ask puts a question to the server, at most one in each interval, and only after the answer to the previous one. So a slow server gets
// no more work. The witness's own connection can be dead, too, so it is replaced after ever longer times without an answer.
// The question is about the connection with this CLIENT ID, unless it is 0.
func (w *witness) ask(id int64) {
	now := w.s.loop.Elapsed()
	switch c := w.conn; {
	case c != nil && now < w.asked+w.interval():
	case c == nil || c.closed:
		w.connectToAsk()
	case c.conn != nil && len(c.steps) == 0:
		w.asked = now
		question := []string{"PING"}
		if id != 0 {
			question = []string{"CLIENT", "LIST", "ID", strconv.FormatInt(id, 10)}
		}
		c.send(step{question, c.countRound})
		c.askAboutUploads()
	case len(w.doubts) == 0 && now >= w.asked+patience*w.s.opt.Request<<min(w.redials, maxRedialDoublings):
		w.redials++
		c.close()
		w.connectToAsk()
	}
}

// maxRedialDoublings limits the back-off of ask.
const maxRedialDoublings = 3

// askEarly calls a witness if a write on this silent connection is about to fail. A server that hangs has then had its
// timeout to answer soon after the write's own has ended.
func (c *Conn) askEarly(now time.Duration) {
	request := c.server.opt.Request
	if !c.confirms() || c.queue.len() == 0 || now < c.silentSince()+request/silentPart {
		return
	}
	soon := func(e *entry) bool { return c.givesUpAt(e) < now+request }
	closesSoon := soon(c.queue.at(c.queue.head))
	for p := c.queue.head; p < c.queue.tail; p++ {
		if e := c.queue.at(p); e.mayWrite && e.to != nil && (closesSoon || soon(e)) {
			w := c.server.witnessAt(c.attempt.address)
			w.connect()
			w.askAfresh()
			return
		}
	}
}

// askAfresh makes a witness whose latest answer was about uploads start over. Otherwise, that answer would buy a server that has hung since
// more time.
func (w *witness) askAfresh() {
	if w.listen(); !w.forUploads || w.heard <= w.began || !w.startOver() {
		return
	}
	w.timer.Stop() // so that a review falls on the end of the server's time
	w.reviewLater()
	if c := w.conn; c.conn != nil && len(c.steps) == 0 { // otherwise, a question is under way
		c.send(step{[]string{"PING"}, func([]byte) error { return nil }})
		c.askAboutUploads() // ask puts no question while this one is open
	}
	w.forUploads = false
}

// startOver forgets the server's earlier answers, unless writes are late or in doubt. It reports whether it has done so.
func (w *witness) startOver() bool {
	if len(w.doubts) > 0 || w.s.opt.Fence.overdue.any() {
		return false
	}
	w.began = w.s.loop.Elapsed()
	return true
}

// confirm passes on the failures of d when the server has confirmed the kill, or cannot do so.
func (s *Server) confirm(d *doubt) {
	if s.stopping || s.isRerouted() || d.kill.id == 0 || d.kill.runID == "" {
		d.end(false)
		return
	}
	w := s.witnessAt(d.kill.address)
	w.doubts = append(w.doubts, d)
	switch {
	case w.conn != nil && w.conn.runID != "":
		w.conn.kill(d.kill)
	case !s.sendsKill(d.kill): // otherwise, the first review connects if that is still necessary
		w.connect()
	}
}

// isRerouted reports whether the server is out of a cache. Its return begins with the fence, so no write needs to wait for a confirmation.
func (s *Server) isRerouted() bool { return s.opt.Reroutes && s.address == "" }

// endAllDoubts passes on all failures that wait for a confirmation.
func (s *Server) endAllDoubts() {
	for _, w := range slices.Clone(s.witnesses) {
		w.endDoubts(false, func(*doubt) bool { return true })
	}
}

// sendsKill reports whether an open shared connection has sent the CLIENT KILL for k.
func (s *Server) sendsKill(k pendingKill) bool {
	return slices.Contains(s.pendingKills, k) && slices.ContainsFunc(s.conns, func(c *Conn) bool { return c.RunID() == k.runID })
}

// settle ends the doubt about k, if there is one. confirmed is false if the server refuses to kill.
func (s *Server) settle(k pendingKill, confirmed bool) {
	for _, w := range s.witnesses {
		if w.address == k.address {
			w.endDoubts(confirmed, func(d *doubt) bool { return d.kill == k })
			return
		}
	}
}

// endDoubts passes on the failures of the selected doubts. Their Receivers may add other doubts.
func (w *witness) endDoubts(confirmed bool, selected func(*doubt) bool) {
	var ended []*doubt
	w.doubts = slices.DeleteFunc(w.doubts, func(d *doubt) bool {
		ends := selected(d)
		if ends {
			ended = append(ended, d)
		}
		return ends
	})
	for _, d := range ended {
		d.end(confirmed)
	}
}

func (d *doubt) end(confirmed bool) {
	var original, f *Failure // nearly all requests share one
	for _, r := range d.requests {
		if r.f != original {
			if original, f = r.f, r.f; !confirmed {
				f = f.unconfirmed()
			}
		}
		r.to.Failed(r.seq, f)
	}
}

// review ends the wait of the writes for which the server has taken too long.
func (w *witness) review() {
	s := w.s
	now := s.loop.Elapsed()
	stall := stallBefore(w.due, now)
	w.reviewLater()
	w.skip(stall, now)
	if w.deferred = stall > 0 && !w.deferred; w.deferred { // as in deadlines.fire
		return
	}
	silent := w.silent(now)
	w.endDoubts(false, func(d *doubt) bool {
		return silent || now >= d.closed+d.stalled+patience*s.opt.Request || w.isOutOfReach(d.kill)
	})
	s.eachConn(func(c *Conn) {
		if c.overdue > 0 && c.attempt.address == w.address && c.reviewOverdue(now, silent) {
			w.needed = now
		}
	})
	switch {
	case s.stopping:
	case len(w.doubts) > 0: // the shared connection that has sent a kill may be lost by now
		w.connect()
	case now > w.needed+2*w.interval():
		w.end()
	}
}

// isOutOfReach reports whether nobody can confirm a kill: the address leads to another process now, and no shared connection to the
// former one is left.
func (w *witness) isOutOfReach(k pendingKill) bool {
	return w.conn != nil && w.conn.runID != "" && w.conn.runID != k.runID && !w.s.sendsKill(k)
}

// silent reports whether the server has not answered on any connection of this loop within Options.Request of being asked.
// A server that has answered gets more time.
func (w *witness) silent(now time.Duration) bool {
	w.listen()
	if w.heard > w.began {
		return now >= w.heard+patience*w.s.opt.Request
	}
	return now >= w.began+silentPart*w.interval()
}

// listen updates heard with what the loop's other connections have received.
func (w *witness) listen() {
	w.s.eachConn(func(c *Conn) {
		switch {
		case c.attempt == nil || c.attempt.address != w.address:
		case c.state == ready:
			w.heard = max(w.heard, c.lastByte)
		default: // a refused handshake does not count
			w.heard = max(w.heard, c.lastReply)
		}
	})
}

// end removes the witness. Writes that are still in doubt fail without a confirmation.
func (w *witness) end() {
	w.timer.Stop()
	if w.conn != nil {
		w.conn.close()
	}
	w.s.witnesses = slices.DeleteFunc(w.s.witnesses, func(other *witness) bool { return other == w })
	w.endDoubts(false, func(*doubt) bool { return true })
}
