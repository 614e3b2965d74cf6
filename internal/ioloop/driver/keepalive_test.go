package driver

import (
	"testing"
	"time"
)

func TestFrequentProbesDropNoClientSooner(t *testing.T) {
	for period := 5 * time.Second; period <= 2*time.Hour; period += time.Second {
		k := ClientKeepAlive(period)
		patience, want := k.Idle+time.Duration(k.Count)*k.Interval, max(10*time.Minute, 2*period)
		if !k.Enable || k.Idle != period || k.Interval > period || k.Count > 127 || patience > want || patience <= want-k.Interval {
			t.Fatalf("a period of %v gives %+v, which gives up after %v", period, k, patience)
		}
	}
	if ClientKeepAlive(0).Enable {
		t.Error("a period of 0 gives probes")
	}
}
