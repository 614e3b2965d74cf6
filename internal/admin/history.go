package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"ringmain/internal/admin/findings"
)

const (
	// The history has a point for each historyStep of the last historySpan, and one for each recentStep of the last recentSpan.
	historyStep, historySpan = 10 * time.Second, time.Hour
	recentStep, recentSpan   = 2 * time.Second, 5 * time.Minute
	// It also has the latest maxMarks marks, with at most maxMarkText bytes each. All this takes at most 48 KiB, and 12 KiB for each line.
	maxMarks, maxMarkText = 64, 256
	// minWindow is the least time that the rates in the status cover. The servers' own figures must change in it.
	minWindow = 6 * time.Second
)

// history has the data for the dashboard's charts. Any goroutine may call its methods.
type history struct {
	mu           sync.Mutex
	began        time.Time
	hour, recent series
	marks        []mark // in the order in which they were noticed
	// The two latest readings of hour, and the latest one of recent. Each can be nil.
	previous, latest, newest *findings.Reading
	// marked is the reading up to which there are marks. standing has those of its findings that have marks.
	marked   *findings.Reading
	standing []findings.Finding
}

// Record fills the history until ctx ends. It needs Options.Operator.
func (a *Admin) Record(ctx context.Context) error {
	tick := time.NewTicker(recentStep)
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

func (h *history) add(r *findings.Reading) {
	before := h.before(r)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.newest == nil {
		h.began, h.latest, h.newest, h.marked = r.At, r, r, r
		h.hour = series{step: historyStep, span: historySpan}
		h.recent = series{step: recentStep, span: recentSpan}
		return
	}
	if r.At.Equal(h.newest.At) { // after a stall, two ticks can get the same figures
		return
	}
	carryOver(h.newest, r)
	h.recent.add(recentPoints(before, h.newest, r))
	h.newest = r
	starting := h.previous == nil
	if r.At.Sub(h.latest.At).Abs() >= historyStep-recentStep/2 { // the clock can be set back
		h.hour.add(pointBetween(h.latest, r), serverPoints(h.latest, r))
		h.previous, h.latest = h.latest, r
	}
	if h.previous != nil { // the states that servers pass through at the start are no news
		h.addMarks(before, r, starting)
	}
}

// recentPoints returns the points between the readings last and r. Servers report less often than that, so the rates of their own
// figures count since the reading before. So does the hit rate, which few reads would make jump.
func recentPoints(before, last, r *findings.Reading) (point, []serverPoint) {
	total, servers := pointBetween(last, r), serverPoints(last, r)
	total.takeServersRates(pointBetween(before, r))
	for i, longer := range serverPoints(before, r) {
		servers[i].takeServersRates(longer.point)
	}
	return total, servers
}

func (p *point) takeServersRates(from point) {
	p.HitRate, p.Evictions = from.HitRate, from.Evictions
}

// addMarks adds the marks up to the reading r. Its findings count since the reading before, like those of the status.
func (h *history) addMarks(before, r *findings.Reading, first bool) {
	standing := slices.DeleteFunc(findings.Diagnose(before, r), func(f findings.Finding) bool { return endings[f.Kind] == "" })
	for _, m := range marksBetween(h.marked, r, h.standing, standing, first) {
		h.marks = push(h.marks, m, maxMarks)
	}
	h.marked, h.standing = r, standing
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
func (h *history) before(r *findings.Reading) *findings.Reading {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.latest == nil:
		return r
	case h.previous != nil && r.At.Sub(h.latest.At) < minWindow:
		return h.previous
	}
	return h.latest
}

// historyReport is the reply to /api/history. Times are Unix times in milliseconds.
type historyReport struct {
	Step float64 `json:"step_seconds"`
	// Began is the time of the first reading, or 0 before it. It changes with a restart.
	Began   int64        `json:"began_at"`
	Points  []point      `json:"points"`
	Servers []lineReport `json:"servers"`
	Marks   []mark       `json:"marks"`
}

// historyQuery selects the points of a historyReport: those of the recent series instead of the hour's, and only those after a time.
type historyQuery struct {
	recent bool
	after  int64
}

// report returns a copy of the selected points, and of all marks of the last historySpan.
func (h *history) report(now time.Time, q historyQuery) historyReport {
	h.mu.Lock()
	defer h.mu.Unlock()
	s, r := &h.hour, historyReport{Step: historyStep.Seconds()}
	if q.recent {
		s, r.Step = &h.recent, recentStep.Seconds()
	}
	if h.newest != nil {
		r.Began = h.began.UnixMilli()
	}
	r.Points, r.Servers = s.after(max(q.after, now.Add(-s.span).UnixMilli()))
	first := now.Add(-historySpan).UnixMilli()
	r.Marks = slices.DeleteFunc(append([]mark{}, h.marks...), func(m mark) bool { return m.At < first })
	slices.SortStableFunc(r.Marks, func(a, b mark) int { return cmp.Compare(a.At, b.At) })
	return r
}

// serveHistory handles /api/history?recent=true&after=TIME. Both parameters are optional.
func (a *Admin) serveHistory(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, http.MethodGet, http.MethodHead) {
		return
	}
	q, err := readHistoryQuery(r.URL.Query())
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	reply(w, http.StatusOK, a.history.report(time.Now(), q))
}

// readHistoryQuery ignores other parameters.
func readHistoryQuery(values url.Values) (q historyQuery, err error) {
	if q.recent, err = strconv.ParseBool(cmp.Or(values.Get("recent"), "false")); err != nil {
		return q, errors.New("the parameter recent must be true or false")
	}
	if q.after, err = strconv.ParseInt(cmp.Or(values.Get("after"), "0"), 10, 64); err != nil {
		return q, errors.New("the parameter after must be a Unix time in milliseconds, such as the field at of a point")
	}
	return q, nil
}
