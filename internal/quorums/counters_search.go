package quorums

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/wording"
)

const (
	// maxUnadopted is how many unadopted counters a proxy remembers, and how many that are behind. It looks at them again after each recheckPause.
	maxUnadopted = 64
	recheckPause = 2 * time.Second
	// maxCounterSearchPause limits the growing pause between searches that settle nothing.
	maxCounterSearchPause = time.Hour
)

// hiddenCounters is what a process knows about counters whose values are not where clients look for them. Any goroutine may use it.
type hiddenCounters struct {
	searched chan struct{} // closed after the first search of the pools
	// news wakes settleCounters, and rulesChanged wakes watchRemovals.
	news, rulesChanged chan struct{}
	removed            atomic.Pointer[[]api.HiddenCounters]

	// poolIsSilent is set from when a lookup has waited in vain until one gets an answer.
	poolIsSilent atomic.Bool

	mu                sync.Mutex
	unadopted, behind []string // results of dbkey.Name
	// arrivals is how many operations are bringing keys into the pools. changes grows with each event that outdates the searches so far.
	arrivals, changes int
}

func newHiddenCounters() *hiddenCounters {
	return &hiddenCounters{searched: make(chan struct{}), news: make(chan struct{}, 1), rulesChanged: make(chan struct{}, 1)}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default: // still set
	}
}

// searchAgain resumes the lookups until another search has settled the patterns. arrivals is added to hiddenCounters.arrivals.
func (all *Quorums) searchAgain(arrivals int) {
	h := all.hidden
	h.mu.Lock()
	defer h.mu.Unlock()
	h.arrivals += arrivals
	h.changes++
	all.current.Load().ordinary.countersSettled.Store(false)
	signal(h.news)
}

func (h *hiddenCounters) changesSoFar() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.changes
}

// settle ends the lookups, unless keys may have arrived since changesSoFar returned changes. It reports whether it has.
func (h *hiddenCounters) settle(o *ordinaryHolders, changes int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.arrivals > 0 || h.changes != changes {
		return false
	}
	o.countersSettled.Store(true)
	return true
}

// ExpectKeys implements patterns.Quorums.
func (all *Quorums) ExpectKeys(ctx context.Context) (done func()) {
	all.searchAgain(1)
	all.voidRecords(ctx, all.current.Load())
	return func() { all.searchAgain(-1) }
}

// addUnadopted remembers a counter that is refused.
func (all *Quorums) addUnadopted(name string) {
	h := all.hidden
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.unadopted) == maxUnadopted || slices.Contains(h.unadopted, name) {
		return
	}
	if h.unadopted = append(h.unadopted, name); len(h.unadopted) == 1 {
		all.Log.Warn("counters are refused, because their numbers are still in ordinary keys: when all proxies have the pattern, run ringmain quorum adopt",
			"example", wording.LoggedText(all.Log, describeKey(name)))
		signal(h.news)
	}
}

// Unadopted implements patterns.Quorums.
func (all *Quorums) Unadopted() []string {
	all.hidden.mu.Lock()
	defer all.hidden.mu.Unlock()
	return slices.Clone(all.hidden.unadopted)
}

// HiddenCounters is that of api.Counters.
func (all *Quorums) HiddenCounters() (list []api.HiddenCounters) {
	s, unadopted, behind := all.current.Load(), all.Unadopted(), all.behind()
	for _, q := range s.runners {
		found := api.HiddenCounters{Quorum: q.name, Unadopted: s.patternsOf(q, unadopted), Behind: s.patternsOf(q, behind)}
		if found.Unadopted != nil || found.Behind != nil {
			list = append(list, found)
		}
	}
	return append(list, all.removals()...)
}

// patternsOf returns the globs of a quorum that have some of these counters.
func (s *setup) patternsOf(q *runner, names []string) (globs []string) {
	for _, k := range s.counterPatterns() {
		if k.quorum == q && slices.ContainsFunc(names, func(name string) bool { return s.countersOf(name) == k }) {
			globs = append(globs, k.pattern.Keys)
		}
	}
	return globs
}

// counterPair has a counter and its ordinary key.
type counterPair struct {
	name     string // see dbkey.Name
	keys     *counterKeys
	register counter.Register
	number   patterns.Number
	err      error // from the quorum
}

func (c *counterPair) isUnadopted() bool { return c.err == nil && !c.register.IsUsed && c.number.Found }

