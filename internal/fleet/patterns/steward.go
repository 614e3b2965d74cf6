package patterns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/store"
	"ringmain/internal/topology/coordination"
)

// Fleet is a fleet as its Steward sees it. Any goroutine may call its methods. The first four are those of coordination.Coordinator.
type Fleet interface {
	Plan() *state.Plan
	IsFounding() bool
	StorePatterns(*state.Patterns) bool
	OutlastEarlierPlans(ctx context.Context) bool
	// Live returns the incarnations of the live members, or nil if they are unknown.
	Live() []string
	// IsMostOfFleet reports whether so many proxies can be more than the stragglers of a deployment.
	IsMostOfFleet(proxies int) bool
	// RequestTimeout is how long a client can wait for a server to grant an ordinary lock.
	RequestTimeout() time.Duration
	ClientList(ctx context.Context, slot int) (string, error)
	Finder
}

// Finder searches for the ordinary keys of patterns. Any goroutine may call its methods. Names are results of dbkey.Name.
type Finder interface {
	// FindKeys calls found for the wanted keys in all databases of a server, with their replies to PTTL. match is a glob for all of them, or "".
	FindKeys(ctx context.Context, address, match string, wanted func(key []byte) bool, found func(name string, ms int64)) error
	// FindUnadopted and Unadopted are those of Quorums. The first fails unless this proxy has the pattern.
	FindUnadopted(ctx context.Context, p state.Pattern, names []string) (bool, error)
	Unadopted() []string
}

// stewardInterval is how often the coordinator reads the tally.
const stewardInterval = time.Second

// Steward adds, settles and removes the patterns in a plan, for one term of a coordinator. Only one goroutine may use it.
type Steward struct {
	World    pace.World
	Fleet    Fleet
	Register store.Register
	Log      *slog.Logger
	// Heeded returns the patterns that this proxy heeds.
	Heeded func() []state.Pattern

	census    census
	censusDue time.Duration
	// isUnstored is set if the plan lacks the result of the latest census.
	isUnstored bool
	// unused says since when no proxy has had each leaving pattern, by its ID.
	unused  map[string]time.Duration
	settler settler
}

// Found gives a new fleet the patterns of its first coordinator, so that no proxy ever serves it without them. Call it before the
// controller starts.
func (s *Steward) Found(file File) {
	if !s.Fleet.IsFounding() || s.Fleet.Plan().Patterns != nil {
		return
	}
	list := unconfirmed(s.Heeded())
	if len(list) == 0 {
		list = merged(nil, file.Patterns, s.World.Now().Unix())
	}
	for i := range list {
		list[i].Stage = state.StageBinding
	}
	if len(list) > 0 {
		s.Fleet.StorePatterns(&state.Patterns{List: list})
	}
}

// Run works until ctx ends, which must be at the end of the term at the latest.
func (s *Steward) Run(ctx context.Context) {
	s.settler = settler{world: s.World, fleet: s.Fleet, log: s.Log}
	defer s.settler.abandon()
	for ctx.Err() == nil {
		if !s.Fleet.IsFounding() {
			s.step(ctx)
		}
		pause := stewardInterval
		if len(s.settler.waiting) > 0 {
			pause /= 2
		}
		s.World.Wait(ctx, s.World.Clock()+pause, s.settler.running())
	}
}

func (s *Steward) step(ctx context.Context) {
	var votes *tally
	update(ctx, s.Register, decodeTally, func(b *tally) { // after a failure, the next step finds the proposals done
		votes = b
		if s.adopt(b) {
			b.Proposed = nil
		}
	})
	if votes == nil || len(s.Fleet.Plan().Patterns.All()) == 0 {
		return
	}
	s.bind(ctx)
	hasSearched := s.settler.hasResult()
	maySearch := s.census.isClean() && s.settler.isDue(s.Fleet.Plan().Patterns.List)
	if s.World.Clock() < s.censusDue && !hasSearched && !maySearch {
		return
	}
	s.countProxies(ctx)
	s.isUnstored = !s.edit(func(next *state.Patterns) {
		if s.census.isComplete || len(s.census.ignorers) > 0 {
			next.Ignorers = someHosts(s.census.ignorers)
		}
		s.settler.review(ctx, next.List, &s.census, hasSearched)
		s.remove(next, votes)
	})
}

// edit changes the patterns of the plan, and reports whether it has the result.
func (s *Steward) edit(change func(next *state.Patterns)) bool {
	var before state.Patterns
	if p := s.Fleet.Plan().Patterns; p != nil {
		before = *p
	}
	next := before
	next.List = slices.Clone(before.List)
	change(&next)
	if encode(next) == encode(before) {
		return true
	}
	if !s.Fleet.StorePatterns(&next) {
		return false
	}
	s.logChanges(&before, &next)
	return true
}

// adopt adds the proposals to the plan, and reports whether it has them.
func (s *Steward) adopt(b *tally) bool {
	return s.edit(func(next *state.Patterns) { next.List = merged(next.List, b.Proposed, s.World.Now().Unix()) })
}

