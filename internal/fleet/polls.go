package fleet

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// While a cache's proxy expects another plan, it also *polls* between its rounds. The answers count like any others, but all rules about
// silence only count the requests of rounds.

const (
	// pollInterval is the least pause between two polls.
	pollInterval = 20 * time.Millisecond
	// Each server and each standby adds to the pause, so that a proxy sends at most 1,000 polls a second, and a server gets about 5,000.
	pollTimePerServer, pollTimePerStandby = time.Millisecond, 200 * time.Microsecond
	// After eagerTime without a new plan, the pause grows by a second in every fadeFactor seconds. So polls end after 11 s.
	eagerTime, fadeFactor = 3 * time.Second, 32
)

// polls decides when to poll. Only Fleet.Run uses it, except for the first two fields.
type polls struct {
	commands rerouting.Wait // for any server
	// rebuffed is when a server in use has last refused a connection, or 0.
	rebuffed atomic.Int64
	// plan has been expected to change since the time since. It is nil while no change is expected.
	plan  *state.Plan
	since time.Duration
	// last is the time of the latest poll or round.
	last time.Duration
	// pending has the addresses of the servers with an unanswered poll.
	pending map[string]bool
}

// next returns the time of the next poll, or pace.Never. expecting is the plan in use if another one is expected, and otherwise nil.
func (s *polls) next(expecting *state.Plan, servers, standbys int, now time.Duration) time.Duration {
	if expecting != s.plan {
		s.plan, s.since = expecting, now
	}
	pause := max(pollInterval, time.Duration(servers)*pollTimePerServer, time.Duration(standbys)*pollTimePerStandby, (now-s.since-eagerTime)/fadeFactor)
	if expecting == nil || pause >= askInterval {
		return pace.Never
	}
	return s.last + pause
}

// begin returns the sorted addresses for a poll. A server that still owes an answer gets no further request.
func (s *polls) begin(heard hearings, now time.Duration) (addresses []string) {
	if s.last = now; s.pending == nil {
		s.pending = map[string]bool{}
	}
	for address, h := range heard {
		if len(h.open) == 0 && !s.pending[address] {
			s.pending[address] = true
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// expectChange begins the polls when a server in use refuses a connection. Any goroutine may call it.
func (f *Fleet) expectChange() {
	if !f.isDurable() {
		f.polls.rebuffed.Store(int64(f.world.Clock()))
		notify(f.planConns.inbox.arrived)
	}
}

// nextPoll returns the time of the next poll, or pace.Never. A proxy without clients polls, too, because the others wait for its permit.
func (f *Fleet) nextPoll() time.Duration {
	p, now := f.applied.Load(), f.world.Clock()
	if p == nil || f.isDurable() {
		return pace.Never
	}
	isFailing := f.seesFailure(p, now)
	if !isFailing && !f.polls.commands.GoesOn(f.file(), now) && p.Change == nil {
		p = nil
	}
	due := f.polls.next(p, len(f.heard), f.census.known().Standbys, now)
	f.failures.isUndecided.Store(isFailing && now-f.polls.since < voteTime)
	return due
}

// noteWaiting is backend.Options.Waiting for all servers.
func (f *Fleet) noteWaiting() {
	if !f.isDurable() && f.polls.commands.Note(f.file(), f.world.Clock()) {
		notify(f.planConns.inbox.arrived)
	}
}

// awaitAnswers is pace.WaitForAnswer for the inbox, and polls meanwhile. It also returns true when an answer of the round becomes late.
func (f *Fleet) awaitAnswers(ctx context.Context, until time.Duration) bool {
	arrived, look := f.planConns.inbox.arrived, pace.Never
	if f.vigilance.due != 0 && rerouting.RerouteAfter(f.file()) > 0 {
		look = f.vigilance.due
	}
	for due := min(f.nextPoll(), look); due < until && ctx.Err() == nil; due = min(f.nextPoll(), look) {
		began := f.world.Clock()
		hasArrived, now := f.world.Wait(ctx, due, arrived), f.world.Clock()
		if f.vigilance.lookout.NoteStall(now, now-max(began, due)); now >= look {
			f.vigilance.due = 0
		}
		if hasArrived || now >= look && now < until {
			return true
		}
		if now >= until {
			break
		}
		if addresses := f.polls.begin(f.heard, now); len(addresses) > 0 {
			f.planConns.poll(ctx, f.refuge, addresses, now, f.promptTime(now))
		}
	}
	return pace.WaitForAnswer(ctx, f.world, until, arrived)
}

// pollUntil polls if need be, and follows the answers, from the end of a round until the next one is due.
func (f *Fleet) pollUntil(ctx context.Context, next time.Duration) {
	if f.applied.Load() == nil || f.isDurable() {
		return
	}
	for f.world.Clock() < next && f.awaitAnswers(ctx, next) {
		notices, _ := f.planConns.inbox.take()
		f.followEarly(ctx, f.takeAnswers(notices, nil, map[string]bool{}))
		f.reviewSilences(ctx)
	}
}
