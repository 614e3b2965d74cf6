package patterns

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/dbkey"
	"ringmain/internal/pace"
	"ringmain/internal/state"
)

const (
	// The pause after a search that has not settled a pattern doubles between these limits. It is also at least restFactor times as
	// long as the search.
	minSearchPause, maxSearchPause = 2 * time.Second, 10 * time.Minute
	restFactor                     = 10

	noTTL = -1 // a reply to PTTL
)

// settler searches a pool for the ordinary holders of locks, and for the numbers that counters have yet to adopt. It is a part of a Steward.
type settler struct {
	world pace.World
	fleet Fleet
	log   *slog.Logger

	waiting map[string]*candidate // by the ID of the pattern
	search  *search               // nil unless one is running, or has a result
}

// candidate is a pattern that is binding, but not settled.
type candidate struct {
	// calm is the time from which no client can write an ordinary key any more.
	calm time.Duration
	// due is the time of the next search, and pause the latest pause.
	due, pause time.Duration
}

// search is one pass over all servers.
type search struct {
	plan     *state.Plan
	patterns []state.Pattern
	took     time.Duration // valid once isDone is set
	cancel   context.CancelFunc
	ended    <-chan struct{}
	isDone   atomic.Bool

	mu sync.Mutex
	// The longest TTL among the keys of each pattern, and whether one has none.
	heldFor    []time.Duration
	hasEndless []bool
	counters   []counterSearch // for each pattern; unused for locks
	err        error
}

// running returns a channel that is closed when the running search ends, or nil.
func (s *settler) running() <-chan struct{} {
	if s.search == nil || s.hasResult() {
		return nil
	}
	return s.search.ended
}

func (s *settler) hasResult() bool { return s.search != nil && s.search.isDone.Load() }

// abandon ends the search, if there is one, and forgets its result.
func (s *settler) abandon() {
	if s.search != nil {
		s.search.cancel()
		s.world.Wait(context.Background(), pace.Never, s.search.ended)
		s.search = nil
	}
}

func (s *settler) isDue(list []state.Pattern) bool {
	return len(s.duePatterns(list, s.fleet.Plan())) > 0
}

// duePatterns returns those for which a search may begin. A server that is out may return with a holder, so only time makes up for it.
// Nothing makes up for its counters.
func (s *settler) duePatterns(list []state.Pattern, plan *state.Plan) []state.Pattern {
	if s.search != nil || plan.Change != nil {
		return nil
	}
	now := s.world.Clock()
	isWhole := !slices.ContainsFunc(plan.Servers, func(server state.Planned) bool { return server.Name != "" && server.Down != "" })
	return filter(list, func(p state.Pattern) bool {
		c := s.waiting[p.ID]
		if c == nil || p.Stage != state.StageBinding || now < c.due {
			return false
		}
		if p.IsLock() {
			return isWhole || now >= c.calm+lockLife(p)
		}
		return isWhole && !s.awaitsAdoption(p) && !plan.IsRestoring()
	})
}

// review updates the stages in a list right after a census. hasSearched is set if a search had ended before that census began.
func (s *settler) review(ctx context.Context, list []state.Pattern, c *census, hasSearched bool) {
	if !c.isClean() {
		s.abandon()
	}
	before := s.waiting
	s.waiting = map[string]*candidate{}
	for i := range list {
		switch p := &list[i]; {
		case p.Stage == state.StageAnnounced:
		case len(c.ignorers) > 0:
			p.Stage = state.StageBinding
		case p.Stage == state.StageBinding:
			calm := s.world.Clock() + s.fleet.RequestTimeout()
			s.waiting[p.ID] = cmp.Or(before[p.ID], &candidate{calm: calm, due: calm})
		}
	}
	if hasSearched && s.search != nil {
		s.conclude(list)
		s.abandon()
	}
	plan := s.fleet.Plan()
	if due := s.duePatterns(list, plan); len(due) > 0 && c.isClean() {
		s.begin(ctx, due, plan)
	}
}

