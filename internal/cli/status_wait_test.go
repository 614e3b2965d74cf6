package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/api"
)

// completeStatus has a warning, but all servers and members.
const completeStatus = `{"level": "warning", "findings": [{"level": "warning", "kind": "unequal", "text": "Versions differ."}],
	"pools": [{"name": "main", "servers": [{"node": "a", "state": "up", "replication": {"replicas": [{"address": "db2:1", "state": "in_sync"}]}}]}],
	"quorums": [{"name": "safe", "voting": 1, "servers": [{"node": "x"}]}]}`

func TestStatusWaitsForEachMissingPartButNotForWarnings(t *testing.T) {
	replies := []string{"no JSON"}
	for _, c := range []struct{ from, to, want string }{
		{`"in_sync"`, `"joining"`, "replica db2:1 of main/a"},
		{`"in_sync"`, `"in_sync", "stalls": true`, "replica db2:1 of main/a"},
		{`"in_sync"`, `"in_sync", "unsaved": true`, "server db2:1 of main/a"},
		{`"up"`, `"down"`, "main/a, which is down"},
		{`"unequal"`, `"members"`, "to fail over (Versions differ)"},
		{`"unequal"`, `"store_silent"`, "to fail over (Versions differ)"},
		{`"unequal"`, `"store_unwritable"`, "to fail over (Versions differ)"},
		{`"unequal"`, `"no_coordinator"`, "to fail over (Versions differ)"},
		{`"unequal"`, `"trouble"`, "to fail over (Versions differ)"},
		{`"voting": 1`, `"voting": 0`, "quorum safe"},
		{`"unequal"`, `"stopping"`, "(Versions differ)"},
		{`"warning", "kind"`, `"critical", "kind"`, "(Versions differ)"},
	} {
		reply := strings.Replace(completeStatus, c.from, c.to, 1)
		var v verdict
		if err := json.Unmarshal([]byte(reply), &v); err != nil || !strings.Contains(v.missing(), c.want) {
			t.Errorf("with %s, it waits for %q (%v)", c.to, v.missing(), err)
		}
		replies = append(replies, reply)
	}
	replies = append(replies, completeStatus, `{"quorums": [{"quorum": "safe", "locks": 1, "seconds_left": 9}]}`, completeStatus, `{"quorums": [{"quorum": "safe"}]}`)
	// The last look at the servers' files finds a fault once.
	replies = append(replies, strings.Replace(completeStatus, `"in_sync"`, `"in_sync", "unsaved": true`, 1), completeStatus, "{}", completeStatus)
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(replies[min(int(asked.Add(1)), len(replies))-1]))
	}))
	defer server.Close()
	configure(t, server.Listener.Addr().String(), "")
	code, stdout, stderr := callHere(t, "status", "--wait", "2m")
	if code != ExitOK || int(asked.Load()) != len(replies) || !strings.HasPrefix(stdout, "WARNING: Versions differ.") || stderr != "" {
		t.Errorf("after %d requests: exit code %d, %q, and\n%s", asked.Load(), code, stderr, stdout)
	}
}

func TestStatusWaitsForAnAgreedListButNeverFailsForIt(t *testing.T) {
	with := func(change string) string {
		return strings.Replace(completeStatus, `"name": "main"`, `"name": "main", "list_change": "`+change+`"`, 1)
	}
	agreed, awaits := with(api.ListAgreed), with(api.ListAwaitsFiles)
	for name, c := range map[string]struct {
		rounds   []string // the status in each round; the last one stays
		patience time.Duration
		want     int
		timesOut bool
	}{
		"the change ends":     {[]string{awaits, agreed, agreed, completeStatus}, time.Minute, ExitOK, false},
		"other files lag":     {[]string{awaits}, time.Minute, ExitOK, false},
		"a long move":         {[]string{agreed}, filesGrace + time.Second, ExitOK, true},
		"a server then fails": {[]string{agreed, strings.Replace(agreed, `"up"`, `"down"`, 1)}, time.Second, ExitError, true},
	} {
		var round atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/status" && r.URL.RawQuery == "" {
				round.Add(1)
			}
			_, _ = w.Write([]byte(c.rounds[min(int(round.Load()), len(c.rounds))-1]))
		}))
		t.Cleanup(server.Close)
		configure(t, server.Listener.Addr().String(), "")
		began := time.Now()
		code, stdout, stderr := callHere(t, "status", "--wait", c.patience.String())
		if took := time.Since(began); code != c.want || (took >= c.patience) != c.timesOut || int(round.Load()) < len(c.rounds) ||
			strings.HasPrefix(stdout, "WARNING: Versions differ.") != (code == ExitOK) {
			t.Errorf("%s: exit code %d after %v and %d rounds, %q, and\n%s", name, code, took, round.Load(), stderr, stdout)
		}
	}
}

