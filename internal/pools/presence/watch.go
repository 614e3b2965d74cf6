// Package presence decides whether this proxy keeps its Sentinel clients, and finds the other members to which it can send them. See
// proxy/sentinel/DESIGN.md.
package presence

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/store"
	"ringmain/proxy/tenure"
)

const (
	// reviewInterval is how often the tenure is extended, and readInterval how often a member reads the register.
	reviewInterval = 100 * time.Millisecond
	readInterval   = 500 * time.Millisecond
	// evictTimeout limits Pool.Evict, which delays this member's next entry.
	evictTimeout = 500 * time.Millisecond
)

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
	// Register is nil unless this proxy is a member of the pool's fleet.
	Register    store.Register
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
}

// Watch keeps the tenures of the listeners whose clients use one pool. Any goroutine may call its methods.
type Watch struct {
	set    Settings
	office *tenure.Office
	wake   chan struct{} // for exchange
	left   chan struct{} // closed when the store has the result of Leave

	mu        sync.Mutex
	listeners Listeners
	judge     judge
	tenure    *tenure.Tenure // nil between two tenures
	began     time.Duration  // of the tenure
	reviewed  time.Duration
	healthy   time.Duration // since when the proxy has been neither frozen nor cut off
	serves    bool
	leaving   bool
	hasLeft   bool
	standing  Standing
}

// New returns a Watch whose first tenure has begun. Run must be called at once.
func New(set Settings) *Watch {
	now := set.World.Clock()
	w := &Watch{set: set, office: tenure.NewOffice(set.World.Clock), wake: make(chan struct{}, 1), left: make(chan struct{}),
		judge: judge{served: now}, began: now, reviewed: now}
	if set.Register != nil {
		w.judge.roll = &roll{own: set.Incarnation, writtenAt: now}
	}
	w.tenure = w.office.Begin(now + freezeLimit)
	return w
}

// Office returns the tenures.
func (w *Watch) Office() *tenure.Office { return w.office }

// SetListeners sets the addresses for the other members. A missing host stands for Pool.Host.
func (w *Watch) SetListeners(l Listeners) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listeners = l
}

// Standing returns the latest findings, which the caller must not change.
func (w *Watch) Standing() Standing {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.standing
}

// Leave sends new clients elsewhere, because the proxy stops or its listeners lose their names. It returns when the other members can know this, or when ctx ends.
func (w *Watch) Leave(ctx context.Context) {
	w.update(func() { w.leaving = true })
	if w.set.Register != nil {
		w.set.World.Wait(ctx, pace.Never, w.left)
	}
}

// Run watches until ctx ends. The tenure of that moment then lasts for ever.
func (w *Watch) Run(ctx context.Context) error {
	work := pace.Group{World: w.set.World}
	if w.set.Register != nil {
		work.Go(func() { w.exchangeEntries(ctx) })
	}
	for tick := pace.Every(w.set.World, reviewInterval); tick.Wait(ctx, nil); {
		w.review()
	}
	if t := w.office.Current(); t != nil {
		t.Perpetuate()
	}
	work.Wait()
	return nil
}