// bind waits for the end of the permits from before the announced patterns.
func (s *Steward) bind(ctx context.Context) {
	isAnnounced := func(p state.Pattern) bool { return p.Stage == state.StageAnnounced }
	if slices.ContainsFunc(s.Fleet.Plan().Patterns.List, isAnnounced) && s.Fleet.OutlastEarlierPlans(ctx) {
		s.edit(func(next *state.Patterns) {
			for i := range next.List {
				next.List[i].Stage = max(next.List[i].Stage, state.StageBinding)
			}
		})
		s.censusDue = 0
	}
}

// countProxies replaces s.census. It asks the servers itself: a proxy that replaces another can be missing in a peers.Reading for 30 s.
func (s *Steward) countProxies(ctx context.Context) {
	plan := s.Fleet.Plan()
	lists := make([]string, len(plan.Servers))
	err := eachInUse(s.World, plan, func(slot int) (err error) {
		lists[slot], err = s.Fleet.ClientList(ctx, slot)
		return err
	})
	next := takeCensus(lists)
	next.isComplete = plan.UsesServers() && err == nil
	next.confirm(s.census)
	if s.isUnstored { // they may be gone, but their clients may hold locks
		next.ignorers = someHosts(slices.Concat(next.ignorers, s.census.ignorers))
	}
	s.census = next
	s.censusDue = s.World.Clock() + next.pause()
}

// eachInUse calls ask for all servers that a plan uses, at the same time.
func eachInUse(world pace.World, plan *state.Plan, ask func(slot int) error) error {
	work, errs := pace.Group{World: world}, make([]error, len(plan.Servers))
	for slot, server := range plan.Servers {
		if server.Name != "" && server.Down == "" {
			work.Go(func() {
				if err := ask(slot); err != nil {
					errs[slot] = fmt.Errorf("node %s: %w", server.Name, err)
				}
			})
		}
	}
	work.Wait()
	return errors.Join(errs...)
}

// remove marks the patterns that the members have removed as leaving, and drops those that no client can have used for long enough.
func (s *Steward) remove(next *state.Patterns, b *tally) {
	live, now, before := s.Fleet.Live(), s.World.Clock(), s.unused
	s.unused = map[string]time.Duration{}
	var kept []state.Pattern
	var objectors []string
	for _, p := range next.List {
		n := b.count(p.ID, live)
		isDeliberate := n[removed]+n[obsolete] > 0 || n[arrived] >= 2 && s.Fleet.IsMostOfFleet(s.census.proxies)
		isAgreed := isDeliberate && n[has]+n[""] == 0
		p.Leaving = isAgreed || p.Leaving && n[has] == 0
		objectors = append(objectors, s.census.objectors[p.ID]...)
		if p.Leaving && s.census.isComplete && len(s.census.ignorers)+len(s.census.objectors[p.ID]) == 0 {
			since, wasUnused := before[p.ID]
			if !wasUnused {
				since = now
			}
			if s.unused[p.ID] = since; isAgreed && now-since >= max(coordination.GoneAfter, lockLife(p)) {
				continue
			}
		}
		kept = append(kept, p)
	}
	next.List, next.Objectors = kept, someHosts(objectors)
}

// lockLife returns how long a lock can last, with the largest drift_factor and with its pad.
func lockLife(p state.Pattern) time.Duration { return p.MaxTTL + p.MaxTTL/10 + time.Second }

func (s *Steward) logChanges(before, next *state.Patterns) {
	logEach := func(message string, list []state.Pattern) {
		for _, p := range list {
			s.Log.Info(message, "keys", p.Keys, "quorum", p.Quorum.Name)
		}
	}
	logEach("the fleet keeps a pattern on a quorum", missingIn(before.List, next.List))
	for _, p := range missingIn(next.List, before.List) {
		s.logRemoval(p, next.List)
	}
	logEach("a pattern is settled, and no longer depends on the pool", missingIn(filter(before.List, isSettled), filter(next.List, isSettled)))
	if len(before.Ignorers) == 0 && len(next.Ignorers) > 0 {
		s.Log.Warn("proxies may ignore the fleet's locks and counters: let them follow the plan", "hosts", next.Ignorers)
	}
}

// logRemoval names the keys that leave the quorum with p. If p has only got other exceptions, these are not all its keys.
func (s *Steward) logRemoval(p state.Pattern, remaining []state.Pattern) {
	message, globs := "the fleet has taken keys out of a pattern", excepted(p, remaining)
	if len(globs) == 0 {
		message, globs = "the fleet has removed a pattern", []string{p.Keys}
	}
	for _, glob := range globs {
		s.Log.Info(message, "keys", glob, "quorum", p.Quorum.Name)
		if isCounter(p) {
			s.Log.Warn("the keys of a removed pattern of counters do not get their values from the quorum", "keys", glob, "quorum", p.Quorum.Name)
		}
	}
}
