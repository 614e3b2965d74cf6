package topology

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"ringmain/internal/remote"
	"ringmain/internal/servererr"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
)

// A fleet keeps the record of a server in the refuges, see package record. This file has the coordinator's work during the outage,
// and record_read.go that of the return. Whatever casts doubt on a record sets server.recordLost, which makes the return empty the server.

// refugeRecords is the recorder of a fleet.
type refugeRecords struct {
	c *Controller
}

// sharedRecord is what the coordinator knows about the record of a server that is out.
type sharedRecord struct {
	list []state.Listed // when the server went out
	// parts has the run id of each server whose refuge has got a part of the record, by slot.
	parts map[int]string
	// cursors has the parts in which measure has found names, and where shorten goes on in each.
	cursors map[part]string
	// shortenedFor is the run id of the process that lacks the keys whose names shorten has removed, or "".
	shortenedFor string
}

// More values of server.recordLost, for fleets.
const (
	flushOnReturn    = "on_node_return is flush"
	otherCoordinator = "another proxy has become the coordinator in the meantime"
	otherList        = "the list of servers has changed in the meantime"
	hadLeftovers     = "it still had leftovers of an earlier list"
	notRecorded      = "its keys were rerouted without a record of those that were written"
)

// begin leaves the parts to prepare: the refuges only get them when the keys are rerouted.
func (r *refugeRecords) begin(s *server) {
	c := r.c
	s.shared = &sharedRecord{list: c.list(), parts: map[int]string{}}
	switch {
	case c.set.Flush:
		s.recordLost = flushOnReturn
	case s.leftovers:
		s.recordLost = hadLeftovers
	}
	s.leftovers = false // if it has any, it is emptied
}

// resume gives up the record that the previous coordinator may have kept for a server that is out.
func (r *refugeRecords) resume(s *server, p *state.Planned, plan []state.Planned) {
	if p.RunID == "" {
		return
	}
	s.shared, s.recordLost = &sharedRecord{parts: map[int]string{}}, otherCoordinator
	for k, other := range plan {
		if p.Recorded && other.Name != "" {
			s.shared.parts[k] = other.RunID // so that dropParts deletes them
		}
	}
}

// isRecorded reports whether the refuges have the names of all keys that clients have used since the server went out.
func (s *server) isRecorded() bool { return s.shared != nil && s.complete && s.recordLost == "" }

// prepare must be called before a view is served. It gives each server in use a part of each record, and deletes the
// parts of incomplete records.
func (r *refugeRecords) prepare() {
	c := r.c
	for i := range c.servers {
		s := &c.servers[i]
		if s.isRecorded() && !slices.Equal(s.shared.list, c.list()) {
			s.recordLost = otherList
		}
		if s.isRecorded() && s.state == rerouted {
			s.recordLost = r.beginParts(i)
		}
		if s.shared != nil && !s.isRecorded() {
			r.dropParts(i)
		}
	}
}

// beginParts begins the record of server i in the refuges that lack it. After a failure, it returns a value for recordLost.
func (r *refugeRecords) beginParts(i int) (lost string) {
	c := r.c
	parts := c.servers[i].shared.parts
	for k := range c.servers {
		holder := &c.servers[k]
		runID, begun := parts[k]
		if begun && runID != holder.runID {
			return r.restartedPart(k)
		}
		if begun || holder.state != up {
			continue
		}
		parts[k], holder.refugeUsed = holder.runID, true
		for _, refuge := range c.refuges().List() {
			unpin := c.pin(k)
			_, err := c.callInteger(k, refuge, "EVAL", record.Begin, "1", record.Key(i), strconv.Itoa(maxRecord))
			if unpin(); err != nil {
				return r.unusablePart(k, err)
			}
		}
	}
	return ""
}

// dropParts deletes the parts of an incomplete record, which DBSIZE would otherwise count. Those that it misses go with the
// next flush of their refuge.
func (r *refugeRecords) dropParts(i int) {
	c := r.c
	parts := c.servers[i].shared.parts
	for _, k := range c.servers[i].shared.holders() {
		if c.servers[k].state == up && c.latest[k].down.IsZero() {
			for _, refuge := range c.refuges().List() {
				_ = c.eraser(k, refuge).Own(record.Key(i))
			}
		}
	}
	clear(parts)
}

// inspect checks the parts of records on a server, which also keeps them from being evicted as unused.
func (r *refugeRecords) inspect(k int) {
	c := r.c
	for i := range c.servers {
		for _, refuge := range c.refuges().List() {
			if s := &c.servers[i]; s.isRecorded() && s.shared.parts[k] != "" {
				_, s.recordLost, _ = r.examinePart(i, k, refuge) // the next inspection tries again
			}
		}
	}
}

// watch lets the proxies stop adding to incomplete records.
func (r *refugeRecords) watch() {
	isIncomplete := func(s server) bool { return s.shared != nil && len(s.shared.parts) > 0 && !s.isRecorded() }
	if slices.ContainsFunc(r.c.servers, isIncomplete) {
		r.c.serve()
	}
}

// examinePart reads the state of the part of server i's record in a refuge of server k. size is that of its names, and lost is a
// value for recordLost.
func (r *refugeRecords) examinePart(i, k, refuge int) (size int, lost string, err error) {
	c := r.c
	room, err := c.callString(k, refuge, "HGET", record.Key(i), record.Room)
	if left, err := strconv.Atoi(room); err == nil && left >= 0 && left <= maxRecord {
		return maxRecord - left, "", nil
	}
	if isWrongType(err) {
		const maxReason = 400
		lost, err = c.callString(k, refuge, "GET", record.Key(i))
		lost = lost[:min(len(lost), maxReason)]
	}
	switch {
	case err != nil && (remote.IsRefusal(err) || isWrongType(err)):
		return 0, r.unusablePart(k, err), nil
	case err != nil || lost != "":
		return 0, lost, err
	}
	return 0, fmt.Sprintf("node %q has evicted or lost the record of the keys that were written in the meantime", c.servers[k].Name), nil
}

func isWrongType(err error) bool {
	var refused remote.ReplyError
	return errors.As(err, &refused) && servererr.KindOf(refused) == servererr.WrongType
}

// unusablePart returns the value for recordLost after a command on the part on server k has failed.
func (r *refugeRecords) unusablePart(k int, err error) string {
	return fmt.Sprintf("the record of the keys that were written in the meantime is not available on node %q: %v", r.c.servers[k].Name, err)
}

// restartedPart returns the value for recordLost if server k is no longer the process that has got a part.
func (r *refugeRecords) restartedPart(k int) string {
	return fmt.Sprintf("node %q, which recorded the keys that were written in the meantime, has been restarted", r.c.servers[k].Name)
}

// partsOn returns the keys of the records that a flush of a server's refuge must keep.
func (c *Controller) partsOn(k int) (keys []string) {
	for i := range c.servers {
		if s := &c.servers[i]; s.isRecorded() && s.shared.parts[k] != "" {
			keys = append(keys, record.Key(i))
		}
	}
	return keys
}
