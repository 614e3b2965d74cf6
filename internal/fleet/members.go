package fleet

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

const (
	// reportInterval is how often a proxy writes a report even if nothing has changed.
	reportInterval = time.Second
	// The proxies vote on which servers are down. If a proxy writes no report within silentAfter, its vote does not count.
	// After forgetAfter, its last report is deleted.
	silentAfter = 3 * reportInterval
	forgetAfter = time.Minute
)

// report has the findings of one proxy's health checks about the servers of a pool.
type report struct {
	// Count grows with each report of the proxy.
	Count uint64 `json:"count"`
	// Down says why servers are down, by the index of the server.
	Down map[int]state.Condition `json:"conditions,omitempty"`
	// Busy lists the servers on which a long command of this proxy is running. Until this command ends, these servers are
	// perhaps unable to answer other proxies. See also the claims in coordination.Vigil.
	Busy []int `json:"busy,omitempty"`
	// Silent has the addresses of the replicas that do not answer, or do not echo.
	Silent []string `json:"silent,omitempty"`
	// Reached is reach.own.
	Reached int `json:"reached,omitempty"`
	// Missed counts the servers that do not answer its requests for the plan, and one more while it has no plan. A standby with a lower
	// number takes its seat.
	Missed int `json:"missed,omitempty"`
	// LacksMajority is as in loss.
	LacksMajority bool `json:"lacks_majority,omitempty"`
}

// storedReport is a report with the clauses of its conditions. They are a frozen spelling: a running member only sees
// the votes that have one.
type storedReport struct {
	plainReport
	Clauses map[int]string `json:"down,omitempty"`
}

// plainReport is report without its methods for JSON.
type plainReport report

// MarshalJSON implements json.Marshaler.
func (r report) MarshalJSON() ([]byte, error) {
	stored := storedReport{plainReport(r), map[int]string{}}
	for server, why := range r.Down {
		stored.Clauses[server] = advice.Clause(advice.Subject{}, why)
	}
	return json.Marshal(stored)
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *report) UnmarshalJSON(text []byte) error {
	var stored storedReport
	err := json.Unmarshal(text, &stored)
	*r = report(stored.plainReport)
	r.Down = map[int]state.Condition{}
	for server, clause := range stored.Clauses {
		r.Down[server] = stored.Down[server].Decoded(clause)
	}
	return err
}

// members are the proxies of a fleet that exchange reports through the store. One text in the store has the latest
// reports of all members. Only one goroutine may use members.
type members struct {
	own   string             // this proxy's incarnation
	known map[string]*member // by incarnation, including this proxy
	// lastRead is when read was last called; 0 before the first call.
	lastRead time.Duration
	// asked is when the store was asked for the text of the next call of read, and lastAsked when for that of the last one.
	asked, lastAsked time.Duration
	// slack lengthens the time limits while the store or this process is slow.
	slack time.Duration
	// freesSeats is set if silent reports are deleted at once, because a new standby would take them for members.
	freesSeats bool
	// hasLeft is set once this proxy has deleted its report.
	hasLeft bool
}

// member is one of the proxies in members, with its latest report.
type member struct {
	report
	changed time.Duration // when this proxy first saw the report, on its own clock
	after   time.Duration // the store has got it after this time
	// undated is set if the report can be much older than that, because this proxy had not read the store for a while.
	undated bool
}

func newMembers(own string) *members {
	return &members{own: own, known: map[string]*member{own: {}}}
}

// patience is silentAfter at the present speed of the store.
func (m *members) patience() time.Duration { return silentAfter + 2*m.slack }

