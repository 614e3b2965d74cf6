package topology

import "fmt"

// durableTable decides about the servers of a durable pool. They miss no writes while they are out, so only an operator empties one.
var durableTable = table{
	{
		on: failure, name: "any",
		do:  refuseKeys,
		why: because("on_node_down is not reroute"),
	},

	{
		on: arrival, name: "adopted empty",
		when: func(s situation) bool { return s.adopted == adoptEmpty },
		do:   emptyAdopted,
		why:  because(adoptedEmpty),
	},
	{
		on: arrival, name: "adopted",
		when: func(s situation) bool { return s.adopted == adoptData },
		do:   useAndSweep,
	},
	{
		on: arrival, name: "lost the keys of a move",
		when: func(s situation) bool { return s.lostCopies },
		do:   awaitOperator,
		why: func(s situation) string {
			return "has restarted without the keys that had just moved there. Their former servers still have them: " +
				"copy them from there if you need them, then run: ringmain adopt " + s.pool
		},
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
		on: arrival, name: "another node's data",
		when: func(s situation) bool { return s.otherName && s.otherAddress && !(s.keyless && s.onlyCopies) },
		do:   awaitOperator,
		why: func(s situation) string {
			return s.oldValues(fmt.Sprintf("holds the data of node %q: compare the addresses", s.markerName))
		},
	},
	{
		on: arrival, name: "unproven copy",
		when: func(s situation) bool { return s.otherAddress && !s.validMarker && !s.vouched && !s.keyless },
		do:   awaitOperator,
		why:  func(s situation) string { return s.oldValues(unprovenCopy) },
	},
	{
		on: arrival, name: "may have leftovers",
		when: func(s situation) bool { return s.keyless || s.unswept || !s.validMarker }, // an old dump can have some
		do:   useAndSweep,
	},
	{
		on: arrival, name: "any other",
		do: use,
	},
}
