// Package presence decides whether this proxy keeps its Sentinel clients, and finds the other members to which it can send them. See
// proxy/sentinel/DESIGN.md.
package presence

import (
	"context"
	"log/slog"
	"net/netip"
	"reflect"
	"sync"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/store"
	"ringmain/proxy/tenure"
)

// reviewInterval is how often the tenure is extended.
const reviewInterval = 100 * time.Millisecond

// Pool is the pool by which a Watch judges. Any goroutine may call its methods.
type Pool interface {
	Reach() Reach
	// Evict closes the connections on which another member sends clients' commands to the servers, as far as these answer.
	Evict(ctx context.Context, incarnation string) error
	// Host returns this machine's address in the network of the servers, or "".
	Host(ctx context.Context) string
}

// Settings are the parameters of New.
type Settings struct {
	World pace.World
	Pool  Pool
	// Register is nil unless this proxy is a member of the pool's fleet. Refresh is the same register, for writes that the store may lose
	// with its leader. LivenessRegister returns one of the registers that members have for themselves, by a positive number.
	Register, Refresh store.Register
	LivenessRegister  func(number int) store.Register
	// Reign is store.Reign, and Addresses is MachineAddresses. They must be set with Register.
	Reign       func() uint64
	Addresses   func() []netip.Addr
	Incarnation string
	// Changed is called after the result of Standing has changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Standing is what Sentinel listeners tell their clients.
type Standing struct {
	// Away is set if clients should use another proxy, and CutOff if the reason is that this one cannot serve.
	Away, CutOff bool
	// Peers has the other members, those first that should get this proxy's clients.
	Peers []Peer
	// Rosters says for each name where clients are sent. It is nil unless the members agree.
	Rosters map[string]*tenure.Roster
	// Basis is nil, or a tenure after whose end all this may be outdated. Clients must then wait for the next Standing.
	Basis *tenure.Tenure
}

func (s Standing) equal(other Standing) bool {
	return s.Away == other.Away && s.CutOff == other.CutOff && s.Basis == other.Basis && reflect.DeepEqual(s.Peers, other.Peers) &&
		reflect.DeepEqual(s.Rosters, other.Rosters)
}

// Watch keeps the tenures of the listeners whose clients use one pool. Any goroutine may call its methods.
type Watch struct {
	set    Settings
	office *tenure.Office
	wake   chan struct{}  // for exchange
	late   chan struct{}  // for sendLivenessEntries
	never  *tenure.Tenure // one that has ended
	left   chan struct{}  // closed when the store has the result of Leave

	machine machine // only the method exchange uses it

	mu        sync.Mutex
	listeners Listeners
	judge     judge
	agreement agreement
	state
	strict   *tenure.Tenure // see tenure.Seating; nil before the first agreement
	began    time.Duration  // of the tenure
	ended    time.Duration  // of the last one, or else the start
	reviewed time.Duration
	healthy  time.Duration // since when the proxy has been neither frozen nor cut off
	hasLeft  bool
	stopped  bool // Run has returned, or is about to
	standing Standing
}

// state has the findings of a review on which the Standing and the entry depend.
type state struct {
	tenure                  *tenure.Tenure // nil between two tenures
	serves, cutOff, leaving bool
	// away is set from when the member sends its clients to others until its next tenure.
	away bool
	// unsure is set after a start or a tenure, until the member has read whether others have its clients now.
	unsure bool
	// blind is set after blindLimit.
	blind bool
}

// New returns a Watch whose first tenure has begun. Run must be called at once.
func New(set Settings) *Watch {
	now := set.World.Clock()
	w := &Watch{set: set, office: tenure.NewOffice(set.World.Clock), wake: make(chan struct{}, 1), late: make(chan struct{}, 1),
		left: make(chan struct{}), judge: judge{served: now, complete: now}, began: now, ended: now, reviewed: now}
	if set.Register != nil {
		w.judge.roll = &roll{own: set.Incarnation, writtenAt: now, lastPresent: map[string]time.Duration{}}
		w.unsure = true
	}
	w.never = w.office.Lease(0)
	w.tenure = w.office.Begin(now + freezeLimit)
	return w
}

// Office returns the tenures.
func (w *Watch) Office() *tenure.Office { return w.office }

// SetListeners sets the addresses for the other members. A missing host stands for Pool.Host. It can change the Standing
// without a call of Settings.Changed.
func (w *Watch) SetListeners(l Listeners) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listeners = l
	w.standing.Basis = w.basis()
	signal(w.wake)
}

// Standing returns the latest findings, which the caller must not change.
func (w *Watch) Standing() Standing {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.standing
}

// Leave sends new clients elsewhere, because the proxy stops or its listeners lose their names. It returns when the other members can know this, or when ctx ends.
func (w *Watch) Leave(ctx context.Context) {
	w.update(func(time.Duration) { w.leaving = true })
	if w.set.Register != nil {
		w.set.World.Wait(ctx, pace.Never, w.left)
	}
}

// Run watches until ctx ends. The tenure of that moment then lasts for ever.
func (w *Watch) Run(ctx context.Context) error {
	work := pace.Group{World: w.set.World}
	if w.set.Register != nil {
		work.Go(func() { w.exchangeEntries(ctx) })
		work.Go(func() { w.sendLivenessEntries(ctx) })
	}
	for tick := pace.Every(w.set.World, reviewInterval); tick.Wait(ctx, nil); {
		w.review()
	}
	w.mu.Lock()
	w.stopped = true
	for _, t := range []*tenure.Tenure{w.tenure, w.strict} {
		if t != nil {
			t.Perpetuate()
		}
	}
	w.mu.Unlock()
	work.Wait()
	return nil
}

