package topology

import "ringmain/internal/state"

// While Ringmain does not know which marker a server has, server.marker is unknownMarker.
const unknownMarker = "?"

// viewID identifies a view. Markers contain both parts.
type viewID struct {
	epoch       uint64
	incarnation string
}

// latestEpoch returns the highest epoch in the markers of the servers.
func latestEpoch(seen []*findings) (epoch uint64) {
	for _, g := range seen {
		if g != nil && g.marked {
			epoch = max(epoch, g.marker.Epoch)
		}
	}
	return epoch
}

// lastView returns a marker of the newest view for which enough servers have a valid marker, or nil. For a marker, needed returns
// how many servers are enough.
func lastView(seen []*findings, needed func(*state.Marker) int) (last *state.Marker) {
	holders := map[viewID]int{}
	for _, g := range seen {
		if g == nil || !g.hasValidMarker() || g.marker.Layout != nil && g.marker.Node().Weight == 0 { // MaxOut does not limit those
			continue
		}
		name := viewID{g.marker.Epoch, g.marker.Incarnation}
		if holders[name]++; holders[name] >= needed(&g.marker) && (last == nil || g.marker.Epoch > last.Epoch) {
			last = &g.marker
		}
	}
	return last
}

// membersIn returns the servers that are listed in at least one marker with this epoch or a later one.
func membersIn(seen []*findings, epoch uint64) map[string]bool {
	names := map[string]bool{}
	for _, g := range seen {
		if g != nil && g.marked && g.marker.Epoch >= epoch {
			for _, name := range g.marker.Servers {
				names[name] = true
			}
		}
	}
	return names
}
