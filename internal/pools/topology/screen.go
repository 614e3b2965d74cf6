package topology

import (
	"maps"
	"slices"
)

// Sighting has the values of NoticeKey and MarkerKey that the process RunID at an address has returned.
type Sighting struct{ Address, RunID, Notice, Marker string }

func (p *Plan) identity() identity { return identityOf(p.ID, p.List()) }

// Screen decides which notices a proxy may believe that has no plan yet, because any address can be mistyped. file has the servers in
// its configuration, and stored those in its store, if any. If problem is not "", it says why the proxy must wait for an operator.
func (f *Follower) Screen(seen []Sighting, file, stored []Listed) (credible []Sighting, problem string) {
	durable := f.refuge == 0
	active := map[string]*Plan{} // by the address in file
	var others []Sighting
	for _, s := range seen {
		p := f.read(s.Notice, s.RunID)
		switch {
		case p == nil:
		case !hasAddress(file, s.Address):
			if !p.identity().differs(identityOf("", stored), durable, s.Address) {
				others = append(others, s)
			}
		case p.identity().has(s.Address):
			active[s.Address] = p
			credible = append(credible, s)
		default: // it has left, or has another address in the plan
			others = append(others, s)
		}
	}
	var first Listed
	var one identity // of the plan on first
	for _, address := range slices.Sorted(maps.Keys(active)) {
		p := active[address]
		node := file[slices.IndexFunc(file, func(s Listed) bool { return s.Has(address) })]
		if first.Name == "" {
			first = node
			one = p.identity()
		}
		if p.identity().differs(one, durable, "") {
			return nil, mixedPools(first, one, node, p.identity()).text
		}
		if o := findOtherRecord(seen, file, node, p.identity(), durable); o != nil {
			return nil, o.text
		}
		// Followers have always been free to list bare addresses.
		if node.Name != node.Address && leadsAway(p.List(), file) {
			return nil, strangeRecord(node, p.List()).text
		}
	}
	if len(credible) > 0 {
		return credible, ""
	}
	return others, ""
}

// findOtherRecord returns an obstacle if a server in a file has the marker of another pool than the one whose plan a node has. It may have
// no valid notice, because it was restarted, or a sole proxy has used it. The coordinator judges the servers that are in the plan.
func findOtherRecord(seen []Sighting, file []Listed, node Listed, planned identity, durable bool) *obstacle {
	for _, own := range file {
		k := slices.IndexFunc(seen, func(s Sighting) bool { return s.Address == own.Address })
		if k < 0 || planned.has(own.Address) {
			continue
		}
		m, ok := parseMarker(seen[k].Marker)
		g := findings{origin: seen[k].RunID, record: &m}
		if ok && g.isOriginal(own.Address) && !m.isIdle() && m.identity().differs(planned, durable, "") {
			return mixedPools(own, m.identity(), node, planned)
		}
	}
	return nil
}
