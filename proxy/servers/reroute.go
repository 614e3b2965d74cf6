package servers

import (
	"ringmain/internal/backend"
	"ringmain/router"
)

// In a pool that reroutes, the view changes in two steps. First, TakeOut or Hold makes the loop stop using the old places
// of the keys that will move. Then Serve makes the loop use the new places of these keys.

// Use says how one server is used in a view.
type Use struct {
	// Down is the reason why the server is out, such as "does not answer", or "" if it is in use.
	Down string
	// Address and RunID identify the process to connect to.
	Address, RunID string
	// Recorded is set if a fleet keeps a record for the server in the refuges.
	Recorded bool
	// Pending is set if the server is out and not rerouted, but its keys are about to get a place.
	Pending bool
	// Replication says what the server's replies wait for. It is nil unless the server is the primary of a node with replicas.
	Replication *backend.Replication
	// Held is set while the commands for the server wait for a planned failover, even if Down is set.
	Held bool
	// Heir is the replica that is being promoted, or zero.
	Heir backend.Replica
}

// TakeOut stops using a server. Commands for it fail with the given reason. From now on, the use of its keys
// on other servers is recorded, see TakeMissed.
func (s *Set) TakeOut(server int, reason string) {
	n := s.servers[server]
	n.SetDown(reason)
	n.Disconnect("is out")
	if s.missed[int32(server)] == nil {
		s.missed[int32(server)] = &missed{keys: map[string]struct{}{}}
	}
}

// Hold is the first step of a planned change: commands for the keys of a server wait until Serve. prepared is the view that
// determines the places of keys until Serve is called. abandoned has the places that will no longer be used. Hold waits for
// the pending commands at these places, and then calls settled.
func (s *Set) Hold(pool router.Scope, server int, prepared router.View, abandoned []router.Place, settled func()) {
	s.servers[server].Hold()
	s.snapshot = s.snapshot.WithView(pool, prepared)
	s.drainPlaces(abandoned, settled)
}

// Drain calls settled when no command is pending on a server whose commands a plan holds.
func (s *Set) Drain(server int, settled func()) {
	s.drainPlaces([]router.Place{{Server: int32(server)}}, settled)
}

func (s *Set) drainPlaces(abandoned []router.Place, settled func()) {
	pending := 1 // for the call at the end
	done := func() {
		if pending--; pending == 0 {
			settled()
		}
	}
	for _, p := range abandoned {
		n := s.servers[p.Server]
		if p.Rerouted {
			for _, refuge := range s.snapshot.RefugesOf(p.Server).List() {
				pending++
				n.Drain(refuge, done)
			}
			continue
		}
		for _, reader := range n.Readers() { // a failover closes their connections, too
			if reader != n {
				pending++
				reader.Drain(backend.AllDatabases, done)
			}
		}
		pending++
		n.Drain(backend.AllDatabases, done)
	}
	done()
}

// Serve begins to use a view. uses says how to use each server of the pool, in the order of the servers' numbers. first is
// the lowest of these numbers. Commands that wait because of Hold continue.
func (s *Set) Serve(pool router.Scope, view router.View, first int, uses []Use) {
	s.Follow(pool, &Plan{View: view, First: first, Uses: uses, Held: -1})
}

// Plan is how a loop uses the servers of a managed pool.
type Plan struct {
	View router.View
	// Uses says how to use each server of the pool, in the order of the servers' numbers. First is the lowest of these
	// numbers.
	First int
	Uses  []Use
	// Held is the index in Uses of a server whose commands wait for the next plan, or -1.
	Held int
	// List replaces the list of servers, unless it is nil. Joined are the numbers of the servers that are new in it.
	List   *router.Listing
	Joined []int
	// ConnName is the name of the connections to the servers, see backend.Server.Rename. If it is "", the name does not change.
	ConnName string
	// Next and NextView are the list of servers and the view of the next plan. If the next plan does not change the list,
	// Next is nil. If the next plan moves a key to another place, commands on this key wait until that plan is used.
	Next     *router.Listing
	NextView router.View
	// NextLayout is Keeping.Layout of the next plan, if Next is not nil.
	NextLayout uint64
	Keeping    Keeping
	// Awaited has the numbers of the servers whose commands wait from Follow until Proceed.
	Awaited []int32
}

