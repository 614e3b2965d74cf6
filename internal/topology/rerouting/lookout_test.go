package rerouting

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/pace"
)

const ms = time.Millisecond

// watch has a Lookout for five servers, on a clock that only the test moves.
type watch struct {
	pace.Real
	Lookout
	now     time.Duration
	pool    *config.Pool
	servers []Watched
	// mute has the servers that answer nothing.
	mute []string
}

func (w *watch) Clock() time.Duration { return w.now }
func (w *watch) Now() time.Time       { return time.Unix(0, 0).Add(w.now) }

func newWatch() *watch {
	w := &watch{now: time.Hour, pool: config.DefaultPool(), mute: []string{"a"}}
	w.pool.OnNodeDown = "reroute"
	for _, address := range []string{"a", "b", "c", "d", "e"} {
		w.servers = append(w.servers, Watched{Address: address, Facts: &backend.Facts{}})
	}
	return w
}

func (w *watch) answerAfter(address string, delay time.Duration) {
	asked := w.now
	w.Asked(address, asked)
	w.now += delay
	w.Ended(address, nil, asked, w.now)
}

// timeToFall asks all servers every 10 ms, and returns how long it takes until the first one is overdue, or 0 after ten seconds.
func (w *watch) timeToFall() time.Duration {
	for began := w.now; w.now-began < 10*time.Second; w.now += 10 * ms {
		for _, s := range w.servers {
			if !slices.Contains(w.mute, s.Address) {
				w.answerAfter(s.Address, 0)
			} else if w.now == began {
				w.Asked(s.Address, w.now)
			}
		}
		silences := w.Look(w, w.pool, len(w.servers), func(slot int) Watched { return w.servers[slot] })
		if len(silences) > 0 && silences[0].Slot == 0 && silences[0].IsOverdue {
			return w.now - began
		}
	}
	return 0
}

func TestSilentServerIsOverdueLaterIfAnythingElseIsAmiss(t *testing.T) {
	twice := func(f func(*watch)) func(*watch) {
		return func(w *watch) {
			for range 2 {
				f(w)
				w.now += 3 * time.Second
			}
		}
	}
	for name, c := range map[string]struct {
		before func(*watch)
		want   time.Duration
	}{
		"all is calm":     {func(*watch) {}, 400 * ms},
		"another setting": {func(w *watch) { w.pool.Health.RerouteAfter = config.Second }, time.Second},
		"it is off":       {func(w *watch) { w.pool.Health.RerouteAfter = 0 }, 0},
		"a durable pool":  {func(w *watch) { w.pool.OnNodeDown = "wait" }, 0},
		"a command has met it first": {func(w *watch) {
			w.servers[0].Facts.NoteSilence(w.Now().Add(-200 * ms))
		}, 200 * ms},
		"one delay": {func(w *watch) {
			w.answerAfter("a", 300*ms)
			w.answerAfter("a", 0)
		}, 400 * ms},
		"two delays": {twice(func(w *watch) {
			w.answerAfter("a", 300*ms)
			w.answerAfter("a", 0)
		}), time.Second},
		"distance":               {twice(func(w *watch) { w.answerAfter("a", 150*ms) }), time.Second},
		"a recent own stall":     {func(w *watch) { w.NoteStall(w.now, 150*ms) }, 2 * time.Second},
		"two earlier own stalls": {twice(func(w *watch) { w.NoteStall(w.now, 250*ms) }), 900 * ms},
		"another is out":         {func(w *watch) { w.servers[1].IsOut = true }, 2 * time.Second},
		"another was late":       {func(w *watch) { w.answerAfter("b", 250*ms) }, 2 * time.Second},
		"another is silent":      {func(w *watch) { w.mute = []string{"a", "b"} }, 2 * time.Second},
		"most are silent":        {func(w *watch) { w.mute = []string{"a", "b", "c"} }, 0},
		"a request was lost long ago": {func(w *watch) {
			w.Asked("a", w.now)
			w.Ended("a", &backend.Failure{}, w.now, w.now)
			w.now += time.Second
		}, 400 * ms},
	} {
		w := newWatch()
		c.before(w)
		if got := w.timeToFall(); got != c.want {
			t.Errorf("%s: the server is overdue after %v, want %v", name, got, c.want)
		}
	}
}
