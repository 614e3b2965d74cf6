package topology

import (
	"cmp"
	"strconv"

	"ringmain/internal/state"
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
	refuge int // for advice

	keyless bool // the server has no weight. In a failure, a vacated one counts, too.
	adopted adoption

	// For a failure: ended and tooMany are "", or say why no more keys are rerouted. frozen is as in Controller.
	ended, tooMany string
	frozen         bool

	// For an arrival: marked, hasData and refugeKeys are as in findings. A comeback has refugeKeys and keys, too.
	marked, hasData, refugeKeys bool
	keys                        int64 // for advice; 0 if it is not known
	unclaimed, unlisted         int   // as in findings
	keptData                    bool  // it has left a pool with its keys, and no operator has asked for them
	// For an arrival or a comeback: otherPool is zero, or names the pool that the server belongs to. adoptable is set if an
	// operator may take it.
	otherPool state.Condition
	adoptable bool
	// For an arrival or a comeback: quorum is as in findings. stranger is set if a cache has used the address, see isStranger.
	// misplaced is as in findings.
	quorum, stranger, misplaced bool
	// For an arrival or a comeback: sameProcess is set if the server has not been restarted since its last use. recordLost is as
	// in server.
	sameProcess bool
	recordLost  string

	// For an arrival in a cache: doubt is from trust.go, and known is as in Controller. neverRerouted is set if the start has found
	// no sign of earlier rerouting, and is not over yet. mayHaveEvicted is set if that can be why the server has no marker.
	doubt                                state.Condition
	known, neverRerouted, mayHaveEvicted bool

	// For a comeback: foreignMarker is set if the marker is not this pool's, and otherMarker if it is not the expected one.
	// flush is as in Settings, and complete as in server.
	foreignMarker, otherMarker, flush, complete bool

	// For an arrival in a durable pool:
	exposes      bool   // see standing
	otherRecord  bool   // see contradicts
	onlyRecorded bool   // neither the file nor an earlier Controller names the server, but a record, which may be old
	outOfCache   bool   // see wasOutOfCache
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

// verdict is the result of a decision. why is for the log if the server is emptied or its keys are refused. waits is the
// server's condition with awaitOperator.
type verdict struct {
	do    action
	why   string
	waits state.Condition
}

// row is a rule of a table. A nil when always applies, and why is nil if the action needs no explanation. Only awaitOperator has waits.
type row struct {
	on    occasion
	name  string
	when  func(situation) bool
	do    action
	why   func(situation) string
	waits func(situation) state.Condition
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
	v := verdict{do: r.do}
	if r.why != nil {
		v.why = r.why(s)
	}
	if r.waits != nil {
		v.waits = r.waits(s)
	}
	return v
}

// because returns a row.why with a fixed text.
func because(text string) func(situation) string {
	return func(situation) string { return text }
}

const adoptedEmpty = "an operator has run ringmain adopt --empty"

// quorumsServer returns the first row for a server that is about to be used. No operator overrules it.
func quorumsServer(on occasion) row {
	return row{
		on: on, name: "a quorum's",
		when:  func(s situation) bool { return s.quorum },
		do:    awaitOperator,
		waits: func(situation) state.Condition { return state.Condition{Code: state.QuorumServer} },
	}
}

// otherPoolsServer is the next row for an arrival in any kind of pool.
var otherPoolsServer = row{
	on: arrival, name: "another pool's",
	when:  func(s situation) bool { return !s.otherPool.IsZero() && !(s.adoptable && s.adopted != notAdopted) },
	do:    awaitOperator,
	waits: func(s situation) state.Condition { return s.ofOtherPool(state.OtherPool) },
}

// withData adds what an operator needs to decide about the server's data.
func (s situation) withData(c state.Condition) state.Condition {
	c.Keys, c.Refuge = s.keys, s.refuge
	return c
}

func (s situation) ofOtherPool(code state.Code) state.Condition {
	c := s.withData(s.otherPool)
	c.Code, c.Claimed = code, !s.adoptable
	return c
}

// possiblyStale is the condition for data that is this pool's, but may be old.
func (s situation) possiblyStale(doubt state.Condition) state.Condition {
	return s.withData(doubt.AsCauseOf(state.PossiblyStale))
}

// doubting returns a row.waits with a fixed doubt.
func doubting(doubt state.Code) func(situation) state.Condition {
	return func(s situation) state.Condition { return s.possiblyStale(state.Condition{Code: doubt}) }
}

// ofStranger is the condition for a server that has taken the address of a cache's.
func (s situation) ofStranger() state.Condition {
	c := state.Condition{Code: state.Stranger}
	if s.misplaced {
		c.Cause = state.KeysOfOtherNode
	}
	return s.withData(c)
}

// withoutRecord is the condition after a refused adoption. A stranger stays one, so that nobody takes its keys for the pool's.
func (s situation) withoutRecord(why string) state.Condition {
	if s.stranger {
		return s.withData(state.Condition{Code: state.Stranger, Detail: why})
	}
	return s.withData(state.Condition{Code: state.Stale, Detail: why})
}

// foreignData is the condition for data that may belong to another application.
func (s situation) foreignData() state.Condition {
	if s.refugeKeys {
		return s.foreignRefuge()
	}
	c := state.Condition{Code: state.ForeignData}
	if s.unlisted != 0 {
		c.Name = strconv.Itoa(s.unlisted)
	}
	return s.withData(c)
}

// foreignRefuge is the condition for such data in the refuge.
func (s situation) foreignRefuge() state.Condition {
	s.refuge = cmp.Or(s.unclaimed, s.refuge)
	return s.withData(state.Condition{Code: state.ForeignRefuge})
}
