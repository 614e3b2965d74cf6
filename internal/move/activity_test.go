package move

import "testing"

func TestActivityCountsTheCommandsThatChangeKeysWithoutAReport(t *testing.T) {
	got := activityIn("# Commandstats\r\ncmdstat_xadd:calls=1,usec=9\r\ncmdstat_xinfo|stream:calls=2,usec=9\r\ncmdstat_xack:calls=4,usec=9\r\n" +
		"cmdstat_xgroup|create:calls=8,usec=9\r\ncmdstat_xfuture:calls=16,usec=9\r\ncmdstat_swapdb:calls=3,usec=9\r\ncmdstat_info:calls=5,usec=9\r\n")
	if want := (activity{infos: 5, swaps: 3, streams: 28}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestStatisticsThatAreMissingCachedOrResetProveNothing(t *testing.T) {
	before := activity{infos: 5}
	for name, now := range map[string]activity{"missing": {}, "cached": before, "reset": {infos: 9, resets: "calls=1,usec=7"}} {
		if now.continues(before) {
			t.Errorf("statistics that are %s count", name)
		}
	}
	if !(activity{infos: 6}).continues(before) {
		t.Error("live statistics do not count")
	}
}
