package aof

import (
	"time"

	"ringmain/internal/pools/state"
)

const (
	// settleTime is how long writes must have worked before a rewrite is asked for.
	settleTime = time.Second
	// A rewrite that does not fit fills the disk for a moment. So the pause after each attempt grows, from firstPause to lastPause.
	firstPause, lastPause = time.Minute, 24 * time.Hour
	pauseFactor           = 4
	// silencePause follows a request that has got no reply.
	silencePause = 5 * time.Second
)

// file is what this proxy knows about the append-only file of one process. It does no I/O.
type file struct {
	signs
	seen time.Time
	// cure is the number of the first rewrite that begins after the latest failed write, or 0 if none is needed.
	cure int64
	// isUncounted is set if refusals may not tell the latest failure from an earlier one, so that a note proves nothing.
	isUncounted bool

	// askFrom is the earliest time for the next request, and pause the present one between two attempts, or 0 before the first.
	askFrom time.Time
	pause   time.Duration
	// refusal is the server's error for the latest request, or "".
	refusal string
}

// observe takes the next signs of the same process.
func (f *file) observe(now time.Time, s signs) {
	before := f.signs
	f.signs, f.seen = s, now
	wasReset := s.refusals < before.refusals || s.rewrites < before.rewrites // by CONFIG RESETSTAT
	hasRefused := s.refusals > 0 && s.refusals != before.refusals
	wasFailing := s.writeFails || before.writeFails
	switch {
	case hasRefused:
		f.isUncounted = false
	case wasReset, s.writeFails && f.cure == 0:
		f.isUncounted = true
	}
	// A rewrite that has begun since the previous look may have begun before the failure.
	if hasRefused || wasFailing || wasReset && f.cure > 0 {
		f.cure = s.rewrites + 1
		f.putOff(settleTime)
	}
	hasJustFailed := s.rewriteFailed && (!before.rewriteFailed || before.running || s.rewrites != before.rewrites)
	if hasJustFailed && !wasFailing { // there is room for writes, but not for a rewrite
		f.putOff(max(f.pause, firstPause))
	}
	if s.running || before.running {
		f.refusal = ""
		f.putOff(f.pause)
	}
	if s.rests() && !s.rewriteFailed && s.rewrites >= f.cure {
		f.markCured()
	}
}

// markCured ends the wait for a rewrite after the latest failed write.
func (f *file) markCured() {
	f.cure = 0
	if !f.rewriteFailed {
		f.askFrom, f.pause, f.refusal = time.Time{}, 0, ""
	}
}

// putOff allows no request within d of the latest look.
func (f *file) putOff(d time.Duration) {
	if from := f.seen.Add(d); from.After(f.askFrom) {
		f.askFrom = from
	}
}

// needsRewrite reports whether the file may not load. A failed rewrite counts, because it frees the disk so soon after filling it
// that nobody may see the failed write.
func (f *file) needsRewrite() bool { return f.inUse && (f.cure > 0 || f.rewriteFailed) }

// isDue reports whether to ask for a rewrite now. One that began while writes fail would get the pending writes twice.
func (f *file) isDue() bool { return f.needsRewrite() && f.rests() && !f.seen.Before(f.askFrom) }

// countAttempt is called when the server has answered a request. refusal is its error, or "".
func (f *file) countAttempt(refusal string) {
	f.pause = min(max(pauseFactor*f.pause, firstPause), lastPause)
	f.putOff(f.pause)
	f.refusal = refusal
}

// condition returns why the server counts as unsaved, or zero.
func (f *file) condition() state.Condition {
	switch {
	case !f.needsRewrite():
		return state.Condition{}
	case f.running && f.rewrites >= f.cure && !f.rewriteFailed:
		return state.Condition{Code: state.RewritesFile, Progress: f.progress}
	case f.running && f.rewrites >= f.cure: // attempts that keep failing must not extend anybody's patience
		return state.Condition{Code: state.RewritesFile}
	case f.refusal != "" || f.rewriteFailed:
		return state.Condition{Code: state.RewriteFails, Detail: f.refusal}.Bounded()
	}
	return state.Condition{Code: state.NeedsRewrite}
}
