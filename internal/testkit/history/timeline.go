package history

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"
)

// state is a state that a key had when a certain command was executed. sent is the time when the client sent this command.
// executedBy is a time at which the command had certainly been executed.
type state struct {
	sent, executedBy time.Duration
	kind             stateKind
	value            string
	call             *Call // the command that shows this state, or nil if no state is known
}

func (s state) String() string { return fmt.Sprintf("%s was executed by %v", s.call, s.executedBy) }

func (s state) same(other state) bool { return s.kind == other.kind && s.value == other.value }

// timeline has states, sorted by state.executedBy.
type timeline struct {
	all []state
	// Among the states all[:i+1], latest[i] is the one whose command was sent last. second[i] is chosen in the same way, but
	// only among the states with another value than latest[i].
	latest, second []state
}

func (t *timeline) add(s state) { t.all = append(t.all, s) }

// prepare sorts the states, and fills latest and second. It must be called once, after all states were added.
func (t *timeline) prepare() {
	slices.SortStableFunc(t.all, func(a, b state) int { return cmp.Compare(a.executedBy, b.executedBy) })
	latest, second := state{sent: minTime}, state{sent: minTime}
	for _, s := range t.all {
		isLatest := s.sent > latest.sent
		switch {
		case isLatest && s.same(latest):
			latest = s
		case isLatest:
			latest, second = s, latest
		case s.sent > second.sent && !s.same(latest):
			second = s
		}
		t.latest, t.second = append(t.latest, latest), append(t.second, second)
	}
}

// lastStateBefore returns the latest state that the key certainly had before a read. If otherValue is true, it ignores states with the
// value that was read.
func (t *timeline) lastStateBefore(r *read, otherValue bool) state {
	n := sort.Search(len(t.all), func(i int) bool { return t.all[i].executedBy >= r.call.start })
	if n == 0 {
		return state{sent: minTime}
	}
	latest := t.latest[n-1]
	wasRead := latest.kind == text && latest.value == r.value
	if otherValue && wasRead {
		return t.second[n-1]
	}
	return latest
}
