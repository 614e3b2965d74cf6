package topology

import (
	"fmt"

	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/state"
)

// What happens to a server is a pure function of its situation: the first row that applies, in cacheTable or durableTable.

// occasion is the event that calls for a decision about a server.
type occasion uint8

const (
	// failure: the server is in use, and is down or has been restarted.
	failure occasion = iota
	// arrival: the server answers, and only what it says tells whether its data is current. That is so before its first use by
	// this Controller, and at each return to a durable pool.
	arrival
	// comeback: the server of a cache answers again, and this Controller has used it before.
	comeback
)

// situation has all that a decision depends on. Fields that belong to other occasions are zero.
type situation struct {
	on     occasion
	pool   string // for advice
	refuge int    // for advice

	keyless bool // the server has no weight. In a failure, a vacated one counts, too.
	adopted adoption

	// For a failure: ended and tooMany are "", or say why no more keys are rerouted. frozen is as in Controller.
	ended, tooMany string
	frozen         bool

	// For an arrival: marked, hasData and refugeKeys are as in findings.
	marked, hasData, refugeKeys bool
	keys                        int64 // for advice; 0 if it is not known
	// For an arrival or a comeback: otherPool is "", or a clause about the pool that the server belongs to. adoptable is set if an
	// operator may take it.
	otherPool string
	adoptable bool
	// For an arrival or a comeback: sameProcess is set if the server has not been restarted since its last use. recordLost is as
	// in server.
	sameProcess bool
	recordLost  string

	// For an arrival in a cache: doubt is from trust.go, and known is as in Controller. neverRerouted is set if the start has found
	// no sign of earlier rerouting, and is not over yet.
	doubt                string
	known, neverRerouted bool

	// For a comeback: foreignMarker is set if the marker is not this pool's, and otherMarker if it is not the expected one.
	// flush is as in Settings, and complete as in server.
	foreignMarker, otherMarker, flush, complete bool

	// For an arrival in a durable pool:
	exposes      bool   // see standing
	otherRecord  bool   // see contradicts
	onlyRecorded bool   // neither the file nor an earlier Controller names the server, but a record, which may be old
	markerName   string // the name that the marker has for its own server
	otherName    bool   // that is not the server's name
	otherAddress bool   // the marker was written at another address
	onlyCopies   bool   // see marker.hasOnlyCopies
	validMarker  bool   // see findings.hasValidMarker
	vouched      bool   // see server.vouched
	unswept      bool   // the marker is from another placement
}

// action is what the Controller does about a server.
type action uint8

const (
	// After a failure:
	rerouteKeys action = iota + 1
	refuseKeys         // commands on its keys fail

	// After an arrival or a comeback. A cache also deletes the recorded keys, and flushes the refuge.
	use
	useAndSweep   // it may have leftovers
	useAndSearch  // it may have strays
	useIfOwnKeys  // if any key belongs elsewhere, the data counts as foreign
	emptyOutdated // it is used after erase.Outdated has deleted all its data
	emptyAdopted  // the same with erase.AdoptedEmpty
	awaitOperator // it stays out, and keeps its data
)

// verdict is the result of a decision. why is for the log if the server is emptied or its keys are refused. With awaitOperator,
// it is a clause about the server, followed by advice.
type verdict struct {
	do  action
	why string
}

// row is a rule of a table. A nil when always applies, and why is nil if the action needs no explanation.
type row struct {
	on   occasion
	name string
	when func(situation) bool
	do   action
	why  func(situation) string
}

// table has the rules for a kind of pool. The last row for each of its occasions always applies.
type table []row

// rowFor returns the first row that applies.
func (t table) rowFor(s situation) *row {
	for i := range t {
		if r := &t[i]; r.on == s.on && (r.when == nil || r.when(s)) {
			return r
		}
	}
	panic("a table has no row for an occasion")
}

// decide returns what to do in a situation.
func (t table) decide(s situation) verdict {
	r := t.rowFor(s)
	if r.why == nil {
		return verdict{do: r.do}
	}
	return verdict{do: r.do, why: r.why(s)}
}

// because returns a row.why with a fixed text.
func because(text string) func(situation) string {
	return func(situation) string { return text }
}

const (
	adoptedEmpty = "an operator has run ringmain adopt --empty"
	unprovenCopy = "has a copy of this pool's data, but is not known to have every write of the server that it replaces"
)

// otherPoolsServer is the first row for an arrival in any kind of pool.
var otherPoolsServer = row{
	on: arrival, name: "another pool's",
	when: func(s situation) bool { return s.otherPool != "" && !(s.adoptable && s.adopted != notAdopted) },
	do:   awaitOperator,
	why: func(s situation) string {
		command := "ringmain adopt " + s.pool
		if s.refuge != 0 && s.keys > 0 {
			command += fmt.Sprintf(" (which deletes those of its %s that this list places elsewhere)", advice.Counted(s.keys, "key"))
		}
		return s.otherPoolAdvice(command)
	},
}

// otherPoolAdvice is the advice for another pool's server. command takes the server from that pool.
func (s situation) otherPoolAdvice(command string) string {
	if s.adoptable {
		return s.otherPool + ". Correct the address. If that pool is gone, run: " + command
	}
	return fmt.Sprintf("%s. Correct the address. If that pool is gone, delete the key %s in database %d there, and run: %s",
		s.otherPool, state.MarkerKey, s.refuge, command)
}

// oldValues is the advice for data that is this pool's, but may be old.
func (s situation) oldValues(doubt string) string {
	when := "only if they are current"
	if s.refuge == 0 { // a durable pool has no better ones
		when = "to use them, as after a restore"
	}
	return fmt.Sprintf("%s. Its values may be old. Run: ringmain adopt %s (%s), "+
		"or: ringmain adopt %[2]s --empty (to delete %[4]s)", doubt, s.pool, when, s.allKeys())
}

// foreignData is the advice for data that may belong to another application.
func (s situation) foreignData() string {
	if s.refugeKeys {
		return s.foreignRefuge()
	}
	others := "delete the others"
	if s.refuge == 0 {
		others = "keep the others as strays"
	}
	return fmt.Sprintf("holds data that is not known to be this pool's. Run: ringmain adopt %s (to use the keys that this list "+
		"places there, and %s), or: ringmain adopt %[1]s --empty (to delete %[3]s)", s.pool, others, s.allKeys())
}

// allKeys names what ringmain adopt --empty deletes.
func (s situation) allKeys() string {
	const others = ", and the data of any other server that waits"
	if s.keys == 0 {
		return "its data" + others
	}
	return "its " + advice.Counted(s.keys, "key") + others
}

// foreignRefuge is the advice for such data in the refuge.
func (s situation) foreignRefuge() string {
	return fmt.Sprintf("holds foreign keys in database %d, the refuge_database. Delete them and run: ringmain adopt %s "+
		"(to use the other data), or run: ringmain adopt %[2]s --empty (to delete %s)", s.refuge, s.pool, s.allKeys())
}
