package move

import (
	"fmt"
	"time"
)

// Limit is a setting that limits a wait at the switch.
type Limit struct {
	// Setting is its name in the section moves.
	Setting string
	// Value is its present value, and Most the highest that the configuration accepts.
	Value, Most time.Duration
	InFleet     bool
}

// FleetLead is the longest time for which a fleet's writes have stopped when the seal begins, because its permits must expire first.
const FleetLead = 1250 * time.Millisecond

// PauseLimit returns moves.max_pause with a value.
func PauseLimit(value time.Duration, inFleet bool) Limit {
	return Limit{Setting: "max_pause", Value: value, Most: 3 * time.Second, InFleet: inFleet}
}

// BusyLimit returns the setting that limits the last copy of busy keys. A fleet does not hold these alone, so all commands wait for it.
func BusyLimit(maxPause, maxBusyPause time.Duration, inFleet bool) Limit {
	if inFleet {
		return PauseLimit(maxPause, true)
	}
	return Limit{Setting: "max_busy_pause", Value: max(maxPause, maxBusyPause), Most: time.Minute}
}

// ForBusyKeys returns the time that a result of BusyLimit leaves for the copy.
func (l Limit) ForBusyKeys() time.Duration {
	if l.InFleet {
		return l.Value + FleetLead
	}
	return l.Value
}

// Advice says what lets a move succeed whose work at the switch takes so long. It names a value only if the setting accepts one that
// is enough, and allows for a copy that takes twice as long next time.
func (l Limit) Advice(work time.Duration) string {
	const stop = "stop the writes that cause this until the move is done"
	if max(work, l.Value) >= l.Most {
		return fmt.Sprintf("%s, because moves.%s cannot exceed %v", stop, l.Setting, l.Most)
	}
	step, where := time.Second, ""
	if max(work, l.Value) < step/4 {
		step /= 10
	}
	if l.InFleet {
		where = " on every member and reload the coordinator first" // any reload tries again, but with the coordinator's settings
	}
	value := min((2*max(work, l.Value) + step - 1).Truncate(step), l.Most)
	return fmt.Sprintf("raise moves.%s to %v%s, or %s", l.Setting, value, where, stop)
}
