package voting

import (
	"errors"
	"strconv"
)

// A repair gives a seat to a server without asking the earlier one, which may return with its volume, or still run behind another address.
// So each repair has a number, which it stores on the other servers before it copies. A server with a lower number is superseded.

const (
	// RepairsKey has the number of each seat's latest repair, as turns. It exists once a server has been repaired.
	RepairsKey = "__ringmain:repairs"
	// FloorKey is written by package counter in the repairs of all releases. Its first four hexadecimal digits are the repair's number.
	FloorKey = "__ringmain:r:floor"
)

// Superseded is the Reason of a server whose seat has been repaired on another one since.
const Superseded = "has data from before its last repair, such as an earlier volume: bring back the repaired data, or " + emptyIt

// ErrLaterRepair means that a repair with a larger number has begun for the same seat.
var ErrLaterRepair = errors.New("a later repair has begun on another server in its place")

// repairNumber returns the number in the value of FloorKey, or 0 for a server that was never repaired.
func repairNumber(floor string) int {
	number, _ := strconv.ParseUint(floor[:min(len(floor), 4)], 16, 16)
	return int(number)
}

// knownRepairs returns what a server knows about the repairs of all seats. record is its value of RepairsKey. Its own number is missing
// there if an earlier release has repaired it.
func knownRepairs(record string, seat, own int) turns {
	known, _ := parseTurns(record)
	return known.raised(seat, own)
}

// learnRepairs adds to what this proxy knows. It never forgets a repair, and begins a new era for each.
func (q *Set) learnRepairs(found turns) {
	if !q.repairs.covers(found) {
		q.repairs, q.era = q.repairs.latest(found), q.era+1
	}
}

// RepairsScript stores its argument under RepairsKey. That lowers no number: the guard only accepts a value that the proxy has seen, and the
// call is only repeated in the same era.
var RepairsScript = NewScript("repairs", Register, "redis.call('SET', '"+RepairsKey+"', ARGV[1])\nreturn {}")

// storeRepairs sends RepairsScript. repairs must cover what this proxy knew in that era.
func (s *server) storeRepairs(repairs turns, era uint64, done func(Answer)) {
	s.q.Call(Call{Server: s.index, Script: RepairsScript, Args: []string{repairs.String()}, Era: era}, done)
}

// spreadRepairs tells a server about the repairs that it has missed, and those of earlier releases.
func (s *server) spreadRepairs() {
	if known, _ := parseTurns(s.repairs); !known.covers(s.q.repairs) {
		s.storeRepairs(s.q.repairs, s.q.era, func(Answer) {}) // the next examination tries again
	}
}

// Supersede implements Servers.
func (q *Set) Supersede(server, number int, done func(told []int, err error)) {
	if q.repairs.at(server) > number {
		done(nil, ErrLaterRepair)
		return
	}
	var told []int
	repairs, era, awaited := q.repairs.raised(server, number), q.era, q.Len()-1
	for _, s := range q.servers {
		if s.index == server {
			continue
		}
		s.storeRepairs(repairs, era, func(a Answer) {
			awaited--
			if len(told) == q.majority() {
				return
			}
			if a.Outcome == Done {
				told = append(told, s.index)
			}
			if len(told) == q.majority() {
				done(told, nil)
			} else if awaited == 0 {
				done(nil, errors.New("too few of the other servers can vote"))
			}
		})
	}
}

// IsSuperseded reports whether another server of the quorum knows of a later repair of this one's seat. other may be nil.
func (i *Inspection) IsSuperseded(other *Inspection) bool {
	own := i.identity()
	if other == nil || own.Set == "" || other.identity().Set != own.Set {
		return false
	}
	return knownRepairs(other.facts.repairs, other.identity().Index, other.facts.repairedBy).at(own.Index) > i.facts.repairedBy
}
