package backend

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"ringmain/internal/metric"
)

func TestOutageGetsOneLogLineFromAllLoops(t *testing.T) {
	l := newTestLoop(t)
	var log strings.Builder
	l.server.opt.Log = slog.New(slog.NewTextHandler(&log, nil))
	other := NewServer(l, l.server.opt)
	l.server.CountWait(metric.NoticedWait-1, metric.WaitServed)
	l.server.CountWait(time.Millisecond, metric.WaitForgotten)
	for range 5 {
		l.advance(outageGap / 2)
		other.CountWait(700*time.Millisecond, metric.WaitServed)
	}
	l.server.CountWait(0, metric.WaitFailed)
	if log.Len() > 0 {
		t.Fatalf("the outage is not over, but the log has %s", &log)
	}
	l.advance(2 * outageGap)
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "node=b commands=7 longest=700ms failed=1 forgotten=1") {
		t.Errorf("the log has %s", got)
	}
	if w := l.server.Stats().Waited; w.Ends != [metric.WaitEnds]uint64{0, 1, 1} || w.Latest.Commands() != 7 {
		t.Errorf("the first loop has counted %+v", w)
	}
}

func TestOutageThatGoesOnIsLoggedEachMinute(t *testing.T) {
	l := newTestLoop(t)
	var log strings.Builder
	l.server.opt.Log = slog.New(slog.NewTextHandler(&log, nil))
	for range 150 {
		l.server.CountWait(time.Second, metric.WaitFailed)
		l.advance(time.Second)
	}
	if got := strings.Count(log.String(), "\n"); got != 2 {
		t.Errorf("the log has %d lines, want 2: %s", got, &log)
	}
}
