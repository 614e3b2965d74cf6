package quorums

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/proxy"
)

// A key that is a lock now may have been an ordinary key until this process started or reloaded, or may still be one for
// another proxy. Its holder is then only known to the pool. So Ringmain looks the key up there before each command on the lock,
// until a search of the pools has shown that no such holder is left.

// Pools finds ordinary keys. Times are replies to PTTL: milliseconds, -1 for a key without a TTL, and -2 for no key.
type Pools interface {
	// PTTL looks a key up wherever clients would find it if it were an ordinary key. It must be called on the event loop, and calls
	// done once there, perhaps before it returns. err is set if one of these places has not answered. PTTL does not keep key.
	PTTL(loop ioloop.Loop, key []byte, done func(ms int64, err error))
	// FindKeys calls found, from several goroutines, for the wanted keys on all servers. match is a glob that all of them match, or "".
	// complete is false if a server has not answered or has too many keys. alone is false if other proxies may use the servers with
	// another configuration.
	FindKeys(ctx context.Context, match string, wanted func(key []byte) bool, found func(key string, ms int64)) (complete, alone bool)

	// The coordinator of a fleet searches its pool for all proxies, see package patterns. FindKeys leaves such a pool out, and so does
	// PTTL once the key's pattern is settled. AwaitsSettling reports whether a pattern is not.
	AwaitsSettling() bool
	// UseQuorums lets the fleets agree on the patterns. It is called before the pools start.
	UseQuorums(patterns.Quorums)
	// AwaitPatterns waits a few seconds at most, until this proxy knows which patterns are settled, and its fleets heed the others.
	// areNew is false if the process that this one replaces had the same patterns.
	AwaitPatterns(areNew bool)
	// RefuseClaimed returns when all event loops refuse the keys that claims returns, instead of those from the previous call. claims
	// must not block.
	RefuseClaimed(claims func() []*proxy.QuorumKeys)

	CounterPools
}

const (
	noKey, noTTL = -2, -1 // replies to PTTL
	// maxHolders and maxHolderKey limit the keys that are remembered, and their length in bytes.
	maxHolders, maxHolderKey = 10_000, 1024
	// lookupPatience is how long a command waits for a lookup that it can do without.
	lookupPatience = 250 * time.Millisecond
	// maxHeld limits the TTL of an ordinary key, so that times cannot overflow.
	maxHeld = 100 * 365 * 24 * time.Hour
)

// ordinaryHolders knows whether clients may hold ordinary keys that are locks under some rules. Any goroutine may use it.
type ordinaryHolders struct {
	rules *rules
	over  atomic.Bool // lookUntil has passed
	// countersSettled is set once the pools without a fleet have no number that a counter has yet to adopt.
	countersSettled atomic.Bool

	mu sync.Mutex
	// assumedUntil is when locks end that were taken before the process started, or before other proxies read a new pattern, if their TTL
	// is not known. After a reload, moves waits for such locks.
	assumedUntil time.Time
	lookUntil    time.Time            // the end of the lookups
	searched     bool                 // a search has found all holders, and no other proxy can add any
	held         map[string]time.Time // the expiry of keys that were found
}

// newOrdinaryHolders is called when the rules r come into force. former is for the rules before a reload, or nil.
func newOrdinaryHolders(r *rules, former *ordinaryHolders, now time.Time) *ordinaryHolders {
	o := &ordinaryHolders{rules: r, assumedUntil: now, held: map[string]time.Time{}}
	o.resume(now)
	if former != nil {
		former.mu.Lock()
		defer former.mu.Unlock()
		maps.Copy(o.held, former.held)
		o.assumedUntil = former.assumedUntil
	}
	return o
}

