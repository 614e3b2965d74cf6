package move

import (
	"testing"
	"time"
)

func TestOnlyACertainDifferenceOfClocksShiftsAKey(t *testing.T) {
	const day, s = 24 * time.Hour, time.Second
	files := clockReading{shown: day, asked: 10 * s, answered: 10 * s}
	for what, c := range map[string]struct {
		home clockReading
		want time.Duration
	}{
		"a slow reply":    {clockReading{day + 2*s, 10 * s, 13 * s}, 0},
		"a fast clock":    {clockReading{day + 60*s, 10 * s, 11 * s}, 59 * s},
		"a slow clock":    {clockReading{day - 60*s, 10 * s, 11 * s}, -61 * s},
		"a second ahead":  {clockReading{day + s, 10 * s, 10 * s}, s},
		"an unknown time": {clockReading{0, 10 * s, 10 * s}, 0},
	} {
		if got := c.home.aheadOf(files); got != c.want {
			t.Errorf("%s: the shift is %v, want %v", what, got, c.want)
		}
	}
}
