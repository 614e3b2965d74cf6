package patterns

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"ringmain/internal/state"
	"ringmain/proxy"
)

// Table compares the file of this proxy with the patterns of all its fleets. Any goroutine may call its methods. Those that only read
// take no lock.
type Table struct {
	mu sync.Mutex
	// files has the file in force last. During a reload, event loops may still use the one before it.
	files []File
	pools map[string]known // by name
	// inUse has the patterns that were served when the latest reload began. A pool that it adds does not interrupt them.
	inUse []state.Pattern
	// claimed is the result of the latest argument of Claim.
	claimed []*proxy.QuorumKeys
	view    atomic.Pointer[view]
}

// known is what a proxy has heard about the patterns of one pool.
type known struct {
	// planned has the patterns of the plan, or the last known ones if it has none.
	planned []state.Pattern
	// canBind is state.Plan.KnowsPatterns.
	hasPlan, canBind bool
	// unfollowed has those of a plan that this proxy has found, but does not follow. They only count without a plan.
	unfollowed Unfollowed
	newcomers  []state.Listed // of the plan
	// isKnown is set by the first Follow or Heed.
	isKnown bool
	// recorded has the patterns that the quorums call settled. They only count without a plan.
	recorded []state.Pattern
	// wasCovered is set once the fleet has had all locks of the file, so that this proxy may have left the search to it.
	wasCovered bool
	// settled has the keys of the settled locks, and settledCounters those of the settled counters.
	settled, settledCounters matcher
	// waiting has the patterns of this proxy whose keys it refuses until they are binding. unbound has those that it serves without that.
	waiting, unbound []state.Pattern
}

func (k known) list() []state.Pattern {
	if k.hasPlan {
		return k.planned
	}
	return k.recorded
}

// Unfollowed has the patterns in a plan that a proxy does not follow. A sidecar from URLs may have found it on a server, and a member in
// the store.
type Unfollowed struct {
	Patterns []state.Pattern
	// CanBind is state.Plan.KnowsPatterns, for a member.
	CanBind bool
	// InOtherDatabase is set if the URLs name a database other than 0. Its keys have other names on the quorum than for the fleet.
	InOtherDatabase bool
}

// view is an immutable result of a Table.
type view struct {
	file     File
	pools    map[string]known
	refusals *proxy.Refusals
	// refused and claimed describe refusals, which keep their pointer while these stay the same.
	refused []refusal
	claimed []*proxy.QuorumKeys
	awaits  bool
}

// refusal refuses the keys of a pattern, except those of the exempt ones.
type refusal struct {
	pattern state.Pattern
	exempt  []state.Pattern
	cause   cause
	// part is a result of Part, for the text.
	part string
}

// cause says why a proxy refuses keys.
type cause int

const (
	isLacked    cause = iota // the plan has the pattern, and the file does not
	isLeaving                // the members have removed it, but clients may still use it
	isDisplaced              // the plan has it, and Unfollowed.InOtherDatabase is set
	isAhead                  // the file has it, and only a member can add it to the plan
	isPending                // the file has it, and it is on its way to being binding
)

// NewTable returns the table of a proxy without a plan.
func NewTable(file File) *Table {
	t := &Table{files: []File{file}, pools: map[string]known{}}
	t.view.Store(&view{file: file})
	return t
}

// BeginReload adds the next file. Until EndReload, a key is refused if one of the files would misplace it.
func (t *Table) BeginReload(next File) {
	t.change(func() {
		if next.Digest() != t.File().Digest() || next.hasEmbeddedLocks != t.File().hasEmbeddedLocks {
			for name, k := range t.pools {
				k.wasCovered = false
				t.pools[name] = k
			}
		}
		t.inUse = t.File().Patterns
		for _, k := range t.pools {
			t.inUse = missingIn(k.waiting, t.inUse)
		}
		t.files = append(t.files, next)
	})
}

// EndReload forgets the earlier files, and the pools for which remains returns false.
func (t *Table) EndReload(remains func(pool string) bool) {
	t.change(func() {
		t.files = t.files[len(t.files)-1:]
		maps.DeleteFunc(t.pools, func(name string, _ known) bool { return !remains(name) })
	})
}

// Identify replaces the file in force by one that knows more about its quorums, unless a reload has changed the patterns meanwhile.
func (t *Table) Identify(file File) {
	t.change(func() {
		if file.Digest() == t.File().Digest() {
			t.files[len(t.files)-1] = file
		}
	})
}

