package voting

import (
	"strconv"
	"strings"
)

// maxSeats is the largest number of servers in a quorum.
const maxSeats = 5

// turns has a number for each seat, which only grows. Missing ones are 0. It can be nil, and is immutable.
type turns []int

func (t turns) at(seat int) int {
	if seat >= len(t) {
		return 0
	}
	return t[seat]
}

// latest returns the larger turn of each seat.
func (t turns) latest(other turns) turns {
	if len(other) == 0 {
		return t
	}
	both := make(turns, max(len(t), len(other)))
	for seat := range both {
		both[seat] = max(t.at(seat), other.at(seat))
	}
	return both
}

// raised returns t with at least this turn for a seat. It ignores a seat that no quorum has.
func (t turns) raised(seat, turn int) turns {
	if turn <= t.at(seat) || seat >= maxSeats {
		return t
	}
	return t.latest(append(make(turns, seat), turn))
}

// covers reports whether no turn of other is later.
func (t turns) covers(other turns) bool {
	for seat, turn := range other {
		if turn > t.at(seat) {
			return false
		}
	}
	return true
}

// String returns the stored form: the numbers with commas between them.
func (t turns) String() string {
	numbers := make([]string, len(t))
	for seat, turn := range t {
		numbers[seat] = strconv.Itoa(turn)
	}
	return strings.Join(numbers, ",")
}

// parseTurns returns nil and false unless text is the stored form of at least one turn.
func parseTurns(text string) (t turns, ok bool) {
	for _, number := range strings.SplitN(text, ",", maxSeats) {
		turn, err := strconv.ParseUint(number, 10, 30)
		if err != nil {
			return nil, false
		}
		t = append(t, int(turn))
	}
	return t, true
}
