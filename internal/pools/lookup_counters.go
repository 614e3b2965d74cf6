package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/dbkey"
	"ringmain/internal/fleet"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/follow"
	"ringmain/internal/servererr"
	"ringmain/internal/state"
	"ringmain/proxy"
	"ringmain/resp"
	"ringmain/router"
)

// This file implements quorums.CounterPools. Names are results of dbkey.Name.

// A lookup waits for a server that admits no commands, as during a switch. It tries again after busyPause, up to busyAttempts times.
const busyPause, busyAttempts = 10 * time.Millisecond, 100

// hasFleet reports whether a coordinator settles the pool's patterns, or may turn out to.
func (p *pool) hasFleet() bool {
	_, inFleet := p.rerouter.(*fleet.Fleet)
	return inFleet || p.awaitsPlan()
}

// counterPlace is where clients would find the ordinary key of a counter.
type counterPlace struct {
	router.Place
	inFleet bool
	// ofNewcomer is set if the key's home is one, which is not asked like other servers.
	ofNewcomer bool
}

func (all *Pools) coreOf(loop ioloop.Loop) *proxy.Core {
	return all.loops.list[slices.IndexFunc(all.loops.list, func(l Loop) bool { return l.Loop == loop })].Core
}

func (all *Pools) counterPlaces(placed *router.Snapshot, name string, reach patterns.Reach) (places []counterPlace) {
	database, key := dbkey.Split([]byte(name))
	pools := all.current.Load().pools
	for _, scope := range copies.Scopes(placed, all.cfg()) {
		pool := placed.PoolOf(scope, key).Name
		at := counterPlace{placed.PickIn(scope, database, key), pools[pool] != nil && pools[pool].hasFleet(), pools[pool].isNewcomer(placed.Home(scope, key).Server)}
		if at.ofNewcomer && !at.Rerouted {
			continue
		}
		isSettled := reach == patterns.UnsettledFleets
		if at.inFleet {
			isSettled = reach != patterns.AllPools && all.patterns.IsCounterSettled(pool, key)
		}
		if !isSettled && placed.MaySelect(scope, database) && !slices.Contains(places, at) {
			places = append(places, at)
		}
	}
	return places
}

// MayHaveNumber implements quorums.CounterPools.
func (all *Pools) MayHaveNumber(loop ioloop.Loop, name string, reach patterns.Reach) bool {
	return len(all.counterPlaces(all.coreOf(loop).Servers.Snapshot(), name, reach)) > 0
}

// Number implements quorums.CounterPools.
func (all *Pools) Number(loop ioloop.Loop, name string, reach patterns.Reach, done func(patterns.Number)) {
	all.askForNumber(loop, name, reach, busyAttempts, done)
}

func (all *Pools) askForNumber(loop ioloop.Loop, name string, reach patterns.Reach, attempts int, done func(patterns.Number)) {
	set := all.coreOf(loop).Servers
	placed := set.Snapshot()
	database, key := dbkey.Split(name)
	requests := [][]byte{resp.AppendCommand(nil, "GET", key), resp.AppendCommand(nil, "PTTL", key)}
	isBusy := func(at counterPlace) bool { return !set.Server(at.Server).Admits(len(requests[0]) + len(requests[1])) }
	places := all.counterPlaces(placed, name, reach)
	if attempts > 1 && slices.ContainsFunc(places, isBusy) {
		loop.After(busyPause, func() { all.askForNumber(loop, name, reach, attempts-1, done) })
		return
	}
	l := &numberLookup{places: places, replies: make([][]byte, 2*len(places)), pending: 2*len(places) + 1, done: done}
	for i, at := range places {
		if at.Rerouted && !at.ofNewcomer {
			l.fail(at, errors.New("its server is out, and may return with a number"))
		}
		for k, request := range requests {
			if isBusy(at) {
				l.fail(at, errors.New("its server is busy"))
				l.result.IsSlow = true
				l.end()
				continue
			}
			set.Server(at.Server).Conn(2, placed.DatabaseAt(at.Place, database)).Send(l, uint64(2*i+k), request, false, false)
		}
	}
	l.end()
}

