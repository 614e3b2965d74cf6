package kube

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/health"
	"ringmain/internal/redisconn"
	"ringmain/internal/testkit/redistest"
)

// passwordWorld has two real servers with the password "first", and an API server with their Secrets.
type passwordWorld struct {
	*world
	servers map[string]*redistest.Server
	secrets sync.Map // of secret, by name
}

// newPasswordWorld passes the requests that are not for Secrets to others.
func newPasswordWorld(t *testing.T, others http.HandlerFunc) *passwordWorld {
	w := &passwordWorld{world: newWorld(t, 1, withRoles(primary, "in_sync")), servers: map[string]*redistest.Server{}}
	for _, pod := range []string{"redis-a-0", "redis-b-0"} {
		w.servers[pod] = redistest.Start(t, "requirepass", "first")
	}
	w.withCopies(t, 1, func(out http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.URL.Path, "/secrets/") {
			others(out, r)
			return
		}
		var patch secret
		if json.NewDecoder(r.Body).Decode(&patch) == nil {
			w.secrets.Store(path.Base(r.URL.Path), patch)
		}
		stored, _ := w.secrets.Load(path.Base(r.URL.Path))
		_ = json.NewEncoder(out).Encode(stored)
	})
	w.Secret, w.RecordSecret = "passwords", "record"
	w.Connect = func(pod, password string) redisconn.Client {
		return redisconn.New(health.Target{Network: "tcp", Address: w.servers[pod].Addr(), Timeout: time.Minute, Password: func() string { return password }})
	}
	w.setPassword("first\n")
	return w
}

func (w *passwordWorld) setPassword(password string) {
	w.secrets.Store(w.Secret, secret{Data: map[string][]byte{passwordKey: []byte(password)}})
}

// accept checks which passwords each server accepts.
func (w *passwordWorld) accept(t *testing.T, want string) {
	t.Helper()
	for pod := range w.servers {
		var got []string
		for _, password := range []string{"first", "second", "<third >"} {
			client := w.Connect(pod, password)
			if client.Ping(t.Context()).Err() == nil {
				got = append(got, password)
			}
			_ = client.Close()
		}
		if strings.Join(got, ",") != want {
			t.Errorf("%s accepts %q, want %s", pod, got, want)
		}
	}
}

func TestServersAcceptBothPasswordsForAWhile(t *testing.T) {
	w, now := newPasswordWorld(t, servePods(nil, nil)), time.Now()
	// step runs a new Scaler, which only has what is stored.
	step := func(after time.Duration, want string) {
		t.Helper()
		now = now.Add(after)
		expectReason(t, "the step", (&rotation{account: w.account()}).step(t.Context(), now), want)
	}
	restartWith := func(password string) {
		t.Helper()
		client := w.Connect("redis-b-0", "first")
		defer client.Close()
		if err := client.ConfigSet(t.Context(), "requirepass", password).Err(); err != nil {
			t.Fatal(err)
		}
	}
	step(0, "<nil>")
	w.setPassword("")
	step(time.Second, "put it back")
	w.accept(t, "first")

	w.setPassword("second")
	step(time.Hour, "<nil>")
	w.accept(t, "first,second")
	restartWith("second")
	step(overlap-time.Second, "<nil>")
	w.accept(t, "first,second")

	w.setPassword("<third >")
	step(0, "<nil>")
	step(overlap-time.Second, "<nil>")
	w.accept(t, "first,second,<third >")
	restartWith("<third >")
	connect := w.Connect
	w.Connect = func(string, string) redisconn.Client {
		return redisconn.New(health.Target{Network: "tcp", Address: "127.0.0.1:1", Timeout: time.Minute})
	}
	step(time.Second, "redis-a-0 does not answer")
	w.Connect = connect
	step(time.Hour, "<nil>")
	w.accept(t, "<third >")
	if stored, _ := w.secrets.Load(w.RecordSecret); strings.Contains(fmt.Sprintf("%s", stored), "second") {
		t.Errorf("the record still has a former password: %s", stored)
	}
}

func TestTimeWithoutTheSecretDoesNotCountAsOverlap(t *testing.T) {
	w, now := newPasswordWorld(t, servePods(nil, nil)), time.Now()
	r := &rotation{account: w.account()}
	step := func(after time.Duration, want string) {
		t.Helper()
		now = now.Add(after)
		expectReason(t, "the step", r.step(t.Context(), now), want)
	}
	step(0, "<nil>")
	w.setPassword("second")
	step(time.Second, "<nil>")
	w.secrets.Delete(w.Secret)
	step(time.Hour, "put it back")
	w.setPassword("second")
	step(overlap-time.Second, "<nil>")
	w.accept(t, "first,second")
	step(repeatAfter, "<nil>")
	w.accept(t, "second")
}

func TestTimeWithoutAScalerDoesNotCountAsOverlap(t *testing.T) {
	w, now := newPasswordWorld(t, servePods(nil, nil)), time.Now()
	r := newRotation(w.account(), now)
	expectReason(t, "the first step", r.step(t.Context(), now), "<nil>")
	w.setPassword("second")
	expectReason(t, "the change", r.step(t.Context(), now), "<nil>")

	now = now.Add(time.Hour)
	r = newRotation(w.account(), now)
	expectReason(t, "the step after the restart", r.step(t.Context(), now), "<nil>")
	w.accept(t, "first,second")
	expectReason(t, "the step after the overlap", r.step(t.Context(), now.Add(overlap)), "<nil>")
	w.accept(t, "second")
}