// Follow begins to use a plan.
func (s *Set) Follow(pool router.Scope, p *Plan) {
	for _, server := range s.servers[p.First:][:len(p.Uses)] {
		server.NewPlan()
	}
	s.await(p.Awaited)
	s.followTerms(p)
	if p.Held >= 0 {
		held := s.servers[p.First+p.Held]
		held.Hold()
		held.DrainDedicated() // sessions can send on dedicated connections without checking whether the server is held
	}
	before := s.snapshot
	s.keeping[int32(p.First)] = s.keepingOf(pool, p)
	if p.List != nil {
		s.snapshot = s.snapshot.WithListing(pool, p.List)
	}
	s.snapshot = s.snapshot.WithView(pool, p.View)
	if p.Next != nil {
		s.snapshot = s.snapshot.WithMoves(pool, p.Next, p.NextView)
	}
	if s.keeping[int32(p.First)].FailedOver {
		for _, server := range p.Joined {
			s.join(pool, server)
		}
	} else if p.List != nil {
		s.replace(pool, before, p.Joined, "has left the pool")
	}
	if p.Next != nil {
		s.holdMoving(pool)
	}
	recordEnds := s.followRecords(p)
	if recordEnds { // the coordinator cannot close a connection that is not established yet
		before.EachRefugeOf(pool, func(p router.Place) {
			for _, refuge := range before.RefugesOf(p.Server).List() {
				s.servers[p.Server].DropUnsent(refuge)
			}
		})
	}
	s.applyUses(p)
	if p.Next == nil {
		s.releaseMoving(pool)
	}
	s.leaveRefuges(before)
	s.interruptMoved()
	s.observer.Moved()
}

// applyUses applies the plan's Uses and ConnName to each server of the pool. Then the commands that wait for the server
// continue, unless the plan holds this server.
func (s *Set) applyUses(p *Plan) {
	for i, use := range p.Uses {
		server := p.First + i
		if !s.snapshot.Has(int32(server)) { // an empty server slot
			continue
		}
		s.servers[server].SetStranded(p.strands(i))
		s.applyUse(server, use)
		if p.ConnName != "" {
			s.servers[server].Rename(p.ConnName)
		}
		s.servers[server].Replicate(use.Replication)
		if i != p.Held && !use.Held {
			s.servers[server].Release()
		}
	}
}

// strands reports whether the server in a slot is out, and no later plan is about to serve the commands that still lead to it. While
// it is rerouted, these are the commands whose refuge is dirty.
func (p *Plan) strands(slot int) bool {
	v := &p.View
	if !v.Rerouted.Has(slot) {
		return v.Out.Has(slot) && !p.Uses[slot].Pending
	}
	return !p.clearsRefuge()
}

// clearsRefuge reports whether rerouted keys wait for a dirty refuge.
func (p *Plan) clearsRefuge() bool {
	var isNeeded, isDirty bool
	for i := range p.Uses {
		isNeeded = isNeeded || p.View.Rerouted.Has(i)
		isDirty = isDirty || p.View.Dirty.Has(i) && !p.View.Out.Has(i)
	}
	return isNeeded && isDirty
}

// applyUse changes how the loop uses a server. It takes the server out, or connects to the server's process.
func (s *Set) applyUse(server int, use Use) {
	n := s.servers[server]
	if use.Held {
		n.Hold()
		n.DrainDedicated()
	}
	switch heir := use.heirAt(n); {
	case use.Down != "" && heir.RunID != "":
		n.AwaitHeir(heir, use.Down)
		if use.Held { // commands wait, and do not fail
			n.UseHeir()
		}
	case use.Down != "":
		s.TakeOut(server, use.Down)
	case n.Address() != use.Address || n.RunID() != use.RunID:
		n.Move(use.Address, use.RunID)
	default:
		if n.Replicated() && (n.AwaitsHeir() || n.Held() && !use.Held) {
			n.Redial()
		}
		n.UseHeir()
	}
}

// Refuse makes commands for a server fail with the given reason, including those that wait because of Hold or Follow. It
// also closes the dedicated connections to the server. So clients with CLIENT TRACKING learn that they must drop their
// cached keys.
func (s *Set) Refuse(server int, reason string) {
	n := s.servers[server]
	n.StrandIfHeld()
	n.SetDown(reason)
	n.DrainDedicated()
	n.Release()
}

// leaveRefuges closes the dedicated connections to refuges that are no longer used. before is the previous snapshot.
// Requests for these refuges that still wait for a connection fail.
func (s *Set) leaveRefuges(before *router.Snapshot) {
	used := map[router.Place]bool{}
	s.snapshot.EachRefuge(func(p router.Place) { used[p] = true })
	before.EachRefuge(func(p router.Place) {
		if used[p] {
			return
		}
		for _, refuge := range before.RefugesOf(p.Server).List() {
			s.servers[p.Server].DropUnsent(refuge)
			s.servers[p.Server].Drain(refuge, func() {})
		}
	})
}

const notInUseYet = "is not in use yet"

// holdUnserved makes commands for new servers of a pool that reroutes wait until the pool has its first view. Only the view says
// which servers have current data. first is the number of the first server, and n is the number of servers and server slots.
func (s *Set) holdUnserved(first, n int) {
	for _, server := range s.servers[first:][:n] {
		if server.Name() != "" {
			server.Hold()
			server.Disconnect(notInUseYet)
		}
	}
}

// RefuseUnserved is called if a new pool that reroutes has no view for too long. It makes the waiting commands fail. If the pool
// has got its first view in the meantime, RefuseUnserved does nothing.
func (s *Set) RefuseUnserved(pool router.Scope) {
	for _, i := range s.listed(pool) {
		if server := s.servers[i]; server.Held() && server.Address() == "" {
			s.Refuse(int(i), notInUseYet)
		}
	}
}
