package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ringmain/internal/admin/findings"
)

// answerWith serves fixed replies, by path, at the admin.address of the configuration.
func answerWith(t *testing.T, replies map[string]string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(replies[r.URL.Path]))
	}))
	t.Cleanup(server.Close)
	configure(t, server.Listener.Addr().String(), "")
}

func TestStatusPrintsTheVerdictThenPoolsMembersAndQuorums(t *testing.T) {
	answerWith(t, map[string]string{"/api/status": `{"level": "warning", "findings": [
		{"level": "warning", "kind": "slow", "pool": "main", "nodes": ["b"], "text": "Server b is slow.", "action": "Look\u001b."},
		{"level": "warning", "kind": "slow_replica", "pool": "main", "nodes": ["a"], "addresses": ["10.0.0.4:1"], "text": "A replica is slow."},
		{"level": "notice", "kind": "stopping", "text": "Ringmain is stopping."}],
	"pools": [
		{"name": "main", "setup": "durable", "servers": [
			{"node": "a", "address": "10.0.0.1:1", "state": "up", "strays": 2,
				"replication": {"replicas": [{"address": "10.0.0.2:1", "state": "in_sync"}, {"address": "10.0.0.4:1", "state": "in_sync"}]}},
			{"node": "b", "address": "10.0.0.3:1", "state": "up",
				"outage": {"ended": "2026-03-01T10:00:00Z", "commands": 1, "longest_seconds": 10, "failed": 1}}],
		"fleet": {"members": [
			{"name": "one", "state": "live", "self": true, "coordinator": true, "release": "0.4.0"}, {"name": "two", "state": "gone"}]}},
		{"name": "rest", "setup": "cache", "view": {"coordinator": "one"}, "servers": [
			{"node": "b", "state": "rerouted", "reason": "is drained", "condition": {"code": "drained"},
				"outage": {"ended": "2026-03-01T13:04:05+01:00", "commands": 41, "longest_seconds": 0.62, "forgotten": 2}}]}],
	"quorums": [{"name": "safe", "majority": 1, "servers": [{"node": "x", "state": "votes"}]}]}`})
	want := `WARNING: Server b is slow.
  Look?.
WARNING: A replica is slow.
NOTICE: Ringmain is stopping.

Pool main (durable)
  NODE  ADDRESS     ROLE     STATE
  a     10.0.0.1:1  primary  up, 2 strays
  a     10.0.0.2:1  replica  in sync
  a     10.0.0.4:1  replica  in sync, slow
  b     10.0.0.3:1  primary  up, slow
  Until 10:00:00 UTC, 1 command waited for node b, for up to 10.0 s. 1 failed.

Fleet of pool main
  MEMBER  RELEASE  STATE
  one     0.4.0    live, coordinator, this proxy
  two     -        gone

Pool rest (cache)
  NODE  ADDRESS  STATE
  b     -        drained
  Until 12:04:05 UTC, 41 commands waited for node b, for up to 0.6 s. None failed. The cache forgot 2 writes.

This proxy follows the fleet of pool rest. Its members list each other.

Quorum safe (1 must agree)
  NODE  STATE
  x     votes
`
	if code, stdout, stderr := callHere(t, "status"); code != ExitWarning || stdout != want || stderr != "" {
		t.Errorf("exit code %d, %q, and\n%s", code, stderr, stdout)
	}
}

func TestStatusDoesNotTakeTheProxysCachedAnswer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		level := "ok"
		if r.URL.Query().Get("cached") == "false" {
			level = "warning"
		}
		_, _ = w.Write([]byte(`{"level": "` + level + `", "findings": [{"kind": "k"}], "quorums": []}`))
	}))
	t.Cleanup(server.Close)
	configure(t, server.Listener.Addr().String(), "")
	if code, _, stderr := callHere(t, "status"); code != ExitWarning {
		t.Errorf("exit code %d, %q", code, stderr)
	}
}

func TestStatusExitsWithItsLevel(t *testing.T) {
	for level, want := range map[string]int{"ok": 0, "notice": 0, "warning": 3, "critical": 4} {
		answerWith(t, map[string]string{"/api/status": `{"level": "` + level + `", "findings": [{"kind": "k"}], "quorums": []}`})
		for _, args := range [][]string{{"status"}, {"status", "--json"}} {
			if code, _, stderr := callHere(t, args...); code != want {
				t.Errorf("%s, %q: exit code %d, %q", level, args, code, stderr)
			}
		}
	}
}

func TestStatusOfAnotherProgramIsAnError(t *testing.T) {
	answerWith(t, map[string]string{"/api/status": `{"level": "ok"}`})
	expectFailure(t, "is not Ringmain", "status")
}

func TestStatusReadsTheAPIWithoutAToken(t *testing.T) {
	startAPI(t, &fakeOperator{}, token, "")
	code, stdout, stderr := callHere(t, "status", "--json")
	var v verdict
	if err := json.Unmarshal([]byte(stdout), &v); err != nil || code != ExitOK {
		t.Fatalf("exit code %d, %q, %q", code, stdout, stderr)
	}
	if v.Level != "ok" || !strings.HasPrefix(v.Findings[0].Text, findings.AllIsWell) || len(v.Pools) != 2 || v.Pools[1].Servers[1].Node != "c" {
		t.Error(stdout)
	}
}