// resume begins the lookups, because clients may take ordinary keys until the time last.
func (o *ordinaryHolders) resume(last time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.rules
	o.lookUntil, o.searched = later(o.lookUntil, last.Add(longestLockLife+r.poolTimeout)), false
	for _, one := range r.list {
		o.assumedUntil = later(o.assumedUntil, last.Add(one.lockLife+r.poolTimeout))
	}
	o.over.Store(!slices.ContainsFunc(r.list, func(one rule) bool { return one.lock }))
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// record takes note of a reply to PTTL, and returns until when the key counts as held.
func (o *ordinaryHolders) record(key string, ms int64, now time.Time) (until time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case ms == noKey && o.held[key].After(now) && o.assumedUntil.After(now):
		// The key may be on a server that the present list of the pool does not select.
		if until = o.held[key]; until.After(o.assumedUntil) {
			until = o.assumedUntil
		}
	case ms == noTTL:
		until = o.assumedUntil
	case ms >= 0:
		until = now.Add(time.Duration(min(ms, maxHeld.Milliseconds())+1) * time.Millisecond)
	}
	delete(o.held, key)
	if until.After(now) && len(o.held) < maxHolders && len(key) <= maxHolderKey {
		o.held[key] = until
	}
	o.lookUntil = later(o.lookUntil, until)
	return until
}

// looks reports whether commands on locks still need a lookup.
func (o *ordinaryHolders) looks(world World) bool {
	if o.over.Load() {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if world.Now().After(o.lookUntil) {
		o.over.Store(true)
		clear(o.held)
	}
	return !o.over.Load()
}

// assumed returns until when a key counts as held if its server does not answer. The search says nothing about the pools that it has left
// to a coordinator, which may await their settling.
func (o *ordinaryHolders) assumed(key string, awaitsSettling bool) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.searched && !awaitsSettling {
		return o.held[key]
	}
	return later(o.held[key], o.assumedUntil)
}

// search searches the pools once. It returns true if the result is final.
func (o *ordinaryHolders) search(ctx context.Context, world World, pools Pools, news *newKeys) (final bool) {
	began := world.Now()
	var globs []string
	for _, one := range o.rules.list {
		if one.lock {
			globs = append(globs, one.pattern)
		}
	}
	match := ""
	if len(globs) == 1 {
		match = globs[0]
	}
	var last time.Time // when the last holder ends; under o.mu
	isLock := func(key []byte) bool {
		return o.rules.ruleFor(key).lock && !strings.HasPrefix(string(key), config.Reserved)
	}
	complete, alone := pools.FindKeys(ctx, match, isLock, func(key string, ms int64) {
		until := o.record(key, ms, world.Now())
		o.mu.Lock()
		defer o.mu.Unlock()
		last = later(last, until)
	})
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.searched = complete && alone && news.wereReadAt(began); o.searched {
		o.lookUntil = last
	}
	return o.searched
}

// UsePools makes locks respect the holders of ordinary keys. Call it before Start, and run SearchPools once the pools have started.
func (all *Quorums) UsePools(pools Pools) {
	all.pools = pools
	pools.UseQuorums(all)
}

// needsLookups reports whether commands on locks must ask the pools.
func (all *Quorums) needsLookups(o *ordinaryHolders) bool {
	return o.looks(all.World) || all.pools != nil && all.pools.AwaitsSettling()
}

// AwaitSearch waits up to a second for the first searches, then for the quorums' patterns, and then for Pools.AwaitPatterns.
// Call it before clients can connect.
func (all *Quorums) AwaitSearch() {
	end := all.World.Clock() + time.Second
	all.World.Wait(context.Background(), end, all.searched)
	all.World.Wait(context.Background(), end, all.hidden.searched)
	all.awaitClaims()
	s := all.current.Load()
	before, _ := inheritedRules(all.Inherited, s)
	all.pools.AwaitPatterns(before == nil || !before.equal(s.moves.current))
}

// SearchPools searches the pools for holders of ordinary keys, at once and after each reload that changes the rules. If a result is
// not final, it repeats the search with growing pauses. Meanwhile, it looks after the counters that a change of
// the patterns hides. It returns nil when ctx ends.
func (all *Quorums) SearchPools(ctx context.Context) error {
	work := pace.Group{World: all.World}
	defer work.Wait()
	work.Go(func() { all.settleCounters(ctx) })
	work.Go(func() { all.watchRemovals(ctx) })
	work.Go(func() { all.watchClaims(ctx) })
	searched := sync.OnceFunc(func() { close(all.searched) })
	for o, pause := all.current.Load().ordinary, time.Second; ; {
		again := pace.Never
		if o.looks(all.World) && !o.search(ctx, all.World, all.pools, all.newKeys) {
			again = all.World.Clock() + pause
		}
		searched()
		changed := all.World.Wait(ctx, again, all.rulesChanged)
		switch {
		case ctx.Err() != nil:
			return nil
		case changed && cmp.Or(all.toSearch.Load(), o) == o: // the lookups have resumed
			pause = time.Second
		case changed:
			o, pause = all.toSearch.Load(), time.Second
			signal(all.hidden.news)
			signal(all.hidden.rulesChanged)
		default:
			pause = min(4*pause, longestLockLife)
		}
	}
}

