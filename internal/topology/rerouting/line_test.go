package rerouting

import (
	"testing"
	"time"

	"ringmain/internal/backend"
)

func TestLimitOfCallsFollowsTheStallsOfTheirServer(t *testing.T) {
	timeout, refusal := &backend.Failure{Reason: "does not answer"}, &backend.Failure{Rebuffed: true}
	for name, c := range map[string]struct {
		failure *backend.Failure
		silence time.Duration
		want    time.Duration
	}{
		"it stalls":              {timeout, 1500 * time.Millisecond, 4 * time.Second},
		"it fails":               {timeout, 6 * time.Second, time.Second},
		"it refuses connections": {refusal, 1500 * time.Millisecond, time.Second},
	} {
		now := time.Hour
		l := &line{clock: func() time.Duration { return now }, opt: &backend.Options{}, calm: time.Second}
		for range 2 {
			l.sending()
			now += c.silence
			l.ended(sentCall{}, c.failure)
			l.sending()
			l.ended(sentCall{}, nil)
		}
		if l.sending(); l.opt.Request != c.want {
			t.Errorf("%s twice, and the limit is %v, want %v", name, l.opt.Request, c.want)
		}
	}
}
