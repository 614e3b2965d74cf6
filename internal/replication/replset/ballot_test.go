package replset

import (
	"errors"
	"strings"
	"testing"

	"ringmain/internal/state"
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

func silentAt(address string) Status {
	return Status{Address: address, Err: errors.New("timeout")}
}

func emptyAt(address string) Status {
	return Status{Address: address, RunID: address + "2", ReplID: "new-" + address}
}

// runningAt returns a server that has never been restarted, and has the stream up to an offset.
func runningAt(address string, offset int64, r *state.Replication) Status {
	return Status{Address: address, RunID: address + "1", IsReplica: address != "a", ReplID: "h", Offset: offset,
		Marker: markerWith(6, r), Keys: 10}
}

// restartedAt returns a server that has loaded a dump with the stream up to an offset.
func restartedAt(address string, offset int64, r *state.Replication) Status {
	s := emptyAt(address)
	s.PreviousReplID = "h"
	s.ForkedAt = offset
	s.Marker = markerWith(6, r)
	s.Keys = 10
	return s
}

func edited(s Status, edit func(*Status)) Status {
	edit(&s)
	return s
}

func TestElectionsFindThePrimaryOrWait(t *testing.T) {
	both := recordWith(state.ReplicaInSync, state.ReplicaInSync)
	one := recordWith(state.ReplicaInSync, state.ReplicaOut)
	none := recordWith(state.ReplicaOut, state.ReplicaOut)
	awaited := recordWith(state.ReplicaAwaited, state.ReplicaOut)
	a, b, c := runningAt("a", 100, both), runningAt("b", 90, both), runningAt("c", 95, both)
	promoted := edited(b, func(s *Status) {
		s.IsReplica = false
		s.PreviousReplID = "h"
		s.ReplID = "next"
	})
	unmarked := edited(emptyAt("b"), func(s *Status) { s.Keys = 7 })
	waits := func(code state.Code, address string) string { return string(code) + " " + address }
	servers := func(list ...Status) []Status { return list }
	for name, test := range map[string]struct {
		ballot ballot
		// want is the address of the winner, followed by "=" if it is the same process, and by "?" if it may lack writes. If the
		// node waits, want has the code and the address of its condition.
		want string
	}{
		"the primary answers":       {ballot{servers: servers(a, b, c), record: both, proven: true}, "a="},
		"the others cannot use it":  {ballot{servers: servers(a, b, c), record: both, proven: true, avoid: true}, "c"},
		"but it has no candidate":   {ballot{servers: servers(a, b, c), record: none, proven: true, avoid: true}, "a="},
		"the furthest replica":      {ballot{servers: servers(silentAt("a"), b, c), record: both, proven: true}, "c"},
		"only one in sync":          {ballot{servers: servers(silentAt("a"), b, c), record: one, proven: true}, "b"},
		"the primary is back empty": {ballot{servers: servers(emptyAt("a"), b, c), record: one, proven: true}, "b"},
		"a successor goes on":       {ballot{servers: servers(silentAt("a"), promoted, c), record: one, proven: true}, "b"},
		"merely awaited": {ballot{servers: servers(silentAt("a"), b, c), record: awaited, proven: true},
			waits(state.AwaitsServer, "a")},
		"dropped, and the primary is empty": {ballot{servers: servers(emptyAt("a"), b, c), record: none, proven: true},
			waits(state.PrimaryEmptied, "")},
		"dropped, and the primary has a dump": {
			ballot{servers: servers(restartedAt("a", 50, none), b, silentAt("c")), record: none, proven: true}, "a?"},
		"an empty primary waits for any server": {
			ballot{servers: servers(emptyAt("a"), emptyAt("b"), silentAt("c")), record: none, proven: true}, waits(state.AwaitsServer, "c")},
		"a replica in sync may still run": {
			ballot{servers: servers(restartedAt("a", 50, one), silentAt("b"), c), record: one, proven: true}, waits(state.AwaitsServer, "b")},
		"the replica has copied the restarted primary": {ballot{record: one, proven: true, servers: servers(
			restartedAt("a", 50, one), edited(b, func(s *Status) { s.ReplID = "new-a" }), silentAt("c"))}, "a?"},
		"the replica has been emptied for a copy": {ballot{record: one, proven: true, servers: servers(
			silentAt("a"), Status{Address: "b", RunID: "b1", IsReplica: true, ReplID: "h"}, c)}, waits(state.AwaitsServer, "a")},
		"all restart, and the replica's dump is later": {ballot{record: one, proven: true, servers: servers(
			restartedAt("a", 50, one), restartedAt("b", 60, one), emptyAt("c"))}, "b?"},
		"all restart, and only the replica has data": {ballot{record: one, proven: true, servers: servers(
			emptyAt("a"), restartedAt("b", 60, one), emptyAt("c"))}, "b?"},
		"all restart empty": {ballot{servers: servers(emptyAt("a"), emptyAt("b"), emptyAt("c")), record: one, proven: true}, "a?"},

		"a start finds the primary":        {ballot{servers: servers(a, silentAt("b"), silentAt("c")), record: both}, "a="},
		"a start finds only the replica":   {ballot{servers: servers(silentAt("a"), b, c), record: both}, waits(state.AwaitsServer, "a")},
		"a start finds the primary empty":  {ballot{servers: servers(emptyAt("a"), b, c), record: both}, waits(state.UnprovenReplica, "")},
		"a start finds the primary's dump": {ballot{servers: servers(restartedAt("a", 50, both), b, c), record: both}, "c?"},
		"a start finds a replica that has followed a lost candidate": {ballot{record: both, servers: servers(
			emptyAt("a"), restartedAt("b", 50, both), edited(restartedAt("c", 95, both), func(s *Status) {
				s.RunID = "c1"
				s.IsReplica = true
			}))}, waits(state.UnprovenReplica, "")},
		"a start finds the primary as the replica of a lost candidate": {ballot{record: one, servers: servers(
			edited(a, func(s *Status) { s.IsReplica = true }), restartedAt("b", 50, one), emptyAt("c"))}, waits(state.UnprovenReplica, "")},
		"a start finds only a dump": {ballot{servers: servers(restartedAt("a", 50, none), silentAt("b"), c), record: none},
			waits(state.AwaitsServer, "b")},

		"new servers":                   {ballot{servers: servers(emptyAt("a"), emptyAt("b"))}, "a?"},
		"a new server is silent":        {ballot{servers: servers(emptyAt("a"), silentAt("b"))}, waits(state.AwaitsServer, "b")},
		"only the second has keys":      {ballot{servers: servers(emptyAt("a"), unmarked)}, waits(state.KeysElsewhere, "a")},
		"the first is a replica":        {ballot{servers: servers(runningAt("b", 90, nil), runningAt("a", 100, nil))}, "a?"},
		"a pool gets its first replica": {ballot{servers: servers(silentAt("b"), runningAt("a", 100, nil))}, "a?"},
	} {
		found := test.ballot.elect()
		got := waits(found.condition().Code, found.condition().Address)
		switch {
		case found.winner == nil:
		case found.same:
			got = found.winner.Address + "="
		case found.lossless:
			got = found.winner.Address
		default:
			got = found.winner.Address + "?"
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestOnlyOffsetsOrALaterMarkerProveThatAServerHasNothingMore(t *testing.T) {
	record := recordWith(state.ReplicaInSync, state.ReplicaOut)
	fromLog := func(address string) Status {
		return edited(restartedAt(address, -2, record), func(s *Status) { s.PreviousReplID = strings.Repeat("0", 40) })
	}
	later := record.Clone()
	later.Serial++
	successor := record.Clone()
	successor.Term++
	for name, test := range map[string]struct {
		server, winner Status
		want           bool
	}{
		"an earlier dump":          {restartedAt("b", 50, record), restartedAt("a", 60, record), true},
		"a later dump":             {restartedAt("b", 70, record), restartedAt("a", 60, record), false},
		"append-only files":        {fromLog("b"), fromLog("a"), false},
		"only the winner has one":  {restartedAt("b", 50, record), fromLog("a"), false},
		"an earlier marker":        {fromLog("b"), restartedAt("a", 60, later), true},
		"a later marker":           {restartedAt("b", 50, later), restartedAt("a", 60, record), false},
		"a later term, less epoch": {edited(fromLog("b"), func(s *Status) { s.Marker = markerWith(1, successor) }), fromLog("a"), false},
		"no keys":                  {emptyAt("b"), fromLog("a"), true},
	} {
		if got := test.server.isCoveredBy(&test.winner); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestAnEmptyReplicaIsKeptBecauseItsCopyMayStillArrive(t *testing.T) {
	b := ballot{servers: []Status{{Address: "restarted"}, {Address: "joining", IsReplica: true}, {Address: "idle"}}}
	for address, want := range map[string]bool{"joining": true, "idle": false} {
		if got := b.mayBeAhead(address, &b.servers[0]); got != want {
			t.Errorf("%s: may be ahead: %v", address, got)
		}
	}
}

func TestAReplicaWithACertainSavedRoleWinsNoElectionAndLosesNoWrite(t *testing.T) {
	withRole := func(role state.SavedRole, c state.ReplicaState) *state.Replication {
		r := recordWith(state.ReplicaInSync, c)
		r.Setups = []state.Setup{{Address: "b", RunID: "b1", Role: role}}
		return r
	}
	only, both := withRole(state.RoleAtStart, state.ReplicaOut), withRole(state.RoleInFile, state.ReplicaInSync)
	perhaps := withRole(state.RolePerhapsAtStart, state.ReplicaOut)
	const waits = string(state.HeirWithSavedRole)
	for name, test := range map[string]struct {
		record   *state.Replication
		a        Status
		accepted bool
		want     string
	}{
		"it is the only one":             {only, silentAt("a"), false, waits},
		"the risk is accepted":           {only, silentAt("a"), true, "b"},
		"the role is only possible":      {perhaps, silentAt("a"), false, "b"},
		"another is in sync, but behind": {both, silentAt("a"), false, "c"},
		"the primary answers again":      {only, runningAt("a", 100, only), false, "a"},
		"the primary is back with all":   {only, restartedAt("a", 100, only), false, "a"},
		"the primary is back with less":  {only, restartedAt("a", 80, only), false, waits},
		"the primary is back empty":      {only, emptyAt("a"), false, waits},
	} {
		b := ballot{record: test.record, proven: true, avoid: true,
			servers: []Status{test.a, runningAt("b", 95, test.record), runningAt("c", 70, test.record)}}
		if !test.accepted {
			b.refusals.SavedRole = "accept it"
		}
		found := b.elect()
		got := string(found.waits)
		if found.winner != nil {
			got = found.winner.Address
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