// lockExecutor executes commands on locks unless a client holds one of their keys as an ordinary key. It implements proxy.Executor.
type lockExecutor struct {
	all      *Quorums
	ordinary *ordinaryHolders
	next     proxy.Executor
}

// Execute implements proxy.Executor.
func (x *lockExecutor) Execute(loop ioloop.Loop, call proxy.QuorumCall, done misfit.ReplyFunc) (cancel func()) {
	if x.all.pools == nil || !x.all.needsLookups(x.ordinary) || len(call.Keys) > maxLookups {
		return x.next.Execute(loop, call, done)
	}
	c := &checkedCall{lockExecutor: x, loop: loop, call: call.Copy(nil), done: done, pending: len(call.Keys)}
	// Holders of the lock on the quorum must be able to extend and release it while a server of a pool is down.
	c.needsAll = slices.ContainsFunc(call.Keys, func(i int) bool { return x.assumed(string(call.Args[i])).After(x.all.World.Now()) }) &&
		lock.MayGrant(voting.Command{Name: call.Name, Args: call.Args, Text: call.Text})
	if !c.needsAll {
		c.timer = loop.After(lookupPatience, c.proceed)
	}
	for _, i := range call.Keys {
		key := string(call.Args[i])
		x.all.pools.PTTL(loop, call.Args[i], func(ms int64, err error) { c.found(key, ms, err) })
	}
	return c.cancel
}

func (x *lockExecutor) assumed(key string) time.Time {
	return x.ordinary.assumed(key, x.all.pools.AwaitsSettling())
}

// maxLookups is the maximum number of keys in a command on locks. The lock engine refuses commands with more.
const maxLookups = 1024

// checkedCall is a command on locks that waits for its lookups. Only the client's event loop uses it.
type checkedCall struct {
	*lockExecutor
	loop       ioloop.Loop
	call       proxy.QuorumCall
	done       misfit.ReplyFunc
	pending    int          // lookups without a result
	needsAll   bool         // the command is refused if a lookup fails
	timer      ioloop.Timer // nil if needsAll is set
	decided    bool         // it was refused or passed on
	cancelled  bool         // before it was decided
	cancelNext func()       // from the next executor
}

// found takes the result of a lookup.
func (c *checkedCall) found(key string, ms int64, err error) {
	now, until, why := c.all.World.Now(), time.Time{}, ""
	switch {
	case err == nil || ms != noKey:
		until, why = c.ordinary.record(key, ms, now), "which was found in a pool"
	case c.needsAll:
		until, why = c.assumed(key), "and its pool cannot be asked: "+err.Error()
	}
	if c.pending--; until.After(now) {
		c.refuse(fmt.Sprintf("NOQUORUM a client may hold this lock as an ordinary key, %s. Try again in %d s", why, (until.Sub(now)+time.Second-1)/time.Second))
	} else if c.pending == 0 {
		c.proceed()
	}
}

// decide reports whether the command was still waiting.
func (c *checkedCall) decide() bool {
	if c.decided {
		return false
	}
	if c.decided = true; c.timer != nil {
		c.timer.Stop()
	}
	return true
}

func (c *checkedCall) proceed() {
	if !c.decide() {
		return
	}
	answered := false
	c.cancelNext = c.next.Execute(c.loop, c.call, func(reply []byte, err *misfit.Error) {
		answered = true
		c.done(reply, err)
	})
	if c.cancelled && !answered {
		c.cancel()
	}
}

func (c *checkedCall) refuse(text string) {
	if c.decide() {
		c.done.Fail(misfit.Failure(text))
	}
}

// cancel leaves it to the engine what a cancelled command does: a release, for example, must not get lost.
func (c *checkedCall) cancel() {
	switch {
	case c.cancelNext != nil:
		c.cancelNext()
	case !c.decided:
		c.cancelled = true
	}
}
