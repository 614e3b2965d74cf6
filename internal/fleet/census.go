package fleet

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/store"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

const (
	// censusServers is how many servers a census asks.
	censusServers = 3
	// The coordinator of a fleet with standbys also takes one every idlePauses of the pause after a census, unless its shared readings
	// confirm the latest. It checks the summary every summaryInterval.
	idlePauses      = 8
	summaryInterval = 5 * time.Second
	// maxOutsiders limits summary.Outsiders.
	maxOutsiders = 20
)

// censusPause is the pause after a census whose longest reply had size bytes. A decision may be waiting, so it begins half a second early.
func censusPause(size int) time.Duration { return peers.Pause(1, size) - time.Second/2 }

// census finds the standbys of a fleet, see coordination.Census. Any goroutine may use it.
type census struct {
	register store.Register // has the summary
	summary  atomic.Pointer[summary]
	wanted   chan struct{} // wakes takeCensuses
	latest   atomic.Pointer[takenCensus]
}

// takenCensus has the tags that the servers have shown after the time asked, and the pause before the next census.
type takenCensus struct {
	tags         []coordination.FileTag
	asked, pause time.Duration
	// confirmed is when the shared readings last had the same tags, or 0.
	confirmed time.Duration
}

// summary is what a coordinator with topology.max_members tells standbys and its successors. It has a register of its own.
type summary struct {
	Size      int              `json:"size"` // see coordination.Census
	Standbys  int              `json:"standbys"`
	Outsiders []state.Outsider `json:"outsiders,omitempty"`
	// OtherKeepData is the name of a standby for which coordination.Files.LacksKeepDataOf holds, or "".
	OtherKeepData string `json:"other_keep_data,omitempty"`
}

// known returns the latest summary, which is zero before the first one.
func (c *census) known() summary {
	if s := c.summary.Load(); s != nil {
		return *s
	}
	return summary{}
}

// load reads the summary. An invalid or lost one leaves the known one.
func (c *census) load(ctx context.Context) error {
	text, _, err := c.register.Load(ctx)
	var s summary
	if err == nil && json.Unmarshal([]byte(text), &s) == nil && s.Size >= 0 && s.Standbys >= 0 {
		c.summary.Store(&s)
	}
	return err
}

// isOlder reports whether the latest census is older than a number of its pauses.
func (c *census) isOlder(pauses, now time.Duration) bool {
	latest := c.latest.Load()
	return latest == nil || now-latest.asked > pauses*latest.pause
}

// Census returns what this proxy knows about the standbys. Only the coordinator keeps that current. Any goroutine may call it.
func (f *Fleet) Census() coordination.Census {
	c := coordination.Census{Limited: f.seat.isLimited(), Size: f.census.known().Size, Age: pace.Never}
	if latest, now := f.census.latest.Load(), f.world.Clock(); latest != nil && now-max(latest.asked, latest.confirmed) <= 2*idlePauses*latest.pause {
		c.Tags, c.Age = latest.tags, now-latest.asked
	}
	return c
}

// takeCensuses takes a census whenever one is wanted, until ctx ends. A proxy without topology.max_members may have standbys beside it, too.
func (f *Fleet) takeCensuses(ctx context.Context) {
	for f.world.Wait(ctx, pace.Never, f.census.wanted) {
		taken := takenCensus{asked: f.world.Clock(), pause: censusPause(0)}
		lists := f.host.ClientLists(ctx, f.censusAddresses())
		for _, list := range lists {
			taken.pause = max(taken.pause, censusPause(len(list)))
		}
		if len(lists) > 0 || !f.seat.isLimited() {
			taken.tags = coordination.TagsIn(lists...)
			f.census.latest.Store(&taken)
		}
		f.world.Wait(ctx, f.world.Clock()+taken.pause, nil)
	}
}

// confirmCensus reports whether the shared readings show the tags of the latest census, which then stays valid.
func (f *Fleet) confirmCensus(now time.Duration) bool {
	latest := f.census.latest.Load()
	if latest == nil {
		return false
	}
	if now-latest.confirmed < latest.pause { // spares parsing long lists
		return true
	}
	shared, asked := f.host.SharedLists(f.censusAddresses())
	if shared == nil || !slices.Equal(coordination.TagsIn(shared...), latest.tags) {
		return false
	}
	next := *latest
	next.asked, next.confirmed = max(latest.asked, asked), now
	f.census.latest.CompareAndSwap(latest, &next) // a new census wins
	return true
}

