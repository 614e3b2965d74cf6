package quorums

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/dbkey"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/ioloop"
)

// A counter may have been an ordinary key until its pattern was deployed. So an unused counter only starts if the pools have no number in
// that key. Otherwise, it is refused until an operator lets it adopt the number. The lookups end when the pattern is settled: a search has
// shown that no such number is left, and no proxy can add one.

// CounterPools finds the ordinary keys of counters. Names are results of dbkey.Name.
type CounterPools interface {
	// Number looks a key up wherever clients would find it, and calls done as Pools.PTTL does. MayHaveNumber reports whether there is such a
	// place. Both must be called on the event loop.
	Number(loop ioloop.Loop, name string, reach patterns.Reach, done func(patterns.Number))
	MayHaveNumber(loop ioloop.Loop, name string, reach patterns.Reach) bool
	// Newcomer names a server that waits for its adoption, and may have the number of a counter whatever the key's place, or returns "".
	// It must be called on the event loop. Number leaves such servers out, and NumbersOfNewcomers returns what they have for each name.
	Newcomer(loop ioloop.Loop, name string) (pool, node string)
	NumbersOfNewcomers(ctx context.Context, names []string) []patterns.Number
	// FindCounters is like Pools.FindKeys. It returns how many pools it has searched, and an error if it may have missed keys. Unless
	// everywhere is set, it leaves out the pools of fleets, and fails for very large databases.
	FindCounters(ctx context.Context, everywhere bool, match string, wanted func(key []byte) bool, found func(name string)) (searched int, err error)
	// CheckProxies returns an error if another proxy may serve counters as ordinary keys from these pools.
	CheckProxies(ctx context.Context, everywhere bool) error
	// Placement is the same for proxies that look for ordinary keys in the same places.
	Placement() string

	// NoteCounters leaves a note on the pools' servers that this proxy has counters. HadCounters returns the pools with such a note from
	// today or yesterday.
	NoteCounters(ctx context.Context)
	HadCounters(ctx context.Context) (pools []string)
	// FleetKeepsCounters reports whether the plan of a pool has counters that are not being removed. It does not block.
	FleetKeepsCounters(pool string) bool
}

const (
	unadoptedRefusal = "NOQUORUM this counter has not adopted the number in its ordinary key, and would start over. " +
		"When all proxies have its pattern, run: ringmain quorum adopt"
	unaskedRefusal = "NOQUORUM this counter is new, and its pool cannot be asked whether an ordinary key has its number: "
)

// counterKeys are the counters of one pattern. It implements counter.Ordinary, and is immutable.
type counterKeys struct {
	all      *Quorums
	setup    *setup
	quorum   *runner
	pattern  config.Pattern
	settings counter.Pattern
}

// countersOf returns the counters that have a key or its dbkey.Name, or nil.
func (s *setup) countersOf(name string) *counterKeys {
	key := []byte(dbkey.Key(name))
	for i, one := range s.moves.current.list {
		if one.matches(key) {
			return s.counters[i]
		}
	}
	return nil
}

// counterPatterns returns those that are on a quorum.
func (s *setup) counterPatterns() []*counterKeys {
	return slices.DeleteFunc(slices.Clone(s.counters), func(k *counterKeys) bool { return k == nil })
}

func (k *counterKeys) reach() patterns.Reach {
	if k.setup.ordinary.countersSettled.Load() {
		return patterns.UnsettledFleets
	}
	return patterns.Unsettled
}

// MayExist implements counter.Ordinary.
func (k *counterKeys) MayExist(name string) bool {
	return k.all.pools != nil && (k.all.pools.MayHaveNumber(k.quorum.loop, name, k.reach()) || k.newcomerRefusal(name) != "")
}

// newcomerRefusal returns the error for an unused counter while a server of its pool awaits its first use, and otherwise "".
func (k *counterKeys) newcomerRefusal(name string) string {
	pool, node := k.all.pools.Newcomer(k.quorum.loop, name)
	if pool == "" {
		return ""
	}
	return "NOQUORUM this counter is new, and its number may be on node " + node + ", which the pool has not adopted yet. " +
		"Run: ringmain quorum adopt, and then: ringmain adopt " + pool
}

// lookupPause is the time between two attempts to ask a slow pool.
const lookupPause = 50 * time.Millisecond

// LookUp implements counter.Ordinary. It leaves half of the deadline for the quorum. The record of a settled pattern may be outdated, so a
// slow pool gets all of the other half, unless an earlier lookup has just waited for it in vain.
func (k *counterKeys) LookUp(name string, done func(refusal string)) {
	if refusal := k.newcomerRefusal(name); refusal != "" {
		done(refusal)
		return
	}
	l, loop, limit := &counterLookup{counterKeys: k, name: name, done: done}, k.quorum.loop, k.settings.Deadline/2
	l.isPatient = k.quorum.embedded == nil && !k.all.hidden.poolIsSilent.Load()
	l.timers = [2]ioloop.Timer{
		loop.After(min(lookupPatience, limit/2), func() {
			if !l.isPatient {
				l.doWithoutPool(l.mayBeInFleet(), "")
			}
		}),
		loop.After(limit, func() {
			k.all.hidden.poolIsSilent.Store(true)
			l.doWithoutPool(l.mayBeInFleet(), unaskedRefusal+"no answer within "+limit.String())
		}),
	}
	l.ask()
}

func (l *counterLookup) ask() {
	if l.done != nil {
		l.all.pools.Number(l.quorum.loop, l.name, l.reach(), l.found)
	}
}

// counterLookup decides whether an unused counter may start. Only the quorum's event loop uses it.
type counterLookup struct {
	*counterKeys
	name      string
	isPatient bool // a slow pool gets the full time
	timers    [2]ioloop.Timer
	done      func(refusal string) // nil after its call
}

func (l *counterLookup) mayBeInFleet() bool {
	return l.all.pools.MayHaveNumber(l.quorum.loop, l.name, patterns.UnsettledFleets)
}

func (l *counterLookup) found(n patterns.Number) {
	if n.Err == nil {
		l.all.hidden.poolIsSilent.Store(false)
	}
	switch {
	case l.done == nil:
	case n.Found:
		l.all.addUnadopted(l.name)
		l.end(unadoptedRefusal)
	case n.IsSlow && l.isPatient:
		l.quorum.loop.After(lookupPause, l.ask)
	case n.Err != nil:
		l.doWithoutPool(n.InFleet, unaskedRefusal+n.Err.Error())
	default:
		l.end("")
	}
}

// doWithoutPool lets the counter start if its quorum has a record that the pattern was settled. Otherwise, it ends the lookup with
// refusal, unless that is "".
func (l *counterLookup) doWithoutPool(inFleet bool, refusal string) {
	if l.quorum.embedded != nil { // its counters start over with each process anyway
		l.end("")
		return
	}
	l.quorum.counters.Load(counterRecordName, func(text string, _ uint64, err error) {
		switch {
		case err == nil && decodeCounterRecord(text).settles(l.all.pools.Placement(), l.id(), inFleet):
			l.end("")
		case refusal != "":
			l.end(refusal)
		}
	})
}

func (l *counterLookup) end(refusal string) {
	if done := l.done; done != nil {
		l.done = nil
		l.timers[0].Stop()
		l.timers[1].Stop()
		done(cmp.Or(l.newcomerRefusal(l.name), refusal)) // the pool may have started meanwhile
	}
}
