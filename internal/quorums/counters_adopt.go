package quorums

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/dbkey"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/wording"
)

const (
	// proxiesPatience is how long an adoption waits for proxies that have just started, and so show no patterns yet. proxiesPoll is
	// how often it looks.
	proxiesPatience, proxiesPoll = 4 * time.Second, 500 * time.Millisecond
	// maxAdopted limits the counters of one adoption.
	maxAdopted = 1_000_000
	// maxExamples limits api.SomeKeys.Examples.
	maxExamples = 3
)

// adoption is one call of AdoptCounters. It changes no counter before it has read all numbers twice, some time apart.
type adoption struct {
	all    *Quorums
	setup  *setup
	force  bool
	awaits func(what string)

	mu        sync.Mutex // during the search
	result    api.Adoption
	unadopted map[string]*counterPair
	behind    []*counterPair // at most maxAccounted
	// poolErr is the first failure of a pool, and quorumErr that of a quorum.
	poolErr, quorumErr error
	isCutShort         bool // by maxAdopted
}

// AdoptCounters is that of api.Counters. The caller must prevent reloads until it returns. awaits is told what the
// adoption waits for, perhaps by several goroutines.
func (all *Quorums) AdoptCounters(ctx context.Context, force bool, awaits func(what string)) (api.Adoption, error) {
	a := &adoption{all: all, setup: all.current.Load(), force: force, awaits: awaits, unadopted: map[string]*counterPair{}}
	if len(a.setup.counterPatterns()) == 0 {
		return api.Adoption{}, api.Refused("this proxy has no counters on a quorum: give all proxies the pattern first")
	}
	placement := all.pools.Placement()
	for _, step := range []func(context.Context) error{a.awaitProxies, a.search, a.confirm, a.account, a.adopt} {
		if err := step(ctx); err != nil {
			return a.result, err
		}
	}
	all.recheckUnadopted(ctx)
	all.recheckBehind(ctx)
	signal(all.hidden.news)
	if err := all.recordSettled(ctx, a.setup, placement, true); err != nil {
		return a.result, a.stopped(err)
	}
	return a.result, nil
}

// overrule returns the refusal for an obstacle, unless that is nil or force is set.
func (a *adoption) overrule(obstacle error, advice string) error {
	switch {
	case obstacle == nil:
	case a.force:
		a.result.Skipped = cmp.Or(a.result.Skipped, obstacle.Error())
	default:
		return api.Refused("no counter was changed: %v. %s", obstacle, advice)
	}
	return nil
}

func (a *adoption) stopped(cause error) error {
	advice := "run the command again"
	if counter.IsAtMaxKeys(cause) {
		advice = fmt.Sprintf("raise max_keys to make room for %s, reload, and then run the command again",
			wording.Count(len(a.unadopted)-a.result.Adopted.Count, "more counter"))
	}
	if a.result.Restored && a.result.Adopted.Count > 0 {
		advice += ". The quorum was restored from a backup, so raise the adopted counters above all numbers that they may have given since"
	}
	return api.Refused("the adoption has stopped after %s (%v): %s", wording.Count(a.result.Adopted.Count, "counter"), cause, advice)
}

// awaitProxies returns an error if another proxy may still count in the ordinary keys.
func (a *adoption) awaitProxies(ctx context.Context) error {
	a.awaits("all proxies to show the patterns")
	world := a.all.World
	for end := world.Clock() + proxiesPatience; ; {
		err := a.all.pools.CheckProxies(ctx, true)
		if err == nil || a.force || world.Clock() >= end || ctx.Err() != nil {
			return a.overrule(err, "Numbers could be given twice unless all proxies have the patterns, and all servers answer. "+
				"Run the command again when they do, or add --force")
		}
		world.Wait(ctx, world.Clock()+proxiesPoll, nil)
	}
}

