package backend

import (
	"slices"
	"testing"
)

// If each Cancel searched the waiters, this test would take many minutes.
func TestManyWaitersCanLeaveAndTheOthersKeepTheirOrder(t *testing.T) {
	const waiters, stayEvery = 400_000, 100_000
	s := &Server{opt: &Options{}}
	var woken []int
	var tickets []Ticket
	for i := range waiters {
		tickets = append(tickets, s.Wait(waiterFunc(func() { woken = append(woken, i/stayEvery) })))
	}
	for i, ticket := range slices.Backward(tickets) {
		if i%stayEvery != 0 {
			ticket.Cancel()
		}
	}
	s.wake()
	s.Wait(waiterFunc(func() { woken = append(woken, -1) }))
	tickets[0].Cancel() // has ended already
	s.wake()
	if want := []int{0, 1, 2, 3, -1}; !slices.Equal(woken, want) {
		t.Errorf("%d waiters were woken, beginning with %v", len(woken), woken[:min(len(woken), len(want))])
	}
}
