package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
)

// servePods is an API server for two StatefulSets of one Pod. states has words about each Pod, by name. It sends the names of evicted
// Pods to the channel.
func servePods(states map[string]string, evicted chan<- string) http.HandlerFunc {
	return func(out http.ResponseWriter, r *http.Request) {
		rest, evicts := strings.CutSuffix(r.URL.Path, "/eviction")
		name := path.Base(rest)
		is := func(word string) bool { return strings.Contains(states[name], word) }
		either := func(word, yes, no string) string { return map[bool]string{true: yes, false: no}[is(word)] }
		switch {
		case name == "scale":
			fmt.Fprint(out, `{"spec": {"replicas": 1}}`)
		case strings.Contains(rest, "/statefulsets/"):
			fmt.Fprint(out, `{"status": {"updateRevision": "new"}}`)
		case is("missing"):
			http.NotFound(out, r)
		case evicts && is("protected"):
			http.Error(out, `{"message": "budget"}`, http.StatusTooManyRequests)
		case evicts:
			evicted <- name
			fmt.Fprint(out, `{"status": "Success"}`)
		default:
			fmt.Fprintf(out, `{"metadata": {"uid": %q, "deletionTimestamp": %q, "labels": {"controller-revision-hash": %q}},
				"status": {"conditions": [{"type": "Ready", "status": %q}]}}`,
				name, either("stopping", "now", ""), either("old", "old", "new"), either("unready", "False", "True"))
		}
	}
}

// withCopies gives the Scaler two StatefulSets for some nodes, and another API server.
func (w *world) withCopies(t *testing.T, nodes int, api http.HandlerFunc) {
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	w.API.server, w.API.client = server.URL, server.Client()
	w.Servers, w.Sets = nodes, []string{"redis-a", "redis-b"}
}

func TestUpdateEvictsOnePodWhileAllOthersAreInSync(t *testing.T) {
	inSync := withRoles(primary, "in_sync")
	moving := strings.Replace(inSync, `active{pool="main"} 0`, `active{pool="main"} 1`, 1)
	for name, c := range map[string]struct{ a, b, lastMember, evicted, status string }{
		"the replica is first":       {"old", "old", inSync, "redis-b-0", "being replaced"},
		"then the primary":           {"old", "", inSync, "redis-a-0", "being replaced"},
		"done":                       {"", "", inSync, "", "confirming"},
		"the replica stops":          {"old", "old stopping", inSync, "", "redis-b-0 is not ready"},
		"the replica is gone":        {"old", "missing", inSync, "", "redis-b-0 is not ready"},
		"the replica is not ready":   {"old", "unready", inSync, "", "redis-b-0 is not ready"},
		"a member knows better":      {"old", "", withRoles(primary, "joining"), "", "not in sync"},
		"a member is down":           {"old", "old", "", "", "does not answer"},
		"keys move":                  {"old", "old", moving, "", "keys are moving"},
		"a broken Pod gets its fix":  {"old", "old unready", withRoles(primary, "out"), "redis-b-0", "being replaced"},
		"the budget has a last word": {"old", "old unready protected", inSync, "", "must stay"},
	} {
		t.Run(name, func(t *testing.T) {
			w, evicted := newWorld(t, 1, inSync), make(chan string, 2)
			w.report(2, c.lastMember)
			w.withCopies(t, 1, servePods(map[string]string{"redis-a-0": c.a, "redis-b-0": c.b}, evicted))
			expectReason(t, "the status", w.scale(t.Context()), c.status)
			var got string
			for len(evicted) > 0 {
				got += <-evicted
			}
			if got != c.evicted {
				t.Errorf("evicted: %q, want %q", got, c.evicted)
			}
		})
	}
}
