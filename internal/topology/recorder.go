package topology

import (
	"cmp"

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
	// complete adds the rest, when no proxy reroutes the keys any more. After an error, a later attempt may succeed.
	complete(server int) error
}

// noRecords is the recorder of a pool that reroutes no keys.
type noRecords struct{}

func (noRecords) begin(*server)                                   {}
func (noRecords) resume(*server, *state.Planned, []state.Planned) {}
func (noRecords) prepare()                                        {}
func (noRecords) inspect(int)                                     {}
func (noRecords) watch()                                          {}
func (noRecords) collect(int)                                     {}
func (noRecords) complete(int) error                              { return nil }

// loopRecords takes the records from the event loops, which keep them in memory.
type loopRecords struct {
	noRecords
	c *Controller
}

func (r *loopRecords) collect(server int) {
	r.c.servers[server].note(r.c.world.TakeMissed(server))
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
	size := 0
	for key := range s.record {
		size += len(key) + keyCost
	}
	for _, key := range keys {
		if _, known := s.record[key]; !known {
			s.record[key] = struct{}{}
			size += len(key) + keyCost
		}
	}
	return size <= maxRecord
}
