package topology

import (
	"slices"
	"strings"

	"ringmain/internal/pools/move"
	"ringmain/internal/serverinfo"
)

// findings are the results of examining a server, see Controller.examine.
type findings struct {
	runID string
	// origin is the run id of the process whose writes the server has: its own, or that of the primary that it has replaced.
	origin string
	marker marker
	marked bool // the server has a marker of this pool
	data   bool // the server has keys other than Ringmain's own
	refuge bool // some of these keys are in the refuge
}

// hasValidMarker reports whether the marker was written to the process whose writes the server has.
func (g *findings) hasValidMarker() bool { return g.marked && g.marker.RunID == g.origin }

// wasAt reports whether the server's marker lists a server of the pool at this address.
func (g *findings) wasAt(address string) bool {
	return slices.ContainsFunc(g.marker.Servers, func(member string) bool { return strings.HasSuffix(member, " "+address) })
}

// isFrom reports whether the server has a valid marker of the same view as m.
func (g *findings) isFrom(m *marker) bool {
	return g.hasValidMarker() && g.marker.Epoch == m.Epoch && g.marker.Incarnation == m.Incarnation
}

// examine collects what a starting process must know about a server.
func (c *Controller) examine(server int) (*findings, error) {
	g := &findings{}
	var err error
	if g.runID, err = c.runID(server); err != nil {
		return nil, err
	}
	text, err := c.markerText(server)
	if err != nil {
		return nil, err
	}
	g.origin = g.runID
	g.marker, g.marked = readMarker(text, c.set.Pool)
	own := 0 // the number of Ringmain's own keys in the refuge
	if g.marked {
		own++
	}
	if c.agreement.terms().notices || c.isDurable() {
		notice, err := c.callString(server, c.set.Refuge, "GET", NoticeKey)
		if err != nil {
			return nil, err
		}
		if notice != "" {
			own++
		}
	}
	if g.data, g.refuge, err = c.findKeys(server, own); err != nil {
		return nil, err
	}
	return g, nil
}

// findKeys reports whether a server has any keys (data), and whether there are some in its refuge (refuge). It does not
// count Ringmain's own keys in the refuge; own is their number.
func (c *Controller) findKeys(server, own int) (data, refuge bool, err error) {
	info, err := c.callString(server, homeDatabase, "INFO", "keyspace")
	if err != nil {
		return false, false, err
	}
	for database := range serverinfo.Info(info).Databases() {
		keys := database.Keys
		if database.Number == c.set.Refuge {
			keys -= int64(own)
			refuge = keys > 0 && !c.isDurable()
		}
		data = data || keys > 0
	}
	return data, refuge, nil
}

// databases returns the databases of a server that have keys, except for the refuge.
func (c *Controller) databases(i int) ([]int, error) {
	info, err := c.callString(i, homeDatabase, "INFO", "keyspace")
	numbers, _ := move.Databases(serverinfo.Info(info), c.set.Refuge)
	return numbers, err
}
