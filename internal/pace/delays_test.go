package pace

import (
	"context"
	"testing"
	"time"
)

func TestOnlyRepeatedDelaysLengthenALimit(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		delays []delay
		at     time.Duration
		want   time.Duration
	}{
		"none":                  {nil, time.Second, 0},
		"one":                   {[]delay{{900 * ms, time.Second}}, time.Second, 0},
		"one that two have met": {[]delay{{900 * ms, time.Second}, {800 * ms, 1100 * ms}}, 2 * time.Second, 0},
		"noise":                 {[]delay{{100 * ms, time.Second}, {100 * ms, 2 * time.Second}}, 2 * time.Second, 0},
		"two":                   {[]delay{{900 * ms, time.Second}, {600 * ms, 2 * time.Second}}, 2 * time.Second, 1200 * ms},
		"a shorter third":       {[]delay{{700 * ms, time.Second}, {800 * ms, 2 * time.Second}, {300 * ms, 3 * time.Second}}, 3 * time.Second, 1400 * ms},
		"two huge ones":         {[]delay{{5 * time.Second, 5 * time.Second}, {5 * time.Second, 11 * time.Second}}, 11 * time.Second, 4 * time.Second},
		"two far apart":         {[]delay{{900 * ms, time.Second}, {900 * ms, time.Minute}}, time.Minute, 0},
		"two long ago":          {[]delay{{900 * ms, time.Second}, {900 * ms, 2 * time.Second}}, time.Minute, 0},
	} {
		var d Delays
		for _, one := range c.delays {
			d.Note(time.Hour+one.end, one.length)
		}
		if got := d.Slack(time.Hour + c.at); got != c.want {
			t.Errorf("%s: the slack is %v, want %v", name, got, c.want)
		}
	}
}

func TestPresentSlackEndsSoonAfterTheDelays(t *testing.T) {
	var d Delays
	d.Note(time.Hour, time.Second/2)
	d.Note(time.Hour+time.Second, time.Second/2)
	for after, want := range map[time.Duration]time.Duration{time.Second: time.Second, 3 * time.Second: 0} {
		if got := d.PresentSlack(time.Hour + time.Second + after); got != want {
			t.Errorf("after %v, the slack is %v, want %v", after, got, want)
		}
	}
}

// stallingWorld is a World whose first wait ends late, and whose second one gets the signal.
type stallingWorld struct {
	World
	now, late time.Duration
	waits     int
}

func (w *stallingWorld) Clock() time.Duration { return w.now }

func (w *stallingWorld) Wait(_ context.Context, until time.Duration, _ <-chan struct{}) bool {
	w.waits++
	w.now = until + w.late
	return w.waits > 1
}

func TestOnlyAProcessThatHasStoodStillWaitsOnceMore(t *testing.T) {
	for late, want := range map[time.Duration]bool{time.Millisecond: false, time.Second: true} {
		if got := WaitForAnswer(t.Context(), &stallingWorld{late: late}, time.Second, nil); got != want {
			t.Errorf("%v late, it gets the answer: %v", late, got)
		}
	}
}
