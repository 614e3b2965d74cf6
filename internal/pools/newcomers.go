package pools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/dbkey"
	"ringmain/internal/fleet"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy"
	"ringmain/resp"
)

// A newcomer (see package state) may have the number of any counter, and its adoption deletes or hides the keys that belong elsewhere. So
// no counter starts while it waits, `quorum adopt` reads its numbers, and `adopt` is refused until the quorums have them.

// newcomers returns those of the pool. Any goroutine may call it.
func (p *pool) newcomers() []state.Listed {
	if p.holdsMisplacedKeys() {
		return slices.DeleteFunc(slices.Clone(p.rerouter.Layout().Servers), func(s state.Listed) bool { return s.Name == "" })
	}
	if sole, ok := p.rerouter.(*rerouting.Sole); ok {
		return sole.Newcomers()
	}
	return p.all.patterns.Newcomers(p.name)
}

// mayHaveNewcomers reports whether the pool of a sole proxy has some, or has yet to examine its servers.
func (p *pool) mayHaveNewcomers() bool {
	sole, ok := p.rerouter.(*rerouting.Sole)
	return ok && (!sole.IsServed() || len(sole.Newcomers()) > 0)
}

// holdsMisplacedKeys reports whether a new fleet does not start because of its servers' keys. Only its coordinator knows that.
func (p *pool) holdsMisplacedKeys() bool {
	f, inFleet := p.rerouter.(*fleet.Fleet)
	return inFleet && (f.Plan() == nil || !f.Plan().UsesServers()) && f.Obstacle().Code == state.KeysMisplaced
}

// isNewcomer reports whether the server with a number is one. p may be nil.
func (p *pool) isNewcomer(number int32) bool {
	if p == nil {
		return false
	}
	l := p.Layout()
	slot := int(number) - l.First
	return slot >= 0 && slot < len(l.Slots) && slices.ContainsFunc(p.newcomers(), func(s state.Listed) bool { return s.Name == l.Slots[slot].Name })
}

// Newcomer implements quorums.CounterPools.
func (all *Pools) Newcomer(loop ioloop.Loop, name string) (pool, node string) {
	placed, key := all.coreOf(loop).Servers.Snapshot(), []byte(dbkey.Key(name))
	for _, scope := range copies.Scopes(placed, all.cfg()) {
		if p := all.pool(placed.PoolOf(scope, key).Name); p != nil {
			if list := p.newcomers(); len(list) > 0 {
				return p.name, list[0].Name
			}
		}
	}
	return "", ""
}

// BlockedCounters names a newcomer of each pool that has any, if counters are routed there.
func (all *Pools) BlockedCounters() (list []api.HiddenCounters) {
	for _, p := range all.counterPools() {
		if waiting := p.newcomers(); len(waiting) > 0 {
			list = append(list, api.HiddenCounters{Newcomer: api.Newcomer{Pool: p.name, Node: waiting[0].Name}})
		}
	}
	return list
}

// NumbersOfNewcomers implements quorums.CounterPools.
func (all *Pools) NumbersOfNewcomers(ctx context.Context, names []string) []patterns.Number {
	numbers := make([]patterns.Number, len(names))
	for _, p := range all.counterPools() {
		for _, s := range p.newcomers() {
			err := p.access.Load().Do(ctx, s.Address, func(client redisconn.Client) error { return readNumbers(ctx, client, names, numbers) })
			for i := 0; err != nil && i < len(numbers); i++ {
				numbers[i].Err = fmt.Errorf("node %s of pool %s: %w", s.Name, p.name, err)
			}
		}
	}
	return numbers
}

// readNumbers adds what one server has under each name to the Number with the same index.
func readNumbers(ctx context.Context, client redisconn.Client, names []string, numbers []patterns.Number) error {
	byDatabase := map[int][]int{}
	for i, name := range names {
		database, _ := dbkey.Split(name)
		byDatabase[database] = append(byDatabase[database], i)
	}
	for _, database := range slices.Sorted(maps.Keys(byDatabase)) { // InDatabase cannot return to 0
		var values, ttls []*redis.Cmd
		first := direct.InDatabase(ctx, client, database, func(pipe redis.Pipeliner) {
			for _, i := range byDatabase[database] {
				values, ttls = append(values, pipe.Do(ctx, "GET", dbkey.Key(names[i]))), append(ttls, pipe.Do(ctx, "PTTL", dbkey.Key(names[i])))
			}
		})
		for k, i := range byDatabase[database] {
			text, err := values[k].Text()
			if failure := cmp.Or(failureOfGet(first), failureOfGet(err)); failure != nil {
				return failure
			}
			n, isNumber := resp.ParseInteger([]byte(text))
			ms, _ := ttls[k].Int64() // only for the report
			numbers[i] = numbers[i].With(patterns.Number{N: n, Found: isNumber, IsOther: !isNumber && !errors.Is(err, redis.Nil), Expires: ms > 0})
		}
	}
	return nil
}