// signal wakes the goroutine that waits for a channel with a buffer.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// update calls change with mu locked, and passes a new Standing on.
func (w *Watch) update(change func(now time.Duration)) {
	w.mu.Lock()
	now, was, offered := w.set.World.Clock(), w.standing, w.agreement.offersPatience
	change(now)
	w.away = w.tenure == nil && (w.away || w.mustSendAway(now))
	w.standing = Standing{Away: w.leaving || w.away, CutOff: w.cutOff}
	if r := w.judge.roll; r != nil {
		wasPatient, listed := w.agreement.isPatient(), r.listed()
		w.standing.Peers = r.peers(listed)
		w.standing.Rosters = w.agree(listed, now)
		if wasPatient && !w.agreement.isPatient() && w.tenure != nil && !w.stopped {
			w.tenure.Extend(w.reviewed + freezeLimit) // before the others hear of it
		}
	}
	w.standing.Basis = w.basis()
	if w.standing.Away != was.Away || w.agreement.offersPatience != offered {
		signal(w.wake)
	}
	hasChanged := !w.standing.equal(was)
	w.mu.Unlock()
	if hasChanged {
		w.set.Changed()
	}
}

// mustSendAway reports whether a member without a tenure sends its clients to others. If the members agree, a quarantine is not worth
// that, because the clients would be dropped again on their way back.
func (w *Watch) mustSendAway(now time.Duration) bool {
	return !w.agreement.agreed || w.cutOff || now-w.ended > awayLimit
}

// basis returns Standing.Basis.
func (w *Watch) basis() *tenure.Tenure {
	switch {
	case w.judge.roll == nil || !w.listeners.Agree || w.standing.Away:
		return nil
	case w.unsure:
		return w.never
	case w.agreement.agreed:
		return w.tenure
	}
	return nil
}

// review extends the tenure, ends it, or begins the next one.
func (w *Watch) review() {
	now := w.set.World.Clock() // first, so that a freeze from here on extends nothing
	reach := w.set.Pool.Reach()
	w.mu.Lock()
	was := w.state
	w.reviewTenure(reach, now)
	isNews := w.state != was || w.tenure == nil && !w.away
	if w.judge.roll != nil {
		awaitsLoops := w.agreement.wanted && !w.agreement.offersPatience
		isNews = isNews || awaitsLoops || w.agreement.isCeding()
		if w.serves != was.serves || w.unsure && !was.unsure || w.awaitsOthers() {
			signal(w.wake)
		}
		if w.isLate(now) {
			signal(w.late)
		}
	}
	w.mu.Unlock()
	if isNews {
		w.update(func(time.Duration) {})
	}
}

// reviewTenure is the part of review that needs mu.
func (w *Watch) reviewTenure(reach Reach, now time.Duration) {
	passed, stalled := now-w.reviewed, time.Duration(0)
	if passed > 2*reviewInterval {
		stalled = passed - reviewInterval
	}
	w.judge.pass(reach, passed-stalled, stalled, now)
	isPatient := w.agreement.isPatient()
	why := w.judge.cutOff(reach, isPatient, now)
	switch isHarmless := w.agreement.agreed && now < w.judge.leaseEnd(isPatient, w.reviewed); {
	case why != "" || passed > quarantine && !isHarmless:
		w.healthy = now
	case isHarmless: // a tenure would have outlasted the stall, so it only interrupts a quarantine
		w.healthy += stalled
	}
	w.reviewed = now
	w.serves, w.cutOff, w.blind = reach.Serves, why != "", w.judge.unheard >= blindLimit
	w.unsure = w.unsure && now-w.ended < agreedGoneAfter
	if w.strict != nil {
		w.strict.Extend(now + freezeLimit)
	}
	switch {
	case w.tenure == nil && now-w.healthy >= quarantine && !w.unsure:
		w.tenure = w.office.Begin(w.judge.leaseEnd(isPatient, now))
		w.began = now
		w.set.Log.Info("this proxy takes Sentinel clients again")
	case w.tenure == nil:
	case !w.tenure.Valid():
		w.endTenure("it was frozen for "+max(passed, freezeLimit).Round(reviewInterval).String(), now)
		w.unsure = w.agreement.agreed
	case why != "":
		w.revokeTenure(why, now)
	case w.judge.partlyCutOff(reach, isPatient, w.began, now):
		w.revokeTenure("it reaches neither the store nor all servers", now)
	default:
		w.tenure.Extend(w.judge.leaseEnd(isPatient, now))
	}
}

// revokeTenure ends the tenure because of a cut. mu must be locked.
func (w *Watch) revokeTenure(why string, now time.Duration) {
	w.tenure.Revoke()
	if w.strict != nil {
		w.strict.Revoke()
	}
	w.endTenure(why, now)
}

// endTenure is called with mu locked, when the tenure is no longer valid.
func (w *Watch) endTenure(why string, now time.Duration) {
	w.tenure = nil
	w.healthy, w.ended = now, now
	w.set.Log.Warn("this proxy disconnects its Sentinel clients, because they may have gone elsewhere", "reason", why)
}
