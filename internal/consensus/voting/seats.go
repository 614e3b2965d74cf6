package voting

import (
	"slices"
	"strconv"
	"strings"
)

// A seat is a position in the list of servers. When `ringmain quorum change` gives a seat another address, its turn grows by one, and the
// server that had it must never be counted again. DESIGN.md has the reasons.

// SeatsKey has the seats, on a quorum whose list of servers has been changed.
const SeatsKey = "__ringmain:seats"

// maxFormerLists limits seats.former.
const maxFormerLists = 64

// seats is what a server knows about the changes of the list of servers. The zero value means that there was none.
type seats struct {
	// nodes is the hash of the list that this belongs to.
	nodes string
	// changes counts those of the list.
	changes int
	// turns says how often each seat has got another address.
	turns turns
	// former has the hashes of earlier lists, the latest last. Proxies with these lists may go on with the servers that have stayed.
	former []string
}

func (s seats) exist() bool { return s.nodes != "" }

// String returns the stored form: the hash, the number of changes, the turns with commas between them, and the former hashes.
func (s seats) String() string {
	if !s.exist() {
		return ""
	}
	return strings.Join(append([]string{s.nodes, strconv.Itoa(s.changes), s.turns.String()}, s.former...), " ")
}

// parseSeats returns the zero value unless text is valid, and belongs to the list with the hash nodes. A server can have stale seats,
// if an earlier release has changed its list.
func parseSeats(text, nodes string) seats {
	const leadingWords = 3
	words := strings.SplitN(text, " ", leadingWords+maxFormerLists+1)
	if len(words) < leadingWords || len(words) > leadingWords+maxFormerLists || words[0] != nodes || nodes == "" {
		return seats{}
	}
	changes, err := strconv.ParseUint(words[1], 10, 30)
	found, ok := parseTurns(words[2])
	if err != nil || !ok {
		return seats{}
	}
	return seats{nodes: nodes, changes: int(changes), turns: found, former: words[leadingWords:]}
}

// Replaced returns the seats that have another address in the list to. Both lists have the same length.
func Replaced(from, to []string) (seats []int) {
	for seat := range min(len(from), len(to)) {
		if from[seat] != to[seat] {
			seats = append(seats, seat)
		}
	}
	return seats
}

// after returns the seats after a change from the list with the hash from to the one with the hash to. If most addresses change, these are
// the same servers under other names, because a majority must keep its data. No turn grows then, and no earlier list can be followed.
func (s seats) after(from, to string, servers int, replaced []int) seats {
	next := seats{nodes: to, changes: s.changes + 1, turns: s.turns.latest(make(turns, servers))}
	if len(replaced) > servers/2 {
		return next
	}
	for _, seat := range replaced {
		next.turns[seat]++
	}
	former := append(slices.DeleteFunc(slices.Clone(s.former), func(hash string) bool { return hash == from }), from)
	next.former = former[max(0, len(former)-maxFormerLists):]
	return next
}

// Reasons why a server must not take part because of its seat.
const (
	otherServers = "belongs to a quorum with other servers than this proxy's configuration"
	wasReplaced  = "has been replaced by `ringmain quorum change`: give this proxy the new list. If that lists it again, " + emptyIt
	awaitsSeat   = "is not used before a majority confirms that it has replaced another server"
)

// reviewSeats decides which servers may be counted together, after this proxy has learned something about one of them.
func (q *Set) reviewSeats() {
	known := seats{}
	for _, s := range q.servers {
		if !s.isInQuorum() {
			continue
		}
		q.learnRepairs(knownRepairs(s.repairs, s.index, s.repairedBy))
		known.turns = known.turns.latest(s.seats.turns)
		if s.seats.nodes == q.Nodes && s.seats.changes >= known.changes {
			known.nodes, known.changes, known.former = q.Nodes, s.seats.changes, s.seats.former
		}
	}
	if !slices.Equal(known.turns, q.seats.turns) {
		q.era++
	}
	q.seats = known
	for _, s := range q.servers {
		s.seatProblem = s.findSeatProblem()
		if s.seatProblem == "" && s.repairedBy < q.repairs.at(s.index) {
			s.seatProblem = Superseded
		}
		if s.problem == "" {
			s.otherConfig = s.seatProblem == otherServers || s.seatProblem == wasReplaced
		}
	}
}

// isInQuorum reports whether the server's latest identity is one of this quorum, perhaps with another list of servers.
func (s *server) isInQuorum() bool {
	return s.identity.Set != "" && (s.identity.Set == s.q.set || s.q.initialisesItself())
}

func (s *server) findSeatProblem() string {
	q, list := s.q, s.identity.Nodes
	isAhead, isBehind := slices.Contains(s.seats.former, q.Nodes), slices.Contains(q.seats.former, list)
	switch {
	case list == "":
		return ""
	case list != q.Nodes && !isAhead && !isBehind:
		return otherServers
	case s.seats.turns.at(s.index) >= q.seats.turns.at(s.index):
		return ""
	case s.seats.exist() || !q.seats.exist() || list != q.Nodes:
		return wasReplaced
	case isBehind && !q.initialisesItself(): // the list has been changed back, and this server has missed all writes in between
		return wasReplaced
	}
	return awaitsSeat // it has initialised itself, or an earlier release has repaired it
}

// isVacated reports whether no proxy can count the earlier servers of a seat: a majority of the others has this proxy's list and settings,
// and knows the seat's latest turn. Each majority with an earlier server includes one of them, which shows that server to be replaced.
func (q *Set) isVacated(seat int) bool {
	knowing := 0
	for _, s := range q.servers {
		if s.index != seat && s.agrees() && s.seats.turns.at(seat) == q.seats.turns.at(seat) {
			knowing++
		}
	}
	return knowing >= q.majority()
}

// Era implements Servers.
func (q *Set) Era() uint64 { return q.era }

// serverReplaced is the Reason for a call from an earlier era.
const serverReplaced = "has learned meanwhile that a server was replaced or repaired"
