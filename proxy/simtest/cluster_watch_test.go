package simtest

import (
	"fmt"
	"io"
	"strconv"
	"testing"
	"time"

	"ringmain/resp"
)

// watcher is a client that increments keys of a Redis Cluster with WATCH, GET, MULTI, SET and EXEC. Others increment the
// same keys, so it must notice their writes, also while the keys move.
type watcher struct {
	*client
	left    int // transactions
	steps   [][]string
	watched string
	changed []string
	value   int // of watched
	// counts are the successful increments of each key, by all clients.
	counts  map[string]int
	aborted *int
}

func newWatcher(s *scene, number int, counts map[string]int, aborted *int) *watcher {
	w := &watcher{left: 12, counts: counts, aborted: aborted}
	w.client = &client{s: s, address: proxyAddress(number % len(s.loops)), next: w.step, done: w.take,
		think: func() time.Duration { return s.between(0, 2*time.Millisecond) }}
	return w
}

// step returns the next command. The value for SET is only known after GET.
func (w *watcher) step() []string {
	if len(w.steps) == 0 {
		if w.left--; w.left < 0 {
			return nil
		}
		w.choose()
	}
	args := w.steps[0]
	w.steps = w.steps[1:]
	if args[0] == "SET" {
		args = append(args, strconv.Itoa(w.value+1))
	}
	return args
}

// choose begins a transaction.
func (w *watcher) choose() {
	rng := w.s.w.Rand()
	tag := hashTags[rng.IntN(len(hashTags))]
	key := func() string { return keyOf(0, tag, rng.IntN(5)) }
	w.watched, w.changed = key(), nil
	w.steps = [][]string{{"WATCH", w.watched}}
	if rng.IntN(4) == 0 { // the last key that is watched is the one that GET reads
		w.steps = [][]string{{"WATCH", key()}, {"WATCH", w.watched}}
	}
	w.steps = append(w.steps, []string{"GET", w.watched}, []string{"MULTI"})
	if rng.IntN(3) > 0 {
		w.steps, w.changed = append(w.steps, []string{"SET", w.watched}), append(w.changed, w.watched)
	}
	if other := key(); other != w.watched && rng.IntN(2) == 0 {
		w.steps, w.changed = append(w.steps, []string{"INCR", other}), append(w.changed, other)
	}
	w.steps = append(w.steps, []string{"EXEC"})
}

// take is called with each reply.
func (w *watcher) take(args []string, reply []byte) {
	switch {
	case len(reply) == 0 || reply[0] == '-':
		w.fault = fmt.Errorf("%q returns %q", args, reply)
	case args[0] == "GET":
		text, _ := resp.Bulk(reply)
		w.value, _ = strconv.Atoi(string(text))
	case args[0] != "EXEC":
	case string(reply) == "*-1\r\n":
		*w.aborted++
	default:
		for _, key := range w.changed {
			w.counts[key]++
		}
	}
}

// incrementWatched runs clients that watch keys while hash slots move.
func incrementWatched(seed uint64, trace io.Writer) error {
	s := newScene(seed, trace, options{servers: 3, loops: 1 + int(seed%2), cluster: true, dedicated: 16})
	counts, aborted := map[string]int{}, 0
	var all []*watcher
	for i := range 5 {
		w := newWatcher(s, i, counts, &aborted)
		all = append(all, w)
		w.start()
	}
	s.nodes.pace = 10 * time.Millisecond
	s.nodes.reshard()
	for i, w := range all {
		s.w.RunUntil(func() bool { return w.fault != nil || w.ended }, time.Minute)
		if w.fault != nil || !w.ended {
			return fmt.Errorf("client %d has %d transactions left after a minute: %w", i, w.left, w.fault)
		}
	}
	s.nodes.stopped = true
	s.run(time.Second)
	for key, n := range counts {
		if got := s.nodes.stored(key); got != strconv.Itoa(n) {
			return fmt.Errorf("%s is %q after %d increments", key, got, n)
		}
	}
	if aborted > 50 {
		return fmt.Errorf("%d of 60 transactions were aborted", aborted)
	}
	return nil
}

func TestWatchedKeysOfAClusterAreNeverOverwrittenWhileHashSlotsMove(t *testing.T) {
	explore(t, costlySeeds(250, 20_000), incrementWatched)
}
