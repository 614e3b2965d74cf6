package aof

import (
	"time"

	"ringmain/internal/state"
)

const (
	// settleTime is how long writes must have worked before a rewrite is asked for.
	settleTime = time.Second
	// A rewrite that does not fit fills the disk for a moment. So the pause after each attempt grows, from firstPause to lastPause.
	firstPause, lastPause = time.Minute, 24 * time.Hour
	pauseFactor           = 4
	// standInTime is how long other proxies leave the request to the one that decides.
	standInTime = 10 * time.Second
	// silencePause follows a request that has got no reply.
	silencePause = 5 * time.Second
)

// file is what this proxy knows about the append-only file of one process. It does no I/O.
type file struct {
	signs
	machine string
	// seen is the time of the latest look.
	seen time.Time
	// cure is the number of the first rewrite that begins after the latest failed write, or 0 if none is needed.
	cure int64
	// isUncounted is set if refusals may not tell the latest failure from an earlier one, so that a note proves nothing.
	isUncounted bool
	// isRefusing is set if refusals has just grown.
	isRefusing bool
	// wasTried is set once a rewrite has begun, or was requested, since the file was last sound.
	wasTried bool
	// lacksRoom is set if the latest rewrite has failed after it had begun, and so has probably filled the disk.
	lacksRoom bool
	// filledAt is when this proxy has watched that happen, or zero. heeded is the latest such time of a neighbour that cure covers.
	filledAt, heeded time.Time
	// filler is the address of that neighbour, if nothing else puts the file in doubt.
	filler string

	// askFrom is the earliest time for the next request, and pause the present one between two attempts, or 0 before the first.
	askFrom time.Time
	pause   time.Duration
	// refusal is the server's error for the latest request, or "". isForbidden is set if that is about the command itself.
	refusal     string
	isForbidden bool
}

// observe takes the next signs of the same process.
func (f *file) observe(now time.Time, s signs) {
	before, isFirstLook := f.signs, f.seen.IsZero()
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
	f.isRefusing = hasRefused
	f.wasTried = f.wasTried || f.cure > 0 && s.rewrites > before.rewrites
	// A rewrite that has begun since the previous look may have begun before the failure.
	if hasRefused || wasFailing || wasReset && f.cure > 0 {
		f.cure, f.filler = s.rewrites+1, ""
		f.putOff(settleTime)
	}
	hasJustFailed := s.rewriteFailed && (before.running || s.rewrites != before.rewrites)
	f.lacksRoom = hasJustFailed || f.lacksRoom && s.rewriteFailed
	if isFirstLook {
		f.heeded = now
	} else if hasJustFailed && !(s.running && before.rewriteFailed) { // during the next attempt, the status is still that of the last
		f.filledAt = now
	}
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

// heed puts the file in doubt if a neighbour's rewrite has filled the disk. That ends too soon for a failed write to leave a trace.
func (f *file) heed(n neighbours) {
	if n.filledAt.After(f.heeded) {
		if f.cure == 0 {
			f.filler, f.isUncounted = n.filler, true
		}
		f.cure, f.heeded = f.rewrites+1, n.filledAt
	}
	if f.filler != "" && n.filler != "" { // the file is probably sound, so it waits until the disk has room
		f.putOff(settleTime)
	}
}

// markCured ends the wait for a rewrite after the latest failed write.
func (f *file) markCured() {
	f.cure, f.wasTried, f.filler = 0, false, ""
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

// isDue reports whether to ask for a rewrite now. decides is as in Look.
func (f *file) isDue(decides bool, n neighbours) bool {
	switch {
	case f.cure == 0: // after a failed rewrite alone, the file is probably sound, and another could damage it
		return false
	case !f.rests(): // a rewrite that began while writes fail would get the pending writes twice
		return false
	case f.lacksRoom && (f.isReplica || n.hasReplica): // a replica exits if its disk fills up
		return false
	case f.lacksRoom && f.filler != "": // no write is known to have failed
		return false
	case decides:
		return !f.seen.Before(f.askFrom)
	}
	// The coordinator may be unable to leave its note.
	return !f.wasTried && !f.rewriteFailed && f.seen.Sub(f.askFrom) >= standInTime
}

// countAttempt is called when the server has answered a request. refusal is its error, or "".
func (f *file) countAttempt(refusal string) {
	f.pause = min(max(pauseFactor*f.pause, firstPause), lastPause)
	f.putOff(f.pause)
	f.refusal, f.isForbidden, f.wasTried = refusal, false, true
}

// noteForbidden is countAttempt for a server that lacks or forbids the command. That fills no disk, so the pause does not grow.
func (f *file) noteForbidden(refusal string) {
	f.putOff(firstPause)
	f.refusal, f.isForbidden = refusal, true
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
	case f.snapshotFails && f.isRefusing: // no rewrite counts while the refusals go on
		return state.Condition{Code: state.NeedsRewrite, Cause: state.SnapshotFails}
	case f.refusal != "" && f.isForbidden:
		return state.Condition{Code: state.RewriteFails, Name: rewriteCommand}
	case f.refusal != "" || f.rewriteFailed:
		return state.Condition{Code: state.RewriteFails, Detail: f.refusal}.Bounded()
	case f.filler != "":
		return state.Condition{Code: state.NeedsRewrite, Cause: state.RewriteFails, Other: f.filler}
	}
	return state.Condition{Code: state.NeedsRewrite}
}
