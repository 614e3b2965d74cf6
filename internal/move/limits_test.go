package move

import (
	"strings"
	"testing"
	"time"
)

func TestAdviceNamesOnlyValuesThatTheSettingAccepts(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	for _, c := range []struct {
		limit Limit
		work  time.Duration
		want  string
	}{
		{PauseLimit(75*ms, false), 0, "raise moves.max_pause to 200ms,"},
		{PauseLimit(3*s, false), s, "stop the writes"},
		{BusyLimit(75*ms, 3*s, false), 4200 * ms, "raise moves.max_busy_pause to 9s,"},
		{BusyLimit(75*ms, 3*s, false), 40 * s, "raise moves.max_busy_pause to 1m0s,"},
		{BusyLimit(75*ms, 3*s, false), 70 * s, "stop the writes"},
		{BusyLimit(75*ms, 3*s, true), 2 * s, "raise moves.max_pause to 3s on every member"},
		{BusyLimit(75*ms, 3*s, true), 5 * s, "stop the writes"},
	} {
		if got := c.limit.Advice(c.work); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v for %v: got %q, want %q", c.limit, c.work, got, c.want)
		}
	}
}
