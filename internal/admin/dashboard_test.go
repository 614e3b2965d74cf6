package admin

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/metric"
)

func TestOnlyBrowsersGetTheDashboard(t *testing.T) {
	a := newAdmin()
	for accept, html := range map[string]bool{
		"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8": true,
		"application/json, TEXT/HTML;q=0.1":                               true,
		"":                                                                false,
		"*/*":                                                             false,
		"text/*":                                                          false,
		"text/plain":                                                      false,
		"text/html;q=0":                                                   false,
		"text/html2, ;;, text/plain":                                      false,
	} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Host = "localhost"
		if accept != "" {
			r.Header.Set("Accept", accept)
		}
		w := httptest.NewRecorder()
		a.all.ServeHTTP(w, r)
		want := plainText
		if html {
			want = "text/html; charset=utf-8"
		}
		if got := w.Header().Get("Content-Type"); w.Code != http.StatusOK || got != want || w.Header().Get("Vary") != "Accept" {
			t.Errorf("Accept %q: %d %s", accept, w.Code, got)
		}
	}
}

func TestPagesOfOtherOriginsChangeNothing(t *testing.T) {
	for _, c := range []struct {
		name, value string
		ok          bool
	}{
		{"Origin", "http://127.0.0.1:9380", true},
		{"Origin", "http://127.0.0.1:9381", false},
		{"Origin", "http://evil.example", false},
		{"Origin", "null", false},
		{"Sec-Fetch-Site", "same-origin", true},
		{"Sec-Fetch-Site", "same-site", false},
		{"Sec-Fetch-Site", "cross-site", false},
	} {
		operator := &fakeOperator{}
		a, _ := newOperatedAdmin(operator, rightToken)
		r := httptest.NewRequest(http.MethodPost, "/api/pools/main/nodes/a/drain", nil)
		r.Host = "127.0.0.1:9380"
		r.Header.Set("Authorization", "Bearer "+rightToken)
		r.Header.Set(c.name, c.value)
		w := httptest.NewRecorder()
		a.all.ServeHTTP(w, r)
		if executed := len(operator.requests) > 0; executed != c.ok || (w.Code == http.StatusOK) != c.ok || !c.ok && w.Code != http.StatusForbidden {
			t.Errorf("%s %s: %d %s", c.name, c.value, w.Code, w.Body)
		}
	}
}

func TestStatsAreTheSumOfAllLoops(t *testing.T) {
	loops := []*fakeLoop{newFakeLoop(t), newFakeLoop(t)}
	for _, l := range loops {
		counted := metric.Commands{Results: [metric.Results]uint64{metric.ResultOK: 3, metric.ResultUncertain: 1}}
		counted.Duration.Observe(time.Millisecond)
		server := ServerStats{InFlight: 2, Server: metric.Server{Errors: [metric.ServerErrors]uint64{4, 5}, Failed: [metric.Failures]uint64{1, 2}}}
		server.Duration.Observe(time.Second)
		l.stats = LoopStats{Connected: 5, Buffers: 100, Commands: []metric.Commands{counted, counted}, Servers: []ServerStats{server}}
	}
	a := New(Options{Loops: []Loop{loops[0], loops[1]}, Families: []string{"hash", "string"}, Operator: &fakeOperator{},
		Servers: serversNamed(api.Server{Pool: "main", Node: "a"}, api.Server{}), Process: func() ProcessStats { return ProcessStats{BufferLimit: 1000} }})
	var got api.Figures
	if err := json.Unmarshal(get(a, "/api/stats").Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if got.Clients.Connected != 10 || got.Buffers.Bytes != 200 || got.Buffers.Limit != 1000 || got.Commands.Duration.Count != 4 ||
		got.Commands.Results["ok"] != 12 || got.Commands.Results["uncertain"] != 4 || len(got.Bounds) != metric.Bounded {
		t.Errorf("%+v", got)
	}
	if len(got.Servers) != 1 || got.Servers[0].Node != "a" || got.Servers[0].Errors != 6 || got.Servers[0].InFlight != 4 || got.Servers[0].Requests.Seconds != 2 {
		t.Errorf("%+v", got.Servers)
	}
	if s := got.Servers[0]; s.ConnectionErrors != 18 || s.Causes["oom"] != 4 {
		t.Errorf("%+v", s)
	}
	if again := get(a, "/api/stats").Body.String(); !strings.Contains(again, got.At.Format(time.RFC3339Nano)) {
		t.Errorf("the loops are asked again at once: %s", again)
	}
}
