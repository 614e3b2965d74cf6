package backend

import (
	"slices"

	"ringmain/internal/servererr"
)

// Stays reports whether the blocking request or the watch with this Receiver may go on where it is. A nil Stays is false for all.
type Stays func(to Receiver) bool

// EarlyEnder is a Receiver whose blocking request has a valid result at any time, as WAIT has. A drain ends it as if it had
// timed out.
type EarlyEnder interface{ EndsEarly() }

// blocker returns the Receiver of the pending blocking request, which may still wait for the handshake, or nil.
func (d *Dedicated) blocker() Receiver {
	q := &d.conn.queue
	if q.len() == 0 || !q.at(q.tail-1).blocking {
		return nil
	}
	return q.at(q.tail - 1).to
}

// resumable reports whether a blocking request with a Resumer is pending.
func (d *Dedicated) resumable() bool {
	_, ok := d.blocker().(Resumer)
	return ok
}

// stays reports whether a drain leaves the connection alone. It never leaves one that tracks keys, because some of those may move.
func (d *Dedicated) stays(stays Stays) bool {
	switch {
	case stays == nil || d.tracks:
		return false
	case d.watcher != nil:
		return stays(d.watcher)
	}
	return d.resumable() && stays(d.blocker())
}

// unblockForDrain ends the blocking request of a draining connection.
func (d *Dedicated) unblockForDrain() {
	if d.conn.server.markedDown != nil { // CLIENT UNBLOCK cannot be sent
		d.closeDrained()
		return
	}
	reason := "ERROR"
	if _, ok := d.blocker().(EarlyEnder); ok {
		reason = "TIMEOUT"
	}
	d.Unblock(reason, unblockReceiver{d})
}

// endsForDrain reports whether b begins with the error by which unblockForDrain has ended the request e. No client sees this reply, and
// it shows no data, so it need not wait at the gate.
func (d *Dedicated) endsForDrain(e *entry, b []byte) bool {
	_, resumes := e.to.(Resumer)
	return resumes && d.Draining() && servererr.OfReply(b) == servererr.UnblockedByClient
}

// Interrupt ends the blocking requests that have a Resumer and do not stay, as Drain does. It leaves all other requests alone.
func (s *Server) Interrupt(stays Stays) {
	chosen := func(d *Dedicated) bool {
		return d.resumable() && !d.Draining() && (stays == nil || !stays(d.blocker()))
	}
	if slices.ContainsFunc(s.dedicated, chosen) {
		d := &drain{s: s, remaining: 1, done: func() {}}
		d.drainDedicated(chosen, s.opt.Request)
	}
}

// Leave is Disconnect for a server that may still answer. It first ends the blocking requests that have a Resumer, because only the
// server can tell that they have taken nothing. This takes a quarter of Options.Request, or longer while it makes
// progress (see closeRest). New requests wait meanwhile.
// Leave calls done after Disconnect, perhaps before it returns.
func (s *Server) Leave(reason string, done func()) {
	for _, d := range slices.Clone(s.dedicated) {
		if d.resumable() && d.conn.awaitsHandshake() {
			d.takeAway(reason)
		}
	}
	if !slices.ContainsFunc(s.dedicated, (*Dedicated).resumable) {
		s.Disconnect(reason)
		done()
		return
	}
	s.Pause()
	d := &drain{s: s, remaining: 1}
	d.done = func() {
		s.Disconnect(reason)
		s.Resume()
		done()
	}
	d.drainDedicated((*Dedicated).resumable, s.opt.Request/silentPart)
}

// Unavailable reports whether a server's error says that it cannot execute commands at the moment, and has not executed this
// one: it is loading its data, or has become a replica. It only needs the beginning of the reply, which must not be a script's.
func Unavailable(reply []byte) bool {
	return servererr.OfReply(reply).Is(servererr.Loading, servererr.PrimaryDown, servererr.ReadOnly)
}

// ReadOnly reports whether a reply is the error of a replica for a write.
func ReadOnly(reply []byte) bool { return servererr.OfReply(reply) == servererr.ReadOnly }

// Lasting reports whether the failure is a mistake in the client's settings, so that waiting for the server cannot help.
// See connectFailure.
func (f *Failure) Lasting() bool { return servererr.KindOf(f.Text).IsGeneric() && f.Text != f.Reason }