func TestStatusGivesUpWaiting(t *testing.T) {
	answerWith(t, map[string]string{"/api/status": strings.Replace(completeStatus, "in_sync", "out", 1)})
	if code, stdout, stderr := callHere(t, "status", "--wait", "100ms"); code != ExitError || stdout != "" || !strings.Contains(stderr, "after 100ms, still waiting for") {
		t.Errorf("exit code %d, %q, %q", code, stdout, stderr)
	}
	if code, _, stderr := callHere(t, "status", "--wait", "-1s"); code != ExitUsage {
		t.Errorf("a negative duration: exit code %d, %q", code, stderr)
	}
}

func TestStatusWaitsForHeldLocks(t *testing.T) {
	for reply, want := range map[string]string{
		`{"quorums": [{"quorum": "safe", "locks": 2, "seconds_left": 9}]}`:      "quorum safe, for up to max_ttl (2 locks must be extended or end): wait again",
		`{"quorums": [{"quorum": "safe", "error": "slow", "seconds_left": 9}]}`: "quorum safe, for up to max_ttl (slow): wait again",
		`{"quorums": []}`: "",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/status" {
				_, _ = w.Write([]byte(completeStatus))
				return
			}
			_, _ = w.Write([]byte(reply))
		}))
		t.Cleanup(server.Close)
		configure(t, server.Listener.Addr().String(), "")
		if code, _, stderr := callHere(t, "status", "--wait", "500ms"); (code == ExitOK) != (want == "") || !strings.Contains(stderr, want) {
			t.Errorf("with the locks %s: exit code %d, %q", reply, code, stderr)
		}
	}
}

func TestExtendedWaitLastsWhileACopyMakesProgress(t *testing.T) {
	const long, short = 4 * time.Second, 3 * statusInterval
	steps := int64(long/statusInterval) + 2 // the copy outlasts both
	advances, stands := func(asked int64) int64 { return asked }, func(int64) int64 { return 1 }
	for _, c := range []struct {
		name   string
		flags  []string
		copied func(asked int64) int64
		want   int
	}{
		{"progress", []string{long.String(), "--extend"}, advances, ExitOK},
		{"no progress", []string{short.String(), "--extend"}, stands, ExitError},
		{"progress, but a fixed time", []string{short.String()}, advances, ExitError},
	} {
		var asked atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			reply := completeStatus
			if n := asked.Add(1); n <= steps {
				reply = strings.Replace(reply, `"in_sync"`, fmt.Sprintf(`"joining", "condition": {"code": "needs_full_copy", "progress": "%d MB"}`, c.copied(n)), 1)
			}
			_, _ = w.Write([]byte(reply))
		}))
		t.Cleanup(server.Close)
		configure(t, server.Listener.Addr().String(), "")
		if code, _, stderr := callHere(t, append([]string{"status", "--wait"}, c.flags...)...); code != c.want {
			t.Errorf("%s: exit code %d after %d requests, %q", c.name, code, asked.Load(), stderr)
		}
	}
}

func TestStatusDoesNotWaitForACertificate(t *testing.T) {
	if missing := (verdict{Findings: []finding{{Level: "critical", Kind: "certificate_ends"}}}).missing(); missing != "" {
		t.Errorf("it waits for %s", missing)
	}
}
