package integration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// sendInTurn sends commands in turn, with short pauses, until stop is called or the test ends. It ignores their replies.
func sendInTurn(t *testing.T, address string, commands ...[]any) (stop func()) {
	t.Helper()
	conn, err := redistest.Dial(address, 2*testTimeout)
	succeed(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		defer func() { _ = conn.Close() }()
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = conn.Do(commands[i%len(commands)]...)
			<-tick.C
		}
	})
	stop = func() {
		cancel()
		sender.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestSlowServerIsAFindingButBlockingCommandsAreNot(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3, "enable-debug-command", "local")
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	var keys []string // one on each server
	for i := range s {
		name, _ := execute(t, s[i], "KEYS", "plain*").([]any)
		keys = append(keys, fmt.Sprint(name[0]))
	}
	absent := "{" + keys[0] + "}absent"
	sendInTurn(t, p.Addr(), []any{"BLPOP", absent, "0.3"}, []any{"XREAD", "BLOCK", 300, "STREAMS", absent, "0"})
	sendInTurn(t, p.Addr(), []any{"SET", keys[0], keys[0]}, []any{"WAIT", 1, 300})
	sendInTurn(t, p.Addr(), []any{"GET", keys[1]})
	sendInTurn(t, p.Addr(), []any{"GET", keys[2]})
	stop := sendInTurn(t, s[2].Addr(), []any{"DEBUG", "SLEEP", "1"}) // ten times what the others take on a starved machine

	p.await("server c alone is slow", func() bool {
		return slices.ContainsFunc(p.findings(), func(f verdictFinding) bool { return f.Kind == "slow" && slices.Equal(f.Nodes, []string{"c"}) })
	})
	p.statusIs(3, "WARNING: Node c of pool main is slow", "up, slow")
	p.await("the metric says so", func() bool {
		_, metrics := p.http.get(t, "/metrics")
		return strings.Contains(metrics, `ringmain_server_slow{node="c",pool="main"} 1`)
	})
	f := p.advises("slow", "ringmain drain")
	stop()
	p.statusIs(0, "All is well")
	p.follows(f, nil)
	p.statusIs(0, "is drained")
	p.follows(p.advises("drained", ""), nil)
	p.statusIs(0, "All is well")
	expectPlain(t, p.Addr(), s...)
}