// numberLookup collects the replies to GET and PTTL from each place. It implements backend.Receiver.
type numberLookup struct {
	places  []counterPlace
	replies [][]byte // two for each place
	pending int
	result  patterns.Number
	done    func(patterns.Number)
}

// Reply implements backend.Receiver.
func (l *numberLookup) Reply(seq uint64, b []byte, last bool) {
	reply := append(l.replies[seq], b[:min(len(b), maxLookupReply-len(l.replies[seq]))]...)
	if l.replies[seq] = reply; !last {
		return
	}
	defer l.end()
	text, _ := resp.Bulk(reply)
	n, isNumber := resp.ParseInteger(text)
	switch r := &l.result; {
	case seq%2 == 1: // only for the report of an adoption
		ms, ok := resp.Integer(reply)
		r.Expires = r.Expires || ok && ms >= 0
	case isNumber:
		if !r.Found || n > r.N {
			r.N, r.Found = n, true
		}
	case resp.IsNull(reply), isForbiddenKey(reply):
	case !resp.IsError(reply), servererr.OfReply(reply) == servererr.WrongType:
		r.IsOther = true
	default:
		l.fail(l.places[seq/2], fmt.Errorf("its server answers GET with %q", strings.TrimSpace(string(reply))))
	}
}

// isForbiddenKey reports whether a reply denies Ringmain's account a key, which clients then cannot have used.
func isForbiddenKey(reply []byte) bool {
	return servererr.OfReply(reply) == servererr.NoPermission && strings.Contains(string(reply), "permissions to access")
}

// Failed implements backend.Receiver. Unlike a lock, a number can outlast its server's process, so no failure shows that there is none.
func (l *numberLookup) Failed(seq uint64, f *backend.Failure) {
	l.fail(l.places[seq/2], fmt.Errorf("node %s %s", f.Node, f.Reason))
	l.result.IsSlow = l.result.IsSlow || !f.Rebuffed
	l.end()
}

func (l *numberLookup) fail(at counterPlace, err error) {
	l.result.Err, l.result.InFleet = err, l.result.InFleet || at.inFleet
}

func (l *numberLookup) end() {
	if l.pending--; l.pending == 0 {
		l.done(l.result)
	}
}

// counterPools returns the pools that can have the ordinary keys of counters.
func (all *Pools) counterPools() (list []*pool) {
	current := all.current.Load()
	for name, p := range inOrder(current.pools) {
		for _, pattern := range current.Config.Patterns() {
			if pattern.Kind == proxy.KindCounter && !pattern.Owner() && current.Config.MayRouteTo(name, pattern.Keys) {
				list = append(list, p)
				break
			}
		}
	}
	return list
}

// counterPoolNames returns those of counterPools, with or without the pools of fleets.
func (all *Pools) counterPoolNames(withFleets bool) (names []string) {
	for _, p := range all.counterPools() {
		if withFleets || !p.hasFleet() {
			names = append(names, p.name)
		}
	}
	return names
}

// FindCounters implements quorums.CounterPools.
func (all *Pools) FindCounters(ctx context.Context, everywhere bool, match string, wanted func(key []byte) bool, found func(name string)) (searched int, err error) {
	mayLoseFleet := slices.ContainsFunc(all.counterPools(), func(p *pool) bool { return p.sidecar != nil && p.awaitsPlan() })
	names := all.counterPoolNames(everywhere)
	if len(names) > 0 {
		err = all.guard.FindCounters(ctx, names, everywhere, match, wanted, found)
	}
	if err == nil && mayLoseFleet && !everywhere {
		err = errors.New("a pool may have no fleet")
	}
	if err == nil && !everywhere && slices.ContainsFunc(all.counterPools(), (*pool).mayHaveNewcomers) {
		err = errors.New("clients may still count on a server that its pool has not adopted")
	}
	return len(names), err
}

