package topology

import (
	"errors"
	"strings"
	"testing"

	"ringmain/internal/pools/state"
)

// The node in these tests has the servers a, b and c. Its record says that a is the primary, with the run id a1 and the stream h.

func recordWith(b, c state.ReplicaState) *state.Replication {
	return &state.Replication{Term: 5, Serial: 3, Primary: "a1", ReplID: "h", Replicas: []state.Replica{
		{Address: "b", State: b, RunID: "b1"},
		{Address: "c", State: c, RunID: "c1"},
	}}
}

func markerWith(epoch uint64, r *state.Replication) *state.Marker {
	return &state.Marker{Epoch: epoch, RunID: "a1", Replication: r}
}

func silentAt(address string) replicationStatus {
	return replicationStatus{address: address, err: errors.New("timeout")}
}

func emptyAt(address string) replicationStatus {
	return replicationStatus{address: address, runID: address + "2", history: "new-" + address}
}

// runningAt returns a server that has never been restarted, and has the stream up to an offset.
func runningAt(address string, offset int64, r *state.Replication) replicationStatus {
	return replicationStatus{address: address, runID: address + "1", isReplica: address != "a", history: "h", offset: offset,
		marker: markerWith(6, r), keys: 10}
}

// restartedAt returns a server that has loaded a dump with the stream up to an offset.
func restartedAt(address string, offset int64, r *state.Replication) replicationStatus {
	s := emptyAt(address)
	s.previous = "h"
	s.forkedAt = offset
	s.marker = markerWith(6, r)
	s.keys = 10
	return s
}

func edited(s replicationStatus, edit func(*replicationStatus)) replicationStatus {
	edit(&s)
	return s
}

