package state

import "slices"

// Dump is what the marker in a server's data says about its origin.
type Dump struct {
	// Node is the name of the node whose data it is, and Address that of its primary then.
	Node, Address string
	// Nodes has all nodes that had keys then.
	Nodes []string
}

// DumpIn returns the origin of a server's data if that has been copied from another address, so that a durable pool waits for an
// operator. text is the value of MarkerKey on the process with this run id at this address.
func DumpIn(text, pool, address, runID string) (d Dump, isCopy bool) {
	m, ok := ReadMarker(text, pool)
	if !ok || m.Retired || m.Layout == nil || m.RunID == runID || m.Node().Has(address) {
		return Dump{}, false
	}
	d = Dump{Node: m.Node().Name, Address: m.Node().Address}
	for i, s := range m.Layout.Servers {
		if s.Weight > 0 && !slices.Contains(m.Layout.Vacated, i) {
			d.Nodes = append(d.Nodes, s.Name)
		}
	}
	return d, true
}

// MissingDumps returns the nodes that some of the dumps know of, but of which there is none.
func MissingDumps(dumps []Dump) (nodes []string) {
	for _, d := range dumps {
		nodes = append(nodes, d.Nodes...)
	}
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), func(node string) bool {
		return slices.ContainsFunc(dumps, func(d Dump) bool { return d.Node == node })
	})
}
