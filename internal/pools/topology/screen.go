package topology

import (
	"maps"
	"slices"
)

// Sighting is the value of NoticeKey that the process RunID at an address has returned.
type Sighting struct{ Address, RunID, Notice string }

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
	for _, address := range slices.Sorted(maps.Keys(active)) {
		p := active[address]
		node := file[slices.IndexFunc(file, func(s Listed) bool { return s.Address == address })]
		if first.Name == "" {
			first = node
		}
		if one := active[first.Address].identity(); p.identity().differs(one, durable, "") {
			return nil, mixedPools(first, one, node, p.identity()).text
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
