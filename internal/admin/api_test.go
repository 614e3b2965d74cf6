package admin

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/state"
)

const rightToken = "correct horse"

// fakeOperator records its calls in requests, waits, and returns err.
type fakeOperator struct {
	requests    []string
	err         error
	wait        time.Duration
	view        *api.View         // of main
	move        *move.Status      // of main
	backups     state.Backups     // of main
	fleet       *api.FleetState   // of main
	cluster     *api.ClusterState // of rest
	replication *api.Replication  // of node a in main
}

func (operator *fakeOperator) Pools() []api.PoolState {
	rest := api.PoolState{Name: "rest", Setup: api.SetupPassThrough, OnNodeDown: "fail", Cluster: operator.cluster}
	if operator.cluster != nil {
		rest.Servers = []api.ServerState{{Node: "h:1", State: "up", HashSlots: &operator.cluster.HashSlots}, {Node: "h:1/h:2", State: "up"}}
	}
	return []api.PoolState{
		{Name: "main", Setup: api.SetupCache, OnNodeDown: "reroute", Trouble: "run: ringmain adopt main", View: operator.view, Move: operator.move, Backups: operator.backups, Fleet: operator.fleet, Servers: []api.ServerState{
			{Node: "a", State: "up", Since: time.Unix(5, 0).UTC(), Replication: operator.replication},
			{Node: "b", State: "down", Since: time.Unix(6, 0).UTC(), Reason: "loads its data", Falls: 2},
		}},
		rest,
	}
}

func (operator *fakeOperator) record(ctx context.Context, what ...string) error {
	operator.requests = append(operator.requests, strings.Join(what, " "))
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(operator.wait):
		return operator.err
	}
}

func (operator *fakeOperator) Drain(ctx context.Context, pool, node string) error {
	return operator.record(ctx, "drain", pool, node)
}

func (operator *fakeOperator) Undrain(ctx context.Context, pool, node string) error {
	return operator.record(ctx, "undrain", pool, node)
}

func (operator *fakeOperator) SteerMove(ctx context.Context, pool string, order move.Order) error {
	text, _ := json.Marshal(order)
	return operator.record(ctx, "move", pool, string(text))
}

func (operator *fakeOperator) Adopt(ctx context.Context, pool string, empty bool) error {
	if empty {
		return operator.record(ctx, "adopt", pool, "empty")
	}
	return operator.record(ctx, "adopt", pool)
}

func (operator *fakeOperator) Servers(pool string) (*api.ServerList, error) {
	if pool != "main" {
		return nil, api.NotFound("there is no pool %q", pool)
	}
	return &api.ServerList{Pool: pool, Servers: []api.ListedServer{{Name: "a", Address: "h:1", Weight: 2, State: "up", Share: 1}}}, nil
}

func (operator *fakeOperator) ChangeServers(ctx context.Context, pool string, c api.ServerChange, preview bool) ([]api.Move, error) {
	what := []string{c.Action, pool, c.Name, c.Address, strconv.Itoa(c.Weight)}
	if preview {
		what = append(what, "preview")
	}
	return []api.Move{{From: "a", To: "b", Share: 0.5}}, operator.record(ctx, what...)
}

// newOperatedAdmin returns an Admin with an operator and a token, and its log.
func newOperatedAdmin(operator *fakeOperator, token string) (*Admin, *strings.Builder) {
	var log strings.Builder
	return New(Options{Operator: operator, Token: token, Log: slog.New(slog.NewTextHandler(&log, nil))}), &log
}

// postChange sends a request for a change to the local listener.
func postChange(a *Admin, path, authorization string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, path, nil)
	r.Host = "127.0.0.1:9380"
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	w := httptest.NewRecorder()
	a.all.ServeHTTP(w, r)
	return w
}

