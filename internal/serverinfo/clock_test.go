package serverinfo

import (
	"testing"
	"time"
)

func TestNoDelayCountsAsAWrongClock(t *testing.T) {
	asked, answered := time.Unix(1000, 0), time.Unix(1060, 0)
	for micros, want := range map[string]time.Duration{
		"1000000000": 0, "1060000000": 0, "995000000": 0, "1065000000": 0, "": 0, "0": 0, "soon": 0,
		"994000000": -6 * time.Second, "1660000001": 10 * time.Minute,
	} {
		if got := Info("server_time_usec:"+micros+"\r\n").ClockError(asked, answered); got != want {
			t.Errorf("the time %q is off by %v, want %v", micros, got, want)
		}
	}
}
