package topology

import (
	"maps"
	"slices"

	"ringmain/internal/dbkey"
	"ringmain/internal/remote"
	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
)

// eraser returns the means to delete keys in a database of a server. It expects integer replies.
func (c *Controller) eraser(server, database int) erase.Server {
	return c.eraserWith(server, func(args ...string) error {
		_, err := c.callInteger(server, database, args...)
		return err
	})
}

// eraserWith is eraser for a way to send commands. In a cache, each is pinned. The callers in a durable pool pin whole steps.
func (c *Controller) eraserWith(server int, send func(args ...string) error) erase.Server {
	return erase.Server{Durable: c.isDurable(), Send: func(args ...string) error {
		if !c.isDurable() {
			defer c.pin(server)()
		}
		return send(args...)
	}}
}

// flushAll deletes all data of a server. It logs the cause first, because the command can take effect without a reply.
func (c *Controller) flushAll(server int, why erase.Reason, cause string) error {
	s := &c.servers[server]
	if s.emptying != cause {
		c.log(server).Warn("server is emptied", "reason", cause)
	}
	s.marker = unknownMarker
	s.emptying = cause
	eraser := c.eraserWith(server, func(args ...string) error { // the reply is a status
		_, err := c.call(server, homeDatabase, args...)
		return err
	})
	if err := eraser.All(why); err != nil {
		return err
	}
	s.marker = ""
	s.record = nil
	s.emptying = ""
	return nil
}

// flushRefuge deletes the keys of other servers from a server's refuges, and writes a new marker. If
// marker is "", the existing marker stays.
func (c *Controller) flushRefuge(server int, marker string) error {
	s := &c.servers[server]
	for _, refuge := range c.furtherRefuges() {
		if err := c.flushFurtherRefuge(server, refuge); err != nil {
			return err
		}
	}
	if marker != "" {
		s.marker = unknownMarker
	}
	kept := erase.Kept{MarkerKey: state.MarkerKey, Marker: marker, Records: c.partsOn(server), Refuge: c.set.Refuge}
	if c.set.Fleet != nil && c.set.Fleet.Coordinator.Plan().TrustsRosters() { // a new one would slow the next change down
		kept.Records = append(kept.Records, state.RosterKey)
	}
	if err := c.eraser(server, c.set.Refuge).Refuge(erase.Rerouted, kept); err != nil {
		return err
	}
	if marker != "" {
		s.marker = marker
	}
	return nil
}

// flushFurtherRefuge flushes a refuge other than the main one, which has the marker.
func (c *Controller) flushFurtherRefuge(server, refuge int) error {
	return c.eraser(server, refuge).Refuge(erase.Rerouted, erase.Kept{MarkerKey: state.MarkerKey, Records: c.partsOn(server), Refuge: refuge})
}

// deleteBatch is how many keys are deleted with one command.
const deleteBatch = 1000

// deleteRecorded deletes the keys in a server's record.
func (c *Controller) deleteRecorded(server int) error {
	names := c.servers[server].record
	c.logDeletion(server, len(names))
	return c.deleteNamed(server, names)
}

func (c *Controller) logDeletion(server, keys int) {
	if keys > 0 {
		c.log(server).Info("old values are deleted", "keys", keys,
			"reason", "clients have read or written these keys elsewhere while the server was out")
	}
}

// deleteNamed deletes keys on a server of a cache, with one round trip for each maxLate of names. A name leaves the set when the server
// has confirmed its deletion.
func (c *Controller) deleteNamed(server int, names map[string]struct{}) error {
	byDatabase := map[int][]string{}
	for name := range names {
		database, key := dbkey.Split(name)
		byDatabase[database] = append(byDatabase[database], key)
	}
	var calls []remote.Call
	size := 0
	for _, database := range slices.Sorted(maps.Keys(byDatabase)) {
		queue := erase.Server{Durable: c.isDurable(), Send: func(args ...string) error {
			calls = append(calls, remote.Call{Server: server, Database: database, Args: args})
			return nil
		}}
		for batch := range slices.Chunk(byDatabase[database], deleteBatch) {
			if size >= maxLate {
				if err := c.sendDeletions(server, calls, names); err != nil {
					return err
				}
				calls, size = nil, 0
			}
			if err := queue.Keys(erase.Outdated, batch...); err != nil {
				return err
			}
			size += sizeOfNames(slices.Values(batch))
		}
	}
	return c.sendDeletions(server, calls, names)
}

// sendDeletions makes the calls of one round trip of deleteNamed.
func (c *Controller) sendDeletions(server int, calls []remote.Call, names map[string]struct{}) error {
	if len(calls) == 0 {
		return nil
	}
	defer c.pin(server)()
	c.callAll(calls)
	for _, k := range calls {
		if _, err := k.Result(); err != nil {
			return err
		}
		for _, key := range k.Args[1:] {
			delete(names, dbkey.Name(k.Database, key))
		}
	}
	return nil
}

// FlushRefuge is the script with which a Controller flushes a refuge. Models of servers must know it.
const FlushRefuge = erase.FlushRefuge

// cleanRefuge flushes the refuge of a server, and reports whether it has succeeded. The caller must commit that.
func (c *Controller) cleanRefuge(i int) bool {
	var err error
	if c.agreement.terms().stragglers {
		err = c.killConns(i, c.set.Refuge)
	}
	if err == nil {
		err = c.flushRefuge(i, c.markerOf(i, c.epoch))
	}
	if err != nil {
		c.log(i).Debug("the refuge of a server is not flushed yet", "cause", err)
		return false
	}
	c.log(i).Info("the refuge of a server is flushed", "reason", "its rerouted keys may have other servers now")
	c.servers[i].dirty = false
	c.servers[i].refugeUsed = false
	return true
}