func TestRequestsOfOperatorsAreExecuted(t *testing.T) {
	for path, want := range map[string]string{
		"/api/pools/main/nodes/a/drain":                      "drain main a",
		"/api/pools/main/nodes/a/undrain":                    "undrain main a",
		"/api/pools/main/nodes/unix:%2Frun%2F%2Fa%20b/drain": "drain main unix:/run//a b",
		"/api/pools/main/nodes/%2e%2e/drain":                 "drain main ..",
		"/api/pools/main/adopt":                              "adopt main",
		"/api/pools/main/adopt?empty=true":                   "adopt main empty",
		"/api/pools/main/adopt?empty=false":                  "adopt main",
		"/api/pools/drain/nodes/adopt/undrain":               "undrain drain adopt",
		"/api/pools/" + strings.Repeat("x", 5000) + "/adopt": "adopt " + strings.Repeat("x", 5000),
		"/api/pools/main/nodes/%E2%98%83%0a/drain":           "drain main \u2603\n",
	} {
		operator := &fakeOperator{}
		a, log := newOperatedAdmin(operator, rightToken)
		w := postChange(a, path, "Bearer "+rightToken)
		if w.Code != 200 || w.Body.String() != "{\"done\":true}\n" || len(operator.requests) != 1 || operator.requests[0] != want {
			t.Errorf("%s: %d %s, requests %q", path, w.Code, w.Body, operator.requests)
		}
		if strings.Count(log.String(), "\n") != 1 || strings.Contains(log.String(), rightToken) {
			t.Errorf("%s: the log says %s", path, log)
		}
	}
}

func TestListOfServersCanBeReadAndChanged(t *testing.T) {
	operator := &fakeOperator{}
	a, _ := newOperatedAdmin(operator, rightToken)
	if w := get(a, "/api/pools/main/servers"); w.Body.String() != `{"pool":"main","shared":false,"servers":[{"name":"a","address":"h:1","weight":2,"state":"up","share":1}]}`+"\n" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if w := get(a, "/api/pools/other/servers"); w.Code != 404 || !isOneError(w.Body.String()) {
		t.Errorf("another pool: %d %s", w.Code, w.Body)
	}
	for query, want := range map[string]string{
		"":                                "add main b  0",
		"?address=h:2&weight=3":           "add main b h:2 3",
		"?address=h:2&preview=true":       "add main b h:2 0 preview",
		"?weight=0":                       "",
		"?weight=1&weight=2":              "",
		"?preview=yes":                    "",
		"?address=h:2&what=ever":          "",
		"?weight=99999999999999999999999": "",
	} {
		operator.requests = nil
		w := postChange(a, "/api/pools/main/servers/b/add"+query, "Bearer "+rightToken)
		valid := want != ""
		if got := strings.Join(operator.requests, ","); got != want || (w.Code == 200) != valid {
			t.Errorf("%s: %d %s, asked %q", query, w.Code, w.Body, got)
		}
	}
	operator.requests = nil
	if w := postChange(a, "/api/pools/main/servers/b/remove", "Bearer wrong"); w.Code != 401 || operator.requests != nil {
		t.Errorf("with a wrong token: %d %s", w.Code, w.Body)
	}
}

func TestReadingPoolsRequiresNoToken(t *testing.T) {
	a, _ := newOperatedAdmin(&fakeOperator{}, rightToken)
	w := get(a, "/api/pools")
	want := `{"pools":[{"name":"main","setup":"cache","on_node_down":"reroute","trouble":"run: ringmain adopt main","servers":[` +
		`{"node":"a","state":"up","since":"1970-01-01T00:00:05Z","falls":0},` +
		`{"node":"b","state":"down","since":"1970-01-01T00:00:06Z","reason":"loads its data","falls":2}]},` +
		`{"name":"rest","setup":"pass-through","on_node_down":"fail","servers":null}]}` + "\n"
	if w.Code != 200 || w.Body.String() != want || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("%d %v %s", w.Code, w.Header(), w.Body)
	}
}