// doubt returns why it is unknown whether the counter has a number to adopt, or nil.
func (c *counterPair) doubt() error {
	if c.register.IsUsed {
		return nil
	}
	return cmp.Or(c.err, c.number.Err)
}

// compare reads some counters and their ordinary keys. It leaves out the names that are no counters, and only fails if ctx ends.
func (all *Quorums) compare(ctx context.Context, s *setup, names []string, reach patterns.Reach) ([]*counterPair, error) {
	var list []*counterPair
	var valid []string
	for _, name := range names {
		if k := s.countersOf(name); k != nil && counter.IsName(name) {
			list, valid = append(list, &counterPair{name: name, keys: k}), append(valid, name)
		}
	}
	if err := all.onQuorums(ctx, list, func(c *counterPair, done func()) {
		q := c.keys.quorum
		q.counters.Inspect(&c.keys.settings, c.name, func(r counter.Register, err error) {
			c.register, c.err = r, err
			all.pools.Number(q.loop, c.name, reach, func(n patterns.Number) {
				c.number = n
				done()
			})
		})
	}); err != nil {
		return nil, err
	}
	for i, n := range all.pools.NumbersOfNewcomers(ctx, valid) { // last, because Number skips a server as soon as it is one
		list[i].number = list[i].number.With(n)
	}
	return list, nil
}

// onQuorums calls begin for each counter on the event loop of its quorum, and waits until all have called done. If ctx ends first, the
// list must not be used any more.
func (all *Quorums) onQuorums(ctx context.Context, list []*counterPair, begin func(c *counterPair, done func())) error {
	var pending atomic.Int64
	ended := make(chan struct{})
	done := func() {
		if pending.Add(-1) == 0 {
			close(ended)
		}
	}
	pending.Store(int64(len(list)) + 1)
	for _, c := range list {
		ioloop.PostWithRetry(ctx, c.keys.quorum.loop, func() { begin(c, done) })
	}
	done()
	all.World.Wait(ctx, pace.Never, ended)
	return ctx.Err()
}

// FindUnadopted implements patterns.Quorums.
func (all *Quorums) FindUnadopted(ctx context.Context, names []string) (found bool, doubt error) {
	list, err := all.compare(ctx, all.current.Load(), names, patterns.Unsettled)
	if err != nil {
		return false, err
	}
	for _, c := range list {
		if doubt = cmp.Or(doubt, c.doubt()); c.isUnadopted() {
			all.addUnadopted(c.name)
			found = true
		}
	}
	return found, cmp.Or(doubt, all.noteBehind(ctx, list))
}

// FindLacking implements patterns.Quorums.
func (all *Quorums) FindLacking(ctx context.Context, names []string) (advice string, doubt error) {
	list, err := all.compare(ctx, all.current.Load(), names, patterns.AllPools)
	if err != nil {
		return "", err
	}
	for _, c := range list {
		if doubt = cmp.Or(doubt, c.err); c.isUnadopted() {
			all.addUnadopted(c.name)
			return fmt.Sprintf("Quorum %s lacks the counter %s (%d): run ringmain quorum adopt", c.keys.quorum.name, describeKey(c.name), c.number.N), nil
		}
		if !c.number.Found {
			doubt = cmp.Or(doubt, c.number.Err)
		}
	}
	behind, err := all.findBehind(ctx, list)
	if len(behind) > 0 {
		c := behind[0]
		return fmt.Sprintf("The counter %s is at %d, not %d: raise those that ringmain quorum adopt names with INCRBY, or accept them with --force there",
			describeKey(c.name), c.register.N, c.number.N), nil
	}
	return "", cmp.Or(doubt, err)
}

// scanPools calls each with the ordinary keys of all counters, in batches and perhaps from several goroutines. everywhere and the results
// are those of CounterPools.FindCounters.
func (all *Quorums) scanPools(ctx context.Context, s *setup, everywhere bool, each func(names []string)) (searched int, err error) {
	match := ""
	if list := s.counterPatterns(); len(list) == 1 {
		match = list[0].pattern.Keys
	}
	isCounter := func(key []byte) bool {
		return !strings.HasPrefix(string(key), config.Reserved) && s.countersOf(string(key)) != nil
	}
	var mu sync.Mutex
	var batch []string
	searched, err = all.pools.FindCounters(ctx, everywhere, match, isCounter, func(name string) {
		var full []string
		mu.Lock()
		if batch = append(batch, name); len(batch) == patterns.CounterBatch {
			full, batch = batch, nil
		}
		mu.Unlock()
		if full != nil {
			each(full)
		}
	})
	if batch != nil {
		each(batch)
	}
	return searched, err
}

