package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/quorums"
	"ringmain/internal/testkit/redistest"
)

func TestWatchedFileIsUsedOnceItsQuorumIsUsable(t *testing.T) {
	t.Parallel()
	succeed := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	await := func(what string, condition func() bool) {
		t.Helper()
		for end := time.Now().Add(time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("timeout: ", what)
			}
		}
	}
	const plain = "listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 1\npools: {main: {embedded: 1}}\n"
	server, file := redistest.Start(t, "appendonly", "yes", "appendfsync", "always"), filepath.Join(t.TempDir(), "config.yaml")
	succeed(os.WriteFile(file, fmt.Appendf([]byte(plain),
		"quorums: {safe: {nodes: [%q], timeouts: {connect: 1m}}}\ncounters: [{keys: 'counter:*', quorum: safe}]\n", server.Addr()), 0o600))
	first, err := config.Parse(file, []byte(plain))
	succeed(err)
	a := New(first, slog.New(slog.DiscardHandler))
	a.ReloadFrom(Source{Load: func() (*config.Config, error) { return config.Load(file) }, Log: func(config.Log) {}, File: file, Contents: []byte(plain)})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := a.Run(t.Context(), context.Background()); err != nil {
			t.Error(err)
		}
	})

	await("the file is refused", func() bool { return a.reloading.refused.Load() > 0 })
	next, err := config.Load(file)
	succeed(err)
	_, err = quorums.Initialise(t.Context(), next, "safe", quorums.InitOptions{})
	succeed(err)
	await("the file is tried again", func() bool { return len(a.cfg().Counters) > 0 })
	await("the attempts end", func() bool { return !a.reloading.isRetryDue(time.Now().Add(time.Hour)) })
}

func TestOnlyAValidFileIsTriedAgain(t *testing.T) {
	const plain = "listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 1\npools: {main: {embedded: 1}}\n"
	file := filepath.Join(t.TempDir(), "config.yaml")
	first, err := config.Parse(file, []byte(plain))
	if err != nil {
		t.Fatal(err)
	}
	a := New(first, slog.New(slog.DiscardHandler))
	a.ReloadFrom(Source{File: file})
	for text, want := range map[string]outlook{
		plain + "limits: {clients: 7}\n":                                           mayPass,
		plain + "users: [{name: a, access: read, password_file: /no/such/file}]\n": mayPass,
		plain + "nosuch: 1\n":                                                      final,
		strings.Replace(plain, "loops: 1", "loops: 2", 1):                          final,
		strings.Replace(plain, "embedded: 1", "embedded: 2", 1):                    final,
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		next, _ := config.Load(file) // nil after an error
		if got := a.outlookOf(next, errors.New("refused")); got != want {
			t.Errorf("the outlook is %d, want %d:\n%s", got, want, text)
		}
	}
}

// refusalCounter counts the refusals of reloads in a log.
type refusalCounter struct{ atomic.Int64 }

func (c *refusalCounter) Write(line []byte) (int, error) {
	c.Add(int64(bytes.Count(line, []byte("not reloaded"))))
	return len(line), nil
}

func TestRefusedFileIsTriedAgainWithoutFurtherLogEntries(t *testing.T) {
	t.Parallel()
	const plain = "admin: {address: ''}\nloops: 1\npools: {main: {embedded: 1}}\nlisteners: ['127.0.0.1:0'"
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	file := filepath.Join(t.TempDir(), "config.yaml")
	first, err := config.Parse(file, []byte(plain+"]"))
	if err := errors.Join(err, os.WriteFile(file, fmt.Appendf([]byte(plain), ", %q]", taken.Addr()), 0o600)); err != nil {
		t.Fatal(err)
	}
	var logged refusalCounter
	a := New(first, slog.New(slog.NewTextHandler(&logged, nil)))
	a.ReloadFrom(Source{Load: func() (*config.Config, error) { return config.Load(file) }, Log: func(config.Log) {}, File: file, Contents: []byte(plain + "]")})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := a.Run(t.Context(), context.Background()); err != nil {
			t.Error(err)
		}
	})
	// await skips the pauses.
	await := func(what string, condition func() bool) {
		t.Helper()
		for end := time.Now().Add(30 * time.Second); !condition(); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("timeout: ", what)
			}
			if state := a.reloading.retries.Load(); state != nil && !state.due.IsZero() {
				due := *state
				due.due = time.Now()
				a.reloading.retries.CompareAndSwap(state, &due)
			}
		}
	}
	await("the file is tried again", func() bool { return a.reloading.refused.Load() >= 2 })
	_ = taken.Close()
	await("the file is used", func() bool { return a.reloading.applied.Load() > 0 })
	if logged.Load() != 1 || a.reloading.isRetryDue(time.Now().Add(time.Hour)) {
		t.Errorf("the log has %d refusals, or the attempts go on", logged.Load())
	}
}
