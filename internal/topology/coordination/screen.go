package coordination

import (
	"maps"
	"slices"
	"time"

	"ringmain/internal/state"
)

// Sighting has the values of NoticeKey and MarkerKey that the process RunID at an address has returned.
type Sighting struct {
	Address, RunID, Notice, Marker string
	// Asked is the time of the request, as for Follower.Observe.
	Asked time.Duration
	Standing
}

// Screen decides which notices a proxy may believe that has no plan yet, because any address can be mistyped. file has the servers in
// its configuration, and stored those in its store, if any. If problem is not zero, it says why the proxy must wait for an operator.
func (f *Follower) Screen(seen []Sighting, file, stored []state.Listed) (credible []Sighting, problem state.Condition) {
	durable := f.refuge == 0
	active := map[string]*state.Plan{} // by the address in file
	var others []Sighting
	for _, s := range seen {
		p := f.read(s.Notice, s.RunID)
		switch {
		case p == nil:
		case !state.HasAddress(file, s.Address):
			if !p.Identity().Differs(state.IdentityOf("", stored), durable, s.Address) {
				others = append(others, s)
			}
		case p.Identity().Has(s.Address):
			active[s.Address] = p
			credible = append(credible, s)
		default: // it has left, or has another address in the plan
			others = append(others, s)
		}
	}
	var first state.Listed
	var one state.Identity // of the plan on first
	for _, address := range slices.Sorted(maps.Keys(active)) {
		p := active[address]
		node := file[slices.IndexFunc(file, func(s state.Listed) bool { return s.Has(address) })]
		if first.Name == "" {
			first = node
			one = p.Identity()
		}
		if p.Identity().Differs(one, durable, "") {
			return nil, state.MixedPoolsOf(first, one, node, p.Identity())
		}
		if problem := findOtherRecord(seen, file, node, p.Identity(), durable); !problem.IsZero() {
			return nil, problem
		}
		// Followers have always been free to list bare addresses.
		if node.Name != node.Address && state.LeadsAway(p.List(), file) {
			return nil, state.StrangeRecordOf(node, p.List())
		}
	}
	if len(credible) > 0 {
		return credible, state.Condition{}
	}
	return others, state.Condition{}
}

// findOtherRecord returns a problem if a server in a file has the marker of another pool than the one whose plan a node has. It may have
// no valid notice, because it was restarted, or a sole proxy has used it. The coordinator judges the servers that are in the plan.
func findOtherRecord(seen []Sighting, file []state.Listed, node state.Listed, planned state.Identity, durable bool) (problem state.Condition) {
	for _, own := range file {
		k := slices.IndexFunc(seen, func(s Sighting) bool { return s.Address == own.Address })
		if k < 0 || planned.Has(own.Address) {
			continue
		}
		m, ok := state.ParseMarker(seen[k].Marker)
		if ok && m.IsOriginal(seen[k].RunID, own.Address) && !m.IsIdle() && m.Identity().Differs(planned, durable, "") {
			return state.MixedPoolsOf(own, m.Identity(), node, planned)
		}
	}
	return state.Condition{}
}
