package coordination

import (
	"cmp"
	"fmt"
	"slices"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// A proxy that has only URLs knows neither the name nor the kind of the pool on its servers. It finds them in the notices and markers.

// Visit is what the process RunID at an address has shown to such a proxy.
type Visit struct {
	Address, RunID string
	// Databases has those that are not empty.
	Databases []Visited
}

// Visited is a database with its number of keys, and the values of NoticeKey and MarkerKey.
type Visited struct {
	Number         int
	Keys           int64
	Notice, Marker string
}

// trace is what a server tells about its pool. plan and marker can be nil.
type trace struct {
	*Visit
	database int
	plan     *state.Plan
	marker   *state.Marker
}

// trace returns the latest record that was written to the server. One that came with a dump must not lead to the original's servers.
func (v *Visit) trace() trace {
	latest := trace{Visit: v}
	for _, d := range v.Databases {
		t := trace{Visit: v, database: d.Number}
		if run, text, ok := state.SplitNotice(d.Notice); ok {
			p, _ := state.DecodePlan(text) // nil after an error
			if p != nil && (run == v.RunID || p.KnowsReplica(v.RunID, run) || state.HasAddress(p.List(), v.Address)) {
				t.plan = p
			}
		}
		m, ok := state.ParseMarker(d.Marker)
		if ok && (t.plan != nil || m.IsOriginal(v.RunID, v.Address)) {
			t.marker = &m
		}
		if t.exists() && (!latest.exists() || t.epoch() > latest.epoch()) {
			latest = t
		}
	}
	return latest
}

// hasKeys reports whether the server has keys other than Ringmain's own.
func (v *Visit) hasKeys() bool {
	return slices.ContainsFunc(v.Databases, func(d Visited) bool {
		return d.Keys > int64(min(1, len(d.Notice))+min(1, len(d.Marker)))
	})
}

func (t *trace) exists() bool { return t.plan != nil || t.marker != nil }

// isSole reports whether a sole proxy has written the marker. A notice beside it is from an earlier fleet.
func (t *trace) isSole() bool {
	return t.marker != nil && !peers.IsCoordinator(t.marker.Incarnation)
}

func (t *trace) isOfFleet() bool { return t.exists() && !t.isSole() }

// isRetired reports whether the server has left its pool.
func (t *trace) isRetired() bool { return t.marker != nil && t.marker.Retired }

// epoch is 0 without a plan, because markers have epochs of their own.
func (t *trace) epoch() uint64 {
	if t.plan == nil {
		return 0
	}
	return t.plan.Epoch
}

// identity must only be called if the trace exists. So must layout.
func (t *trace) identity() state.Identity {
	if t.plan != nil && !t.isSole() {
		return t.plan.Identity()
	}
	return t.marker.Identity()
}

func (t *trace) layout(own state.Hashing) state.Layout {
	switch {
	case t.plan != nil:
		return t.plan.Layout(own)
	case t.marker.Layout != nil:
		return *t.marker.Layout
	}
	l := state.Layout{Hashing: own}
	for _, address := range t.marker.Identity().Addresses {
		l.Servers = append(l.Servers, state.Listed{Name: address, Address: address, Weight: 1})
	}
	return l
}

// Traced is the result of TraceFleet.
type Traced struct {
	// Layout is the latest one that was found. It has no servers if no URL leads to a fleet.
	Layout state.Layout
	// Pool is the pool's name, or "" if no marker tells it. Refuge is as in Settings.
	Pool   string
	Refuge int
	// Founding is set if the fleet has never used the servers. Serves is set if they confirm a plan that has some of them in use.
	Founding, Serves bool
	// Changed is set if keys may have moved since the fleet began.
	Changed bool
	// Patterns has the locks and counters in the latest plan.
	Patterns []state.Pattern
	// Strangers has the URLs that are not in the pool, but have no keys either.
	Strangers []string
	// Problem says why the proxy cannot follow, and what to do. It is "" if there is nothing to follow, or nothing in the way.
	Problem string
}

// Found reports whether a URL leads to a fleet.
func (t *Traced) Found() bool { return len(t.Layout.Servers) > 0 }

// maxLeads limits how often TraceFleet goes on from an outdated plan to its servers.
const maxLeads = 8

// TraceFleet finds the fleet that the servers at the URLs belong to. own has the proxy's hash settings. visit returns the Visit of each
// server that answers. It is first called with urls, and never twice with one address.
func TraceFleet(urls []string, own state.Hashing, visit func(addresses []string) []Visit) Traced {
	s := &search{visit: visit}
	s.ask(urls)
	given := slices.Clone(s.traces)
	if !s.begin() {
		return Traced{Problem: soleProblem(given)}
	}
	for range maxLeads {
		if !s.goOn(own) {
			break
		}
	}
	found := s.result(own)
	found.Problem = soleProblem(slices.DeleteFunc(slices.Clone(given), func(t trace) bool { return t.isRetired() }))
	for _, t := range given {
		switch {
		case s.belongs(&t, found.Layout):
		case t.exists() && !t.isRetired():
			found.Problem = cmp.Or(found.Problem, fmt.Sprintf("its URLs are from different pools: %s is from one with the servers %v, and "+
				"%s from one with %v. Give it only the URLs of one pool", s.first.Address, s.latest.identity(), t.Address, t.identity()))
		case t.hasKeys():
			found.Problem = cmp.Or(found.Problem, fmt.Sprintf("%s belongs to a fleet with the servers %v, but %s does not, and has keys "+
				"that would be missing. Give it only URLs of that fleet, or only others", s.first.Address, s.latest.identity(), t.Address))
		default:
			found.Strangers = append(found.Strangers, t.Address)
		}
	}
	return found
}

// soleProblem returns Traced.Problem if a server has the record of a sole proxy, and otherwise "".
func soleProblem(traces []trace) string {
	k := slices.IndexFunc(traces, func(t trace) bool { return t.isSole() })
	if k < 0 {
		return ""
	}
	return fmt.Sprintf("%s has the record of a sole proxy, which shares its servers %v with no other. Connect the application to "+
		"that proxy, or make it a fleet's member with a topology.store", traces[k].Address, traces[k].identity())
}

// search is a call of TraceFleet.
type search struct {
	visit  func(addresses []string) []Visit
	asked  []string
	traces []trace
	// first is the trace at a URL from which the search has begun, and latest the one that it has led to.
	first, latest trace
	// way has the identities from first to latest. Without an id, a pool is only recognised by a server that it had at the time.
	way []state.Identity
}

// ask visits the servers that have not been asked yet.
func (s *search) ask(addresses []string) {
	addresses = slices.DeleteFunc(slices.Clone(addresses), func(address string) bool { return slices.Contains(s.asked, address) })
	if len(addresses) == 0 {
		return
	}
	s.asked = append(s.asked, addresses...)
	visits := s.visit(addresses)
	for i := range visits {
		s.traces = append(s.traces, visits[i].trace())
	}
}

// begin chooses the first trace, and reports whether there is one. It prefers a server that has not been retired.
func (s *search) begin() bool {
	for _, t := range s.traces {
		if t.isOfFleet() && (!s.first.exists() || s.first.isRetired() && !t.isRetired()) {
			s.first = t
		}
	}
	if !s.first.exists() {
		return false
	}
	s.latest = s.first
	s.way = []state.Identity{s.first.identity()}
	return true
}

// goOn asks the servers of the latest trace, and reports whether one of them has a later plan.
func (s *search) goOn(own state.Hashing) (later bool) {
	var addresses []string
	for _, node := range s.latest.layout(own).Servers {
		if node.Name != "" {
			addresses = append(addresses, node.Servers()...)
		}
	}
	s.ask(addresses)
	for _, t := range s.traces {
		if t.isOfFleet() && s.isOfPool(&t) && t.epoch() > s.latest.epoch() {
			s.latest = t
			s.way = append(s.way, t.identity())
			later = true
		}
	}
	return later
}

// isOfPool reports whether a trace that exists is from the pool of the search.
func (s *search) isOfPool(t *trace) bool {
	return slices.ContainsFunc(s.way, func(known state.Identity) bool { return !t.identity().Differs(known, s.latest.database == 0, "") })
}

// belongs reports whether the server at a URL is in the pool, or has been retired from it.
func (s *search) belongs(t *trace, l state.Layout) bool {
	return t.exists() && s.isOfPool(t) || (!t.exists() || t.isRetired()) && state.HasAddress(l.Servers, t.Address)
}

// result returns what the servers of the pool have told.
func (s *search) result(own state.Hashing) Traced {
	found := Traced{Layout: s.latest.layout(own), Refuge: s.latest.database}
	follower := NewFollower(own, found.Refuge, 1) // the length of the permit does not matter
	for _, t := range s.traces {
		if !t.isOfFleet() || !s.isOfPool(&t) {
			continue
		}
		if t.marker != nil && (found.Pool == "" || !t.isRetired()) {
			found.Pool = t.marker.Pool
		}
		found.Changed = found.Changed || t.isRetired() || t.plan != nil && t.plan.Moved > 0
		for _, d := range t.Databases {
			if d.Number == found.Refuge {
				follower.Observe(t.Address, 1, t.RunID, d.Notice)
			}
		}
	}
	found.Serves = follower.Until() > 0 && follower.Plan().Change == nil && follower.Plan().UsesServers()
	if s.latest.plan != nil {
		found.Patterns = s.latest.plan.Patterns.All()
	}
	found.Founding = found.Pool == "" && s.latest.plan != nil && s.latest.plan.IsUnused()
	return found
}
