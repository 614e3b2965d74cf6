package fleet

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/topology/rerouting"
)

// With topology.max_members, a proxy is a member while it has a *seat*: a live report in the store. Otherwise, it is a standby. Seats only
// limit the load, so no promise depends on their number. DESIGN.md has the rules.

// seat is this proxy's state as a member or standby. Any goroutine may use it.
type seat struct {
	limit     int // topology.max_members
	isStandby atomic.Bool
	// leads is set while this member is the coordinator, or is taking over.
	leads atomic.Bool
	// missed is report.Missed.
	missed atomic.Int64
}

func (s *seat) isLimited() bool { return s.limit > 0 }

// IsMember reports whether this proxy acts as a member at present. Any goroutine may call it.
func (f *Fleet) IsMember() bool { return f.plans != nil && !f.seat.isStandby.Load() }

// takePart makes this proxy a member whenever it has a seat, or needs none. It returns when ctx ends.
func (f *Fleet) takePart(ctx context.Context) {
	if !f.seat.isLimited() {
		f.actAsMember(ctx)
		return
	}
	for f.standBy(ctx) {
		f.log.Info("this proxy acts as a member of the fleet", "pool", f.pool)
		f.seat.isStandby.Store(false)
		if f.actAsMember(ctx); ctx.Err() != nil {
			return
		}
		f.standby.saw(f.files.liveAt(f.world.Clock()))
		f.seat.isStandby.Store(true)
		f.files.live.Store(nil)
		f.setAgreed(nil)
		f.setAgreedSilent(nil)
		if !f.isRefused() {
			f.log.Info("this proxy stands by, because the fleet has enough members", "pool", f.pool)
		}
	}
}

// actAsMember returns when this proxy has left its seat to the others, or ctx has ended.
func (f *Fleet) actAsMember(ctx context.Context) {
	seated, leave := context.WithCancel(ctx)
	work := pace.Group{World: f.world}
	work.Go(func() { f.coordinate(seated) })
	work.Go(func() { f.shareFile(seated) })
	work.Go(func() { f.stateFormat(seated) })
	if f.passwords.logins != nil {
		work.Go(func() { f.comparePasswords(seated) })
	}
	f.exchangeReports(seated)
	leave()
	if ctx.Err() != nil && f.seat.isLimited() {
		f.releaseSeat(ctx)
	}
	work.Wait()
}

// releaseSeat deletes this member's report, even if ctx has ended. If that fails, the seat is free after silentAfter.
func (f *Fleet) releaseSeat(ctx context.Context) {
	ctx, cancel := f.world.WithTimeout(context.WithoutCancel(ctx), farewellTime)
	defer cancel()
	for {
		text, revision, err := f.reports.Load(ctx)
		if err != nil {
			return
		}
		if deleted, err := f.deleteReport(ctx, text, revision); deleted || err != nil {
			return
		}
	}
}

// deleteReport writes the reports in a text back without that of this proxy, unless they have changed since.
func (f *Fleet) deleteReport(ctx context.Context, text string, revision uint64) (deleted bool, err error) {
	reports := decodeReports(text)
	delete(reports, f.incarnation)
	_, deleted, err = f.reports.Swap(ctx, revision, encodeReports(reports))
	return deleted && err == nil, err
}

// decodeReports parses a text from the store. An invalid text has no reports.
func decodeReports(text string) map[string]report {
	var reports map[string]report
	if json.Unmarshal([]byte(text), &reports) != nil || reports == nil {
		return map[string]report{}
	}
	return reports
}

func encodeReports(reports map[string]report) string {
	b, _ := json.Marshal(reports) // cannot fail: it has only strings and numbers
	return string(b)
}

// isSurplus reports whether the seats are filled by other members that reach as many servers. The coordinator stays among equals.
func (s *seat) isSurplus(m *members, now time.Duration) bool {
	equal, better, own := 0, 0, int(s.missed.Load())
	for _, name := range m.live(now) {
		switch missed := m.known[name].Missed; {
		case name == m.own:
		case missed < own:
			better++
		case missed == own:
			equal++
		}
	}
	return equal+better >= s.limit && (better > 0 || !s.leads.Load())
}

// countMissed updates seat.missed after a round of requests for the plan.
func (f *Fleet) countMissed(now time.Duration) {
	list, missed := f.List(), 0
	if f.Plan() == nil { // its settings may not suit the fleet
		missed++
		if list = f.files.storedLayout().Servers; list == nil {
			list = rerouting.ListOf(f.file())
		}
	}
	for _, s := range list {
		for _, address := range s.Servers() {
			if f.heard.isSilent(address, now) {
				missed++
			}
		}
	}
	f.seat.missed.Store(int64(missed))
}

// seatWatch is what a standby has seen of the members, by incarnation. Unlike members, it bears long pauses between two readings.
type seatWatch map[string]watchedSeat

type watchedSeat struct {
	count uint64
	// changed is when the standby has first seen this count. equal is when it has last seen that the member reaches as many servers,
	// or has first seen that it does not (isBehind).
	changed, equal time.Duration
	isBehind       bool
}

// read takes the reports that the store has just returned. missed is the standby's own report.Missed.
func (w seatWatch) read(reports map[string]report, missed int, now time.Duration) {
	maps.DeleteFunc(w, func(name string, _ watchedSeat) bool {
		_, isStored := reports[name]
		return !isStored
	})
	for name, r := range reports {
		s, isKnown := w[name]
		if !isKnown || s.count != r.Count {
			s.count, s.changed = r.Count, now
		}
		isBehind := r.Missed > missed
		if !isBehind || !s.isBehind {
			s.equal = now
		}
		s.isBehind = isBehind
		w[name] = s
	}
}

// holders returns the sorted members that have reported since a time, and how many of them have not been behind ever since.
func (w seatWatch) holders(since time.Duration) (live []string, fit int) {
	live = []string{}
	for _, name := range slices.Sorted(maps.Keys(w)) {
		if s := w[name]; s.changed >= since {
			if live = append(live, name); s.equal >= since {
				fit++
			}
		}
	}
	return live, fit
}
