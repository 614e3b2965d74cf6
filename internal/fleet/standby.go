package fleet

import (
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/topology/coordination"
)

const (
	// A standby polls the reports after random pauses. Their mean is pollPausePerStandby for each standby, within these limits. So the store
	// gets about the same load from any number, and one of them soon finds a free seat. More frequent polls would be a large part of an
	// idle standby's CPU time.
	pollPausePerStandby        = 100 * time.Millisecond
	minPollPause, maxPollPause = 2 * time.Second, 30 * time.Second
	// retryPause follows the first poll that fails, as is usual while a quorum starts, and then doubles.
	retryPause = 50 * time.Millisecond
	// detailPolls is after how many polls a standby reads the other registers, even if nothing suggests a change.
	detailPolls = 10
	// A claim waits for up to claimSlots slots of at least claimSlot. Each slot is twice as likely as the one before.
	claimSlots, claimSlot = 10, 20 * time.Millisecond
	// briefWait limits how long an operator's request waits for news from the store or a census.
	briefWait = time.Second
)

// standby is what other goroutines share with Fleet.standBy.
type standby struct {
	wake chan struct{}
	// live has the incarnations of the members at the latest poll, or is nil if that has failed.
	live atomic.Pointer[[]string]
	// pending is when the current poll has begun, or 0. detailed is the same for the latest one that has failed, or has read all registers.
	pending, detailed atomic.Int64
	// requests counts the operators' requests in progress.
	requests atomic.Int64
	// isOverdue is set when clients have waited for a decision for silentAfter. Only Fleet.Run uses awaitedRounds.
	isOverdue     atomic.Bool
	awaitedRounds int
}

func (s *standby) saw(live []string) { s.live.Store(&live) }

// noteRound is called after each round of requests for the plan.
func (s *standby) noteRound(awaitsDecision bool) {
	if !awaitsDecision {
		s.awaitedRounds = 0
	} else if s.awaitedRounds++; s.awaitedRounds == int(silentAfter/askInterval) {
		s.isOverdue.Store(true)
		notify(s.wake)
	}
}

// knownMembers is files.liveAt for members and standbys.
func (f *Fleet) knownMembers() []string {
	now := f.world.Clock()
	if !f.seat.isStandby.Load() {
		return f.files.liveAt(now)
	}
	live, pending := f.standby.live.Load(), time.Duration(f.standby.pending.Load())
	if live == nil || pending != 0 && now-pending > 2*reportInterval+f.slack(now) {
		return nil
	}
	return *live
}

// Attend keeps a standby as well informed as a member until done is called, for an operator's request. It waits briefly for the first
// news. Any goroutine may call it.
func (f *Fleet) Attend(ctx context.Context) (done func()) {
	s, recently := &f.standby, f.world.Clock()-askInterval
	s.requests.Add(1)
	if f.seat.isStandby.Load() {
		notify(s.wake)
		f.awaitBriefly(ctx, func() bool { return f.IsMember() || time.Duration(s.detailed.Load()) > recently })
		if f.census.isOlder(2, f.world.Clock()) {
			f.awaitCensus(ctx)
		}
	}
	return func() { s.requests.Add(-1) }
}

// awaitBriefly waits until a condition holds, for at most briefWait.
func (f *Fleet) awaitBriefly(ctx context.Context, holds func() bool) {
	tick := pace.Every(f.world, briefWait/200)
	for end := f.world.Clock() + briefWait; !holds() && f.world.Clock() < end; {
		if !tick.Wait(ctx, nil) {
			return
		}
	}
}

// poller has the state of one call of Fleet.standBy.
type poller struct {
	f      *Fleet
	random *rand.Rand
	seats  seatWatch
	outage outage
	// The latest poll has found these reports of other proxies, and has taken the time took.
	reports  map[string]report
	revision uint64
	live     []string
	took     time.Duration

	polls, failures int // the latter since the last success
	// A single poll does not show whether the members live. If confirms is set, the next one gets a second, at the time confirmBy.
	confirms  bool
	confirmBy time.Duration
}

// standBy returns true when this proxy has taken a seat, and false when ctx has ended.
func (f *Fleet) standBy(ctx context.Context) bool {
	p := poller{f: f, random: rand.New(f.world), seats: seatWatch{}, confirms: true}
	for ctx.Err() == nil {
		if p.poll(ctx) {
			f.world.Wait(ctx, f.world.Clock()+p.claimDelay(), nil)
			if p.poll(ctx) && p.claim(ctx) {
				return true
			}
		}
		p.pause(ctx)
	}
	return false
}

// claimDelay is short for one of a thousand standbys that see the same free seat. The others then find it taken.
func (p *poller) claimDelay() time.Duration {
	slots := math.Log2(1 + p.random.Float64()*(1<<claimSlots-1))
	return time.Duration(slots * float64(min(max(claimSlot, p.took), askInterval)))
}

