package cost

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"ringmain/internal/pools/direct"
)

// An operator can accept a configuration, go back, and have it refused again. So Refused and Accepted come in *rounds*, and a note only
// overrides that of its own round.

// maxRounds limits how often a configuration can be refused anew while the notes of its earlier rounds count.
const maxRounds = 4

// Rounds returns the arguments of Refused and Accepted for each round.
func Rounds(placement string) []string {
	rounds := []string{placement}
	for n := 2; n <= maxRounds; n++ {
		rounds = append(rounds, fmt.Sprintf("%s (%d)", placement, n))
	}
	return rounds
}

// ReadRounds returns the rounds in which a configuration is refused and not accepted, and the round for another refusal. Servers that do
// not answer have no notes.
func ReadRounds(ctx context.Context, a *direct.Access, addresses []string, now time.Time, days int, placement string) (refused []string, next string) {
	rounds := Rounds(placement)
	var notes []Note
	for _, round := range rounds {
		notes = append(notes, Refused(round), Accepted(round))
	}
	found, _ := ReadNotes(ctx, a, addresses, now, days, notes)
	for _, round := range rounds {
		if found[Accepted(round)] {
			continue
		}
		if found[Refused(round)] {
			refused = append(refused, round)
		}
		next = cmp.Or(next, round)
	}
	return refused, cmp.Or(next, placement)
}
