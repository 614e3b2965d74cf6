package topology

import (
	"cmp"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

const recordBegunLate = "the keys that were written in the meantime are not known"

// cacheTable decides about the servers of a cache. It empties a server whose data may be old, but only one that is known to be
// the pool's.
var cacheTable = table{
	{
		on: failure, name: "no keys",
		when: func(s situation) bool { return s.keyless },
		do:   refuseKeys,
		why:  because("it has none"),
	},
	{
		on: failure, name: "rerouting has ended",
		when: func(s situation) bool { return s.ended != "" },
		do:   refuseKeys,
		why:  func(s situation) string { return s.ended },
	},
	{
		on: failure, name: "frozen",
		when: func(s situation) bool { return s.frozen },
		do:   refuseKeys,
		why:  because(frozenReason),
	},
	{
		on: failure, name: "too many are out",
		when: func(s situation) bool { return s.tooMany != "" },
		do:   refuseKeys,
		why:  func(s situation) string { return s.tooMany },
	},
	{
		on: failure, name: "any other",
		do: rerouteKeys,
	},

	quorumsServer(arrival),
	otherPoolsServer,
	{
		on: arrival, name: "has left with its data",
		when:  func(s situation) bool { return s.keptData && s.adopted == notAdopted },
		do:    awaitOperator,
		waits: doubting(state.LeftWithData),
	},
	{
		on: arrival, name: "a stranger",
		when:  func(s situation) bool { return s.stranger && s.adopted == notAdopted && !s.doubt.IsZero() },
		do:    awaitOperator,
		waits: situation.ofStranger,
	},
	{
		on: arrival, name: "adopted with foreign keys in the refuge",
		when:  func(s situation) bool { return s.adopted == adoptData && !s.marked && s.refugeKeys },
		do:    awaitOperator,
		waits: situation.foreignRefuge,
	},
	{
		on: arrival, name: "usable, but for keys in a new refuge",
		when: func(s situation) bool {
			return s.unclaimed != 0 && (s.doubt.IsZero() && s.adopted != adoptEmpty || s.adopted == adoptData)
		},
		do:    awaitOperator,
		waits: situation.foreignRefuge,
	},
	{
		on: arrival, name: "current",
		when: func(s situation) bool { return s.doubt.IsZero() },
		do:   use,
	},
	{
		on: arrival, name: "blank",
		when: func(s situation) bool { return !s.marked && !s.hasData },
		do:   use,
	},
	{
		on: arrival, name: "adopted empty",
		when: func(s situation) bool { return s.adopted == adoptEmpty },
		do:   emptyAdopted,
		why:  because(adoptedEmpty),
	},
	{
		on: arrival, name: "adopted after a flush",
		when: func(s situation) bool { return s.adopted == adoptData && s.recordLost == flushedByClient },
		do:   emptyOutdated,
		why:  because(flushedByClient),
	},
	{
		on: arrival, name: "adopted without a record",
		when: func(s situation) bool { return s.adopted == adoptData && s.recordLost != "" },
		do:   awaitOperator,
		waits: func(s situation) state.Condition {
			return s.withoutRecord(s.recordLost)
		},
	},
	{
		on: arrival, name: "adopted",
		when: func(s situation) bool { return s.adopted == adoptData },
		do:   useAndSweep, // after a change of the list, clients could read the keys of other servers
	},
	{
		on: arrival, name: "the pool's to empty",
		when: func(s situation) bool { return !s.hasData || s.known || s.keyless }, // mayJoin has examined a keyless one
		do:   emptyOutdated,
		why:  func(s situation) string { return "it " + advice.Clause(advice.Subject{}, s.doubt) },
	},
	{
		on: arrival, name: "marked, but not known",
		when:  func(s situation) bool { return s.marked },
		do:    awaitOperator,
		waits: func(s situation) state.Condition { return s.possiblyStale(s.doubt) },
	},
	{
		on: arrival, name: "may have evicted its marker",
		when:  func(s situation) bool { return s.mayHaveEvicted && !s.refugeKeys },
		do:    awaitOperator,
		waits: doubting(state.MarkerMayBeEvicted),
	},
	{
		on: arrival, name: "from before any rerouting",
		when: func(s situation) bool { return s.neverRerouted && s.unlisted == 0 },
		do:   useIfOwnKeys,
	},
	{
		on: arrival, name: "any other",
		do:    awaitOperator,
		waits: situation.foreignData,
	},

	quorumsServer(comeback),
	{
		on: comeback, name: "another pool's",
		when:  func(s situation) bool { return !s.otherPool.IsZero() && !(s.adoptable && s.adopted == adoptEmpty) },
		do:    awaitOperator,
		waits: func(s situation) state.Condition { return s.ofOtherPool(state.ReusedByOtherPool) },
	},
	{
		on: comeback, name: "adopted empty",
		when: func(s situation) bool { return s.adopted == adoptEmpty },
		do:   emptyAdopted,
		why:  because(adoptedEmpty),
	},
	{
		on: comeback, name: "a stranger",
		when:  func(s situation) bool { return s.stranger && s.adopted == notAdopted },
		do:    awaitOperator,
		waits: situation.ofStranger,
	},
	{
		on: comeback, name: "used by others meanwhile",
		when:  func(s situation) bool { return s.foreignMarker || s.stranger && s.refugeKeys },
		do:    awaitOperator,
		waits: situation.foreignRefuge,
	},
	{
		on: comeback, name: "adopted without a record",
		when: func(s situation) bool {
			return s.stranger && s.recordLost != flushedByClient && (s.recordLost != "" || !s.complete)
		},
		do: awaitOperator,
		waits: func(s situation) state.Condition {
			return s.withoutRecord(cmp.Or(s.recordLost, recordBegunLate))
		},
	},
	{
		on: comeback, name: "adopted",
		when: func(s situation) bool { return s.stranger && s.recordLost == "" },
		do:   useAndSweep,
	},
	{
		on: comeback, name: "flush on return",
		when: func(s situation) bool { return s.flush },
		do:   emptyOutdated,
		why:  because(flushOnReturn),
	},
	{
		on: comeback, name: "restarted",
		when: func(s situation) bool { return !s.sameProcess },
		do:   emptyOutdated,
		why:  because("it has been restarted or replaced"),
	},
	{
		on: comeback, name: "another marker",
		when: func(s situation) bool { return s.otherMarker },
		do:   emptyOutdated,
		why:  because("its marker has changed"),
	},
	{
		on: comeback, name: "record lost",
		when: func(s situation) bool { return s.recordLost != "" },
		do:   emptyOutdated,
		why:  func(s situation) string { return s.recordLost },
	},
	{
		on: comeback, name: "record begun late",
		when: func(s situation) bool { return !s.complete },
		do:   emptyOutdated,
		why:  because(recordBegunLate),
	},
	{
		on: comeback, name: "any other",
		do: use,
	},
}
