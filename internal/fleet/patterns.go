package fleet

import (
	"context"
	"fmt"
	"time"

	"ringmain/internal/fleet/patterns"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/store"
	"ringmain/internal/topology/coordination"
	"ringmain/resp"
)

// This file connects package patterns with the plan, the store and the coordinator.

// PatternHost is the proxy as the patterns of one fleet need it. Any goroutine may call its methods.
type PatternHost interface {
	PatternTable() *patterns.Table
	// Refuse makes all event loops use the refusals of the table, and waits for them.
	Refuse(ctx context.Context)
	// CheckNumbers is that of topology.Settings.
	CheckNumbers(ctx context.Context, newcomers []state.Listed, empty bool) error
	patterns.Finder
}

// sharedPatterns is a Fleet's part in the agreement on patterns.
type sharedPatterns struct {
	host  PatternHost    // nil without SharePatterns
	tally store.Register // nil if this proxy only follows
	name  string         // of the member
}

// SharePatterns makes this proxy heed the fleet's locks and counters, and tell its own. Call it before Run.
func (f *Fleet) SharePatterns(host PatternHost) {
	f.patterns.host = host
	f.patterns.name = f.files.member.Usual + " " + f.files.member.Distinct
}

// heedPatterns must be called before event loops use a plan, or get a permit for it.
func (f *Fleet) heedPatterns(ctx context.Context, p *state.Plan) {
	if host := f.patterns.host; host != nil {
		table := host.PatternTable()
		table.Follow(f.pool, p)
		if p.Patterns != nil || len(table.File().Patterns) > 0 {
			host.Refuse(ctx)
		}
	}
}

// heedStoredPatterns takes the plan in the store, or nil, while this proxy follows none. Its quorums may work although the pool does not.
func (f *Fleet) heedStoredPatterns(ctx context.Context, p *state.Plan) {
	host := f.patterns.host
	if host == nil {
		return
	}
	var found patterns.Unfollowed
	if p != nil && !p.IsUnused() { // otherwise, no proxy serves keys from the pool yet
		found = patterns.Unfollowed{Patterns: p.Patterns.All(), CanBind: p.KnowsPatterns}
	}
	table := host.PatternTable()
	before := table.Refusals()
	if table.Heed(f.pool, found); table.Refusals() != before {
		host.Refuse(ctx)
	}
}

// checkNumbers is topology.Settings.CheckNumbers.
func (f *Fleet) checkNumbers(ctx context.Context, newcomers []state.Listed, empty bool) error {
	if f.patterns.host == nil {
		return nil
	}
	return f.patterns.host.CheckNumbers(ctx, newcomers, empty)
}

// hasBound is coordination.CoordinatorSettings.HasBound.
func (f *Fleet) hasBound(planned *state.Patterns) bool {
	return f.patterns.host == nil || f.patterns.host.PatternTable().File().IsBoundBy(planned)
}

// objections returns patterns.File.Objections for the plan in use.
func (f *Fleet) objections() string {
	if p := f.Plan(); p != nil && f.patterns.host != nil {
		return f.patterns.host.PatternTable().File().Objections(p.Patterns.All())
	}
	return ""
}

// startDelegate tells the coordinator about this proxy's patterns until ctx ends.
func (f *Fleet) startDelegate(ctx context.Context, work *pace.Group) {
	if f.patterns.host == nil || f.patterns.tally == nil {
		return
	}
	delegate := patterns.Delegate{World: f.world, Register: f.patterns.tally, Incarnation: f.incarnation, Name: f.patterns.name, Started: f.world.Now()}
	work.Go(func() {
		for tick := pace.Every(f.world, filesInterval); tick.Wait(ctx, nil); {
			var live []string
			if f.IsMember() {
				live = f.files.liveAt(f.world.Clock())
			}
			if p := f.Plan(); p != nil {
				delegate.Step(ctx, f.patterns.host.PatternTable().File(), p.Patterns.All(), live)
			}
		}
	})
}

// startSteward looks after the patterns in the plan until ctx ends. Call it before the controller starts.
func (f *Fleet) startSteward(ctx context.Context, work *pace.Group, c *coordination.Coordinator) {
	if f.patterns.host == nil {
		return
	}
	table := f.patterns.host.PatternTable()
	steward := &patterns.Steward{World: f.world, Fleet: stewarded{c, f.patterns.host, f}, Register: f.patterns.tally, Log: f.log.With("pool", f.pool)}
	steward.Heeded = func() []state.Pattern {
		list, _ := table.Planned(f.pool)
		return list
	}
	steward.Found(table.File())
	work.Go(func() { steward.Run(ctx) })
}

// stewarded implements patterns.Fleet.
type stewarded struct {
	*coordination.Coordinator
	PatternHost
	f *Fleet
}

func (s stewarded) Live() []string { return s.f.files.liveAt(s.f.world.Clock()) }

func (s stewarded) IsMostOfFleet(proxies int) bool { return s.f.Census().Backs(proxies, false) }

func (s stewarded) RequestTimeout() time.Duration { return time.Duration(s.f.file().Timeouts.Request) }

func (s stewarded) ClientList(ctx context.Context, slot int) (string, error) {
	reply, err := s.Call(ctx, slot, 0, "CLIENT", "LIST")
	list, ok := resp.Bulk(reply)
	if err == nil && !ok {
		err = fmt.Errorf("CLIENT LIST: %.100q", reply)
	}
	return string(list), err
}