// failureOfGet returns nil if an error only means that the key has no string.
func failureOfGet(err error) error {
	if err == nil || errors.Is(err, redis.Nil) || servererr.KindOf(err.Error()) == servererr.WrongType {
		return nil
	}
	return err
}

// planPatience is how long a coordinator waits until it follows its own plan.
const planPatience = 5 * time.Second

// checkNumbers is topology.Settings.CheckNumbers.
func (p *pool) checkNumbers(ctx context.Context, expected []state.Listed, empty bool) error {
	all, list := p.all, p.newcomers()
	isMissing := func(s state.Listed) bool { return !state.HasAddress(list, s.Address) }
	for end := all.world.Clock() + planPatience; slices.ContainsFunc(expected, isMissing); list = p.newcomers() {
		if all.world.Wait(ctx, all.world.Clock()+startPoll, nil); ctx.Err() != nil || all.world.Clock() > end {
			return state.Refused("nothing was changed, because the pool is just starting: run the command again")
		}
	}
	if len(list) == 0 {
		return nil
	}
	planned, _ := all.patterns.Planned(p.name)
	if i := slices.IndexFunc(planned, func(one state.Pattern) bool {
		return !one.IsLock() && !one.Leaving && !all.patterns.File().Serves(one)
	}); i >= 0 {
		return state.Refused(fmt.Sprintf("nothing was changed: node %s may have numbers of the counters %q, which the coordinator lacks. "+
			"Give all members the same patterns, and run the command again", list[0].Name, planned[i].Keys))
	}
	for _, s := range list {
		lacking, err := p.findLacking(ctx, s, empty)
		switch {
		case lacking != "":
			return state.Refused(fmt.Sprintf("nothing was changed: node %s has numbers that would be lost. %s, and then run this command again", s.Name, lacking))
		case err != nil:
			return state.Refused(fmt.Sprintf("nothing was changed: node %s may have numbers that would be lost, and they cannot be compared with "+
				"their counters (%v). Run the command again when the node and the quorum answer", s.Name, err))
		}
	}
	return nil
}

// findLacking returns the result of patterns.Quorums.FindLacking for the keys of a newcomer. Those that stay in place in a durable pool are
// left to the lookups. A cache may have to empty the server even without empty.
func (p *pool) findLacking(ctx context.Context, s state.Listed, empty bool) (lacking string, err error) {
	cfg, layout := p.all.cfg(), p.rerouter.Layout()
	owner, err := layout.Owner()
	if err != nil {
		return "", err
	}
	isAtStake := func(key []byte) bool {
		stays := !empty && p.Config().Refuge() == 0 && layout.Servers[owner(key)].Name == s.Name
		return !stays && !strings.HasPrefix(string(key), config.Reserved)
	}
	var names []string
	compare := func() {
		if lacking == "" && err == nil && len(names) > 0 {
			lacking, err = p.all.patternWatch.quorums.FindLacking(ctx, names)
		}
		names = nil
	}
	for _, pattern := range cfg.Patterns() {
		if pattern.Kind != proxy.KindCounter || pattern.Owner() || !cfg.MayRouteTo(p.name, pattern.Keys) {
			continue
		}
		failure := p.access.Load().Do(ctx, s.Address, func(client redisconn.Client) error {
			return copies.FindCountersOn(ctx, client, p.Config(), cfg.DatabaseSet(), pattern.Keys, isAtStake, func(name string) {
				if names = append(names, name); len(names) == patterns.CounterBatch {
					compare()
				}
			})
		})
		if compare(); lacking != "" || err != nil || failure != nil {
			return lacking, cmp.Or(err, failure)
		}
	}
	return "", nil
}

func (h host) CheckNumbers(ctx context.Context, newcomers []state.Listed, empty bool) error {
	return h.checkNumbers(ctx, newcomers, empty)
}
