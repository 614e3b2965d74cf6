package replica

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/router"
)

// MaxHedged is the maximum size of a request that is sent to a second server, in bytes.
const MaxHedged = 16 << 10

// HedgeSettings are the settings for late reads in a pool.
type HedgeSettings struct {
	// After is the time after which a read without a reply is late. If it is 0, the Hedger uses the 99th percentile of the
	// delays in the last minute.
	After time.Duration
	// Percent is the maximum share of reads that are also sent to a second server, in percent.
	Percent int
}

// Client is the session that has sent a read.
type Client interface {
	// SendAgain sends a late read to another server, and reports whether there is another server. The Receiver second gets
	// the outcome of this request.
	SendAgain(r *LateRead, second backend.Receiver) bool
	// The Hedger copies each request, and calls CountCopy to count n bytes as memory of the client. n is negative when the
	// Hedger no longer needs the copy.
	CountCopy(n int)
}

// LateRead is what a Client needs to send a read again.
type LateRead struct {
	Server  int32        // the number of the server that gets the read first
	Scope   router.Scope // says which pools the session could use when it sent the read
	Command *command.Command
	Seq     uint64 // the number that the Receiver gets with the reply
	Text    []byte // the request
}

// Hedger sends the late reads of a pool to a second server. It belongs to one event loop.
type Hedger struct {
	loop     ioloop.Loop
	settings HedgeSettings
	counts   []metric.Hedges // the index is the number of the server that got the read first
	delays   recentDelays
	after    time.Duration // the result of the method After
	updated  time.Duration // when the field after was last computed, by the loop's Elapsed
	budget   budget
	// oldest and newest are the ends of the list of reads that have no reply and were sent to one server only.
	oldest, newest *read
	timer          ioloop.Timer
	free           []*read
}

const (
	// updateInterval is how often the 99th percentile is computed.
	updateInterval = time.Second
	// budgetPause is how long late reads wait before the budget is checked again.
	budgetPause = 2 * time.Millisecond
	// keptReads limits the unused reads that are kept for reuse, and keptText the size of their buffers, in bytes.
	keptReads = 4096
	keptText  = 1 << 10
)

// newHedger returns the Hedger of a pool. counts has an element for each server, and the Hedger updates these elements.
func newHedger(loop ioloop.Loop, settings HedgeSettings, counts []metric.Hedges) *Hedger {
	h := &Hedger{loop: loop, counts: counts}
	h.budget.fill()
	h.Use(settings)
	return h
}

// CountIn replaces the slice of counts that newHedger got. From now on, the Hedger adds its counts to the elements of the new
// slice.
func (h *Hedger) CountIn(counts []metric.Hedges) { h.counts = counts }

// Use replaces the settings.
func (h *Hedger) Use(settings HedgeSettings) {
	h.settings = settings
	h.budget.share = float64(settings.Percent) / 100
	h.update(h.loop.Elapsed())
}

// Stop makes the Hedger send no more reads to a second server. Reads that have no reply yet still get one from the servers
// to which they were already sent.
func (h *Hedger) Stop() {
	if h.timer != nil {
		h.timer.Stop()
		h.timer = nil
	}
	for h.oldest != nil {
		h.oldest.unlist()
	}
}

// After returns the time after which a read without a reply is late, or 0 if this time is not known yet.
func (h *Hedger) After() time.Duration { return h.after }

// update computes h.after. If there were too few reads in the last minute, the earlier result stays.
func (h *Hedger) update(now time.Duration) {
	h.updated = now
	before := h.after
	if h.settings.After > 0 {
		h.after = h.settings.After
	} else if p := h.delays.percentile99(now); p > 0 {
		h.after = p
	}
	if h.after != before && h.timer != nil {
		h.timer.Stop()
		h.timer = nil
		h.setTimer()
	}
}

// updateIfDue calls h.update if h.after is not known yet, or if the last update was at least updateInterval ago.
func (h *Hedger) updateIfDue(now time.Duration) {
	if h.after == 0 || now-h.updated >= updateInterval {
		h.update(now)
	}
}

// Begin is called before a read is sent to its first server. It returns the Receiver for this first request. Even if the
// read is sent to a second server later, the given receiver gets only one outcome: the first reply, or the first failure
// if no server replies. The text of the request is copied.
func (h *Hedger) Begin(client Client, receiver backend.Receiver, request LateRead) backend.Receiver {
	now := h.loop.Elapsed()
	h.updateIfDue(now)
	h.budget.read()
	r := h.unused()
	text := append(r.Text[:0], request.Text...)
	*r = read{LateRead: request, hedger: h, client: client, receiver: receiver, sent: now, pending: 1}
	r.Text = text
	r.attempts[0].read, r.attempts[1].read = r, r
	client.CountCopy(len(text))
	r.list()
	h.setTimer()
	return &r.attempts[0]
}

// unused returns a read from the list h.free or, if this list is empty, a new one.
func (h *Hedger) unused() *read {
	n := len(h.free)
	if n == 0 {
		return &read{}
	}
	r := h.free[n-1]
	h.free = h.free[:n-1]
	return r
}

// keep stores a read for reuse. The read must have no pending requests.
func (h *Hedger) keep(r *read) {
	if len(h.free) == keptReads || cap(r.Text) > keptText {
		return
	}
	*r = read{LateRead: LateRead{Text: r.Text}}
	h.free = append(h.free, r)
}

// FreeUnused frees the memory that is kept for reuse.
func (h *Hedger) FreeUnused() { h.free = nil }

// setTimer starts a timer, which calls sendLate as soon as the oldest read is late. If h.after is not known yet, the timer
// calls sendLate after updateInterval.
func (h *Hedger) setTimer() {
	if h.timer != nil || h.oldest == nil {
		return
	}
	d := updateInterval
	if h.after > 0 {
		d = max(0, h.oldest.sent+h.after-h.loop.Elapsed())
	}
	h.startTimer(d)
}

func (h *Hedger) startTimer(d time.Duration) { h.timer = h.loop.After(d, h.sendLate) }

// sendLate sends the late reads to a second server, the oldest first. If the budget is used up, the reads wait until the
// budget has grown again.
func (h *Hedger) sendLate() {
	h.timer = nil
	now := h.loop.Elapsed()
	h.updateIfDue(now)
	for r := h.oldest; r != nil && h.isLate(r, now); r = h.oldest {
		if !h.budget.take() {
			h.refuse(now)
			h.startTimer(budgetPause)
			return
		}
		r.unlist()
		r.pending++
		if r.client.SendAgain(&r.LateRead, &r.attempts[1]) {
			h.counts[r.Server].Sent++
		} else {
			r.pending--
			h.budget.giveBack()
		}
	}
	h.setTimer()
}

func (h *Hedger) isLate(r *read, now time.Duration) bool { return h.after > 0 && now-r.sent >= h.after }

// refuse counts the late reads that the Hedger cannot send again now, because the budget is used up. It counts each
// read only once.
func (h *Hedger) refuse(now time.Duration) {
	for r := h.oldest; r != nil && h.isLate(r, now); r = r.newer {
		if !r.refused {
			r.refused = true
			h.counts[r.Server].Refused++
		}
	}
}