func TestChangesRequireTheToken(t *testing.T) {
	for authorization, ok := range map[string]bool{
		"": false, rightToken: false, "Bearer": false, "Bearer ": false, "Bearer wrong": false, "Bearer correct horse ": false,
		"Bearer  correct horse": false, "Basic " + rightToken: false, "Bearer correct hors": false, "Bearer correct horse2": false,
		"Bearer " + rightToken: true, "bearer " + rightToken: true,
	} {
		operator := &fakeOperator{}
		a, log := newOperatedAdmin(operator, rightToken)
		w := postChange(a, "/api/pools/main/adopt", authorization)
		executed := len(operator.requests) > 0
		if (w.Code == 200) != ok || executed != ok {
			t.Errorf("%q: %d %s", authorization, w.Code, w.Body)
		}
		if !ok && (w.Code != 401 || w.Header().Get("WWW-Authenticate") != "Bearer" || !isOneError(w.Body.String())) {
			t.Errorf("%q: %d %v %s", authorization, w.Code, w.Header(), w.Body)
		}
		if strings.Contains(w.Body.String()+log.String(), rightToken) {
			t.Errorf("%q: the token is shown: %s %s", authorization, w.Body, log)
		}
	}
}

func TestChangeWithTwoTokensIsRefused(t *testing.T) {
	operator := &fakeOperator{}
	a, _ := newOperatedAdmin(operator, rightToken)
	r := httptest.NewRequest(http.MethodPost, "/api/pools/main/adopt", nil)
	r.Host = "localhost"
	r.Header["Authorization"] = []string{"Bearer wrong", "Bearer " + rightToken}
	w := httptest.NewRecorder()
	if a.all.ServeHTTP(w, r); w.Code != 401 || len(operator.requests) > 0 {
		t.Errorf("two tokens, of which one is right: %d", w.Code)
	}
}

func TestChangesAreRefusedIfNoTokenIsConfigured(t *testing.T) {
	for _, authorization := range []string{"", "Bearer ", "Bearer x"} {
		operator := &fakeOperator{}
		a, _ := newOperatedAdmin(operator, "")
		w := postChange(a, "/api/pools/main/nodes/a/drain", authorization)
		if w.Code != 403 || len(operator.requests) > 0 || !strings.Contains(w.Body.String(), "set admin.token_file or admin.token_env") || !isOneError(w.Body.String()) {
			t.Errorf("%q: %d %s", authorization, w.Code, w.Body)
		}
	}
}

func TestMalformedRequestsAreRefused(t *testing.T) {
	for what, c := range map[string]struct {
		method, host, path, body string
		want                     int
	}{
		"reading a change":       {"GET", "localhost", "/api/pools/main/adopt", "", 405},
		"changing the list":      {"POST", "localhost", "/api/pools", "", 405},
		"another method":         {"DELETE", "localhost", "/api/pools/main/nodes/a/drain", "", 405},
		"a named host":           {"POST", "evil.example", "/api/pools/main/adopt", "", 421},
		"a body":                 {"POST", "localhost", "/api/pools/main/adopt", "empty=true", 400},
		"an unknown parameter":   {"POST", "localhost", "/api/pools/main/adopt?emty=true", "", 400},
		"a parameter twice":      {"POST", "localhost", "/api/pools/main/adopt?empty=true&empty=false", "", 400},
		"neither true nor false": {"POST", "localhost", "/api/pools/main/adopt?empty=1", "", 400},
		"a parameter of adopt":   {"POST", "localhost", "/api/pools/main/nodes/a/drain?empty=true", "", 400},
		"a malformed query":      {"POST", "localhost", "/api/pools/main/adopt?empty=%zz", "", 400},
		"an empty path":          {"POST", "localhost", "/api/", "", 404},
		"an unknown change":      {"POST", "localhost", "/api/pools/main/nodes/a/kill", "", 404},
		"a slash at the end":     {"POST", "localhost", "/api/pools/main/nodes/a/drain/", "", 404},
		"two slashes":            {"POST", "localhost", "/api/pools//main/adopt", "", 404},
		"pool instead of pools":  {"POST", "localhost", "/api/pool/main/adopt", "", 404},
	} {
		operator := &fakeOperator{}
		a, _ := newOperatedAdmin(operator, rightToken)
		r := httptest.NewRequest(c.method, c.path, strings.NewReader(c.body))
		r.Host = c.host
		r.Header.Set("Authorization", "Bearer "+rightToken)
		w := httptest.NewRecorder()
		a.all.ServeHTTP(w, r)
		if w.Code != c.want || len(operator.requests) > 0 {
			t.Errorf("%s: %d, want %d: %s", what, w.Code, c.want, w.Body)
		}
		if w.Code != 421 && !isOneError(w.Body.String()) { // a wrong host is refused before the API, in plain text
			t.Errorf("%s: the body is not one error in JSON: %s", what, w.Body)
		}
	}
}