// read updates the members from the text in the store. If the text is invalid, it counts as a text without reports.
func (m *members) read(text string, now time.Duration) {
	reports := decodeReports(text)
	undated := m.lastRead == 0 || now-m.lastRead > m.patience()
	after, before := m.lastAsked, m.lastRead
	wasLive := func(known *member) bool {
		return !known.undated && before-known.changed <= m.patience() && now-known.changed < forgetAfter
	}
	m.lastRead, m.lastAsked = now, m.asked
	for name, r := range reports {
		if known := m.known[name]; name != m.own && (known == nil || known.Count != r.Count) {
			m.known[name] = &member{r, now, after, undated}
		}
	}
	for name, known := range m.known {
		if undated && name != m.own && wasLive(known) { // the store may have kept it from reporting, too
			known.changed, known.undated = now, true
		}
	}
	// A dead member stays known while the store has its report. Otherwise, the next call would take the report for a new one.
	maps.DeleteFunc(m.known, func(name string, _ *member) bool {
		_, stored := reports[name]
		return name != m.own && !stored
	})
}

// write returns a new text for the store, with a new report of this proxy, whose Count it sets. ok is false if it is too early
// for a new report.
func (m *members) write(found report, now time.Duration) (text string, ok bool) {
	own := m.known[m.own]
	isSame := maps.Equal(own.Down, found.Down) && slices.Equal(own.Silent, found.Silent) && own.Reached == found.Reached
	if own.Count > 0 && now-own.changed < reportInterval+m.slack/2 && isSame {
		return "", false
	}
	found.Count = own.Count + 1
	*own = member{report: found, changed: now}
	reports, keepFor := map[string]report{}, forgetAfter
	if m.freesSeats {
		keepFor = m.patience()
	}
	for name, known := range m.known {
		if now-known.changed <= keepFor {
			reports[name] = known.report
		}
	}
	return encodeReports(reports), true
}

// live returns the incarnations of the active proxies, sorted.
func (m *members) live(now time.Duration) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.known)), func(name string) bool { return name != m.own && now-m.known[name].changed > m.patience() })
}

// ballots returns the reports that count in a vote, and the number of the active proxies.
func (m *members) ballots(now time.Duration) (reports []report, active int) {
	for _, name := range m.live(now) {
		known := m.known[name]
		if known.undated { // it abstains for as long as a living member can need for its next report
			if now-known.changed <= m.patience()/2 {
				active++
			}
			continue
		}
		active++
		reports = append(reports, known.report)
	}
	return reports, active
}

// agreedSilent returns the addresses of the replicas that do not answer more than half of the active proxies.
func (m *members) agreedSilent(now time.Duration) (addresses []string) {
	reports, active := m.ballots(now)
	votes := map[string]int{}
	for _, r := range reports {
		for _, address := range r.Silent {
			votes[address]++
		}
	}
	maps.DeleteFunc(votes, func(_ string, n int) bool { return 2*n <= active })
	return slices.Sorted(maps.Keys(votes))
}

// agreed returns the servers that more than half of the active proxies consider down, and why. While a server executes a
// long command, it does not count as down.
func (m *members) agreed(now time.Duration) map[int]state.Condition {
	reports, active := m.ballots(now)
	votes, reasons, busy := map[int]int{}, map[int]state.Condition{}, map[int]bool{}
	for _, known := range reports {
		for server, reason := range known.Down {
			votes[server]++
			reasons[server] = reason
		}
		for _, server := range known.Busy {
			if known.Down[server].IsZero() { // otherwise, even the proxy that has sent the long command considers the server down
				busy[server] = true
			}
		}
	}
	maps.DeleteFunc(reasons, func(server int, _ state.Condition) bool { return 2*votes[server] <= active || busy[server] })
	return reasons
}

// exchangeReports shares the findings of the health checks with the other proxies, until ctx ends or this proxy leaves its seat.
func (f *Fleet) exchangeReports(ctx context.Context) {
	m := newMembers(f.incarnation)
	m.freesSeats = f.seat.isLimited()
	tick := pace.Every(f.world, askInterval)
	for ctx.Err() == nil && !m.hasLeft {
		switch {
		case f.exchange(ctx, m), m.hasLeft:
		case f.awaitsVotes():
			f.world.Wait(ctx, f.world.Clock()+closeLookInterval, f.checked)
		case f.onlyReports() && f.world.Clock() < m.known[m.own].changed+reportInterval:
			f.world.Wait(ctx, m.known[m.own].changed+reportInterval, f.checked)
		default:
			tick.Wait(ctx, f.checked)
		}
	}
}

