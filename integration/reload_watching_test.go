package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// watching is a Ringmain process that reloads its configuration file after each change. Its clients work all the time, on
// keys that no other proxy uses.
type watching struct {
	*redistest.Server
	client *steadyClient
}

// startWatching starts several processes with the same pools, and a client for each of them.
func startWatching(t *testing.T, n int, pools string) (list []*watching) {
	t.Helper()
	path, err := binary()
	succeed(t, err)
	var end atomic.Bool
	var work sync.WaitGroup
	for id := range n {
		w := &watching{Server: redistest.StartProgram(t, redistest.Program{
			Name: "ringmain", Path: path,
			Args: func(port int, dir string) ([]string, error) {
				return []string{"--watch", "--config", "config.yaml"}, writeWatched(dir, fmt.Sprintf("127.0.0.1:%d", port), pools)
			},
			Ready: redistest.AnswersPing,
		})}
		w.client = &steadyClient{conn: dial(t, w.Addr()), id: id}
		work.Go(func() {
			for n := 1; !end.Load(); n++ {
				tier.Think()
				if err := w.client.round(n); err != nil {
					t.Error(err)
					return
				}
			}
		})
		list = append(list, w)
	}
	t.Cleanup(func() { // before the processes end
		end.Store(true)
		work.Wait()
	})
	return list
}

func writeWatched(dir, listener, pools string) error {
	text := fmt.Sprintf("listeners: ['%s']\nadmin: {address: ''}\nloops: 1\naccept: [other_lists]\n%s", listener, pools)
	return os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(text), 0o600)
}

// change replaces the pools in the configuration files of several processes. It waits until each process has applied or
// refused the change, and returns the latest message about this from each process.
func change(t *testing.T, list []*watching, pools string) (results []string) {
	t.Helper()
	const applied, refused = "configuration reloaded", "configuration not reloaded"
	var before []int
	for _, w := range list {
		before = append(before, len(w.Log()))
		succeed(t, writeWatched(w.Dir(), w.Addr(), pools))
	}
	for i, w := range list {
		result := ""
		eventually(t, "the file is reloaded", func() bool {
			for line := range strings.Lines(w.Log()[before[i]:]) {
				if strings.Contains(line, applied) || strings.Contains(line, refused) {
					result = line
				}
			}
			return result != ""
		})
		results = append(results, result)
	}
	return results
}

// All files change at the same time. The clients of the first proxy that has applied the change write keys to the new
// server before the others have searched it.
func TestProxiesThatShareServersApplyTheSameFile(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	redis := startRedis(t, 4)
	pool := func(from, to int) string {
		text := "pools:\n  main:\n    nodes:\n"
		for i := from; i < to; i++ {
			text += fmt.Sprintf("    - {name: %s, address: '%s'}\n", nodeName(i), redis[i].Addr())
		}
		return text
	}
	all := startWatching(t, 3, pool(0, 2))
	awaitBadges(t, redis[:2], 3)
	applied := func(list []*watching, pools string) {
		t.Helper()
		for i, result := range change(t, list, pools) {
			if !strings.Contains(result, "configuration reloaded") {
				t.Errorf("proxy %d: %s", i, result)
			}
		}
	}
	applied(all, pool(0, 3))
	applied(all, pool(1, 3))
	// The last proxy is left behind. The others must not go back to its list, because it has old values of their keys.
	applied(all[:2], pool(1, 4))
	for i, result := range change(t, all[:2], pool(1, 3)) {
		if !strings.Contains(result, "This proxy has used this configuration before") {
			t.Errorf("proxy %d: %s", i, result)
		}
	}
}
