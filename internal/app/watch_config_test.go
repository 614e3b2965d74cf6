package app

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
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