// searchCounters searches the pools without a fleet once, and ends their lookups if it can. It returns true if no further search is needed.
func (all *Quorums) searchCounters(ctx context.Context, s *setup) (isFinal bool) {
	if len(s.counterPatterns()) == 0 {
		return true
	}
	changes, placement := all.hidden.changesSoFar(), all.pools.Placement()
	wereRead := all.newKeys.wereReadAt(all.World.Now())
	var isOpen atomic.Bool
	others := all.pools.CheckProxies(ctx, false) // before the search, which then finds the last writes of proxies that are gone
	if errors.Is(others, patterns.ErrOtherPatterns) {
		all.voidRecords(ctx, s)
	}
	mayGrow := others != nil || !wereRead
	searched, err := all.scanPools(ctx, s, false, func(names []string) {
		if isOpen.Load() {
			return
		}
		if found, doubt := all.FindUnadopted(ctx, names); found || doubt != nil {
			isOpen.Store(true)
		}
	})
	if err != nil || mayGrow || isOpen.Load() || all.current.Load().ordinary != s.ordinary || !all.hidden.settle(s.ordinary, changes) {
		return false
	}
	return searched == 0 || all.recordSettled(ctx, s, placement, false) == nil
}

// recheckUnadopted forgets the remembered counters that are no longer refused, and makes sure that the patterns of the others are not
// recorded as settled.
func (all *Quorums) recheckUnadopted(ctx context.Context) {
	names, s := all.Unadopted(), all.current.Load()
	list, err := all.compare(ctx, s, names, patterns.AllPools)
	if err != nil {
		return
	}
	remains := map[string]bool{}
	var unsettled []*counterKeys
	for _, c := range list {
		remains[c.name] = c.isUnadopted() || c.doubt() != nil
		if c.isUnadopted() && !slices.Contains(unsettled, c.keys) {
			unsettled = append(unsettled, c.keys)
		}
	}
	for _, k := range unsettled { // the next call repeats what fails
		_ = all.editRecord(ctx, k.quorum, func(r *counterRecord) {
			r.unsettle(all.pools.Placement(), func(pattern string) bool { return pattern == k.id() })
		})
	}
	h := all.hidden
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unadopted = slices.DeleteFunc(h.unadopted, func(name string) bool { return !remains[name] && slices.Contains(names, name) })
}

// settleCounters searches the pools at once, after each reload that changes the rules, and after searchAgain, until ctx ends. It repeats a
// search that is not final with growing pauses, but not while counters are known to await their adoption.
func (all *Quorums) settleCounters(ctx context.Context) {
	searched := sync.OnceFunc(func() { close(all.hidden.searched) })
	o, due, pause := all.current.Load().ordinary, all.World.Clock(), time.Second
	changes := all.hidden.changesSoFar()
	for ctx.Err() == nil {
		if next := all.toSearch.Load(); next != nil && next != o { // commands from before the reload may still create ordinary keys
			o, due, pause = next, all.World.Clock()+next.rules.poolTimeout, time.Second
		}
		if latest := all.hidden.changesSoFar(); latest != changes {
			changes, due, pause = latest, all.World.Clock()+o.rules.poolTimeout, time.Second
		}
		if len(all.Unadopted()) > 0 {
			all.recheckUnadopted(ctx)
		}
		if len(all.behind()) > 0 {
			if all.recheckBehind(ctx); len(all.behind()) == 0 { // there may be more than were remembered
				due = min(due, all.World.Clock()+recheckPause)
			}
		}
		if s := all.current.Load(); all.World.Clock() >= due && len(all.Unadopted()) == 0 {
			switch began := all.World.Clock(); {
			case s.ordinary != o, all.searchCounters(ctx, s):
				due = pace.Never
			case len(all.Unadopted()) > 0:
				due = all.World.Clock() + 10*(all.World.Clock()-began)
			default:
				due, pause = all.World.Clock()+pause, min(4*pause, maxCounterSearchPause)
			}
		}
		searched()
		until := due
		if len(all.Unadopted()) > 0 {
			until = all.World.Clock() + recheckPause
		} else if len(all.behind()) > 0 {
			until = min(due, all.World.Clock()+recheckPause)
		}
		all.World.Wait(ctx, until, all.hidden.news)
	}
}
