package topology

import (
	"context"
	"errors"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/coordination"
)

// A *direct client* uses a server past Ringmain. If that server leaves with its data, nothing would tell the client that its writes no
// longer reach the pool. So such a move neither begins nor switches while there is one.

// clientsRefusal is the Refusal of a move that has not begun because of direct clients.
type clientsRefusal struct{ error }

func (r clientsRefusal) Unwrap() error { return r.error }

// AwaitsClients reports whether a change was refused because of direct clients. Another try costs little.
func AwaitsClients(err error) bool { return errors.As(err, new(clientsRefusal)) }

// clientSearch is what an attempt knows about direct clients before its switch.
type clientSearch struct {
	// cancel ends the call of KeepData.FindClients that runs. It is nil if there is none.
	cancel context.CancelFunc
	// found and accepted are the results of the latest call, which has ended at the time ended.
	found    string
	accepted bool
	ended    time.Time
	// shown is the value of found that operators see.
	shown string
}

// clientSearchLasts is for how long after a search without a finding a switch may begin. That includes its rehearsals, in which
// some writes wait, and would also wait for another search.
const clientSearchLasts = time.Minute

// watchedForClients returns the servers in use that leave with their data in the change to a layout.
func (c *Controller) watchedForClients(next state.Layout) (slots []int, addresses []string) {
	for _, i := range c.leavingWithData(next.Servers) {
		if s := &c.servers[i]; s.state == up {
			slots, addresses = append(slots, i), append(addresses, s.Address)
		}
	}
	return slots, addresses
}

// refuseDirectClients returns a Refusal if the change to a layout must wait for some. That can take days, in which other requests must
// not wait. advise makes its text. The turn ends in between.
func (c *Controller) refuseDirectClients(next state.Layout, advise func(clause string) string) error {
	_, addresses := c.watchedForClients(next)
	if len(addresses) == 0 {
		return nil
	}
	var found string
	ctx := c.ctx
	if err := c.aside(func() { found, _ = c.set.Moves.KeepData.FindClients(ctx, addresses, next) }); err != nil || found == "" {
		return err
	}
	return clientsRefusal{state.Refused(advise(found))}
}

// clientsAreGone reports whether direct clients allow the switch. It searches in the background, and tells operators what it finds.
func (a *attempt) clientsAreGone() bool {
	c, search := a.c, &a.clients
	_, addresses := c.watchedForClients(a.next)
	if len(addresses) == 0 {
		return true
	}
	a.showClients()
	switch age := c.world.Now().Sub(search.ended); {
	case search.accepted, search.found == "" && age < clientSearchLasts:
		return true
	case search.cancel != nil || age < outsiderPause:
		return false
	}
	ctx, cancel := context.WithCancel(c.ctx)
	search.cancel = cancel
	c.mon.Go(func() {
		defer cancel()
		var found string
		var accepted bool
		c.mon.Unlocked(func() { found, accepted = c.set.Moves.KeepData.FindClients(ctx, addresses, a.next) })
		search.found, search.accepted, search.ended, search.cancel = found, accepted, c.world.Now(), nil
	})
	return false
}

// stop ends a search that runs. Run waits for it.
func (s *clientSearch) stop() {
	if s.cancel != nil {
		s.cancel()
	}
}

// adviseOnClients says what to do about the direct clients that a clause names.
func (m *plannedMove) adviseOnClients(clause string) string {
	if m.intent != nil {
		return advice.ClientsStopCommand(clause)
	}
	return advice.ClientsStopMove(clause)
}

func (a *attempt) showClients() {
	c, search := a.c, &a.clients
	if search.found == search.shown {
		return
	}
	var awaited state.Condition
	var note string
	if search.found != "" {
		awaited = state.Condition{Code: state.AwaitsClients, Detail: search.found}
		note = a.move.adviseOnClients(search.found)
	}
	if search.shown == "" {
		c.set.Log.Warn(note, "pool", c.set.Pool, "change", a.move.what)
	}
	search.shown = search.found
	c.set.Moves.Board.Update(func(s *move.Status) { s.Note, s.Condition = note, awaited })
}

// checkDirectClients is the last search on the servers in some slots, while commands wait. It returns errOutsiders if it finds any.
func (a *attempt) checkDirectClients(slots []int) error {
	if a.clients.accepted || a.copier == nil {
		return nil
	}
	for _, k := range a.c.listClients(slots) {
		list, err := k.Text()
		if err != nil {
			return a.c.aboutNode(k.Server, err)
		}
		if len(coordination.DirectClientsIn(list, nil)) > 0 {
			return errOutsiders
		}
	}
	return nil
}