func TestProbeListenerHasNoAPI(t *testing.T) {
	operator := &fakeOperator{}
	a, _ := newOperatedAdmin(operator, rightToken)
	for _, path := range []string{"/api/pools", "/api/pools/main/adopt"} {
		if w := request(a.probes, "GET", "localhost", path); w.Code != 404 {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
}

func TestStatusDependsOnTheOperatorsError(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{api.NotFound("there is no pool %q", "x"), 404},
		{api.Refused("pool %q fails", "x"), 409},
		{errors.New("node a does not answer"), 500},
	} {
		a, log := newOperatedAdmin(&fakeOperator{err: c.err}, rightToken)
		w := postChange(a, "/api/pools/x/adopt", "Bearer "+rightToken)
		if w.Code != c.want || !strings.Contains(w.Body.String(), strings.ReplaceAll(c.err.Error(), `"`, `\"`)) || !isOneError(w.Body.String()) {
			t.Errorf("%v: %d %s", c.err, w.Code, w.Body)
		}
		if strings.Count(log.String(), "level=WARN") != 1 {
			t.Errorf("%v: the log says %s", c.err, log)
		}
	}
}

// isOneError reports whether a response is one line of JSON with an error.
func isOneError(body string) bool {
	return strings.HasPrefix(body, `{"error":"`) && strings.Count(body, "\n") == 1 && strings.HasSuffix(body, "\"}\n")
}

// postOn sends a request for a change over a pipe, and returns the status.
func postOn(t *testing.T, p *pipes) int {
	t.Helper()
	c, err := p.dial()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := io.WriteString(c, "POST /api/pools/main/adopt HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer "+rightToken+"\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Error(err)
		return 0
	}
	return r.StatusCode
}

func TestChangesMayTakeLongerThanTheWriteTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for wait, want := range map[time.Duration]int{
			readTimeout + writeTimeout: 200, changeTimeout - time.Second: 200, changeTimeout + time.Second: 504,
		} {
			a, _ := newOperatedAdmin(&fakeOperator{wait: wait}, rightToken)
			p, stop := startServing(t, a)
			if got := postOn(t, p); got != want {
				t.Errorf("a change that takes %v: %d, want %d", wait, got, want)
			}
			stop()
		}
	})
}

func TestStateOfARedisClusterIsShown(t *testing.T) {
	a := New(Options{Operator: &fakeOperator{cluster: &api.ClusterState{HashSlots: 16384, Replicas: 1, MapAgeSeconds: 0.5, Redirects: map[string]uint64{"ask": 3}}}, Servers: func() []api.Server { return nil }})
	body := get(a, "/api/pools").Body.String()
	for _, want := range []string{`"cluster":{"hash_slots":16384,"replicas":1,"map_age_seconds":0.5,"redirects":{"ask":3}}`, `"node":"h:1","state":"up","since":"0001-01-01T00:00:00Z","falls":0,"hash_slots":16384}`} {
		if !strings.Contains(body, want) {
			t.Errorf("the API lacks %s: %s", want, body)
		}
	}
}

func TestViewOfSeveralProxiesIsShown(t *testing.T) {
	a := New(Options{Operator: &fakeOperator{view: &api.View{Epoch: 7, Coordinator: "host/1", Decides: true, PermitSeconds: 0.75}}, Servers: func() []api.Server { return nil }})
	body := get(a, "/api/topology").Body.String()
	if want := `"view":{"epoch":7,"coordinator":"host/1","decides":true,"permit_seconds":0.75}`; !strings.Contains(body, want) || strings.Contains(body, `"rest"`) {
		t.Errorf("the API shows %s", body)
	}
	metrics := get(a, "/metrics").Body.String()
	for _, want := range []string{"epoch{pool=\"main\"} 7", "coordinator{pool=\"main\"} 1", "permit_seconds{pool=\"main\"} 0.75"} {
		if !strings.Contains(metrics, "\nringmain_topology_"+want+"\n") {
			t.Errorf("the metrics lack %s: %s", want, metrics)
		}
	}
}
