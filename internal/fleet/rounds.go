package fleet

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// A proxy asks all servers for the plan in *rounds*. This file collects their answers, and measures their silence. An answer counts even
// if its round is over, because its permit counts from the request anyway.

// inbox passes answers from the event loop to the goroutine of Fleet.Run.
type inbox struct {
	mu      sync.Mutex
	notices []notice
	// round is the time of the latest round, which lacks missing answers.
	round   time.Duration
	missing int
	// arrived gets a value when the round is complete, and after each answer if isEager is set.
	arrived chan struct{}
	isEager bool
}

// begin begins a round with a number of requests. A calm round wakes its reader only once. After a late or incomplete one, permits may be
// about to expire, so none waits for the slowest server.
func (b *inbox) begin(asked time.Duration, requests int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isEager = b.missing > 0 || asked-b.round > askInterval*3/2
	b.round, b.missing = asked, requests
}

func (b *inbox) add(n notice) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.notices = append(b.notices, n)
	if n.asked == b.round && !n.isPoll {
		b.missing--
	}
	if b.missing == 0 || b.isEager || n.isPoll {
		notify(b.arrived)
	}
}

// take returns the answers since the last call, and whether the latest round is complete.
func (b *inbox) take() (notices []notice, isComplete bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	notices, b.notices = b.notices, nil
	return notices, b.missing == 0
}

// notify wakes the reader of a channel with room for one value.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// hearing is what this proxy has heard from one server.
type hearing struct {
	// answered is the time of the latest request that the server has answered, or 0. isPrompt is as in that notice.
	answered time.Duration
	isPrompt bool
	// received is when that answer has arrived.
	received time.Duration
	// runID is that of the process that has given this answer. hasNotice is set if it had a notice that was written to it.
	runID     string
	hasNotice bool
	// open has the times of the first requests after that one.
	open []time.Duration
}

// maxOpen limits the length of hearing.open.
const maxOpen = 16

// hearings has the hearing of each server, by its address.
type hearings map[string]hearing

// ask notes a round of requests to some servers, and forgets all others.
func (all hearings) ask(addresses map[string]bool, asked time.Duration) {
	maps.DeleteFunc(all, func(address string, _ hearing) bool { return !addresses[address] })
	for address := range addresses {
		if h := all[address]; len(h.open) < maxOpen {
			h.open = append(h.open, asked)
			all[address] = h
		}
	}
}

// answer notes the answer of a server that is being asked.
func (all hearings) answer(n notice) {
	h := all[n.address]
	h.answered, h.isPrompt, h.received = n.asked, n.isPrompt, n.received
	head, isNotice := state.HeadOf(n.text)
	h.runID, h.hasNotice = n.runID, isNotice && head.RunID == n.runID
	h.open = slices.DeleteFunc(h.open, func(asked time.Duration) bool { return asked <= n.asked })
	all[n.address] = h
}

// excuse forgets the requests that a server has left unanswered while it was out.
func (all hearings) excuse(address string) {
	if h, isAsked := all[address]; isAsked {
		h.open, h.runID = nil, ""
		all[address] = h
	}
}

// silenceOf returns for how long a server has left a request unanswered. The time in which this process has stood still, and has asked
// nothing, is no silence.
func (all hearings) silenceOf(address string, now time.Duration) time.Duration {
	if open := all[address].open; len(open) > 0 {
		return now - open[0]
	}
	return 0
}

// isSilent reports whether a server has missed all rounds of a permit's time.
func (all hearings) isSilent(address string, now time.Duration) bool {
	return all.silenceOf(address, now) >= fleetPermit-askInterval/8
}

