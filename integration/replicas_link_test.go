package integration

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// These tests are about a replica's link to its primary, where the behaviour of Redis matters.

func TestSilentLinkIsReplacedWithoutAFullCopy(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	servers := startRedis(t, 2, "repl-diskless-sync-delay", "0", "repl-timeout", "3600", "repl-ping-replica-period", "1800")
	primary, replica := servers[0], servers[1]
	info := func() serverinfo.Info {
		return serverinfo.Info(fmt.Sprint(execute(t, primary, "INFO", "replication", "stats")))
	}
	var stream atomic.Pointer[redistest.Link]
	var losesHandshake atomic.Bool
	relay := redistest.StartRelay(t, primary.Addr())
	relay.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
		var first sync.Once
		return func(request []byte) []byte {
			switch {
			case bytes.Contains(request, []byte("\r\nACK\r\n")): // Redis 8 also sends PSYNC on the connection for its copy
				first.Do(func() { stream.Store(l) })
			case bytes.Contains(request, []byte("listening-port")) && losesHandshake.Swap(false):
				l.Hold(redistest.ToClient)
			}
			return request
		}
	})
	r := startWithNames(t, []string{relay.Addr(), replica.Addr()})
	copies := info().Number("sync_full")
	expectResumption := func(what string, fault func(*redistest.Link)) {
		t.Helper()
		eventually(t, "the link is known", func() bool { return stream.Load() != nil })
		before := info().Number("sync_partial_ok")
		fault(stream.Swap(nil))
		eventually(t, what+" is replaced", func() bool { return info().Number("sync_partial_ok") > before })
		eventually(t, "the primary has only the new link", func() bool { return len(info().Replicas()) == 1 && r.replicasInSync(t) == 1 })
	}

	expectResumption("an idle stream", func(l *redistest.Link) {
		l.Hold(redistest.ToServer)
		l.Hold(redistest.ToClient)
	})
	expectResumption("a handshake", func(l *redistest.Link) {
		losesHandshake.Store(true)
		l.Reset()
	})
	if now := info().Number("sync_full"); now != copies {
		t.Errorf("the replica has needed %d more full copies", now-copies)
	}
}

func TestStatusNamesTheAddressThatAReplicaCannotConnectTo(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	servers := startRedis(t, 2, "repl-diskless-sync-delay", "0")
	primary, replica := servers[0], servers[1]
	var rejectsReplicas atomic.Bool
	relay := redistest.StartRelay(t, primary.Addr())
	relay.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if bytes.Contains(request, []byte("listening-port")) && rejectsReplicas.Load() {
				l.Reset()
			}
			return request
		}
	})
	r := startWithNames(t, []string{relay.Addr(), replica.Addr()})
	rejectsReplicas.Store(true)
	execute(t, primary, "CLIENT", "KILL", "TYPE", "replica")
	eventually(t, "the cause is shown", func() bool {
		shown := r.poolState(t).Servers[0].Replication.Replicas[0]
		return shown.Condition.Cause == state.RefusesConnections && strings.Contains(shown.Reason, "cannot connect to the primary at "+relay.Addr())
	})
	rejectsReplicas.Store(false)
	eventually(t, "the replica is in sync", func() bool { return r.replicasInSync(t) == 1 })
}