// search fills a.unadopted, and reports all other ordinary keys.
func (a *adoption) search(ctx context.Context) error {
	a.awaits("the search through the pools")
	seen := 0
	_, err := a.all.scanPools(ctx, a.setup, true, func(names []string) {
		list, err := a.all.compare(ctx, a.setup, names, patterns.AllPools)
		if err != nil {
			return
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, c := range list {
			a.sort(c)
		}
		seen += len(list)
		a.awaits("the search through the pools, which has found " + wording.Count(seen, "key"))
	})
	a.poolErr = cmp.Or(err, a.poolErr)
	return a.obstacle(ctx)
}

// sort takes the result for an ordinary key.
func (a *adoption) sort(c *counterPair) {
	switch {
	case c.err != nil:
		a.quorumErr = cmp.Or(a.quorumErr, c.err)
	case c.register.IsUsed:
		addKey(&a.result.Used, describeKey(c.name))
		if c.isBehind() && len(a.behind) < maxAccounted {
			a.behind = append(a.behind, c)
		}
	case c.number.Found && len(a.unadopted) == maxAdopted:
		a.isCutShort = true
	case c.number.Found:
		a.unadopted[c.name] = c
	case c.number.IsOther:
		addKey(&a.result.Others, describeKey(c.name))
	}
	if c.err == nil {
		a.poolErr = cmp.Or(a.poolErr, c.doubt())
	}
}

// obstacle returns an error unless the numbers that were read are all that there are, or will have to do.
func (a *adoption) obstacle(ctx context.Context) error {
	if err := cmp.Or(ctx.Err(), a.quorumErr); err != nil {
		return a.stopped(err)
	}
	return a.overrule(a.poolErr, "Run the command again when all servers are in use, or add --force to do without their numbers")
}

// confirm reads the numbers again when the commands have ended that were on their way. A change also betrays a client that bypasses
// the proxies, or a proxy that does not show itself.
func (a *adoption) confirm(ctx context.Context) error {
	if len(a.unadopted) == 0 {
		return nil
	}
	a.awaits("the last commands on the ordinary keys")
	a.all.World.Wait(ctx, a.all.World.Clock()+max(time.Second, a.setup.moves.current.poolTimeout), nil)
	if err := a.awaitProxies(ctx); err != nil {
		return err
	}
	first := a.unadopted
	a.unadopted = map[string]*counterPair{}
	var changed error
	for names := range slices.Chunk(slices.Sorted(maps.Keys(first)), patterns.CounterBatch) {
		list, err := a.all.compare(ctx, a.setup, names, patterns.AllPools)
		if err != nil {
			return a.stopped(err)
		}
		for _, c := range list {
			if a.sort(c); c.isUnadopted() && c.number.N != first[c.name].number.N {
				changed = fmt.Errorf("a client still changes the ordinary key %s", describeKey(c.name))
			}
		}
		a.awaits(fmt.Sprintf("a second look at the ordinary keys, %d of %d", len(a.unadopted), len(first)))
	}
	return cmp.Or(a.obstacle(ctx), a.overrule(changed, "Stop it, or let it use a proxy with the patterns, and run the command again"))
}

// account reports the counters that are behind, and records the numbers that are no reason for a warning: those that are about to be
// adopted, and with force all others.
func (a *adoption) account(ctx context.Context) error {
	behind, err := a.all.findBehind(ctx, a.behind)
	if err != nil {
		return a.stopped(err)
	}
	slices.SortFunc(behind, byName)
	for _, c := range behind {
		addKey(&a.result.Behind, fmt.Sprintf("%s (%d, not %d)", describeKey(c.name), c.register.N, c.number.N))
	}
	list := slices.SortedFunc(maps.Values(a.unadopted), byName)
	if err := byQuorum(list, func(q *runner, _ []*counterPair) error {
		return a.all.editRecord(ctx, q, func(r *counterRecord) { a.result.Restored = a.result.Restored || r.Restored })
	}); err != nil {
		return a.stopped(err)
	}
	if a.force {
		list = append(list, behind...)
	}
	if err := cmp.Or(a.all.account(ctx, list), a.all.noteBehind(ctx, behind)); err != nil {
		return a.stopped(err)
	}
	return nil
}

func byName(x, y *counterPair) int { return cmp.Compare(x.name, y.name) }

// adopt writes the numbers to the quorums.
func (a *adoption) adopt(ctx context.Context) error {
	all := slices.SortedFunc(maps.Values(a.unadopted), byName)
	for list := range slices.Chunk(all, patterns.CounterBatch) {
		if err := a.all.onQuorums(ctx, list, func(c *counterPair, done func()) {
			c.keys.quorum.counters.Adopt(&c.keys.settings, c.name, c.number.N, func(adopted bool, err error) {
				c.register.IsUsed, c.err = !adopted, err
				done()
			})
		}); err != nil {
			return a.stopped(err)
		}
		for _, c := range list {
			if c.err != nil || c.register.IsUsed { // another adoption was faster
				a.sort(c)
				continue
			}
			if addKey(&a.result.Adopted, fmt.Sprintf("%s (%d)", describeKey(c.name), c.number.N)); c.number.Expires {
				addKey(&a.result.Expiring, describeKey(c.name))
			}
		}
		if a.quorumErr != nil {
			return a.stopped(a.quorumErr)
		}
		a.awaits(fmt.Sprintf("the quorum to store the numbers, %d of %d", a.result.Adopted.Count, len(all)))
	}
	if a.isCutShort {
		return a.stopped(errors.New("the limit for one run"))
	}
	return nil
}

func addKey(keys *api.SomeKeys, description string) {
	if keys.Count++; len(keys.Examples) < maxExamples {
		keys.Examples = append(keys.Examples, description)
	}
}

// describeKey quotes the beginning of a result of dbkey.Name.
func describeKey(name string) string {
	database, key := dbkey.Split(name)
	if database == 0 {
		return fmt.Sprintf("%.64q", key)
	}
	return fmt.Sprintf("%.64q in database %d", key, database)
}
