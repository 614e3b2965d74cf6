package state

import "time"

// BackupAttempt describes regular backups of which none has succeeded, in a pool that expected none. It is apart from Backups.Due,
// which is the sign of an earlier success.
type BackupAttempt struct {
	// Began is when the first of them has begun.
	Began time.Time `json:"began"`
	// Due is when that one counts as killed, unless its command reports again. After a failure, it is the time of that.
	Due    time.Time `json:"due"`
	Failed bool      `json:"failed,omitempty"`
}

// The limits of Backups.AttemptSilence. A report can wait for as long as a move takes.
const minAttemptSilence, maxAttemptSilence = 3 * time.Second, time.Hour

// AttemptSilence returns how long a first backup may run without a BackupRunning. It is 0 if the pool needs no such events, because it
// expects a backup already, or wants no warning. warnAfter is as in BackupEvent.
func (b Backups) AttemptSilence(warnAfter *int64) time.Duration {
	if warnAfter == nil {
		warnAfter = b.WarnAfter
	}
	switch {
	case !b.Due.IsZero():
		return 0
	case warnAfter == nil:
		return maxAttemptSilence
	case *warnAfter == 0:
		return 0
	}
	return min(max(time.Duration(*warnAfter)*time.Second, minAttemptSilence), maxAttemptSilence)
}

// addAttempt takes BackupRunning and BackupFailed.
func (b *Backups) addAttempt(e BackupEvent, now time.Time) {
	silence := b.AttemptSilence(e.WarnAfter)
	if silence == 0 || b.Attempt.Failed {
		return
	}
	if b.Attempt.Began.IsZero() {
		b.Attempt.Began = now
	}
	if e.Action == BackupFailed {
		b.Attempt.Due, b.Attempt.Failed = now, true
	} else {
		b.Attempt.Due = now.Add(silence)
	}
}
