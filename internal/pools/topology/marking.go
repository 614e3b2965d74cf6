package topology

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// replaceMarker is a script that writes a marker even if the memory of the server is full. Redis then refuses SET, unless the script has
// already written something.
const replaceMarker = `redis.call('UNLINK', KEYS[1])
redis.call('SET', KEYS[1], ARGV[1])
return 1`

// writeMarker writes a marker with this epoch to a server. After an error, it is unknown whether the server has stored
// the marker.
func (c *Controller) writeMarker(server int, epoch uint64) error {
	s := &c.servers[server]
	text := c.markerOf(server, epoch)
	s.marker = unknownMarker
	_, err := c.call(server, c.set.Refuge, "SET", MarkerKey, text)
	var refused replyError
	if errors.As(err, &refused) && strings.HasPrefix(string(refused), "OOM ") {
		_, err = c.callInteger(server, c.set.Refuge, "EVAL", replaceMarker, "1", MarkerKey, text)
	}
	if err != nil {
		return err
	}
	s.marker = text
	return nil
}

// markerOf returns the text of the marker that a server should have in the view with this epoch.
func (c *Controller) markerOf(server int, epoch uint64) string {
	m := marker{Pool: c.set.Pool, Epoch: epoch, Incarnation: c.set.Incarnation, RunID: c.servers[server].runID}
	for i := range c.servers {
		if name := c.member(i); c.known[name] {
			m.Servers = append(m.Servers, name)
		}
	}
	m.MaxOut, m.Placement, m.Leftovers = max(c.maxOut(), c.limits.highest), c.placement(), c.servers[server].leftovers
	if c.records() {
		c.addRecord(&m, server)
	}
	return m.encode()
}

// placement returns the result of Layout.placement for the present layout.
func (c *Controller) placement() string { return c.layout().placement(c.set.Refuge) }

// markOthers writes markers with this epoch to all servers that are up. skipped is the index of a server that gets no
// marker, or -1 if there is none.
func (c *Controller) markOthers(skipped int, epoch uint64) error {
	for i := range c.servers {
		if i == skipped || c.servers[i].state != up {
			continue
		}
		if err := c.writeMarker(i, epoch); err != nil {
			return fmt.Errorf("node %q: %w", c.servers[i].Name, err)
		}
	}
	return nil
}

// records reports whether the markers have the layout. In a cache of a fleet, earlier releases must be able to read them, and the notices
// have it.
func (c *Controller) records() bool {
	return c.set.Moves != nil && (!c.agreement.terms().notices || c.isDurable())
}

// addRecord adds the layout to the marker of a server.
func (c *Controller) addRecord(m *marker, server int) {
	l, slots := c.layout().compact()
	m.Layout, m.Self, m.Phase = &l, slices.Index(slots, server), c.phase()
	for k, i := range slots {
		if c.phase() != settled && c.servers[i].state == up {
			m.Parties = append(m.Parties, k)
		}
	}
}

// revoke replaces the markers of a switch that has not taken effect. A server that does not confirm this goes out: if clients wrote
// there, a later start could still take the switch for complete.
func (c *Controller) revoke() {
	c.epoch++
	for i := range c.servers {
		if s := &c.servers[i]; s.state == up && c.writeMarker(i, c.epoch) != nil {
			s.state, s.reason, s.since = unserved, "has not confirmed its marker", c.world.Now()
			c.beginRecord(s)
			c.publishStatus(i)
		}
	}
}