// Follow takes the patterns in a pool's plan. A plan that never had any, as that of a fleet that has begun anew, only unsettles the known ones.
func (t *Table) Follow(pool string, plan *state.Plan) {
	t.change(func() {
		k := t.meet(pool)
		k.hasPlan, k.canBind, k.newcomers = true, plan.KnowsPatterns, plan.Newcomers()
		if plan.Patterns != nil {
			k.planned = plan.Patterns.List
		} else {
			k.planned = unconfirmed(k.planned)
		}
		t.pools[pool] = k
	})
}

// Heed makes a proxy without a plan refuse the keys that it would misplace, as if it followed.
func (t *Table) Heed(pool string, found Unfollowed) {
	t.change(func() {
		k := t.meet(pool)
		k.unfollowed = found
		t.pools[pool] = k
	})
}

// meet returns what is known about a pool, for Follow and Heed. mu must be locked.
func (t *Table) meet(pool string) known {
	k := t.pools[pool]
	if !k.isKnown {
		k.isKnown, k.unbound = true, t.inUse
	}
	return k
}

// UseRecord takes the patterns that the quorums call settled for a pool.
func (t *Table) UseRecord(pool string, settled []state.Pattern) {
	t.change(func() {
		k := t.pools[pool]
		k.recorded = settled
		t.pools[pool] = k
	})
}

// Claim replaces the refusals that come from the quorums, and not from a plan. It calls claims under a lock, so the latest result wins.
func (t *Table) Claim(claims func() []*proxy.QuorumKeys) {
	t.change(func() { t.claimed = claims() })
}

// change applies an edit, and publishes the next view.
func (t *Table) change(edit func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	edit()
	before, next := t.view.Load(), &view{file: t.files[len(t.files)-1], claimed: t.claimed}
	locks := filter(next.file.Patterns, state.Pattern.IsLock)
	for _, name := range slices.Sorted(maps.Keys(t.pools)) {
		k := t.pools[name]
		settled := filter(k.list(), isSettled)
		k.settled, k.settledCounters = matcherOf(filter(settled, state.Pattern.IsLock)...), matcherOf(filter(settled, isCounter)...)
		k.wasCovered = k.wasCovered || !next.file.hasEmbeddedLocks && len(missingIn(k.list(), locks)) == 0
		next.awaits = next.awaits || k.wasCovered && len(missingIn(settled, locks)) > 0
		for _, file := range t.files {
			if k.hasPlan {
				next.addRefusals(file, k.planned)
			} else {
				next.addUnfollowed(file, k.unfollowed)
			}
		}
		for _, r := range k.admit(name, t.files) {
			next.add(r)
		}
		t.pools[name] = k
	}
	next.pools, next.refusals = maps.Clone(t.pools), before.refusals
	if !reflect.DeepEqual(next.refused, before.refused) || !slices.Equal(next.claimed, before.claimed) {
		next.refusals = compile(next.refused, next.claimed)
	}
	t.view.Store(next)
}

// missingIn returns the wanted patterns that a list lacks.
func missingIn(list, wanted []state.Pattern) []state.Pattern {
	return filter(wanted, func(p state.Pattern) bool { return index(list, p) < 0 })
}

// addRefusals adds the keys that a file does not put on the quorum that a plan demands.
func (v *view) addRefusals(file File, planned []state.Pattern) {
	for i, p := range planned {
		if !file.Lacks(planned, i) {
			continue
		}
		onQuorum := filter(file.Patterns, func(own state.Pattern) bool { return own.Quorum.IsSame(p.Quorum) })
		r := refusal{pattern: p, exempt: slices.Concat(planned[:i], onQuorum), part: Part(p, file.Patterns)}
		if p.Leaving {
			r.cause = isLeaving
		}
		v.add(r)
	}
}

func (v *view) addUnfollowed(file File, found Unfollowed) {
	if !found.InOtherDatabase {
		v.addRefusals(file, found.Patterns)
		return
	}
	for _, p := range found.Patterns {
		v.add(refusal{pattern: p, cause: isDisplaced})
	}
}

// add keeps only the fields that clients can notice, because each change of the refusals makes them drop their cached values.
func (v *view) add(r refusal) {
	p := r.pattern
	r.pattern = state.Pattern{Keys: p.Keys, Except: p.Except, Quorum: state.Quorum{Name: p.Quorum.Name}, MaxTTL: p.MaxTTL}
	for i, other := range r.exempt {
		r.exempt[i] = state.Pattern{Keys: other.Keys, Except: other.Except}
	}
	if !slices.ContainsFunc(v.refused, func(other refusal) bool { return reflect.DeepEqual(other, r) }) {
		v.refused = append(v.refused, r)
	}
}

