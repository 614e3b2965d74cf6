package topology

import (
	"fmt"
	"strconv"

	"ringmain/internal/state"
)

// watch inspects a server, once in each Settings.Interval.
func (c *Controller) watch(i int) {
	switch s := &c.servers[i]; {
	case s.state == up && s.isHandingOver():
	case s.state == up:
		c.inspect(i)
	case s.unknownData && s.stranger:
		c.watchStranger(i)
	case s.unknownData:
		c.reconsider(i)
	case !c.isDurable():
		c.watchStop(i)
	}
}

// isOwnMarker reports whether this process has written the given marker. If several proxies share the servers, the
// markers of all these proxies count.
func (c *Controller) isOwnMarker(markerText string) bool {
	m, ok := state.ReadMarker(markerText, c.set.Pool)
	return ok && c.agreement.wrote(&m)
}

// inspect checks that a server is still the same process, has its marker, and is not used by other
// programs. It also heeds the stop of a cache's server. If the server does not answer, inspect does
// nothing, because the health checks will notice.
func (c *Controller) inspect(i int) {
	s := &c.servers[i]
	runID, err := c.runID(i)
	if err != nil {
		return
	}
	if runID != s.runID {
		c.latest[i].changed = true
		return
	}
	if c.isDurable() {
		c.inspectDurable(i)
		return
	}
	if !c.inspectOwner(i) || !c.agreement.inspect(i) {
		return
	}
	c.renewCounts(i)
	c.recorder.inspect(i)
	if err := c.inspectMarker(i); err == nil && !s.refugeUsed && c.ended == "" {
		c.inspectRefuge(i)
	}
	c.heedStop(i)
}

// inspectMarker checks the marker of a server. If the marker is missing or belongs to an earlier view, inspectMarker writes
// the current one.
func (c *Controller) inspectMarker(i int) error {
	s := &c.servers[i]
	markerText, err := c.callString(i, c.set.Refuge, "GET", state.MarkerKey)
	switch {
	case err != nil:
		return err
	case markerText == c.markerOf(i, c.epoch):
		s.marker = markerText
		return nil
	case markerText != "" && !c.isOwnMarker(markerText):
		c.endRerouting("the marker on node " + strconv.Quote(s.Name) + " was changed: the server is also used by others")
		return nil
	}
	// Either the server has evicted the marker, or it has an older marker of this pool, because a change of the view has
	// failed half-way.
	return c.writeMarker(i, c.epoch)
}

// inspectRefuge ends rerouting if a refuge that Ringmain has not used yet has keys of another application.
func (c *Controller) inspectRefuge(i int) {
	own := int64(1) // the number of Ringmain's own keys in the refuge: the marker
	if c.agreement.terms().notices {
		own++ // and the notice
	}
	if c.hasRosters() {
		own++
	}
	keys, err := c.callInteger(i, c.set.Refuge, "DBSIZE")
	if err == nil && keys > own {
		c.endRerouting("database " + strconv.Itoa(c.set.Refuge) + " of node " + strconv.Quote(c.servers[i].Name) + ", the refuge_database, has keys of another application")
	}
	for _, refuge := range c.furtherRefuges() {
		if keys, err := c.callInteger(i, refuge, "DBSIZE"); err == nil && keys > 0 {
			c.endRerouting(fmt.Sprintf("database %d of node %q, the refuge of database %d, has keys of another application",
				refuge, c.servers[i].Name, c.refuges().SeenAs(refuge)))
		}
	}
}