// runRound asks the servers at some addresses for the plan, and waits for at most askInterval. It returns the latest answer of each that the
// follower has not had yet, and the servers that have answered or refused the connection.
func (f *Fleet) runRound(ctx context.Context, addresses map[string]bool, asked time.Duration) (seen []coordination.Sighting, reached map[string]bool) {
	f.excuseUnasked()
	f.heard.ask(addresses, asked)
	answers := &f.planConns.inbox
	answers.begin(asked, len(addresses))
	f.planConns.readsMarkers = f.follower.Plan() == nil
	f.planConns.suffix = f.objections()
	if f.seat.isLimited() {
		f.planConns.suffix += f.tag.of(f.file()).Word()
	}
	f.planConns.ask(ctx, f.refuge, addresses, asked, f.promptTime(asked))
	f.polls.last, f.vigilance.due = asked, f.world.Clock()+rerouting.LateTime
	reached = map[string]bool{}
	for {
		hasNews := f.awaitAnswers(ctx, asked+askInterval)
		notices, isComplete := answers.take()
		seen = f.takeAnswers(notices, seen, reached)
		f.reviewSilences(ctx)
		if isComplete || !hasNews {
			f.excuseUnasked()
			f.vigilance.due = 0
			return seen, reached
		}
		if f.applied.Load() != nil {
			f.followEarly(ctx, seen)
			seen = nil
		}
	}
}

// promptTime returns how long an answer may take to count for the vigil.
func (f *Fleet) promptTime(now time.Duration) time.Duration {
	return time.Duration(f.file().Health.Timeout) + f.stalls.Slack(now)
}

// takeAnswers adds answers to the results of runRound.
func (f *Fleet) takeAnswers(notices []notice, seen []coordination.Sighting, reached map[string]bool) []coordination.Sighting {
	for _, n := range notices {
		if n.isPoll {
			delete(f.polls.pending, n.address)
		}
		if h, isAsked := f.heard[n.address]; isAsked && n.asked >= h.answered {
			reached[n.address] = reached[n.address] || n.answered || n.rebuffed
			f.takeAnswer(n)
			seen = keepLatest(seen, n)
		}
	}
	return seen
}

// keepLatest adds an answer to those of other servers. A failure does not replace an answer.
func keepLatest(seen []coordination.Sighting, n notice) []coordination.Sighting {
	latest := coordination.Sighting{Address: n.address, RunID: n.runID, Notice: n.text, Marker: n.marker, Asked: n.asked, Standing: n.Standing}
	switch k := slices.IndexFunc(seen, func(s coordination.Sighting) bool { return s.Address == n.address }); {
	case k < 0:
		return append(seen, latest)
	case n.answered:
		seen[k] = latest
	}
	return seen
}

// takeAnswer passes on what an answer says about its server.
func (f *Fleet) takeAnswer(n notice) {
	if n.answered {
		f.heard.answer(n)
	}
	if c := f.coordinator.Load(); c != nil && n.answered && n.text == "" {
		c.MissesNotice(n.address)
	}
	if c := f.coordinator.Load(); c != nil && n.lacksRoster {
		c.MissesRoster(n.address)
	}
	if n.rebuffed {
		f.suspect(n.address)
	}
}

// followEarly uses some answers while their round goes on.
func (f *Fleet) followEarly(ctx context.Context, seen []coordination.Sighting) {
	f.observe(ctx, seen)
	if f.follower.Plan() == f.applied.Load() {
		f.renewPermits()
	} else {
		f.apply(ctx)
	}
}

func (f *Fleet) observe(ctx context.Context, seen []coordination.Sighting) {
	for _, s := range seen {
		f.follower.ObserveAsHolder(s.Address, s.Asked, s.RunID, s.Notice, s.Standing)
	}
	f.learnAliases(ctx)
	f.planConns.holder.follow(f.follower.Plan(), f.applied.Load() == nil)
}

// excuseUnasked tells the vigil which servers owe no answer, if this process is late.
func (f *Fleet) excuseUnasked() {
	now := f.world.Clock()
	for address, h := range f.heard {
		if h.isPrompt && len(h.open) == 0 && now-h.answered > askInterval*9/8 {
			f.vigil.Unasked(address, now)
		}
	}
}

// noteStall measures by how much the next round is late. Any goroutine may call it, also several times for one delay.
func (f *Fleet) noteStall(now time.Duration) {
	if began := time.Duration(f.roundBegan.Load()); began != 0 {
		f.stalls.Note(now, now-began-askInterval)
		f.vigilance.lookout.NoteStall(now, now-began-askInterval)
	}
}
