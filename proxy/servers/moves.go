package servers

import (
	"ringmain/internal/backend"
	"ringmain/router"
)

// Keeping is what sessions must know about the keys on the servers of a managed pool.
type Keeping struct {
	Managed bool
	// OwnKeys is how many keys of Ringmain itself are in database 0 of each server.
	OwnKeys int
	// Strays is set while servers may have keys that belong elsewhere: copies before a switch, or leftovers after it.
	Strays bool
	// Seals is set while the copies are being completed. Commands that can change keys without naming them must wait, see Sealing.
	Seals bool
	// Stamp is a hash of the layout for the cursors of SCAN, or 0.
	Stamp uint64
	// Layout is that hash, too, but never 0.
	Layout uint64
	// Shared is set in a fleet, and Rosters if each main refuge has a roster.
	Shared, Rosters bool
	// LacksRefuge is set while a fleet's rerouted keys wait for a dirty refuge. Other proxies may already use it, because the plan
	// that calls it clean is not announced. Follow sets it.
	LacksRefuge bool
	// Next has the places of the keys after the switch that a fleet has announced, or is nil. Resting has the number of the server
	// whose commands wait for the next plan of a fleet, if there is one. Follow sets both.
	Next    *router.Snapshot
	Resting []int32
	// FailingOver has the numbers of the nodes with replicas that take no commands. FailedOver is set if Layout only differs from that
	// of the previous plan in the primaries of such nodes. Follow sets both.
	FailingOver []int32
	FailedOver  bool
}

// Keeping returns the state of the pool whose first server has this number. It is zero unless the pool is managed.
func (s *Set) Keeping(first int32) Keeping { return s.keeping[first] }

// AnyMoving reports whether keys of any pool are about to move.
func (s *Set) AnyMoving() bool { return len(s.moving) > 0 }

// Relisting returns the Server at which commands wait while a fleet changes the list with this server, or nil.
func (s *Set) Relisting(server int32) *backend.Server {
	for pool, waiting := range s.moving {
		if s.inPool(pool, server) && waiting.Held() {
			return waiting
		}
	}
	return nil
}

// Sealing returns the Server at which commands wait while any pool in a scope completes its copies, or nil.
func (s *Set) Sealing(scope router.Scope) *backend.Server {
	for pool, waiting := range s.moving {
		if (scope == router.ByRoutes || scope == pool) && s.keeping[s.snapshot.AllPlaces(pool).First].Seals {
			return waiting
		}
	}
	return nil
}

// Switching returns the Server at which messages wait while a fleet gives their pool another layout, or nil. scope is as for
// router.Snapshot.AllPlaces.
func (s *Set) Switching(scope router.Scope) *backend.Server {
	for pool, waiting := range s.moving {
		if first := s.snapshot.AllPlaces(pool).First; first == s.snapshot.AllPlaces(scope).First && s.keeping[first].Next != nil {
			return waiting
		}
	}
	return nil
}

// keepingOf completes the Keeping of a plan.
func (s *Set) keepingOf(pool router.Scope, p *Plan) Keeping {
	k := p.Keeping
	if p.Next != nil && p.NextLayout != k.Layout {
		k.Next = s.snapshot.WithListing(pool, p.Next).WithView(pool, p.NextView)
	}
	k.LacksRefuge = k.Shared && p.clearsRefuge()
	k.FailedOver = s.onlyFailsOver(pool, p)
	k.noteFailovers(p)
	if p.Held >= 0 {
		k.Resting = []int32{int32(p.First + p.Held)}
	}
	return k
}

// HoldAll makes all commands for a pool wait until the next call of Follow. It calls settled when none is pending any more,
// except blocking commands whose keys stay. list and view are those of the next plan; list is nil if it does not change.
func (s *Set) HoldAll(pool router.Scope, list *router.Listing, view router.View, settled func()) {
	next := s.snapshot
	if list != nil {
		next = next.WithListing(pool, list)
	}
	c := &Change{Drained: s.listed(pool)}
	for _, server := range c.Drained {
		s.servers[server].Hold()
	}
	s.prepare(c, next.WithView(pool, view), settled)
}
