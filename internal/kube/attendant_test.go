package kube

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"ringmain/health"
	"ringmain/internal/redisconn"
	"ringmain/internal/testkit/redistest"
)

// withRoles returns the metrics of a member with one node, whose servers have these roles.
func withRoles(a, b string) string {
	text := using(0) + "# TYPE ringmain_node_primary gauge\n# TYPE ringmain_replica_state gauge\n"
	for host, role := range map[string]string{"redis-a-0": a, "redis-b-0": b} {
		labels := fmt.Sprintf(`address="%s.redis:6379",node="redis-0",pool="main"`, host)
		if role == primary {
			text += "ringmain_node_primary{" + labels + "} 1\n"
			continue
		}
		text += fmt.Sprintf("ringmain_replica_state{%s,state=%q} 1\n", labels, role)
		text += fmt.Sprintf("ringmain_replica_state{%s,state=\"awaited\"} 0\n", labels)
	}
	return text
}

// newAttendant returns the attendant of server a, which has a key.
func newAttendant(t *testing.T) (*Attendant, *world, *redistest.Server) {
	t.Helper()
	w, server := newWorld(t, 1, ""), redistest.Start(t)
	client := redisconn.New(health.Target{Network: "tcp", Address: server.Addr(), Timeout: time.Minute})
	t.Cleanup(func() { _ = client.Close() })
	if err := client.Do(t.Context(), "SET", "key", "value").Err(); err != nil {
		t.Fatal(err)
	}
	found := func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
	return &Attendant{Pool: "main", Address: "redis-a-0.redis:6379", Server: client, Members: w.Members, Lookup: found, Log: w.Log}, w, server
}

func expectReason(t *testing.T, what string, got error, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%s: got %v, want %s", what, got, want)
	}
}

func TestServerIsReadyWithAFullCopyAndStopsOnceItIsOut(t *testing.T) {
	a, w, _ := newAttendant(t)
	down := strings.Replace(withRoles("out", primary), `"main"} 1`, `"main"} 0`, 1)
	const unsaved = "# TYPE ringmain_node_unsaved gauge\n" + `ringmain_node_unsaved{address="redis-a-0.redis:6379",node="redis-0",pool="main"} 1` + "\n"
	for name, c := range map[string]struct{ metrics, ready, stop string }{
		"primary, not on disk":   {withRoles(primary, "in_sync") + unsaved, "to disk", "it is the primary"},
		"replica, not on disk":   {withRoles("in_sync", primary) + unsaved, "to disk", "yet to drop"},
		"primary":                {withRoles(primary, "in_sync"), "<nil>", "it is the primary"},
		"only copy":              {withRoles(primary, "out"), "<nil>", "it is the primary"},
		"restarted since":        {withRoles("in_sync", primary), "no link", "yet to drop"},
		"joining":                {withRoles("joining", primary), "is joining", "yet to drop"},
		"out":                    {withRoles("out", primary), "is out", "<nil>"},
		"out, without a primary": {down, "not in use", "may need its data"},
		"not listed":             {strings.ReplaceAll(withRoles(primary, "out"), "-a-0", "-a-1"), "<nil>", "<nil>"},
		"member is cut off":      {strings.Replace(withRoles("out", primary), "0.9", "0", 1), "no member", "no member"},
		"no replicas yet":        {using(0), "no member", "no member"},
	} {
		w.report(1, c.metrics) // the other members do not answer
		expectReason(t, name, a.check(t.Context()), c.ready)
		expectReason(t, name, a.mayStop(t.Context()), c.stop)
	}
	if got := a.Server.ConfigGet(t.Context(), "replica-priority").Val(); got["replica-priority"] != "0" {
		t.Errorf("the stop is not announced: %v", got)
	}
}

func TestServerStopsWithoutTheMembersIfNobodyCanNeedIt(t *testing.T) {
	a, _, server := newAttendant(t)
	found := a.Lookup
	a.nameless = time.Now().Add(-2 * namelessTime)
	a.Lookup = func(context.Context, string) ([]string, error) { return nil, &net.DNSError{IsNotFound: true} }
	expectReason(t, "its Service is gone", a.mayStop(t.Context()), "<nil>")
	a.Lookup = func(context.Context, string) ([]string, error) { return nil, &net.DNSError{IsTimeout: true} }
	expectReason(t, "DNS is down", a.mayStop(t.Context()), "no member")
	a.Members = []string{"127.0.0.1:1", "127.0.0.2:1"}
	for denied, want := range map[string]string{"127.0.0.1": "no member", "127.0.0.": "<nil>"} {
		a.memberless = time.Now().Add(-2 * memberlessTime)
		a.Lookup = func(ctx context.Context, host string) ([]string, error) {
			if strings.HasPrefix(host, denied) {
				return nil, &net.DNSError{IsNotFound: true}
			}
			return found(ctx, host)
		}
		a.HasVolume = false
		expectReason(t, "its data would end with it", a.mayStop(t.Context()), "no member")
		a.HasVolume = true
		expectReason(t, "no Pod has the name "+denied, a.mayStop(t.Context()), want)
	}
	a.Lookup = found
	if err := a.Server.Do(t.Context(), "FLUSHALL").Err(); err != nil {
		t.Fatal(err)
	}
	expectReason(t, "it is empty", a.mayStop(t.Context()), "<nil>")
	server.Kill()
	_ = a.mayStop(t.Context()) // may still use the closed connection
	expectReason(t, "it has ended", a.mayStop(t.Context()), "<nil>")
}
