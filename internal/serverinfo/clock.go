package serverinfo

import "time"

// ClockTolerance is how far two clocks may differ before one counts as wrong.
const ClockTolerance = 5 * time.Second

// ClockError returns how far another clock is certainly ahead of this machine's, in whole seconds, or 0 within ClockTolerance. It has
// shown a time between asked and answered, so no delay counts. The result is negative if it is behind.
func ClockError(shown, asked, answered time.Time) time.Duration {
	if ahead := shown.Sub(answered); ahead > ClockTolerance {
		return ahead.Round(time.Second)
	}
	if behind := asked.Sub(shown); behind > ClockTolerance {
		return -behind.Round(time.Second)
	}
	return 0
}

// ClockError is the function of that name for the section server. It returns 0 before Redis 6.2, which has no time there.
func (i Info) ClockError(asked, answered time.Time) time.Duration {
	micros := i.Count("server_time_usec")
	if micros <= 0 {
		return 0
	}
	return ClockError(time.UnixMicro(micros), asked, answered)
}
