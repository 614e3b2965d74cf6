package demo

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
)

const testKeys = 2 * clientCount

// filled returns a load whose keys are stored on a server.
func filled(t *testing.T) (*load, *miniredis.Miniredis) {
	t.Helper()
	server := miniredis.RunT(t)
	l := newLoad(t.Context(), server.Addr(), testKeys)
	t.Cleanup(l.close)
	succeed(t, l.fill(t.Context()))
	return l, server
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func awaitCounts(t *testing.T, l *load, what string, condition func(counts) bool) {
	t.Helper()
	succeed(t, await(t.Context(), what, func() error {
		if !condition(l.counts()) {
			return errors.New("not yet")
		}
		return nil
	}))
}

func TestFinalReadingFindsEachKindOfDamage(t *testing.T) {
	l, server := filled(t)
	l.round(&l.keys[1])
	succeed(t, l.readAll(t.Context()))
	if c := l.counts(); c.verdict() != nil || c.writes != testKeys+1 || c.swept != testKeys {
		t.Fatalf("before the damage: %+v", c)
	}
	server.Del("demo:0")
	succeed(t, server.Set("demo:1", "demo:1 version 1"))
	succeed(t, server.Set("demo:2", "demo:3 version 1"))
	succeed(t, l.readAll(t.Context()))
	if c := l.counts(); c.lost != 2 || c.wrong != 1 || c.verdict() == nil || !strings.Contains(c.verdict().Error(), "demo:0") {
		t.Errorf("%+v: %v", c, c.verdict())
	}
}

func TestLaterWritesDoNotHideALoss(t *testing.T) {
	l, server := filled(t)
	server.FlushAll()
	l.start()
	awaitCounts(t, l, "noticing all losses", func(c counts) bool { return c.lost >= testKeys })
	l.stop()
	succeed(t, l.readAll(t.Context()))
	if c := l.counts(); c.lost != testKeys || c.wrong != 0 {
		t.Errorf("%+v", c)
	}
}

func TestPauseLastsUntilCommandsSucceedAgain(t *testing.T) {
	l, server := filled(t)
	server.SetError("ERR out of order")
	l.start()
	awaitCounts(t, l, "the first error", func(c counts) bool { return c.refused > 0 })
	began := time.Now()
	awaitCounts(t, l, "more errors", func(c counts) bool { return c.refused > 20*clientCount })
	outage := time.Since(began)
	server.SetError("")
	succeed(t, l.awaitProgress(t.Context()))
	if pause, c := l.takePause(), l.counts(); pause < outage || c.longestPause < pause || c.verdict() != nil {
		t.Errorf("an outage of %v is a pause of %v, with %+v", outage, pause, c)
	}
}
