package topology

import "ringmain/internal/state"

// durableTable decides about the servers of a durable pool. They miss no writes while they are out, so only an operator empties one.
var durableTable = table{
	{
		on: failure, name: "any",
		do:  refuseKeys,
		why: because("on_node_down is not reroute"),
	},

	quorumsServer(arrival),
	otherPoolsServer,
	{
		on: arrival, name: "adopted empty",
		when: func(s situation) bool { return s.adopted == adoptEmpty },
		do:   emptyAdopted,
		why:  because(adoptedEmpty),
	},
	{
		on: arrival, name: "adopted",
		when: func(s situation) bool { return s.adopted == adoptData },
		do:   useAndSearch,
	},
	{
		on: arrival, name: "has left with its data",
		when:  func(s situation) bool { return s.keptData },
		do:    awaitOperator,
		waits: doubting(state.LeftWithData),
	},
	{
		on: arrival, name: "another node's data",
		when: func(s situation) bool { return s.isCopy() && s.otherName && !(s.keyless && s.onlyCopies) },
		do:   awaitOperator,
		waits: func(s situation) state.Condition {
			return s.withData(state.Condition{Code: state.OtherNodesData, Name: s.markerName})
		},
	},
	{
		on: arrival, name: "unproven copy",
		when:  func(s situation) bool { return s.isCopy() && !s.validMarker && !s.vouched && !s.keyless },
		do:    awaitOperator,
		waits: doubting(state.UnprovenCopy),
	},
	{
		on: arrival, name: "another record",
		when:  func(s situation) bool { return s.otherRecord },
		do:    awaitOperator,
		waits: func(situation) state.Condition { return state.Condition{Code: state.OtherLayout} },
	},
	{
		on: arrival, name: "empty",
		when: func(s situation) bool { return !s.hasData },
		do:   use,
	},
	{
		on: arrival, name: "not restarted",
		when: func(s situation) bool { return s.sameProcess },
		do:   use,
	},
	{
		on: arrival, name: "unmarked, and only in a record",
		when:  func(s situation) bool { return !s.marked && s.onlyRecorded },
		do:    awaitOperator,
		waits: situation.foreignData,
	},
	{
		on: arrival, name: "was out of the former cache",
		when:  func(s situation) bool { return s.outOfCache },
		do:    awaitOperator,
		waits: doubting(state.OutAtLastRun),
	},
	{
		on: arrival, name: "unmarked",
		when: func(s situation) bool { return !s.marked },
		do:   useIfOwnKeys,
	},
	{
		on: arrival, name: "hidden keys would show",
		when:  func(s situation) bool { return s.exposes },
		do:    awaitOperator,
		waits: doubting(state.ExposesHiddenKeys),
	},
	{
		on: arrival, name: "may have strays",
		when: func(s situation) bool { return s.keyless || s.unswept || !s.validMarker }, // an old dump can have some
		do:   useAndSearch,
	},
	{
		on: arrival, name: "any other",
		do: use,
	},
}

// isCopy reports whether a server has data that was at another address when it got its marker.
func (s situation) isCopy() bool { return s.hasData && s.marked && !s.sameProcess && s.otherAddress }
