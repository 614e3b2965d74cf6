package store

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// fakeEtcd imitates an etcd with accounts.
type fakeEtcd struct {
	generation atomic.Int32 // a token is valid in the generation that has issued it
	logins     atomic.Int32
	denies     atomic.Bool
	// onOldToken answers a request with the token of an earlier generation.
	onOldToken http.HandlerFunc
}

func (g *fakeEtcd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	valid := fmt.Sprint("token", g.generation.Load())
	switch token := r.Header.Get("Token"); {
	case r.URL.Path == "/etcdserverpb.Auth/Authenticate":
		g.logins.Add(1)
		answer(w, bytesField(2, []byte(valid)))
	case token == "":
		refuse(w, "etcdserver: user name is empty")
	case token != valid:
		g.onOldToken(w, r)
	case g.denies.Load():
		refuse(w, "etcdserver: permission denied")
	default:
		answer(w, succeeded)
	}
}

// open returns a register after a login. One server stands for all members.
func (g *fakeEtcd) open(t *testing.T, members int) Register {
	t.Helper()
	server := newHTTP2Server(t, g.ServeHTTP)
	server.Start()
	s := OpenEtcd(EtcdSettings{
		Endpoints: slices.Repeat([]string{server.Listener.Addr().String()}, members),
		Username:  "root", Password: func() string { return "secret" }, Timeout: time.Minute,
	})
	t.Cleanup(func() { _ = s.Close() })
	register := s.Register("x")
	if _, _, err := register.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	return register
}

func TestEtcdLogsInAgainAfterARequestWithItsTokenHasFailed(t *testing.T) {
	for name, failure := range map[string]func(w http.ResponseWriter, giveUp func()){
		"no answer": func(_ http.ResponseWriter, giveUp func()) { giveUp() },
		"timeout of a reverse proxy": func(w http.ResponseWriter, _ func()) {
			w.WriteHeader(http.StatusGatewayTimeout)
		},
		"timeout of etcd": func(w http.ResponseWriter, _ func()) {
			refuse(w, "etcdserver: request timed out")
		},
	} {
		t.Run(name, func(t *testing.T) {
			first, giveUp := context.WithCancel(t.Context())
			defer giveUp()
			g := &fakeEtcd{onOldToken: func(w http.ResponseWriter, _ *http.Request) { failure(w, giveUp) }}
			register := g.open(t, 1)
			g.generation.Add(1)
			if _, swapped, _ := register.Swap(first, 0, "a"); swapped {
				t.Fatal("the old token has worked")
			}
			if _, swapped, err := register.Swap(t.Context(), 0, "a"); !swapped {
				t.Errorf("the next request fails, too: %v", err)
			}
		})
	}
}

func TestEtcdKeepsATokenThatOnlyLacksPermissions(t *testing.T) {
	g := &fakeEtcd{}
	register := g.open(t, 1)
	g.denies.Store(true)
	for range 3 {
		if _, _, err := register.Swap(t.Context(), 0, "a"); err == nil {
			t.Fatal("no error")
		}
	}
	if n := g.logins.Load(); n != 1 {
		t.Errorf("%d logins", n)
	}
}

func TestEtcdKeepsItsTokenUntilAllMembersHaveFailed(t *testing.T) {
	g := &fakeEtcd{onOldToken: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGatewayTimeout) }}
	register := g.open(t, 3)
	g.generation.Add(1)
	for i, want := range []bool{false, false, false, true} {
		if _, swapped, err := register.Swap(t.Context(), 0, "a"); swapped != want {
			t.Errorf("request %d: swapped is %v (%v)", i, swapped, err)
		}
	}
}
