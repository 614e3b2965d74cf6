package tenure

import (
	"slices"
	"sync/atomic"
	"time"
)

// Seating tells the event loops which clients belong to other members. It is immutable once it is passed to Office.Seat.
type Seating struct {
	// Own is the ID of this member.
	Own string
	// Rosters has the members for each master name, always with this one. It is nil unless the members agree.
	Rosters map[string]*Roster
	// Returning has the stints whose clients this member must give back, each with the time of the office's clock since which they
	// can have been sent here.
	Returning map[string]time.Duration
	// Strict is the tenure for clients that came before the round or a change of their order, and whom the members would send elsewhere.
	Strict *Tenure
	// Round grows when another member appears before this one has served. That is not worth a disconnect.
	Round int

	office *Office
	holds  atomic.Int32
}

// IsAgreed reports whether the members agree.
func (s *Seating) IsAgreed() bool { return s.Rosters != nil }

// BeginsRound reports whether the members have begun to agree since an earlier Seating, or Round has grown.
func (s *Seating) BeginsRound(earlier *Seating) bool {
	return s.IsAgreed() && (!earlier.IsAgreed() || s.Round != earlier.Round)
}

// Regroups reports whether Roster.Local differs from that of an earlier Seating, so that MovesClient can be true.
func (s *Seating) Regroups(earlier *Seating) bool {
	for name, r := range s.Rosters {
		if was := earlier.Rosters[name]; was != nil && !slices.Equal(was.Local, r.Local) {
			return true
		}
	}
	return false
}

// MovesClient reports whether a client of a master name has another order than in an earlier Seating, because Roster.Local differs.
func (s *Seating) MovesClient(earlier *Seating, name, client string) bool {
	was, is, ip := earlier.Rosters[name], s.Rosters[name], addressOf(client)
	return was != nil && is != nil && was.identity(ip) != is.identity(ip)
}

// favourite returns the first member in the order of a client of a master name, or the zero value.
func (s *Seating) favourite(name, client string) Member {
	if r := s.Rosters[name]; r != nil {
		if order := r.order(client); len(order) > 0 {
			return order[0]
		}
	}
	return Member{}
}

// IsHome reports whether all members send a client of a master name to this one.
func (s *Seating) IsHome(name, client string) bool { return s.favourite(name, client).ID == s.Own }

// Cedes reports whether a client of a master name, whose connection has an age, must go back to a member that has returned.
func (s *Seating) Cedes(name, client string, age time.Duration) bool {
	since, isReturning := s.Returning[s.favourite(name, client).Stint]
	return isReturning && s.office.clock()-age >= since
}

// Release says that the caller of Office.Hold has applied a later Seating, or has no clients left.
func (s *Seating) Release() { s.holds.Add(-1) }

// Seating returns the current Seating, which is never nil.
func (o *Office) Seating() *Seating { return o.seating.Load() }

// Hold returns the current Seating. Once that is replaced, the Office is not settled until the caller has released it.
func (o *Office) Hold() *Seating {
	for {
		s := o.Seating()
		if s.holds.Add(1); s == o.Seating() {
			return s
		}
		s.Release()
	}
}

// Seat replaces the Seating. Only one goroutine at a time may call Seat and IsSettled.
func (o *Office) Seat(s *Seating) {
	s.office = o
	o.former = append(o.held(), o.seating.Swap(s))
}

// IsSettled reports whether all event loops have applied the current Seating.
func (o *Office) IsSettled() bool { return len(o.held()) == 0 }

// held returns the former seatings that a loop still holds, and forgets the others.
func (o *Office) held() []*Seating {
	o.former = slices.DeleteFunc(o.former, func(s *Seating) bool { return s.holds.Load() == 0 })
	return o.former
}