// update calls change with mu locked, and passes a new Standing on.
func (w *Watch) update(change func()) {
	w.mu.Lock()
	was, served := w.standing, w.serves
	change()
	w.standing.Away = w.leaving || w.tenure == nil
	if w.judge.roll != nil {
		w.standing.Peers = w.judge.roll.peers()
	}
	isNews := w.standing.Away != was.Away || w.serves != served
	hasChanged := !reflect.DeepEqual(w.standing, was)
	w.mu.Unlock()
	if isNews {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
	if hasChanged {
		w.set.Changed()
	}
}

// review extends the tenure, ends it, or begins the next one.
func (w *Watch) review() {
	now := w.set.World.Clock() // first, so that a freeze from here on extends nothing
	reach := w.set.Pool.Reach()
	w.update(func() {
		why := w.judge.cutOff(reach, now)
		if why != "" || now-w.reviewed > quarantine {
			w.healthy = now
		}
		w.reviewed = now
		w.serves = reach.Serves
		w.standing.CutOff = why != ""
		switch {
		case w.tenure == nil && now-w.healthy >= quarantine:
			w.tenure = w.office.Begin(now + freezeLimit)
			w.began = now
			w.set.Log.Info("this proxy takes Sentinel clients again")
		case w.tenure == nil:
		case !w.tenure.Valid():
			w.endTenure("it was frozen for more than "+freezeLimit.String(), now)
		case why != "":
			w.revokeTenure(why, now)
		case w.judge.partlyCutOff(reach, w.began, now):
			w.revokeTenure("it reaches neither the store nor all servers", now)
		default:
			w.tenure.Extend(now + freezeLimit)
		}
	})
}

// revokeTenure ends the tenure because of a cut. mu must be locked.
func (w *Watch) revokeTenure(why string, now time.Duration) {
	w.tenure.Revoke()
	w.endTenure(why, now)
}

// endTenure is called with mu locked, when the tenure is no longer valid.
func (w *Watch) endTenure(why string, now time.Duration) {
	w.tenure = nil
	w.healthy = now
	w.set.Log.Warn("this proxy disconnects its Sentinel clients, because they may have gone elsewhere", "reason", why)
}

// exchangeEntries keeps this member's entry in the store, and reads those of the others, until ctx ends.
func (w *Watch) exchangeEntries(ctx context.Context) {
	host := ""
	tick := pace.Every(w.set.World, readInterval)
	for ctx.Err() == nil {
		if host == "" {
			host = w.set.Pool.Host(ctx)
		}
		if again := w.exchange(ctx, host); !again {
			tick.Wait(ctx, w.wake)
		}
	}
}

// exchange reads the register, and writes it if this member has news. again is true if another member was faster.
func (w *Watch) exchange(ctx context.Context, host string) (again bool) {
	r, asked := w.judge.roll, w.set.World.Clock()
	text, revision, err := w.set.Register.Load(ctx)
	if err != nil {
		w.storeFailed()
		return false
	}
	var own entry
	var silent, missed []string
	var isDue bool
	w.update(func() {
		now := w.set.World.Clock()
		isGone := r.observe(text, asked, now)
		if isGone && w.tenure != nil && r.hasWrittenSince(w.began) {
			w.revokeTenure("the other members have missed it in the store", now)
		}
		own = entry{Listeners: w.listeners.on(host), Count: r.written.Count + 1, Serves: w.serves, Leaving: w.leaving}
		own.Away = w.leaving || w.tenure == nil
		silent = r.silent()
		missed = slices.DeleteFunc(slices.Clone(silent), func(id string) bool { return r.others[id].Leaving })
		if isDue = isGone || len(silent) > 0 || r.isDue(own, now); isDue {
			text = r.text(own, silent)
		}
	})
	if !isDue || len(own.Sentinels) == 0 {
		return false
	}
	w.evict(ctx, missed)
	_, swapped, err := w.set.Register.Swap(ctx, revision, text)
	if err != nil {
		w.storeFailed()
	}
	if err != nil || !swapped {
		return err == nil
	}
	w.update(func() {
		r.written = own
		r.writtenAt = asked
		if own.Leaving && !w.hasLeft {
			w.hasLeft = true
			close(w.left)
		}
	})
	return len(silent) > 0
}

// storeFailed excuses the silence of the other members so far, because their requests may fail, too.
func (w *Watch) storeFailed() {
	w.update(func() { w.judge.roll.steady = w.set.World.Clock() })
}

// evict closes the server connections of silent members. One that was frozen just before a write would otherwise complete it.
func (w *Watch) evict(ctx context.Context, silent []string) {
	if len(silent) == 0 {
		return
	}
	ctx, cancel := w.set.World.WithTimeout(ctx, evictTimeout)
	defer cancel()
	for _, id := range silent {
		if err := w.set.Pool.Evict(ctx, id); err != nil {
			w.set.Log.Warn("cannot close the connections of a silent member, so it may still complete a write", "incarnation", id, "cause", err)
		}
	}
}
