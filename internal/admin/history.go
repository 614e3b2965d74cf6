package admin

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// The history has a point for each historyStep of the last historySpan.
	historyStep, historySpan = 10 * time.Second, time.Hour
	maxPoints                = int(historySpan / historyStep)
	// It also has the latest maxMarks marks, with at most maxMarkText bytes each. Points and marks take at most 32 KiB.
	maxMarks, maxMarkText = 64, 128
	// minWindow is the least time that the rates in the status cover. The servers' own figures must change in it.
	minWindow = 6 * time.Second
)

// history has the data for the dashboard's charts. Any goroutine may call its methods.
type history struct {
	mu     sync.Mutex
	points []point // the newest last, like marks
	marks  []mark
	// The two latest readings, or nil. standing has the findings of the latest one that have marks.
	previous, latest *reading
	standing         []finding
}

// Record fills the history until ctx ends. It needs Options.Operator.
func (a *Admin) Record(ctx context.Context) error {
	tick := time.NewTicker(historyStep)
	defer tick.Stop()
	for {
		a.history.add(a.read())
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

func (h *history) add(r *reading) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.latest != nil {
		r.carryOver(h.latest)
		h.points = push(h.points, pointBetween(h.latest, r), maxPoints)
		standing := slices.DeleteFunc(diagnose(h.latest, r), func(f finding) bool { return marked[f.Kind] == [2]string{} })
		for _, m := range marksBetween(h.latest, r, h.standing, standing, h.previous == nil) {
			h.marks = push(h.marks, m, maxMarks)
		}
		h.standing = standing
	}
	h.previous, h.latest = h.latest, r
}

// push appends to a list with room for exactly limit elements. If it is full, the first one is dropped.
func push[T any](list []T, v T, limit int) []T {
	switch len(list) {
	case 0:
		list = make([]T, 0, limit)
	case limit:
		list = slices.Delete(list, 0, 1)
	}
	return append(list, v)
}

// before returns the reading with which the status compares r.
func (h *history) before(r *reading) *reading {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.latest == nil:
		return r
	case h.previous != nil && r.at.Sub(h.latest.at) < minWindow:
		return h.previous
	}
	return h.latest
}

// historyReport is the reply to /api/history.
type historyReport struct {
	Step   float64 `json:"step_seconds"`
	Points []point `json:"points"`
	Marks  []mark  `json:"marks"`
}

// report returns a copy of the last historySpan.
func (h *history) report(now time.Time) historyReport {
	h.mu.Lock()
	defer h.mu.Unlock()
	first := now.Add(-historySpan).UnixMilli()
	return historyReport{
		Step:   historyStep.Seconds(),
		Points: slices.DeleteFunc(append([]point{}, h.points...), func(p point) bool { return p.At < first }),
		Marks:  slices.DeleteFunc(append([]mark{}, h.marks...), func(m mark) bool { return m.At < first }),
	}
}
