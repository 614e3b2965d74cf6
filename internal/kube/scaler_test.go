package kube

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// world is an API server and three members. The tests in deploy use real ones.
type world struct {
	*Scaler
	mu                sync.Mutex
	replicas, version int
	metrics           [3]string // "" for a member that fails
	onMetrics         func()
}

// using returns the metrics of a member that has settled on these Pods.
func using(pods ...int) string {
	text := ""
	for _, i := range pods {
		text += fmt.Sprintf("ringmain_server_up{node=\"redis-%d\",pool=\"main\"} 1\n", i)
	}
	return "# TYPE ringmain_server_up gauge\n" + text + `ringmain_server_up{node="redis-9",pool="other"} 1
# TYPE ringmain_topology_permit_seconds gauge
ringmain_topology_permit_seconds{pool="main"} 0.9
# TYPE ringmain_topology_nodes_differ gauge
ringmain_topology_nodes_differ{pool="main"} 0
# TYPE ringmain_move_active gauge
ringmain_move_active{pool="main"} 0
`
}

// newWorld returns a Scaler that wants three servers.
func newWorld(t *testing.T, replicas int, metrics string) *world {
	t.Helper()
	w := &world{replicas: replicas, metrics: [3]string{metrics, metrics, metrics}, onMetrics: func() {}}
	api := httptest.NewTLSServer(http.HandlerFunc(w.serveScale))
	t.Cleanup(api.Close)
	host, port, _ := net.SplitHostPort(api.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	account, ca := t.TempDir(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	for name, text := range map[string]string{"namespace": "shop", "token": "secret\n", "ca.crt": string(ca)} {
		if err := os.WriteFile(filepath.Join(account, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	namespace, err := InCluster(account)
	if err != nil {
		t.Fatal(err)
	}
	w.Scaler = &Scaler{Pool: "main", Name: "redis", Servers: 3, API: namespace, Sets: []string{"redis"}, Log: slog.New(slog.DiscardHandler)}
	for i := range w.metrics {
		member := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.onMetrics(); w.metrics[i] == "" {
				panic(http.ErrAbortHandler)
			}
			fmt.Fprint(out, w.metrics[i])
		}))
		t.Cleanup(member.Close)
		w.Members = append(w.Members, member.Listener.Addr().String())
	}
	return w
}

func (w *world) serveScale(out http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var s size
	switch {
	case r.URL.Path != "/apis/apps/v1/namespaces/shop/statefulsets/redis/scale" || r.Header.Get("Authorization") != "Bearer secret":
		http.Error(out, `{"message": "forbidden"}`, http.StatusForbidden)
		return
	case r.Method == http.MethodGet:
	case json.NewDecoder(r.Body).Decode(&s) != nil || s.Metadata.ResourceVersion != "" && s.Metadata.ResourceVersion != fmt.Sprint(w.version):
		http.Error(out, `{"message": "conflict"}`, http.StatusConflict)
		return
	default:
		w.replicas, w.version = s.Spec.Replicas, w.version+1
	}
	s.Spec.Replicas, s.Metadata.ResourceVersion = w.replicas, fmt.Sprint(w.version)
	_ = json.NewEncoder(out).Encode(s)
}

func (w *world) report(member int, metrics string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.metrics[member] = metrics
}

// after runs rounds, and checks the size and the result of Ready, whose text is "<nil>" if it is ready.
func (w *world) after(t *testing.T, rounds, replicas int, status string) {
	t.Helper()
	for range rounds {
		w.round(t.Context())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := fmt.Sprint(w.Ready()); w.replicas != replicas || !strings.Contains(got, status) {
		t.Fatalf("%d replicas and %q, want %d and %q", w.replicas, got, replicas, status)
	}
}

func TestServersAreAddedWithoutTheMembers(t *testing.T) {
	w := newWorld(t, 1, "")
	w.after(t, 0, 1, "starting")
	w.after(t, 1, 3, "does not answer")
}

func TestServerThatThePoolUsesIsBroughtBack(t *testing.T) {
	newWorld(t, 1, using(0, 1, 2, 4)).after(t, 1, 5, "uses 4 nodes")
}

func TestServerStaysWhileOneMemberHasNotConfirmed(t *testing.T) {
	settled := using(0, 1, 2)
	with := func(old, new string) string { return strings.Replace(settled, old, new, 1) }
	for name, c := range map[string]struct{ metrics, status string }{
		"old file":       {using(0, 1, 2, 3), "uses 4 nodes"},
		"other Pods":     {using(0, 1, 3), "instead of redis-0 to redis-2"},
		"too few":        {using(0, 1), "uses 2 nodes"},
		"foreign name":   {with("redis-2", "redis-02"), "instead of"},
		"huge number":    {with("redis-2", "redis-2000000"), "instead of"},
		"edit to come":   {with(`differ{pool="main"} 0`, `differ{pool="main"} 1`), "not in use yet"},
		"move":           {with(`active{pool="main"} 0`, `active{pool="main"} 1`), "keys are moving"},
		"missing metric": {with(`differ{pool="main"}`, `differ{pool="other"}`), "not in use yet"},
		"no plan":        {with("0.9", "0"), "does not serve"},
		"down":           {"", "does not answer"},
		"other program":  {"<html>", "no valid metrics"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 4, settled)
			w.report(2, c.metrics)
			w.after(t, 2*confirmations, 4, c.status)
			w.report(2, settled)
			w.after(t, confirmations, 3, "<nil>")
		})
	}
}

func TestConfirmationsMustBeSuccessive(t *testing.T) {
	w := newWorld(t, 4, using(0, 1, 2))
	w.after(t, confirmations-1, 4, "confirming")
	w.report(0, "")
	w.after(t, 1, 4, "does not answer")
	w.report(0, using(0, 1, 2))
	w.after(t, confirmations-1, 4, "confirming")
	w.after(t, 1, 3, "<nil>")
}

func TestDecisionIsDroppedIfTheStatefulSetHasChanged(t *testing.T) {
	w := newWorld(t, 4, using(0, 1, 2))
	w.onMetrics = func() { w.version++ }
	w.after(t, confirmations, 4, "conflict")
}

func TestDeadServerIsNotReadyButPreventsNoRemoval(t *testing.T) {
	newWorld(t, 4, strings.Replace(using(0, 1, 2), `"main"} 1`, `"main"} 0`, 1)).after(t, confirmations, 3, "a node is down")
}

func TestRenewedTokenIsUsed(t *testing.T) {
	w := newWorld(t, 3, using(0, 1, 2))
	w.after(t, 1, 3, "<nil>")
	if err := os.WriteFile(w.API.tokenFile, []byte("another"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.after(t, 1, 3, "status 403: forbidden")
}

func TestOutsideOfAPodTheErrorSaysSo(t *testing.T) {
	for host, want := range map[string]string{"": "in a Pod", "127.0.0.1": "automountServiceAccountToken"} {
		t.Setenv("KUBERNETES_SERVICE_HOST", host)
		t.Setenv("KUBERNETES_SERVICE_PORT", "1")
		if _, err := InCluster(t.TempDir()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPoolNeedsANameOnlyIfThereAreSeveral(t *testing.T) {
	w := newWorld(t, 4, using(0, 1, 2))
	w.Pool = ""
	w.after(t, 2*confirmations, 4, "has several pools")
	for i := range w.metrics {
		w.report(i, strings.Replace(using(0, 1, 2), `ringmain_server_up{node="redis-9",pool="other"} 1`, "", 1))
	}
	w.after(t, 2*confirmations, 3, "<nil>")
}