// onlyReports reports whether this member needs no votes at present, so that it only reads them when it writes its own.
func (f *Fleet) onlyReports() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.controller == nil && f.found.count == 0 && !f.awaited.Load()
}

// voteTime is for how long the coordinator looks closely for the votes of the others after a new finding of its own.
const voteTime = 3 * time.Second

// awaitsVotes reports whether this proxy is the coordinator, and has just found or suspects a failure on which the members do not agree yet.
func (f *Fleet) awaitsVotes() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	isOpen := len(f.votes()) > len(f.agreed) || len(f.silent) > len(f.agreedSilent)
	return f.controller != nil && (isOpen && f.world.Clock()-f.found.since < voteTime || f.failures.isUndecided.Load())
}

// findings counts the failures that this proxy has found. since is when the number has last changed.
type findings struct {
	count int
	since time.Duration
}

// noteFindings has the next report written at once if the findings have changed.
func (f *Fleet) noteFindings() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.countFindings()
}

// countFindings is noteFindings while mu is locked.
func (f *Fleet) countFindings() {
	if count := len(f.votes()) + len(f.silent); count != f.found.count {
		f.found = findings{count, f.world.Clock()}
		notify(f.checked)
	}
}

// exchange reads the reports of all proxies. If a report of this proxy is due, it writes one. If another proxy has written
// a report at the same time, again is true, and this proxy must try again.
func (f *Fleet) exchange(ctx context.Context, m *members) (again bool) {
	m.asked = f.world.Clock()
	text, revision, err := f.reports.Load(ctx)
	if err != nil {
		f.noteStoreLoss(m.asked, err)
		return false
	}
	now := f.world.Clock()
	m.slack = f.slack(now)
	m.read(text, now)
	if f.seat.isLimited() && (f.seat.isSurplus(m, now) || f.isRefused()) {
		m.hasLeft, err = f.deleteReport(ctx, text, revision) // so only as many leave as are too many
		return err == nil && !m.hasLeft
	}
	found := report{Down: f.ownVotes(), Busy: f.busy(), Silent: f.silentReplicas(), Reached: f.reached(), Missed: int(f.seat.missed.Load())}
	found.LacksMajority = f.loss.lacksMajority.Load()
	text, isDue := m.write(found, now)
	f.setAgreed(m.agreed(now))
	f.setAgreedSilent(m.agreedSilent(now))
	f.compareReach(m, now)
	f.files.live.Store(&liveMembers{m.live(now), now, m.slack})
	if !isDue {
		return false
	}
	_, swapped, err := f.reports.Swap(ctx, revision, text)
	f.noteStore(now, err)
	if err != nil || !swapped {
		m.known[m.own].changed = 0 // write makes a new report at the next attempt
	}
	return err == nil && !swapped
}

// ownFindings returns the servers that this proxy's health checks consider down, and why.
func (f *Fleet) ownFindings() map[int]state.Condition {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.unrefuted()
}

// busy returns the servers that are executing a long command of this proxy.
func (f *Fleet) busy() (list []int) {
	for i, opt := range f.options {
		if opt.Facts.Slow() {
			list = append(list, i)
		}
	}
	return list
}

// setAgreed records which servers most proxies consider down, and tells the controller.
func (f *Fleet) setAgreed(down map[int]state.Condition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if maps.Equal(f.agreed, down) {
		return
	}
	f.agreed = down
	f.tellController()
}

// tellController tells the controller, if this proxy has one, which servers are down. mu must be locked.
func (f *Fleet) tellController() {
	before := f.told
	f.told = f.verdicts()
	if f.controller == nil {
		return
	}
	f.abandonCalls(before)
	for i := range state.MaxSlots {
		f.controller.HealthChanged(i, f.told[i])
	}
}