// text returns the error for clients.
func (r refusal) text() string {
	keys := fmt.Sprintf("the %ss %s on its quorum %q", KindOf(r.pattern), cmp.Or(r.part, strconv.Quote(r.pattern.Keys)), r.pattern.Quorum.Name)
	switch r.cause {
	case isPending:
		return "LOCKSET the fleet does not keep " + keys + " yet: try again in a few seconds; if this lasts, run ringmain quorum change, or see ringmain status"
	case isLeaving:
		return "LOCKSET the fleet keeps " + keys + " until their removal is complete: try again later, or see ringmain status"
	case isDisplaced:
		return "LOCKSET the fleet keeps " + keys + ", but this proxy's URLs name a database: remove it there, and let the client select it"
	case isAhead:
		return "LOCKSET the fleet does not keep " + keys + ", unlike this proxy: give its members the same patterns"
	}
	return "LOCKSET the fleet keeps " + keys + ", but this proxy does not: give it that quorum and pattern, see ringmain status"
}

func compile(list []refusal, claimed []*proxy.QuorumKeys) *proxy.Refusals {
	if len(list)+len(claimed) == 0 {
		return nil
	}
	var all proxy.Refusals
	for _, r := range list {
		matches, isExempt, kind := matcherOf(r.pattern), matcherOf(r.exempt...), KindOf(r.pattern)
		all = append(all, proxy.QuorumKeys{
			Name: fmt.Sprintf("the fleet's %ss %q", kind, r.pattern.Keys), Kind: kind,
			Matches: func(key []byte) bool { return matches(key) && !isExempt(key) },
			Refusal: r.text(),
		})
	}
	for _, keys := range claimed {
		all = append(all, *keys)
	}
	return &all
}

// KindOf returns proxy.KindLock or proxy.KindCounter.
func KindOf(p state.Pattern) string {
	if p.IsLock() {
		return proxy.KindLock
	}
	return proxy.KindCounter
}

// File returns the file in force.
func (t *Table) File() File { return t.view.Load().file }

// Refusals returns the argument for proxy.Core.Refuse. The pointer only changes with the keys.
func (t *Table) Refusals() *proxy.Refusals { return t.view.Load().refusals }

// Planned returns the patterns that this proxy heeds for a pool, which must not be changed.
func (t *Table) Planned(pool string) (list []state.Pattern, hasPlan bool) {
	k := t.view.Load().pools[pool]
	return k.planned, k.hasPlan
}

// Newcomers returns those in the plan of a pool, which must not be changed.
func (t *Table) Newcomers(pool string) []state.Listed { return t.view.Load().pools[pool].newcomers }

// FleetSearches reports whether the coordinator searches a pool for the holders of all this proxy's locks, or has done so.
func (t *Table) FleetSearches(pool string) bool { return t.view.Load().pools[pool].wasCovered }

// AwaitsSettling reports whether such a search has yet to show that there are none.
func (t *Table) AwaitsSettling() bool { return t.view.Load().awaits }

// AwaitsIdentity reports whether the keys of a plan's pattern are refused while a quorum of the file has not told its random name. That may
// be the plan's quorum at other addresses.
func (t *Table) AwaitsIdentity() bool {
	v := t.view.Load()
	return slices.ContainsFunc(v.refused, func(r refusal) bool { return r.cause == isLacked }) &&
		slices.ContainsFunc(v.file.Patterns, func(p state.Pattern) bool { return p.Quorum.ID == "" })
}

// IsSettled reports whether no client can hold a lock as an ordinary key of a pool.
func (t *Table) IsSettled(pool string, key []byte) bool {
	k, ok := t.view.Load().pools[pool]
	return ok && k.settled(key)
}

// IsCounterSettled reports whether a pool has no number that a counter has yet to adopt.
func (t *Table) IsCounterSettled(pool string, key []byte) bool {
	k, ok := t.view.Load().pools[pool]
	return ok && k.settledCounters(key)
}

// Waiting returns the patterns of this proxy whose keys it refuses until they are binding in a pool. They must not be changed.
func (t *Table) Waiting(pool string) []state.Pattern { return t.view.Load().pools[pool].waiting }

// AwaitsBinding reports whether some of these are on their way to being binding, in any pool.
func (t *Table) AwaitsBinding() bool {
	return slices.ContainsFunc(t.view.Load().refused, func(r refusal) bool { return r.cause == isPending })
}

// Unbound returns the patterns of the file whose keys other proxies may still serve from a pool with a plan.
func (t *Table) Unbound(pool string) []state.Pattern {
	v := t.view.Load()
	return v.file.unboundIn(pool, v.pools[pool].planned)
}

// Unfollowed returns the latest argument of Heed. isKnown is false until Heed or Follow has been called.
func (t *Table) Unfollowed(pool string) (found Unfollowed, isKnown bool) {
	k := t.view.Load().pools[pool]
	return k.unfollowed, k.isKnown
}
