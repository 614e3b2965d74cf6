package peers

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// watched is a server whose Reading is renewed once a second, as by a health check.
type watched struct {
	Reading
	now   time.Duration
	conns int
	list  string
	err   error
}

// run returns the number of CLIENT LIST calls in a time.
func (w *watched) run(d time.Duration) (calls int) {
	for end := w.now + d; w.now < end; {
		w.now += time.Second
		w.Renew(w.now, w.conns, func() (string, error) { calls++; return w.list, w.err })
	}
	return calls
}

func TestReadingRestsWhileTheNumberOfConnectionsStays(t *testing.T) {
	w := watched{conns: 10, list: "old"}
	if w.run(time.Second); w.List != "old" {
		t.Fatal("the first reading is not taken at once")
	}
	w.run(10 * time.Second)
	if calls := w.run(time.Hour); calls != 120 || !w.IsCurrent(w.now) {
		t.Errorf("%d calls in an hour; current: %v", calls, w.IsCurrent(w.now))
	}
	calls := 0
	for range 30 {
		w.conns++
		calls += w.run(time.Second)
		w.conns--
		calls += w.run(3 * time.Second)
	}
	if calls != 4 {
		t.Errorf("%d calls in two minutes while health checks replace their connections", calls)
	}
	w.conns, w.list = 11, "unnamed"
	if w.run(3 * time.Second); w.List != "unnamed" {
		t.Error("a new connection is not seen after 3 s")
	}
	w.list = "named"
	if w.run(3 * time.Second); w.List != "named" {
		t.Error("the name of a new connection is not seen after 3 s")
	}
	w.list = "renamed"
	if w.run(30 * time.Second); w.List != "renamed" {
		t.Error("another name is not seen after 30 s")
	}
	if w.IsCurrent(w.now + 10*time.Second) {
		t.Error("the reading stays current without checks")
	}
}

func TestReadingKeepsItsShortestPauseWhileItCannotRest(t *testing.T) {
	for name, c := range map[string]struct {
		w     watched
		calls int
	}{
		"no number":   {watched{list: "x"}, 20},
		"a refusal":   {watched{conns: 10, err: errors.New("NOPERM")}, 20},
		"a long list": {watched{list: strings.Repeat("x", 4*BytesPerSecond)}, 4},
	} {
		if calls := c.w.run(time.Minute); calls != c.calls || c.w.IsCurrent(c.w.now) != (c.w.err == nil) {
			t.Errorf("%s: %d calls in a minute; current: %v", name, calls, c.w.IsCurrent(c.w.now))
		}
	}
}

func TestReadingNoticesARestartWithinItsPause(t *testing.T) {
	w := watched{conns: 10, list: strings.Repeat("x", BytesPerSecond)}
	w.run(time.Minute)
	for w.run(time.Second) == 0 { // until the next regular reading
	}
	w.conns -= 2
	w.run(time.Second)
	w.conns, w.list = 10, "restarted"
	if w.run(Pause(Members, BytesPerSecond)); w.List != "restarted" {
		t.Error("a number that has fallen and returned is forgotten")
	}
}
