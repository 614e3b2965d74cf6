package fleet

import (
	"testing"
	"time"
)

func TestOrderIsBegunOnlyWhileItsSenderWaits(t *testing.T) {
	type look struct {
		after time.Duration // the previous look
		beat  int           // -1: the order is not in the store
	}
	const soon, late = askInterval, 2 * orderLease
	for name, c := range map[string]struct {
		looks []look
		begun bool
	}{
		"its sender counts":                      {[]look{{soon, 1}, {soon, 2}}, true},
		"its sender is gone":                     {[]look{{soon, -1}, {soon, 1}, {soon, 1}}, false},
		"its sender has stopped counting":        {[]look{{soon, 1}, {soon, 2}, {late, 2}}, false},
		"it was counted at some time in a pause": {[]look{{soon, 1}, {late, 5}}, false},
		"it is older than the coordinator":       {[]look{{soon, 0}, {soon, 0}}, false},
	} {
		var w orderWatch
		now, o := time.Hour, order{ID: "x"}
		for _, l := range c.looks {
			var list []order
			if now += l.after; l.beat >= 0 {
				o.Beat = uint64(l.beat)
				list = append(list, o)
			}
			w.observe(list, now)
		}
		if begun := w.left(&o, now) > 0; begun != c.begun {
			t.Errorf("%s: begun: %v", name, begun)
		}
	}
}