func TestElectionsFindThePrimaryOrWait(t *testing.T) {
	both := recordWith(state.ReplicaInSync, state.ReplicaInSync)
	one := recordWith(state.ReplicaInSync, state.ReplicaOut)
	none := recordWith(state.ReplicaOut, state.ReplicaOut)
	awaited := recordWith(state.ReplicaAwaited, state.ReplicaOut)
	a, b, c := runningAt("a", 100, both), runningAt("b", 90, both), runningAt("c", 95, both)
	promoted := edited(b, func(s *replicationStatus) {
		s.isReplica = false
		s.previous = "h"
		s.history = "next"
	})
	unmarked := edited(emptyAt("b"), func(s *replicationStatus) { s.keys = 7 })
	servers := func(list ...replicationStatus) []replicationStatus { return list }
	for name, test := range map[string]struct {
		ballot ballot
		// want is the address of the winner, followed by "=" if it is the same process, and by "?" if it may lack writes. If the
		// node waits, want is a part of the reason.
		want string
	}{
		"the primary answers":       {ballot{servers: servers(a, b, c), record: both, proven: true}, "a="},
		"the others cannot use it":  {ballot{servers: servers(a, b, c), record: both, proven: true, avoid: true}, "c"},
		"but it has no heir":        {ballot{servers: servers(a, b, c), record: none, proven: true, avoid: true}, "a="},
		"the furthest replica":      {ballot{servers: servers(silentAt("a"), b, c), record: both, proven: true}, "c"},
		"only one in sync":          {ballot{servers: servers(silentAt("a"), b, c), record: one, proven: true}, "b"},
		"the primary is back empty": {ballot{servers: servers(emptyAt("a"), b, c), record: one, proven: true}, "b"},
		"a successor goes on":       {ballot{servers: servers(silentAt("a"), promoted, c), record: one, proven: true}, "b"},
		"merely awaited": {ballot{servers: servers(silentAt("a"), b, c), record: awaited, proven: true},
			"waits for its server at a"},
		"dropped, and the primary is empty": {ballot{servers: servers(emptyAt("a"), b, c), record: none, proven: true},
			"was not in sync"},
		"dropped, and the primary has a dump": {
			ballot{servers: servers(restartedAt("a", 50, none), b, silentAt("c")), record: none, proven: true}, "a?"},
		"an empty primary waits for any server": {
			ballot{servers: servers(emptyAt("a"), emptyAt("b"), silentAt("c")), record: none, proven: true}, "waits for its server at c"},
		"a replica in sync may still run": {
			ballot{servers: servers(restartedAt("a", 50, one), silentAt("b"), c), record: one, proven: true}, "waits for its server at b"},
		"the replica has copied the restarted primary": {ballot{record: one, proven: true, servers: servers(
			restartedAt("a", 50, one), edited(b, func(s *replicationStatus) { s.history = "new-a" }), silentAt("c"))}, "a?"},
		"the replica has been emptied for a copy": {ballot{record: one, proven: true, servers: servers(
			silentAt("a"), replicationStatus{address: "b", runID: "b1", isReplica: true, history: "h"}, c)}, "waits for its server at a"},
		"all restart, and the replica's dump is later": {ballot{record: one, proven: true, servers: servers(
			restartedAt("a", 50, one), restartedAt("b", 60, one), emptyAt("c"))}, "b?"},
		"all restart, and only the replica has data": {ballot{record: one, proven: true, servers: servers(
			emptyAt("a"), restartedAt("b", 60, one), emptyAt("c"))}, "b?"},
		"all restart empty": {ballot{servers: servers(emptyAt("a"), emptyAt("b"), emptyAt("c")), record: one, proven: true}, "a?"},

		"a start finds the primary":        {ballot{servers: servers(a, silentAt("b"), silentAt("c")), record: both}, "a="},
		"a start finds only the replica":   {ballot{servers: servers(silentAt("a"), b, c), record: both}, "waits for its server at a"},
		"a start finds the primary empty":  {ballot{servers: servers(emptyAt("a"), b, c), record: both}, "cannot tell"},
		"a start finds the primary's dump": {ballot{servers: servers(restartedAt("a", 50, both), b, c), record: both}, "c?"},
		"a start finds a replica that has followed a lost heir": {ballot{record: both, servers: servers(
			emptyAt("a"), restartedAt("b", 50, both), edited(restartedAt("c", 95, both), func(s *replicationStatus) {
				s.runID = "c1"
				s.isReplica = true
			}))}, "cannot tell"},
		"a start finds the primary as the replica of a lost heir": {ballot{record: one, servers: servers(
			edited(a, func(s *replicationStatus) { s.isReplica = true }), restartedAt("b", 50, one), emptyAt("c"))}, "cannot tell"},
		"a start finds only a dump": {ballot{servers: servers(restartedAt("a", 50, none), silentAt("b"), c), record: none},
			"waits for its server at b"},

		"new servers":                   {ballot{servers: servers(emptyAt("a"), emptyAt("b"))}, "a?"},
		"a new server is silent":        {ballot{servers: servers(emptyAt("a"), silentAt("b"))}, "waits for its server at b"},
		"only the second has keys":      {ballot{servers: servers(emptyAt("a"), unmarked)}, "has no keys at a"},
		"the first is a replica":        {ballot{servers: servers(runningAt("b", 90, nil), runningAt("a", 100, nil))}, "a?"},
		"a pool gets its first replica": {ballot{servers: servers(silentAt("b"), runningAt("a", 100, nil))}, "a?"},
	} {
		found := test.ballot.elect()
		got := found.waits
		switch {
		case found.winner == nil:
		case found.same:
			got = found.winner.address + "="
		case found.lossless:
			got = found.winner.address
		default:
			got = found.winner.address + "?"
		}
		if waits := len(test.want) > len("a="); waits && !strings.Contains(got, test.want) || !waits && got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestOnlyOffsetsOrALaterMarkerProveThatAServerHasNothingMore(t *testing.T) {
	record := recordWith(state.ReplicaInSync, state.ReplicaOut)
	fromLog := func(address string) replicationStatus {
		return edited(restartedAt(address, -2, record), func(s *replicationStatus) { s.previous = strings.Repeat("0", 40) })
	}
	later := record.Clone()
	later.Serial++
	successor := record.Clone()
	successor.Term++
	for name, test := range map[string]struct {
		server, winner replicationStatus
		want           bool
	}{
		"an earlier dump":          {restartedAt("b", 50, record), restartedAt("a", 60, record), true},
		"a later dump":             {restartedAt("b", 70, record), restartedAt("a", 60, record), false},
		"append-only files":        {fromLog("b"), fromLog("a"), false},
		"only the winner has one":  {restartedAt("b", 50, record), fromLog("a"), false},
		"an earlier marker":        {fromLog("b"), restartedAt("a", 60, later), true},
		"a later marker":           {restartedAt("b", 50, later), restartedAt("a", 60, record), false},
		"a later term, less epoch": {edited(fromLog("b"), func(s *replicationStatus) { s.marker = markerWith(1, successor) }), fromLog("a"), false},
		"no keys":                  {emptyAt("b"), fromLog("a"), true},
	} {
		if got := test.server.isCoveredBy(&test.winner); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestAnEmptyReplicaIsKeptBecauseItsCopyMayStillArrive(t *testing.T) {
	b := ballot{servers: []replicationStatus{{address: "restarted"}, {address: "joining", isReplica: true}, {address: "idle"}}}
	for address, want := range map[string]bool{"joining": true, "idle": false} {
		if got := b.mayBeAhead(address, &b.servers[0]); got != want {
			t.Errorf("%s: may be ahead: %v", address, got)
		}
	}
}
