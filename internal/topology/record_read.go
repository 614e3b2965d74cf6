package topology

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"ringmain/internal/dbkey"
	"ringmain/internal/remote"
	"ringmain/internal/state/advice"
	"ringmain/internal/state/record"
)

// This file reads the record of a fleet when its server returns. Each step asks all parts at once, so the number of round trips grows
// neither with the servers nor with the databases.

// part is the place of a part of a record: a server's slot, and the number of one of its refuges.
type part struct{ holder, refuge int }

// The number of names in one reply. A refuge serves no client while it gathers them, which takes about 0.5 µs for each.
const (
	earlyPage = 10_000
	latePage  = maxLate / keyCost // all that complete accepts
)

// shortenedForOther is a value of server.recordLost.
const shortenedForOther = "the keys that were used in the meantime have been deleted on another process at its address"

// collect takes no names from the refuges, which are read by shorten and complete.
func (r *refugeRecords) collect(i int) {
	s := &r.c.servers[i]
	if s.shared != nil {
		if process := s.shared.shortenedFor; process != "" && process != s.judged {
			s.recordLost = cmp.Or(s.recordLost, shortenedForOther)
		}
		return
	}
	s.note(r.c.world.TakeMissed(i))
	if s.recordLost == tooManyKeys {
		s.recordLost = notRecorded
	}
}

func (r *refugeRecords) measure(i int) (size int, err error) {
	s := &r.c.servers[i]
	if !s.isRecorded() {
		return 0, nil
	}
	cursors := map[part]string{}
	err = r.onParts(i, func(p part) (string, error) {
		n, lost, err := r.examinePart(i, p.holder, p.refuge)
		if size += n; n > 0 {
			cursors[p] = cmp.Or(s.shared.cursors[p], "0")
		}
		return lost, err
	})
	s.shared.cursors = cursors
	if size > maxRecord {
		s.recordLost = cmp.Or(s.recordLost, tooManyKeys)
	}
	return size, err
}

// shorten handles one page of each part.
func (r *refugeRecords) shorten(i int) (deleted int, err error) {
	c := r.c
	s := &c.servers[i]
	names := map[string]struct{}{}
	var removals []remote.Call
	err = r.onParts(i, func(p part) (_ string, err error) {
		cursor, hasNames := s.shared.cursors[p]
		if !hasNames {
			return "", nil
		}
		var keys []string
		keys, s.shared.cursors[p], err = r.readPage(i, p, cursor, earlyPage, names)
		for batch := range slices.Chunk(keys, deleteBatch) {
			args := append([]string{"EVAL", record.Remove, "1", record.Key(i)}, batch...)
			removals = append(removals, remote.Call{Server: p.holder, Database: p.refuge, Args: args})
		}
		return "", err
	})
	if deleted = len(names); err == nil {
		err = c.deleteNamed(i, names)
	}
	if err != nil {
		return 0, err
	}
	s.shared.shortenedFor = s.judged
	defer c.pin(s.shared.holders()...)()
	c.callAll(removals) // a failure only leaves names in the record
	return deleted, nil
}

func (r *refugeRecords) isComplete(i int) bool { return r.c.servers[i].isRecorded() }

func (r *refugeRecords) seal(i int) error {
	_, err := r.fence(i)
	return err
}

// fence keeps the commands that are still on their way from being answered, and then is measure. No proxy may have a permit to reroute the
// keys any more.
func (r *refugeRecords) fence(i int) (size int, err error) {
	if err := r.onHolders(i, func(k int) (string, error) { return "", r.c.killConns(k, r.c.set.Refuge) }); err != nil {
		return 0, err
	}
	return r.measure(i)
}

func (r *refugeRecords) complete(i int) error {
	c := r.c
	s := &c.servers[i]
	size, err := r.fence(i)
	if err != nil {
		return err
	}
	s.limitLate(size)
	names := map[string]struct{}{}
	if err := r.onParts(i, func(p part) (string, error) { return r.readPart(i, p, names) }); err != nil {
		return err
	}
	err = r.onHolders(i, func(k int) (string, error) {
		runID, err := c.runID(k)
		if err == nil && runID != s.shared.parts[k] { // it may have loaded an older part
			return r.restartedPart(k), nil
		}
		return "", err
	})
	if err == nil && s.isRecorded() {
		s.record = names
	}
	return err
}

// readPart adds all names of a part to a set, if measure has found any. lost is a value for recordLost.
func (r *refugeRecords) readPart(i int, p part, into map[string]struct{}) (lost string, err error) {
	if _, hasNames := r.c.servers[i].shared.cursors[p]; !hasNames {
		return "", nil
	}
	for cursor, size := "0", 0; size <= maxRecord; {
		var keys []string
		if keys, cursor, err = r.readPage(i, p, cursor, latePage, into); err != nil {
			return "", err
		}
		if cursor == "0" {
			_, lost, err = r.examinePart(i, p.holder, p.refuge) // an eviction ends a scan like its last page
			return lost, err
		}
		size += sizeOfNames(slices.Values(keys))
	}
	return tooManyKeys, nil
}

// readPage returns about count keys of a part, and adds their names to a set. A part that is missing or incomplete has none.
func (r *refugeRecords) readPage(i int, p part, cursor string, count int, into map[string]struct{}) (keys []string, next string, err error) {
	ask := remote.Asker(func(args ...string) ([]byte, error) { return r.c.world.Call(p.holder, p.refuge, args...) })
	pairs, next, err := ask.HScanPage(record.Key(i), cursor, count)
	if isWrongType(err) {
		return nil, "0", nil
	}
	database := r.c.refuges().SeenAs(p.refuge)
	for pair := range slices.Chunk(pairs, 2) {
		if key := pair[0]; key != record.Room {
			keys, into[dbkey.Name(database, key)] = append(keys, key), struct{}{}
		}
	}
	return keys, next, err
}

// holders returns the slots of the servers that have parts.
func (r *sharedRecord) holders() []int { return slices.Sorted(maps.Keys(r.parts)) }

// onHolders calls f at the same time for each server with parts of server i's record, unless that is incomplete. lost is a value for
// recordLost. An error means that a server in use has not answered, so that a later attempt may succeed.
func (r *refugeRecords) onHolders(i int, f func(holder int) (lost string, err error)) error {
	c := r.c
	s := &c.servers[i]
	if !s.isRecorded() {
		return nil
	}
	return c.together(s.shared.holders(), func(k int) (err error) {
		lost, isInUse := "", c.servers[k].state == up
		if down := c.latest[k].down; !down.IsZero() && !isInUse {
			err = errors.New("it " + advice.Clause(c.subject(k), down))
		} else {
			lost, err = f(k)
		}
		if err != nil && (!isInUse || remote.IsRefusal(err)) {
			lost, err = r.unusablePart(k, err), nil
		}
		s.recordLost = cmp.Or(s.recordLost, lost)
		return c.aboutNode(k, err)
	})
}

// onParts is onHolders for each refuge of these servers.
func (r *refugeRecords) onParts(i int, f func(part) (lost string, err error)) error {
	return r.onHolders(i, func(k int) (lost string, err error) {
		err = r.c.together(r.c.refuges().List(), func(refuge int) error {
			why, err := f(part{k, refuge})
			lost = cmp.Or(lost, why)
			return err
		})
		return lost, err
	})
}
