package app

import (
	"testing"
	"time"

	"ringmain/internal/pools"
)

func TestOnlyLastingTroubleIsReportedToSentinelClients(t *testing.T) {
	const never = -1
	for _, c := range []struct {
		sample             pools.Vitals
		nodeDown, unserved int // from which second
	}{
		{pools.Vitals{Serves: true}, never, never},
		{pools.Vitals{Serves: true, NodeDown: true}, 4, never},
		{pools.Vitals{}, 4, 4},
		{pools.Vitals{Waits: true}, 4, 10},
	} {
		var v vitals
		now := time.Unix(1, 0)
		for range 2 {
			for second := range 12 {
				v.take(c.sample, now)
				now = now.Add(time.Second)
				if v.health.NodeDown != (c.nodeDown != never && second >= c.nodeDown) || v.health.Unserved != (c.unserved != never && second >= c.unserved) {
					t.Errorf("%+v for %d s: %+v", c.sample, second, v.health)
				}
			}
			if v.take(pools.Vitals{Serves: true}, now); v.health.NodeDown || v.health.Unserved {
				t.Errorf("after %+v: %+v", c.sample, v.health)
			}
		}
	}
}
