package admin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ringmain/internal/api"
)

// fakeActivity has one lock, or an error.
type fakeActivity struct {
	public bool
	err    error
}

func (f fakeActivity) Public() bool { return f.public }
func (f fakeActivity) SlowCommands() []api.SlowCommand {
	return []api.SlowCommand{{Args: []string{"GET", "x"}}}
}
func (f fakeActivity) Clients(context.Context) api.ClientList { return api.ClientList{Connected: 7} }
func (f fakeActivity) Events() []api.Event                    { return []api.Event{{Text: "server is down"}} }
func (f fakeActivity) Locks(context.Context) (*api.LockList, error) {
	return &api.LockList{Held: 1, Locks: []api.Lock{{Key: "lock:a"}}}, f.err
}

func TestActivityNeedsTheTokenUnlessItIsPublic(t *testing.T) {
	for path, want := range map[string]string{
		"/api/clients": `"connected":7`, "/api/slowlog": `"args":["GET","x"]`, "/api/events": "server is down", "/api/locks": "lock:a",
		"/api/keys": `"by_commands":[]`,
	} {
		for _, c := range []struct {
			public bool
			header [2]string
			status int
		}{
			{true, [2]string{}, 200},
			{true, [2]string{"Sec-Fetch-Site", "same-origin"}, 200},
			{true, [2]string{"Sec-Fetch-Site", "cross-site"}, 403},
			{false, [2]string{}, 401},
			{false, [2]string{"Authorization", "Bearer wrong"}, 401},
			{false, [2]string{"Authorization", "Bearer " + rightToken}, 200},
		} {
			a := New(Options{Operator: &fakeOperator{}, Activity: fakeActivity{public: c.public}, Token: rightToken})
			r := httptest.NewRequest(http.MethodGet, path, nil)
			r.Host = "localhost"
			r.Header.Set(c.header[0], c.header[1])
			w := httptest.NewRecorder()
			a.all.ServeHTTP(w, r)
			if w.Code != c.status || strings.Contains(w.Body.String(), want) != (c.status == 200) {
				t.Errorf("%s with %q, public: %v: %d %s", path, c.header, c.public, w.Code, w.Body)
			}
		}
	}
}

func TestErrorOfAQuorumIsShown(t *testing.T) {
	a := New(Options{Operator: &fakeOperator{}, Activity: fakeActivity{true, errors.New("no majority")}})
	if w := get(a, "/api/locks"); w.Code != http.StatusServiceUnavailable || w.Body.String() != `{"error":"no majority"}`+"\n" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
