package pools

import (
	"cmp"
	"time"

	"ringmain/internal/state"
)

const (
	// manyStarts is the start from which a server that has never finished loading is in a loop. An operator may interrupt one load.
	manyStarts = 3
	// loopPause is the longest pause between two starts of a loop. Kubernetes waits for up to five minutes.
	loopPause = 6 * time.Minute
)

// loads counts the processes that have begun to load a server's data since one has last finished.
type loads struct {
	// starts includes those that never answered, which can also be a reboot of the machine. answered does not.
	starts, answered int
	// runID is that of the latest one, which was seen to load from the time began until seen.
	runID       string
	began, seen time.Time
	// hasAnswered is set once it has said that it loads, and hasEnded once its address has refused a connection.
	hasAnswered, hasEnded bool
	// longest is how long any earlier one was seen to load.
	longest time.Duration
}

// after returns the loads after a look that has found a condition. runID is "" if the server has not told it.
func (l loads) after(c state.Condition, runID string, now time.Time) loads {
	if c.Code == state.AnswersAgain || c.Code == state.StillCopying || l.starts > 0 && now.Sub(l.seen) > loopPause {
		l = loads{}
	}
	isLoading := c.Code == state.Loading
	isOtherProcess := runID != "" && l.runID != "" && runID != l.runID
	listensAgain := l.hasEnded && (isLoading || c.Code == state.NoAnswer) // a load can keep it too busy to answer in time
	if listensAgain || isLoading && (l.starts == 0 || isOtherProcess) {
		l = loads{starts: l.starts + 1, answered: l.answered, began: now, seen: now, longest: max(l.longest, l.seen.Sub(l.began))}
	}
	if isLoading && !l.hasAnswered {
		l.answered++
	}
	if isLoading {
		l.runID, l.seen, l.hasAnswered = cmp.Or(runID, l.runID), now, true
	}
	if c.Code == state.RefusesConnections {
		l.hasEnded = true
	}
	return l
}

// explain returns state.KeepsRestarting in place of a condition that is a phase of such a loop. A server that stays silent, as after its
// service was stopped, is like any other dead one. A load that outlasts the failed ones by far may well succeed.
func (l loads) explain(c state.Condition, now time.Time) state.Condition {
	isBetweenStarts := isSilence(c) && now.Sub(l.seen) < state.LastingSilence
	isLikeFailed := c.Code == state.Loading && now.Sub(l.began) < 2*l.longest+state.LastingSilence
	isLoop := l.answered >= manyStarts || l.answered > 0 && l.starts > manyStarts
	if isLoop && (isLikeFailed || isBetweenStarts) {
		return state.Condition{Code: state.KeepsRestarting}
	}
	return c
}
