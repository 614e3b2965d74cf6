package pools

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/replication/aof"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

func TestFailoverOnlyNamesServersOfTheNode(t *testing.T) {
	node := state.Listed{Name: "a", Address: "127.0.0.1:1", Replicas: state.NewAddresses("h:2")}
	for request, want := range map[api.Failover]string{
		{From: "localhost:1"}:    "{127.0.0.1:1  false} <nil>",
		{To: "H:2", Force: true}: "{ h:2 true} <nil>",
		{From: "h:3"}:            "use one of 127.0.0.1:1, h:2",
		{To: "h:3"}:              "use one of 127.0.0.1:1, h:2",
		{From: "h:2", To: "h:2"}: "leave one out",
		{Force: true}:            "needs --to",
	} {
		if got := fmt.Sprint(failoverOf(node, request)); !strings.Contains(got, want) {
			t.Errorf("%+v: got %s, want %s", request, got, want)
		}
	}
}

func TestLagIsOnlyKnownWithinOneReplicationStream(t *testing.T) {
	const primary = "master_replid:x\r\nmaster_repl_offset:100\r\n"
	for replica, want := range map[serverinfo.Info]int64{
		"master_replid:x\r\nslave_repl_offset:60\r\n":  40,
		"master_replid:x\r\nslave_repl_offset:130\r\n": 0,
		"master_replid:y\r\nslave_repl_offset:60\r\n":  -1,
		"master_replid:x\r\n":                          -1,
		"":                                             -1,
	} {
		got := int64(-1)
		if lag := lagOf(replica, primary); lag != nil {
			got = *lag
		}
		if got != want {
			t.Errorf("%q: %d, want %d", replica, got, want)
		}
	}
}

func TestOnlyReplicasInSyncCountAsCopies(t *testing.T) {
	w := newReplicaWatch(&aof.Watch{})
	record := &state.Replication{Term: 5, Replicas: []state.Replica{
		{Address: "h:2", State: state.ReplicaInSync}, {Address: "h:3", State: state.ReplicaAwaited},
	}}
	w.note("a", &state.Replication{Term: 4})
	w.note("a", record)
	w.note("a", record)
	node := state.Listed{Name: "a", Address: "h:1", Replicas: state.NewAddresses("h:2", "h:3", "h:4")}
	got := replicationFields(w.describe(node, status{replication: record}, func(string) string { return "" }))
	const want = ",copies=2,failovers=1,replica0=h:2,replica0_state=in_sync,replica1=h:3,replica1_state=awaited,replica2=h:4,replica2_state=out"
	if got != want {
		t.Errorf("got %s", got)
	}
}

func TestOnlyAPromotionIsTimedAsAFailover(t *testing.T) {
	replicas := []state.Replica{{Address: "x:1", RunID: "x"}, {Address: "y:1"}}
	for name, c := range map[string]struct {
		heir, primary string
		want          bool
	}{
		"replica in sync":   {"", "x", true},
		"forced replica":    {"y:1", "y", true},
		"restarted primary": {"", "p2", false},
		"forced primary":    {"p:1", "p2", false},
	} {
		w := newReplicaWatch(&aof.Watch{})
		w.note("a", &state.Replication{Term: 1, Primary: "p", Candidate: c.heir, Replicas: replicas})
		w.note("a", &state.Replication{Term: 2, Primary: c.primary})
		if got := !w.reigns["a"].since.IsZero(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
