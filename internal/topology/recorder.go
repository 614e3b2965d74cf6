package topology

import (
	"cmp"
	"iter"
	"maps"

	"ringmain/internal/state"
	"ringmain/internal/state/record"
)

// recorder keeps the record of each server that is out. Only New chooses the implementation: loopRecords for a sole proxy,
// refugeRecords for a fleet, and noRecords for a durable pool. The methods run in a task's turn.
type recorder interface {
	// begin is called when a server has gone out. resume is called instead if it is out in the plan that a coordinator has found.
	begin(s *server)
	resume(s *server, p *state.Planned, plan []state.Planned)
	// prepare is called before a view is served.
	prepare()
	// inspect is called for each server in use, and watch after all of them, once in each Settings.Interval.
	inspect(server int)
	watch()
	// collect adds the keys that are known so far to server.record, or sets recordLost.
	collect(server int)
	// measure returns the size of the names whose keys are yet to be deleted, or sets recordLost.
	measure(server int) (size int, err error)
	// shorten deletes some of the keys that measure has just found, and takes their names off the record.
	shorten(server int) (deleted int, err error)
	// complete adds the rest to server.record, when no proxy reroutes the keys any more. It sets recordLost if that exceeds maxLate.
	// After an error, a later attempt may succeed.
	complete(server int) error
	// seal replaces complete for a server that has been emptied. It needs no names, but after it, too, no command succeeds in a refuge.
	seal(server int) error
	// isComplete reports whether clients have used the server's keys only in ways that the record shows.
	isComplete(server int) bool
}

// noRecords is the recorder of a pool that reroutes no keys.
type noRecords struct{}

func (noRecords) begin(*server)                                   {}
func (noRecords) resume(*server, *state.Planned, []state.Planned) {}
func (noRecords) prepare()                                        {}
func (noRecords) inspect(int)                                     {}
func (noRecords) watch()                                          {}
func (noRecords) collect(int)                                     {}
func (noRecords) measure(int) (int, error)                        { return 0, nil }
func (noRecords) shorten(int) (int, error)                        { return 0, nil }
func (noRecords) complete(int) error                              { return nil }
func (noRecords) seal(int) error                                  { return nil }
func (noRecords) isComplete(int) bool                             { return false }

// loopRecords takes the records from the event loops, which keep them in memory.
type loopRecords struct {
	noRecords
	c *Controller
}

func (r *loopRecords) collect(server int) {
	r.c.servers[server].note(r.c.world.TakeMissed(server))
}

func (r *loopRecords) measure(server int) (int, error) {
	r.collect(server)
	return r.c.servers[server].recordSize(), nil
}

func (r *loopRecords) shorten(server int) (int, error) {
	names := r.c.servers[server].record
	before := len(names)
	err := r.c.deleteNamed(server, names)
	return before - len(names), err
}

func (r *loopRecords) complete(server int) error {
	s := &r.c.servers[server]
	s.limitLate(s.recordSize())
	return nil
}

func (r *loopRecords) seal(server int) error {
	r.collect(server)
	return nil
}

func (r *loopRecords) isComplete(server int) bool {
	s := &r.c.servers[server]
	return s.complete && s.recordLost == ""
}

// Values of server.recordLost.
const (
	flushedByClient = record.Flushed
	tooManyKeys     = record.TooLarge
	undeclaredKeys  = record.Undeclared
	searchedKeys    = record.Searched
)

const (
	// maxRecord limits the record of a server, in bytes. The record can grow for a long time: if an
	// attempt to bring the server back fails, Ringmain continues to add the keys that clients use on
	// other servers.
	maxRecord = 16 << 20
	// keyCost is approximately how much memory a key takes in the record, besides its own bytes.
	keyCost = 48
)

// note adds what a server has missed to its record.
func (s *server) note(missed state.Missed) {
	switch {
	case missed.Flushed:
		s.recordLost = cmp.Or(s.recordLost, flushedByClient)
	case s.recordLost != "":
	case missed.Undeclared:
		s.recordLost = undeclaredKeys
	case missed.Searched:
		s.recordLost = searchedKeys
	case missed.Incomplete || !s.remember(missed.Keys):
		s.recordLost = tooManyKeys
	}
	if s.recordLost != "" {
		s.record = nil
	}
}

// remember adds keys to the record. It returns false if the record becomes too large.
func (s *server) remember(keys []string) bool {
	if s.record == nil {
		s.record = map[string]struct{}{}
	}
	for _, key := range keys {
		s.record[key] = struct{}{}
	}
	return s.recordSize() <= maxRecord
}

func (s *server) recordSize() int { return sizeOfNames(maps.Keys(s.record)) }

// sizeOfNames returns the bytes that names take in a record.
func sizeOfNames(names iter.Seq[string]) (size int) {
	for name := range names {
		size += len(name) + keyCost
	}
	return size
}