// claim adds a report of this proxy to those of the live members, and reports whether it was the first to change them.
func (p *poller) claim(ctx context.Context) bool {
	f := p.f
	maps.DeleteFunc(p.reports, func(name string, _ report) bool { return !slices.Contains(p.live, name) })
	p.reports[f.incarnation] = report{Down: f.ownFindings(), Missed: int(f.seat.missed.Load())}
	if _, swapped, err := f.reports.Swap(ctx, p.revision, encodeReports(p.reports)); err != nil || !swapped {
		p.failures++
		return false
	}
	_ = p.readDetails(ctx) // or the member would restore a record that the store has replaced long ago
	f.files.live.Store(&liveMembers{incarnations: slices.Sorted(maps.Keys(p.reports)), at: f.world.Clock()})
	return true
}

// poll reads the store, and reports whether a seat is free.
func (p *poller) poll(ctx context.Context) (isFree bool) {
	f, asked := p.f, p.f.world.Clock()
	f.standby.pending.Store(int64(asked))
	defer f.standby.pending.Store(0)
	fit, err := p.readSeats(ctx)
	isDetailed := err == nil && p.needsDetails()
	if isDetailed {
		err = p.readDetails(ctx)
	}
	f.logOutage(ctx, &p.outage, err)
	if err == nil {
		p.polls++
		p.failures = 0
	} else {
		clear(p.seats) // the store may have kept the members from reporting, too
		p.live, p.confirms = nil, true
		p.failures++
	}
	f.standby.saw(p.live)
	if isDetailed || err != nil {
		f.standby.detailed.Store(int64(asked))
	}
	return err == nil && fit < f.seat.limit && !f.isRefused()
}

// readSeats reads the reports, and returns the number of seats that are taken.
func (p *poller) readSeats(ctx context.Context) (fit int, err error) {
	f, asked := p.f, p.f.world.Clock()
	text, revision, err := f.reports.Load(ctx)
	if f.noteStore(asked, err); err != nil {
		return 0, err
	}
	now := f.world.Clock()
	p.reports, p.revision, p.took = decodeReports(text), revision, now-asked
	delete(p.reports, f.incarnation) // from a claim whose answer was lost
	p.seats.read(p.reports, int(f.seat.missed.Load()), now)
	p.live, fit = p.seats.holders(asked - p.patience())
	return fit, nil
}

// patience is as in members.
func (p *poller) patience() time.Duration { return silentAfter + 2*p.f.slack(p.f.world.Clock()) }

func (p *poller) needsDetails() bool {
	f, record := p.f, p.f.files.decoded.Load()
	if record == nil || p.polls%detailPolls == 0 || f.standby.requests.Load() > 0 || !f.permit.Valid() || f.startWaits.Load() != nil {
		return true
	}
	isNew := func(member string) bool { return !record.Has(member) }
	isChanging := record.Goal != nil || record.Move.Active() || f.tag.of(f.file()).Origin != coordination.WasStanding
	return isChanging || f.census.known().Standbys == 0 || slices.ContainsFunc(p.live, isNew)
}

// readDetails reads the other registers that members keep reading.
func (p *poller) readDetails(ctx context.Context) error {
	f := p.f
	if f.findList(ctx); f.isRefused() { // they are about another application
		return nil
	}
	text, _, err := f.files.register.Load(ctx)
	if err != nil {
		return err
	}
	if text != "" {
		f.rememberFiles(text, decodeFiles(text))
	}
	if f.standby.requests.Load() > 0 {
		f.formats.read(ctx)
	}
	return f.census.load(ctx)
}

// pause waits until the next poll is due.
func (p *poller) pause(ctx context.Context) {
	f, s := p.f, &p.f.standby
	within := func(d time.Duration) time.Duration { return f.world.Clock() + time.Duration(p.random.Int64N(int64(d))) }
	standbys := min(time.Duration(f.census.known().Standbys), maxPollPause/pollPausePerStandby)
	due := within(2 * max(minPollPause, standbys*pollPausePerStandby))
	switch {
	case p.failures > 0:
		due = min(due, within(retryPause<<min(p.failures, 16)))
	case p.confirms:
		p.confirms = false
		p.confirmBy = p.patience() + within(reportInterval)
	}
	if p.confirmBy > f.world.Clock() {
		due = min(due, p.confirmBy)
	}
	for {
		if s.isOverdue.Swap(false) { // the other standbys may have gone with the members
			due, p.confirms = min(due, within(silentAfter)), true
		}
		if s.requests.Load() > 0 {
			due = min(due, time.Duration(s.detailed.Load())+askInterval)
		}
		if !f.world.Wait(ctx, due, s.wake) {
			return
		}
	}
}
