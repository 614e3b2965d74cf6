package topology

import (
	"cmp"
	"context"
	"errors"

	"ringmain/internal/state"
)

// RecordBackup stores a valid event in the plan, and in the markers of the servers in use. Like other requests, it
// waits for the end of a move.
func (c *Controller) RecordBackup(ctx context.Context, event state.BackupEvent) error {
	return c.request(ctx, func(c *Controller) error {
		if !c.isDurable() && event.NeedsDurablePool() || c.set.Moves == nil {
			return state.Refused("only a durable pool has backups")
		}
		before := cmp.Or(c.ownBackups(), &state.BackupRecord{PoolID: c.id, Backups: state.Backups{OfCounters: !c.isDurable()}})
		c.backups = new(before.After(event, c.set.Moves.Now()))
		c.serve()
		isStored := false
		for i := 0; i < len(c.servers); i++ {
			if s := &c.servers[i]; s.state != up || s.isHandingOver() {
				continue
			}
			c.inspect(i) // renews the marker, unless that would hide a loss
			isStored = isStored || c.servers[i].marker == c.markerOf(i, c.epoch)
		}
		if !isStored {
			return errors.New("no server has stored it yet, so a restart may lose it: see ringmain status")
		}
		return nil
	})
}

// ownBackups returns the record of this pool, or nil. A cache that becomes durable forgets it, and vice versa.
func (c *Controller) ownBackups() *state.BackupRecord {
	if c.backups == nil || c.backups.PoolID != c.id || c.backups.OfCounters == c.isDurable() {
		return nil
	}
	return c.backups
}

// learnBackups takes the latest record from the markers, unless the plan or the previous Controller has a later one.
func (c *Controller) learnBackups(seen []*findings) {
	newest := c.newestMarker(seen)
	for _, g := range seen {
		if newest == nil || g == nil || !g.marked || g.marker.Backups == nil || g.marker.ID != newest.ID {
			continue
		}
		if found := g.marker.Backups; c.backups == nil || found.Revision > c.backups.Revision {
			c.backups = found
		}
	}
}
