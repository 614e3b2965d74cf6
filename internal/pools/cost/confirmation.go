package cost

import (
	"context"
	"fmt"
	"time"

	"ringmain/internal/pools/direct"
)

// A Note cannot be taken back. So the confirmations of a pool have numbers: only the latest one counts, and only until another Note ends it.

// MaxConfirmations limits these numbers. They begin again when the notes are no longer Recent.
const MaxConfirmations = 64

func confirmationGiven(pool string, n int) Note {
	return Note(fmt.Sprintf("pool %q: confirmation %d is given", pool, n))
}

func confirmationFor(pool string, n int, layout string) Note {
	return Note(fmt.Sprintf("pool %q: confirmation %d is for layout %s", pool, n, layout))
}

// unnumbered is a frozen spelling that servers may still have. It confirms nothing, but must not be taken for a client's script.
func unnumbered(pool, layout string) Note {
	return Note(fmt.Sprintf("pool %q: layout %s is confirmed", pool, layout))
}

// ConfirmationEnded says that the change with the confirmation n is made or given up.
func ConfirmationEnded(pool string, n int) Note {
	return Note(fmt.Sprintf("pool %q: confirmation %d has ended", pool, n))
}

// Confirmation returns the notes of the confirmation n, for the layout with a state.Fingerprint.
func Confirmation(pool string, n int, layout string) []Note {
	return []Note{confirmationFor(pool, n, layout), confirmationGiven(pool, n)}
}

// ClientsAwaited says that the change to a layout has waited for direct clients, and has named them.
func ClientsAwaited(pool, layout string) Note {
	return Note(fmt.Sprintf("pool %q: layout %s waits for clients", pool, layout))
}

// ClientsAccepted says that the confirmation of a layout has followed ClientsAwaited, and so includes these clients.
func ClientsAccepted(pool, layout string) Note {
	return Note(fmt.Sprintf("pool %q: layout %s may leave clients behind", pool, layout))
}

// ConfirmationNotes returns all notes that the first n confirmations of a pool can have left about some layouts.
func ConfirmationNotes(pool string, n int, layouts ...string) (notes []Note) {
	for _, layout := range layouts {
		notes = append(notes, unnumbered(pool, layout), ClientsAwaited(pool, layout), ClientsAccepted(pool, layout))
	}
	for k := 1; k <= n; k++ {
		notes = append(notes, confirmationGiven(pool, k), ConfirmationEnded(pool, k))
		for _, layout := range layouts {
			notes = append(notes, confirmationFor(pool, k, layout))
		}
	}
	return notes
}

// Confirmations is what the servers of a pool know about its Recent confirmations.
type Confirmations struct {
	// Latest is the number of the latest one, or 0. Open is set unless it has ended.
	Latest int
	Open   bool

	pool  string
	found map[Note]bool
}

// ReadConfirmations asks the servers at some addresses. The result only knows the given layouts. The error is as for Note.Read.
func ReadConfirmations(ctx context.Context, a *direct.Access, addresses []string, now time.Time, pool string, layouts ...string) (Confirmations, error) {
	found, err := ReadNotes(ctx, a, addresses, now, RecentDays, ConfirmationNotes(pool, MaxConfirmations, layouts...))
	return confirmationsIn(found, pool), err
}

func confirmationsIn(found map[Note]bool, pool string) Confirmations {
	c := Confirmations{pool: pool, found: found}
	for n := 1; n <= MaxConfirmations; n++ {
		if hasEnded := found[ConfirmationEnded(pool, n)]; hasEnded || found[confirmationGiven(pool, n)] {
			c.Latest, c.Open = n, !hasEnded
		}
	}
	return c
}

// IsOpenFor reports whether the latest confirmation is for a layout, and has not ended.
func (c Confirmations) IsOpenFor(layout string) bool {
	return c.Open && c.found[confirmationFor(c.pool, c.Latest, layout)]
}
