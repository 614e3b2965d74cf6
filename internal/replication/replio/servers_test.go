package replio

import (
	"context"
	"fmt"
	"testing"
	"time"

	"ringmain/internal/state"
)

// An awaited replica can be declared in sync by a poll from before the pool's write.
func TestPoolWaitsForEachReplicaThatMayTakeOver(t *testing.T) {
	for trust, waits := range map[state.ReplicaState]bool{state.ReplicaInSync: true, state.ReplicaAwaited: true, state.ReplicaJoining: false} {
		now := time.Unix(0, 0)
		servers := Servers{
			Now: func() time.Time { return now },
			Sleep: func(_ context.Context, d time.Duration) bool {
				now = now.Add(d)
				return true
			},
			Call: func(_ context.Context, address string, _ ...string) ([]byte, error) {
				info := fmt.Sprintf("run_id:%s\r\nmaster_replid:stream\r\nmaster_repl_offset:9\r\n", address)
				if address == "replica" {
					info += "role:slave\r\nmaster_link_status:up\r\nslave_repl_offset:8\r\n"
				}
				return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(info), info), nil
			},
		}
		record := &state.Replication{Primary: "primary", Replicas: []state.Replica{{Address: "replica", RunID: "replica", State: trust}}}
		if err := servers.AwaitReplicas(t.Context(), "primary", record); (err != nil) != waits {
			t.Errorf("a replica that is %s lags, and the result is %v", trust, err)
		}
	}
}
