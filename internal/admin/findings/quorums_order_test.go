package findings

import (
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
)

func TestQuorumThatNeedsItsInitialisationComesBeforeThePools(t *testing.T) {
	for cause, isFirst := range map[voting.Cause]bool{voting.NoIdentity: true, "": false} {
		r := &Reading{
			Pools:   []api.PoolState{{Name: "main", Servers: []api.ServerState{{Node: "a", State: "down"}}}},
			Quorums: []Quorum{{Name: "safe", Majority: 1, Servers: []QuorumServer{{Node: "x", State: voting.StateBarred, Cause: cause}}}},
		}
		if list := Diagnose(r, r); (list[0].Quorum != "") != isFirst {
			t.Errorf("with the cause %q: %+v", cause, list)
		}
	}
}