// censusAddresses returns some servers in use, or else of the list. Each proxy asks all of them for the plan.
func (f *Fleet) censusAddresses() []string {
	var inUse, others []string
	for _, s := range f.Layout().WithKeys() {
		if f.IsOut(s.Name) {
			others = append(others, s.Address)
		} else {
			inUse = append(inUse, s.Address)
		}
	}
	if inUse == nil {
		inUse = others
	}
	return inUse[:min(len(inUse), censusServers)]
}

// dependsOnCensus reports whether the list in this proxy's file is an edit on which the members agree.
func (f *Fleet) dependsOnCensus() bool {
	cfg := f.file()
	record, live := f.filesWith(cfg)
	if live == nil {
		return false
	}
	verdict, _ := record.Judge(rerouting.LayoutOf(cfg), f.Layout(), live)
	return verdict != coordination.NoEdit && verdict != coordination.AwaitsFiles
}

// awaitCensus waits a moment for a new census, if the outlook of this proxy's file depends on one.
func (f *Fleet) awaitCensus(ctx context.Context) {
	if f.dependsOnCensus() {
		f.awaitNewCensus(ctx)
	}
}

// awaitNewCensus asks for a census, and waits a moment for it.
func (f *Fleet) awaitNewCensus(ctx context.Context) {
	began := f.world.Clock()
	notify(f.census.wanted)
	f.awaitBriefly(ctx, func() bool {
		latest := f.census.latest.Load()
		return latest != nil && latest.asked >= began
	})
}

// summaryWriter keeps the summary in the store, for one term of a coordinator and on one goroutine.
type summaryWriter struct {
	f       *Fleet
	hasRead bool
	// stored is what the store had at the time checked.
	stored  string
	checked time.Duration
}

// isReady reports whether the coordinator has its predecessor's summary, or needs none.
func (w *summaryWriter) isReady(ctx context.Context) bool {
	w.hasRead = w.hasRead || !w.f.seat.isLimited() || w.f.census.load(ctx) == nil
	return w.hasRead
}

// write stores the summary of a reviewed record. After a failure, the next call tries again.
func (w *summaryWriter) write(ctx context.Context, reviewed *coordination.Files, live []string) {
	c, now := &w.f.census, w.f.world.Clock()
	if c.isOlder(idlePauses, now) && !w.f.confirmCensus(now) {
		notify(c.wanted)
	}
	s, outsiders := c.known(), w.f.host.Outsiders()
	s.Size, s.Outsiders = reviewed.Census.Size, outsiders[:min(len(outsiders), maxOutsiders)]
	if reviewed.Census.Age != pace.Never {
		standbys := reviewed.Census.Standbys(live)
		s.Standbys, s.OtherKeepData = len(standbys), otherKeepData(reviewed, standbys)
	}
	c.summary.Store(&s)
	encoded, _ := json.Marshal(s) // cannot fail: it has only strings and numbers
	if string(encoded) == w.stored && now-w.checked < summaryInterval {
		return
	}
	text, revision, err := c.register.Load(ctx)
	if err != nil {
		return
	}
	if w.stored, w.checked = text, now; text != string(encoded) {
		_, _, _ = c.register.Swap(ctx, revision, string(encoded)) // the next call reads the outcome
	}
}

// ownTag keeps the coordination.FileTag of this process. Any goroutine may use it.
type ownTag struct {
	mu  sync.Mutex
	cfg *config.Pool // that tag describes
	tag coordination.FileTag
}

// of returns the tag for the configuration in force.
func (t *ownTag) of(cfg *config.Pool) coordination.FileTag {
	t.mu.Lock()
	defer t.mu.Unlock()
	if cfg == t.cfg {
		return t.tag
	}
	list := state.Fingerprint(rerouting.LayoutOf(cfg))
	if t.cfg == nil {
		t.tag.Origin = coordination.StartedWith
	} else if list != t.tag.List {
		t.tag.Origin = coordination.ReloadedTo
	}
	t.cfg, t.tag.List = cfg, list
	t.tag.KeepData = coordination.KeepDigest(state.NewAddresses(cfg.Moves.KeepData...))
	return t.tag
}

// compare is called with each record from the store.
func (t *ownTag) compare(record *coordination.Files) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(record.Standing, t.tag.List) {
		t.tag.Origin = coordination.WasStanding
	}
}
