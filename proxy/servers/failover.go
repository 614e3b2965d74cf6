package servers

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/router"
)

// followTerms gives the nodes that already have replicas their new Replication, before any command can use the plan.
func (s *Set) followTerms(p *Plan) {
	for i, use := range p.Uses {
		if server := s.servers[p.First+i]; use.Replication != nil && server.Replicated() {
			server.Replicate(use.Replication)
		}
	}
}

// onlyFailsOver reports whether a plan that changes the list only gives nodes other primaries, so that all keys keep their places.
func (s *Set) onlyFailsOver(pool router.Scope, p *Plan) bool {
	if p.List == nil || len(p.Joined) == 0 || s.moving[pool] != nil {
		return false
	}
	if slices.ContainsFunc(p.Joined, func(server int) bool { return !s.servers[server].Replicated() }) {
		return false
	}
	same := func(a, b router.Server) bool { return a.Name == b.Name && a.Weight == b.Weight }
	return slices.EqualFunc(s.snapshot.Servers, s.snapshot.WithListing(pool, p.List).Servers, same)
}

// heirAt returns the process that is about to come into use in a failover, or zero. That can be a new primary which is not in use yet.
// n is the loop's server.
func (u Use) heirAt(n *backend.Server) backend.Replica {
	if u.Heir.RunID != "" || u.Replication == nil {
		return u.Heir
	}
	if u.Held || n.AwaitsHeir() && n.RunID() == u.Replication.Primary {
		return backend.Replica{Address: u.Address, RunID: u.Replication.Primary}
	}
	return backend.Replica{}
}

// noteFailovers adds what a plan says about nodes with replicas to its Keeping.
func (k *Keeping) noteFailovers(p *Plan) {
	for i, use := range p.Uses {
		if use.Replication == nil {
			continue
		}
		k.Stamp += use.Replication.Term + 1 // a cursor means nothing to another process
		if use.Held || use.Down != "" {
			k.FailingOver = append(k.FailingOver, int32(p.First+i))
		}
	}
}
