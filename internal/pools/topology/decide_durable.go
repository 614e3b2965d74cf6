package topology

import "fmt"

// durableTable decides about the servers of a durable pool. They miss no writes while they are out, so only an operator empties one.
var durableTable = table{
	{
		on: failure, name: "any",
		do:  refuseKeys,
		why: because("on_node_down is not reroute"),
	},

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
		on: arrival, name: "another node's data",
		when: func(s situation) bool { return s.isCopy() && s.otherName && !(s.keyless && s.onlyCopies) },
		do:   awaitOperator,
		why: func(s situation) string {
			return fmt.Sprintf("holds the data of node %q: compare the addresses. To use it all the same, run: ringmain adopt %s, "+
				"and then: ringmain rehome %[2]s", s.markerName, s.pool)
		},
	},
	{
		on: arrival, name: "unproven copy",
		when: func(s situation) bool { return s.isCopy() && !s.validMarker && !s.vouched && !s.keyless },
		do:   awaitOperator,
		why:  func(s situation) string { return s.oldValues(unprovenCopy) },
	},
	{
		on: arrival, name: "another record",
		when: func(s situation) bool { return s.otherRecord },
		do:   awaitOperator,
		why:  because(otherRecord),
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
		when: func(s situation) bool { return !s.marked && s.onlyRecorded },
		do:   awaitOperator,
		why:  situation.foreignData,
	},
	{
		on: arrival, name: "unmarked",
		when: func(s situation) bool { return !s.marked },
		do:   useIfOwnKeys,
	},
	{
		on: arrival, name: "hidden keys would show",
		when: func(s situation) bool { return s.exposes },
		do:   awaitOperator,
		why: func(s situation) string {
			return s.oldValues("has come back with data from before the latest move, which has copies or strays that clients would now see")
		},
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
