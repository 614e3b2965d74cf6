package app

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
)

const allIsWell = findings.AllIsWell

// runningTimeout limits each wait for a runningApp.
const runningTimeout = time.Minute

// runningApp is an App in front of real servers.
type runningApp struct {
	*App
	t    *testing.T
	stop func()
	next *config.Config // for the next reload
	// address is that of the first listener at the start. Unlike App.Addresses, it may be read during a reload.
	address string
}

// configWith completes a file with addresses that the system chooses.
func configWith(t *testing.T, text string) *config.Config {
	t.Helper()
	if !strings.Contains(text, "listeners:") {
		text += "\nlisteners: ['127.0.0.1:0']"
	}
	cfg, err := config.Parse("test", []byte(text+"\nloops: 1\nadmin: {address: '127.0.0.1:0'}\n"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// runApp returns once clients can connect. text is for configWith.
func runApp(t *testing.T, text string) *runningApp {
	t.Helper()
	r := &runningApp{t: t, next: configWith(t, text)}
	r.App = New(r.next, slog.New(slog.NewTextHandler(t.Output(), nil)))
	r.ReloadFrom(Source{Load: func() (*config.Config, error) { return r.next, nil }})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := r.Run(ctx, ctx); err != nil {
			t.Log(err)
		}
	}()
	r.stop = sync.OnceFunc(func() { cancel(); <-ended })
	t.Cleanup(r.stop)
	select {
	case <-r.Ready():
	case <-ended:
		t.Fatal("Ringmain does not start")
	}
	r.address = r.Addresses()[0]
	return r
}

// await waits until look returns a text that contains want.
func (r *runningApp) await(want string, look func() string) {
	r.t.Helper()
	for end := time.Now().Add(runningTimeout); ; <-time.After(50 * time.Millisecond) {
		got := look()
		if strings.Contains(got, want) {
			return
		}
		if time.Now().After(end) {
			r.t.Fatalf("%q is missing in %s", want, got)
		}
	}
}

func (r *runningApp) status() string {
	r.t.Helper()
	client := http.Client{Timeout: runningTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + r.AdminAddresses()[0] + "/api/status")
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // the caller misses its text
	return string(body)
}

// startServers also returns their addresses as a list in YAML.
func startServers(t *testing.T, n int, options ...string) (list []*redistest.Server, nodes string) {
	for range n {
		s := redistest.Start(t, options...)
		list = append(list, s)
		nodes += fmt.Sprintf("'%s', ", s.Addr())
	}
	return list, "[" + strings.TrimSuffix(nodes, ", ") + "]"
}

// singleMember returns the topology of a fleet's only member.
func singleMember(t *testing.T) string {
	return fmt.Sprintf("topology: {store: raft, raft: {data: '%s/raft'}}\n", t.TempDir())
}
