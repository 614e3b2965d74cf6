package app

import (
	"context"
	"errors"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/quorums"
)

// A deployment can deliver a watched file while a server is out, or before its quorum has been changed. Nobody is there to reload again.

const (
	// The pause between two attempts is a tenth of the refusal's age, within these limits, because a check can read the names of all keys.
	minRetryPause, maxRetryPause = 5 * time.Second, time.Minute
	// refusalLogPause is the least time between two log entries about further attempts.
	refusalLogPause = time.Minute
)

// outlook says what may become of a refused configuration.
type outlook uint8

const (
	// final means that it was applied, or that only an operator can help.
	final outlook = iota
	// mayPass means that the state of a server or of this machine has caused the refusal.
	mayPass
	// awaitsQuorum is mayPass for a quorum, which refuses the earlier configuration once it accepts this one. So the pauses stay short.
	awaitsQuorum
)

// outlookOf judges the result of a reload. next is nil if the configuration could not be read.
func (a *App) outlookOf(next *config.Config, err error) outlook {
	_, lacksQuorum := errors.AsType[*quorums.UnusableError](err)
	switch {
	case err == nil || a.reloading.File == "":
		return final
	case lacksQuorum:
		return awaitsQuorum
	case (config.File{Path: a.reloading.File}).CanReload() != nil: // reading a pipe would block
		return final
	case next == nil: // the file of a password may arrive later
		if _, err := config.LoadWithoutSecrets(a.reloading.File); err != nil {
			return final
		}
		return mayPass
	case a.canChangeTo(next) != nil:
		return final
	}
	for name := range next.Pools {
		if a.cfg().HandsOver(next, name) { // each attempt would copy all keys, and hold up clients
			return final
		}
	}
	return mayPass
}

// retries is what has become of the attempts to use one configuration. It is immutable.
type retries struct {
	// refusedSince is the end of the first attempt. due is the time for the next one, or zero if none follows.
	refusedSince, due time.Time
	// logged is the latest cause in the log, and loggedAt its time.
	logged   string
	loggedAt time.Time
}

// after returns the state after an attempt that has taken from began to now. isNews tells whether to log its cause.
func (r retries) after(o outlook, cause string, began, now time.Time) (next retries, isNews bool) {
	if r.refusedSince.IsZero() {
		r.refusedSince = now
	}
	if isNews = cause != r.logged && (o == final || now.Sub(r.loggedAt) >= refusalLogPause); isNews {
		r.logged, r.loggedAt = cause, now
	}
	switch o {
	case final:
		r.due = time.Time{}
	case awaitsQuorum:
		r.due = now.Add(minRetryPause)
	case mayPass:
		r.due = now.Add(max(minRetryPause, min(now.Sub(r.refusedSince)/10, maxRetryPause), now.Sub(began)))
	}
	return r, isNews
}

// isRetryDue reports whether to try a watched file again. Any goroutine may call it.
func (r *reloading) isRetryDue(now time.Time) bool {
	state := r.retries.Load()
	return state != nil && !state.due.IsZero() && !now.Before(state.due)
}

// retryKey marks the context of a reload that only repeats a refused one.
type retryKey struct{}

// noteOutcome plans the next attempt after a reload that has begun at began, and reports whether to log its refusal. mu must be locked.
func (r *reloading) noteOutcome(ctx context.Context, o outlook, err error, began time.Time) (isNews bool) {
	if err == nil {
		r.retries.Store(nil)
		return false
	}
	var state retries
	if before := r.retries.Load(); before != nil && ctx.Value(retryKey{}) != nil {
		state = *before
	}
	state, isNews = state.after(o, err.Error(), began, time.Now())
	r.retries.Store(&state)
	return isNews
}