func (s *settler) begin(ctx context.Context, list []state.Pattern, plan *state.Plan) {
	ctx, cancel := context.WithCancel(ctx)
	x := &search{plan: plan, patterns: list, cancel: cancel}
	x.heldFor, x.hasEndless = make([]time.Duration, len(list)), make([]bool, len(list))
	x.counters = make([]counterSearch, len(list))
	x.ended = s.world.Go(func() {
		began := s.world.Clock()
		x.run(ctx, s.world, s.fleet)
		x.took = s.world.Clock() - began
		x.isDone.Store(true)
	})
	s.search = x
}

func (x *search) run(ctx context.Context, world pace.World, fleet Fleet) {
	glob, matchesAny := "", matcherOf(x.patterns...)
	if len(x.patterns) == 1 {
		glob = x.patterns[0].Keys
	}
	var matchers []matcher
	for _, p := range x.patterns {
		matchers = append(matchers, matcherOf(p))
	}
	wanted := func(key []byte) bool { return matchesAny(key) && !strings.HasPrefix(string(key), config.Reserved) }
	found := func(name string, ms int64) {
		for i, matches := range matchers {
			switch {
			case !matches([]byte(dbkey.Key(name))):
			case x.patterns[i].IsLock():
				x.addHolder(i, ms)
			default:
				x.counters[i].add(ctx, fleet, x.patterns[i], name)
			}
		}
	}
	x.err = eachInUse(world, x.plan, func(slot int) error { return fleet.FindKeys(ctx, x.plan.Servers[slot].Address, glob, wanted, found) })
	for i := range x.counters {
		x.counters[i].check(ctx, fleet, x.patterns[i], 1)
	}
}

// addHolder takes the reply to PTTL for a key of x.patterns[i].
func (x *search) addHolder(i int, ms int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.hasEndless[i] = x.hasEndless[i] || ms == noTTL
	x.heldFor[i] = max(x.heldFor[i], time.Duration(min(ms, maxSearchPause.Milliseconds())+1)*time.Millisecond)
}

// conclude settles the patterns for which the search has found no holder or number, and plans the next search for the others.
func (s *settler) conclude(list []state.Pattern) {
	x, now := s.search, s.world.Clock()
	if x.err != nil {
		s.log.Warn("cannot search the pool for ordinary keys, so locks and new counters still depend on it", "cause", x.err)
	}
	isComplete := x.err == nil && samePlaces(x.plan, s.fleet.Plan())
	for k, searched := range x.patterns {
		i, c := index(list, searched), s.waiting[searched.ID]
		if i < 0 || c == nil {
			continue
		}
		held := x.heldFor[k]
		if x.hasEndless[k] {
			held = max(held, c.calm+lockLife(list[i])-now)
		}
		c.pause = min(max(2*c.pause, minSearchPause), maxSearchPause)
		pause := c.pause
		switch {
		case !isComplete:
		case !searched.IsLock() && backupsRevision(x.plan) != backupsRevision(s.fleet.Plan()): // a restore may have overtaken the search
		case x.counters[k].err != nil:
			s.log.Warn("cannot compare ordinary keys with their counters, so new counters still depend on the pool", "keys", searched.Keys, "cause", x.counters[k].err)
		case x.counters[k].hasUnadopted:
			if s.awaitsAdoption(searched) { // which holds the next search back
				pause = 0
			}
		case held > 0:
			pause = min(pause, held)
		default:
			list[i].Stage = state.StageSettled
		}
		c.due = now + max(pause, restFactor*x.took)
	}
}

func backupsRevision(p *state.Plan) int64 {
	if p.Backups == nil {
		return 0
	}
	return p.Backups.Revision
}

// samePlaces reports whether no key can have evaded a search by a move between two plans.
func samePlaces(a, b *state.Plan) bool {
	return a.Moved == b.Moved && slices.EqualFunc(a.Servers, b.Servers, func(s, t state.Planned) bool {
		return s.Address == t.Address && s.RunID == t.RunID && (s.Down == "") == (t.Down == "")
	})
}
