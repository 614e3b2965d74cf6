// Package sentineltest starts Redis Sentinels for tests. Start runs real sentinels, and these watch real servers. A Fake
// imitates a sentinel, and the test decides what it answers.
package sentineltest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

// If a server does not answer for downAfter milliseconds, a sentinel considers it down. If a failover fails, the sentinels try it
// again after failoverTimeout milliseconds.
const (
	downAfter       = 500
	failoverTimeout = 5000
)

// Start runs n real sentinels until the end of the test. They watch the servers in masters. The keys of the map masters are
// the names that the sentinels use for the servers. A failover needs a majority of the sentinels.
func Start(t testing.TB, n int, masters map[string]*redistest.Server) []*redistest.Server {
	t.Helper()
	var list []*redistest.Server
	for range n {
		list = append(list, redistest.StartProgram(t, Program(n/2+1, masters)))
	}
	return list
}

// Program returns a redis-server that runs as a sentinel. A sentinel stores its state in its configuration
// file, so this file is only written at the first start.
func Program(quorum int, masters map[string]*redistest.Server) redistest.Program {
	path, missing := redistest.ServerPath()
	return redistest.Program{
		Name: "redis-sentinel", Path: path, Missing: missing,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, fmt.Sprintf("sentinel-%d.conf", port))
			if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
				return []string{file, "--sentinel"}, err
			}
			var text strings.Builder
			fmt.Fprintf(&text, "port %d\nbind 127.0.0.1\ndir %q\n", port, dir)
			for name, s := range masters {
				fmt.Fprintf(&text, "sentinel monitor %s 127.0.0.1 %d %d\n", name, s.Port(), quorum)
				fmt.Fprintf(&text, "sentinel down-after-milliseconds %s %d\n", name, downAfter)
				fmt.Fprintf(&text, "sentinel failover-timeout %s %d\n", name, failoverTimeout)
			}
			return []string{file, "--sentinel"}, os.WriteFile(file, []byte(text.String()), 0o600)
		},
		Ready: func(ctx context.Context, addr string) error {
			deadline, _ := ctx.Deadline()
			c, err := redistest.Dial(addr, time.Until(deadline))
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			_, err = c.Do("PING")
			return err
		},
	}
}
