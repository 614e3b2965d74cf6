package replica

import (
	"bytes"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/servererr"
)

// read is a command that reads a key, and that the Hedger can send to two servers.
type read struct {
	LateRead
	hedger   *Hedger
	client   Client
	receiver backend.Receiver // gets the outcome
	sent     time.Duration    // when it was sent to the first server, by the loop's Elapsed
	attempts [2]attempt
	pending  int      // attempts without a complete outcome
	chosen   *attempt // the attempt whose reply the client gets; nil until a reply begins
	// failure is set when one of two attempts has failed, but the other one may still succeed.
	failure *backend.Failure
	refused bool // counted in metric.Hedges.Refused

	listed       bool
	older, newer *read // the neighbours in the list of the Hedger
}

// list adds the read to the Hedger's list of reads that can become late.
func (r *read) list() {
	h := r.hedger
	r.listed, r.older = true, h.newest
	if h.newest != nil {
		h.newest.newer = r
	} else {
		h.oldest = r
	}
	h.newest = r
}

// unlist removes the read from the Hedger's list of reads that can become late. It is called when the read is sent to a
// second server, or no longer needs one.
func (r *read) unlist() {
	if !r.listed {
		return
	}
	h := r.hedger
	if r.older != nil {
		r.older.newer = r.newer
	} else {
		h.oldest = r.newer
	}
	if r.newer != nil {
		r.newer.older = r.older
	} else {
		h.newest = r.older
	}
	r.listed, r.older, r.newer = false, nil, nil
	r.client.CountCopy(-len(r.Text))
}

// attempt is one of the two requests of a read. It implements backend.Receiver.
type attempt struct {
	read  *read
	begun bool // a piece of the reply has arrived, or the attempt has failed
}

// begin is called for each piece of a reply, and when the attempt has failed. It measures how long the first server
// took to begin its reply, because the Hedger uses these times to decide when a read is late. If HedgeSettings.After is set,
// it does not need them. A server may quickly return an error, although it would be slow to execute the read. So a
// failure only counts if it took at least h.after.
func (a *attempt) begin(failed bool) {
	if a.begun {
		return
	}
	a.begun = true
	r, h := a.read, a.read.hedger
	if a != &r.attempts[0] || h.settings.After > 0 {
		return
	}
	now := h.loop.Elapsed()
	if delay := now - r.sent; !failed || delay >= h.after {
		h.delays.add(now, delay)
	}
}

// Reply implements backend.Receiver.
func (a *attempt) Reply(seq uint64, b []byte, last bool) {
	r := a.read
	if r.chosen == nil && last && (r.pending > 1 || r.failure != nil) && isUnavailable(b) {
		a.Failed(seq, &backend.Failure{Text: string(bytes.TrimSpace(b[1:]))})
		return
	}
	a.begin(false)
	budget := &r.hedger.budget
	if r.chosen == nil {
		r.unlist()
		if r.chosen = a; a == &r.attempts[1] {
			r.hedger.counts[r.Server].Won++
		}
	}
	if r.chosen != a { // the client already gets the reply of the other attempt
		budget.discarded(len(b))
		if last {
			a.end()
		}
		return
	}
	budget.replied(len(b))
	receiver := r.receiver
	if last {
		a.end()
	}
	receiver.Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (a *attempt) Failed(seq uint64, f *backend.Failure) {
	r := a.read
	a.begin(true)
	switch {
	case r.chosen != nil && r.chosen != a: // the client already gets the reply of the other attempt
		a.end()
		return
	case r.chosen == nil && r.pending > 1: // the other server may still reply
		r.failure = f
		a.end()
		return
	case r.chosen == nil && r.failure != nil:
		f = r.failure
	}
	receiver := r.receiver
	r.unlist()
	a.end()
	receiver.Failed(seq, f)
}

// end is called when the attempt has its complete outcome. The attempt must not be used afterwards.
func (a *attempt) end() {
	r := a.read
	if r.pending--; r.pending == 0 {
		r.hedger.keep(r)
	}
}

// isUnavailable reports whether a reply says that the server cannot execute any reads now. Another server may still
// reply to the read.
func isUnavailable(reply []byte) bool { return servererr.OfReply(reply).IsNotReady() }

// Keep tells the Hedger not to send a read to a second server. Sessions call Keep when they themselves send the read to
// another server, for example because the first one is a replica that cannot execute it. receiver is the Receiver of the
// read. If this Receiver does not come from Begin, Keep does nothing.
func Keep(receiver backend.Receiver) {
	if a, ok := receiver.(*attempt); ok {
		a.read.unlist()
	}
}

// Answered reports whether the client already gets the reply of another server to the same read. Then the outcome of this
// request does not matter. receiver is the Receiver of the request.
func Answered(receiver backend.Receiver) bool {
	a, ok := receiver.(*attempt)
	return ok && a.read.chosen != nil && a.read.chosen != a
}