// CheckProxies implements quorums.CounterPools.
func (all *Pools) CheckProxies(ctx context.Context, everywhere bool) error {
	inFleet := map[string]bool{}
	for _, p := range all.counterPools() {
		if inFleet[p.name] = p.hasFleet() && !p.holdsMisplacedKeys(); !inFleet[p.name] || !everywhere {
			continue
		}
		unbound := all.patterns.Unbound(p.name)
		if i := slices.IndexFunc(unbound, func(one state.Pattern) bool { return !one.IsLock() }); i >= 0 {
			return fmt.Errorf("the fleet of pool %s does not heed the pattern %q yet", p.name, unbound[i].Keys)
		}
	}
	return all.guard.CheckPatterns(ctx, all.counterPoolNames(everywhere), all.patterns.File().Digest(), func(pool, list string) ([]string, bool) {
		return patterns.IgnorersIn(list), inFleet[pool]
	})
}

// Placement implements quorums.CounterPools.
func (all *Pools) Placement() string {
	cfg := *all.cfg()
	cfg.Locks, cfg.Counters = nil, nil
	return follow.PlacementOf(&cfg) + " " + cfg.DatabaseSet().String()
}

// noteAddresses returns the servers that keep the pool's note about counters.
func (p *pool) noteAddresses() (addresses []string) {
	const most = 3
	for _, server := range (guarded{p.all}).Present().Primaries(p.name) {
		if server.Address != "" && p.Config().Embedded == 0 && len(addresses) < most {
			addresses = append(addresses, server.Address)
		}
	}
	return addresses
}

func (p *pool) counterNote() cost.Note { return cost.HasCounters(p.name, p.Config().Database) }

// NoteCounters implements quorums.CounterPools.
func (all *Pools) NoteCounters(ctx context.Context) {
	for _, p := range all.counterPools() {
		_ = p.counterNote().Write(ctx, p.access.Load(), p.noteAddresses(), all.world.Now()) // it only serves a report
	}
}

// HadCounters implements quorums.CounterPools.
func (all *Pools) HadCounters(ctx context.Context) (pools []string) {
	const todayAndYesterday = 2
	for name, p := range inOrder(all.current.Load().pools) {
		if !p.Config().Preconnect { // a mere report is no reason to connect
			continue
		}
		a := p.access.Load()
		_, withScripts := cost.Glance(ctx, a, p.noteAddresses())
		if noted, _ := p.counterNote().Read(ctx, a, withScripts, all.world.Now(), todayAndYesterday); noted {
			pools = append(pools, name)
		}
	}
	return pools
}

// FleetKeepsCounters implements quorums.CounterPools.
func (all *Pools) FleetKeepsCounters(pool string) bool {
	planned, _ := all.patterns.Planned(pool)
	found, _ := all.patterns.Unfollowed(pool)
	return slices.ContainsFunc(slices.Concat(planned, found.Patterns), func(p state.Pattern) bool { return !p.IsLock() && !p.Leaving })
}

// expectKeys is that of patterns.Quorums. The coordinator of a fleet goes by the plan instead, see state.Plan.UnsettleCounters.
func (all *Pools) expectKeys(ctx context.Context) (done func()) {
	if all.patternWatch == nil {
		return func() {}
	}
	return all.patternWatch.quorums.ExpectKeys(ctx)
}

func (h host) FindUnadopted(ctx context.Context, p state.Pattern, names []string) (bool, error) {
	if !h.all.patterns.File().Serves(p) {
		return false, errors.New("the coordinator lacks the pattern")
	}
	return h.all.patternWatch.quorums.FindUnadopted(ctx, names)
}

func (h host) Unadopted() []string { return h.all.patternWatch.quorums.Unadopted() }
