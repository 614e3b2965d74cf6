package topology

import (
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// example is a situation for the row with a name. Where possible, it also meets the condition of a later row, so that it checks
// their order. why is a part of the explanation.
type example struct {
	row string
	at  situation
	do  action
	why string
}

var poolX = state.Condition{Code: state.TakenByOtherPool, Name: "x"}

// checkTable checks the examples, and that each row has one.
func checkTable(t *testing.T, rules table, examples map[occasion][]example) {
	covered := map[*row]bool{}
	for on, list := range examples {
		for _, e := range list {
			e.at.on = on
			e.at.refuge = 15
			r := rules.rowFor(e.at)
			covered[r] = true
			v := rules.decide(e.at)
			if v.waits.IsZero() == (v.do == awaitOperator) {
				t.Errorf("row %q decides %+v", r.name, v)
			}
			v.why += advice.Clause(advice.Subject{Pool: "main"}, v.waits)
			if r.name != e.row || v.do != e.do || !strings.Contains(v.why, e.why) || (v.why == "") != (e.why == "") {
				t.Errorf("occasion %d, %q: row %q decides %+v, want action %d with %q", on, e.row, r.name, v, e.do, e.why)
			}
		}
	}
	for i, r := range rules {
		if !covered[&rules[i]] {
			t.Errorf("row %q of occasion %d has no example", r.name, r.on)
		}
	}
}

func TestEachRowForCaches(t *testing.T) {
	const lost = "has lost its marker"
	doubt := state.Condition{Code: state.MarkerMissing}
	checkTable(t, cacheTable, map[occasion][]example{
		failure: {
			{"no keys", situation{keyless: true, ended: "a rival"}, refuseKeys, "it has none"},
			{"rerouting has ended", situation{ended: "a rival", frozen: true}, refuseKeys, "a rival"},
			{"frozen", situation{frozen: true, tooMany: "2 of 3"}, refuseKeys, "a reload"},
			{"too many are out", situation{tooMany: "2 of 3"}, refuseKeys, "2 of 3"},
			{"any other", situation{}, rerouteKeys, ""},
		},
		arrival: {
			{"a quorum's", situation{quorum: true, marked: true, hasData: true, adopted: adoptEmpty}, awaitOperator, "server of a quorum"},
			{"a stranger", situation{stranger: true, doubt: doubt, hasData: true, known: true}, awaitOperator, "without this pool's marker"},
			{"another pool's", situation{otherPool: poolX, marked: true, hasData: true, known: true}, awaitOperator, `another pool, which is called "x"`},
			{"another pool's", situation{otherPool: poolX, adoptable: true, keys: 7}, awaitOperator, "deletes those of its 7 keys"},
			{"adopted with foreign keys in the refuge", situation{adopted: adoptData, hasData: true, refugeKeys: true},
				awaitOperator, "foreign keys in database 15"},
			{"usable, but for keys in a new refuge", situation{marked: true, hasData: true, refugeKeys: true, unclaimed: 14, known: true},
				awaitOperator, "foreign keys in database 14"},
			{"current", situation{marked: true, hasData: true, refugeKeys: true, known: true}, use, ""},
			{"has left with its data", situation{keptData: true, hasData: true, neverRerouted: true}, awaitOperator, "has missed all later writes"},
			{"blank", situation{doubt: doubt, known: true}, use, ""},
			{"adopted empty", situation{doubt: doubt, hasData: true, adopted: adoptEmpty}, emptyAdopted, "adopt --empty"},
			{"adopted after a flush", situation{doubt: doubt, hasData: true, adopted: adoptData, recordLost: flushedByClient},
				emptyOutdated, flushedByClient},
			{"adopted without a record", situation{doubt: doubt, hasData: true, adopted: adoptData, recordLost: tooManyKeys},
				awaitOperator, "adopt main --empty"},
			{"adopted", situation{doubt: doubt, hasData: true, adopted: adoptData, known: true}, useAndSweep, ""},
			{"adopted", situation{doubt: doubt, hasData: true, adopted: adoptData, marked: true, refugeKeys: true}, useAndSweep, ""},
			{"the pool's to empty", situation{doubt: doubt, marked: true}, emptyOutdated, "it " + lost},
			{"the pool's to empty", situation{doubt: doubt, marked: true, hasData: true, known: true}, emptyOutdated, lost},
			{"the pool's to empty", situation{doubt: doubt, marked: true, hasData: true, keyless: true}, emptyOutdated, lost},
			{"marked, but not known", situation{doubt: doubt, marked: true, hasData: true, neverRerouted: true},
				awaitOperator, lost + ". Its values may be old"},
			{"may have evicted its marker", situation{doubt: doubt, hasData: true, mayHaveEvicted: true, neverRerouted: true},
				awaitOperator, "Its values may be old"},
			{"from before any rerouting", situation{doubt: doubt, hasData: true, neverRerouted: true}, useIfOwnKeys, ""},
			{"any other", situation{doubt: doubt, hasData: true, neverRerouted: true, unlisted: 3}, awaitOperator, "keys in database 3"},
			{"any other", situation{doubt: doubt, hasData: true}, awaitOperator, "not known to be this pool's"},
			{"any other", situation{doubt: doubt, hasData: true, refugeKeys: true}, awaitOperator, "foreign keys in database 15"},
		},
		comeback: {
			{"a quorum's", situation{quorum: true, stranger: true, adopted: adoptEmpty}, awaitOperator, "server of a quorum"},
			{"a stranger", situation{stranger: true, foreignMarker: true, flush: true, keys: 7}, awaitOperator, "--empty (to delete its 7 keys"},
			{"a stranger", situation{stranger: true, misplaced: true, keys: 50}, awaitOperator, "most of its keys do not belong there"},
			{"used by others meanwhile", situation{stranger: true, adopted: adoptData, refugeKeys: true}, awaitOperator, "foreign keys"},
			{"adopted without a record", situation{stranger: true, adopted: adoptData, flush: true, keys: 7}, awaitOperator, recordBegunLate},
			{"adopted", situation{stranger: true, adopted: adoptData, flush: true, complete: true}, useAndSweep, ""},
			{"restarted", situation{stranger: true, adopted: adoptData, recordLost: flushedByClient}, emptyOutdated, "restarted"},
			{"another pool's", situation{otherPool: poolX, adopted: adoptEmpty}, awaitOperator, "delete the key " + state.MarkerKey},
			{"another pool's", situation{otherPool: poolX, adoptable: true, adopted: adoptData, keys: 7},
				awaitOperator, "--empty (to delete its 7 keys"},
			{"adopted empty", situation{otherPool: poolX, adoptable: true, adopted: adoptEmpty}, emptyAdopted, "adopt --empty"},
			{"adopted empty", situation{adopted: adoptEmpty, foreignMarker: true}, emptyAdopted, "adopt --empty"},
			{"used by others meanwhile", situation{foreignMarker: true, flush: true, adopted: adoptData}, awaitOperator, "foreign keys"},
			{"flush on return", situation{flush: true}, emptyOutdated, "on_node_return"},
			{"restarted", situation{otherMarker: true}, emptyOutdated, "restarted"},
			{"another marker", situation{sameProcess: true, otherMarker: true, recordLost: tooManyKeys}, emptyOutdated, "its marker"},
			{"record lost", situation{sameProcess: true, recordLost: undeclaredKeys}, emptyOutdated, undeclaredKeys},
			{"record begun late", situation{sameProcess: true}, emptyOutdated, "are not known"},
			{"any other", situation{sameProcess: true, complete: true}, use, ""},
		},
	})
}

func TestEachRowForDurablePools(t *testing.T) {
	// restarted returns the situation of a restarted server with data and a marker, and with the other fields of s.
	restarted := func(s situation) situation {
		s.hasData = true
		s.marked = true
		return s
	}
	checkTable(t, durableTable, map[occasion][]example{
		failure: {{"any", situation{}, refuseKeys, "on_node_down is not reroute"}},
		arrival: {
			{"another pool's", situation{otherPool: poolX, adopted: adoptEmpty}, awaitOperator, "delete the key " + state.MarkerKey},
			{"a quorum's", situation{quorum: true, hasData: true, adopted: adoptEmpty}, awaitOperator, "server of a quorum"},
			{"another pool's", situation{otherPool: poolX, adoptable: true}, awaitOperator, "gone, run: ringmain adopt main"},
			{"adopted empty", situation{adopted: adoptEmpty, otherPool: poolX, adoptable: true}, emptyAdopted, "adopt --empty"},
			{"adopted", restarted(situation{adopted: adoptData, otherAddress: true, exposes: true}), useAndSearch, ""},
			{"unproven copy", restarted(situation{otherAddress: true, otherRecord: true, keys: 7}), awaitOperator, "to delete its 7 keys"},
			{"has left with its data", restarted(situation{keptData: true}), awaitOperator, "has missed all later writes"},
			{"hidden keys would show", restarted(situation{exposes: true, unswept: true}), awaitOperator, "clients would now see"},
			{"another record", situation{otherRecord: true, sameProcess: true}, awaitOperator, "has another record"},
			{"empty", situation{onlyRecorded: true}, use, ""},
			{"not restarted", situation{hasData: true, sameProcess: true, onlyRecorded: true}, use, ""},
			{"was out of the former cache", situation{hasData: true, outOfCache: true}, awaitOperator, "Its values may be old"},
			{"unmarked, and only in a record", situation{hasData: true, onlyRecorded: true}, awaitOperator, "not known to be this pool's"},
			{"unmarked", situation{hasData: true, otherName: true, otherAddress: true}, useIfOwnKeys, ""},
			{"another node's data", restarted(situation{markerName: "b", otherName: true, otherAddress: true, onlyCopies: true}),
				awaitOperator, `the data of node "b"`},
			{"another node's data", restarted(situation{otherName: true, otherAddress: true, keyless: true}), awaitOperator, "compare"},
			{"unproven copy", restarted(situation{otherAddress: true}), awaitOperator, "not known to have every write"},
			{"may have strays", restarted(situation{onlyRecorded: true}), useAndSearch, ""},
			{"may have strays", restarted(situation{otherAddress: true, vouched: true}), useAndSearch, ""},
			{"may have strays", restarted(situation{otherName: true, otherAddress: true, keyless: true, onlyCopies: true}), useAndSearch, ""},
			{"may have strays", restarted(situation{validMarker: true, keyless: true}), useAndSearch, ""},
			{"may have strays", restarted(situation{validMarker: true, unswept: true}), useAndSearch, ""},
			{"any other", restarted(situation{validMarker: true, otherName: true}), use, ""},
			{"any other", restarted(situation{validMarker: true, otherAddress: true}), use, ""},
		},
	})
}
