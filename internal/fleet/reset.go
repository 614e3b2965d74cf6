package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// Each change of a plan needs a majority of its servers. If these are lost, an operator *resets* a cache: the store gets the first plan of a
// new fleet. No coordinator takes part, because it may be waiting for that majority. DESIGN.md has the rules.

const (
	// resetLookInterval is how often a member of a cache that has a permit looks for a reset in the store.
	resetLookInterval = 5 * time.Second
	// resetPatience is how long a reset waits for the cache to serve.
	resetPatience = 15 * time.Second
	// maxResetWrites limits how often a reset begins again, because the plan has changed.
	maxResetWrites = 3
)

// loss is what this proxy knows about the loss of a cache's servers. Any goroutine may use it.
type loss struct {
	// lacksMajority is set while no majority of the servers in the plan answers this proxy.
	lacksMajority atomic.Bool
	// awaitsReset is set while, in addition, most servers in the configuration do.
	awaitsReset atomic.Bool
	// nextLook is the time before which lookForReset does not read the store while there is a permit.
	nextLook atomic.Int64
}

// hasMajority reports whether a condition holds for most servers of a list.
func hasMajority(list []state.Listed, holds func(address string) bool) bool {
	all, n := 0, 0
	for _, s := range list {
		if s.Name == "" {
			continue
		}
		if all++; holds(s.Address) {
			n++
		}
	}
	return n >= coordination.Majority(all)
}

// noteLoss updates loss after a round. A proxy without a plan goes by the one in the store.
func (f *Fleet) noteLoss(now time.Duration) {
	list := f.files.storedLayout().Servers
	if p := f.follower.Plan(); p != nil {
		list = p.List()
	}
	mayAnswer := func(address string) bool { return !f.heard.isSilent(address, now) }
	answers := func(address string) bool { return f.heard[address].answered > 0 && mayAnswer(address) }
	lacks := !f.isDurable() && len(list) > 0 && !hasMajority(list, mayAnswer)
	f.loss.lacksMajority.Store(lacks)
	f.loss.awaitsReset.Store(lacks && hasMajority(rerouting.ListOf(f.file()), answers))
}

// lookForReset fetches the plan in the store if that ends own, the plan of a cache. It rarely looks while there is a permit, because the old
// servers should be off.
func (f *Fleet) lookForReset(ctx context.Context, own *state.Plan) {
	now := f.world.Clock()
	if f.isDurable() || f.permit.Valid() && now < time.Duration(f.loss.nextLook.Load()) {
		return
	}
	text, _, err := f.plans.Load(ctx)
	if err != nil {
		return
	}
	if f.permit.Valid() {
		f.loss.nextLook.Store(int64(now + resetLookInterval))
	}
	if stored, err := state.DecodePlan(text); err == nil && stored.Ends(own) {
		f.fetched.Store(&text)
	}
}

// reportLoss says why a cache is not served while loss.lacksMajority is set. It only names the reset if this proxy has the servers for one.
func (f *Fleet) reportLoss() {
	const lead = "this proxy does not reach a majority of the pool's servers, so commands on its keys fail. Bring them back. If they are lost, "
	if !f.loss.awaitsReset.Load() {
		problem := lead + "start the proxies with new ones: see docs/runbooks.md#most-servers-of-a-cache-are-lost"
		if f.isRejected() {
			problem = "servers of the pool refuse this proxy's login, so commands on its keys fail: correct its user or password"
		}
		f.report(problem, advice.NoSteps)
		return
	}
	where := ""
	if f.plans == nil {
		where = " on a member that has the new list"
	}
	f.report(lead+"make sure that they stay off, and run `ringmain servers "+f.pool+" "+api.ResetServers+" --yes`"+where+". "+
		"The cache then begins empty on the configured servers, and all locks and counters stay", advice.RunCommand)
}

// Reset gives up the plan of a cache whose servers are lost, and begins it empty on those in this proxy's configuration. It returns when
// the cache is in use, or with preview, before it changes anything. The result names both lists. Errors are as from api.Operator.
func (f *Fleet) Reset(ctx context.Context, preview bool) (api.Move, error) {
	file := rerouting.LayoutOf(f.file())
	if err := f.mayReset(ctx, file.Servers); err != nil {
		return api.Move{}, err
	}
	for range maxResetWrites {
		text, revision, err := f.plans.Load(ctx)
		if err != nil {
			return api.Move{}, api.Refused("pool %q: the store does not answer, so bring it back first: %v", f.pool, err)
		}
		latest, err := f.planToGiveUp(ctx, text)
		if err != nil {
			return api.Move{}, err
		}
		change := api.Move{From: latest.Identity().String(), To: state.IdentityOf("", file.Servers).String(), Share: 1}
		if preview {
			return change, nil
		}
		next := coordination.ResetPlan(latest, file, f.refuge, f.incarnation+"r"+strconv.FormatUint(latest.Epoch, 10))
		next.By = f.name()
		switch _, swapped, err := f.plans.Swap(ctx, revision, next.Encode()); {
		case err != nil:
			return change, fmt.Errorf("the store did not answer, so the cache may be reset or not: check with ringmain status: %w", err)
		case swapped:
			f.log.Warn("an operator has given up the plan, so the cache begins empty", "pool", f.pool, "lost", change.From, "servers", change.To)
			return change, f.awaitReset(ctx, next)
		}
	}
	return api.Move{}, api.Refused("pool %q: its plan keeps changing: try again", f.pool)
}

// mayReset has the refusals of Reset that do not depend on the plan in the store. file has the servers in the configuration.
func (f *Fleet) mayReset(ctx context.Context, file []state.Listed) error {
	switch refusal := f.admission.refusal.Load(); {
	case f.isDurable():
		return api.Refused("pool %q is durable, and %s is only for caches: see docs/runbooks.md#a-server-stays-dead", f.pool, api.ResetServers)
	case f.plans == nil:
		return f.onlyFollows()
	case refusal != nil:
		return api.Refused("pool %q: a proxy still reaches a majority of the servers in the plan: %s", f.pool, refusal.Text)
	case !f.loss.lacksMajority.Load():
		return f.reachesMajority()
	case !f.reachesMost(ctx, file):
		return api.Refused("pool %q: most of the servers in this proxy's configuration do not answer: start them, or start this proxy with "+
			"the new servers", f.pool)
	}
	switch member, err := f.memberWithMajority(ctx); {
	case err != nil:
		return api.Refused("pool %q: the store does not answer, so bring it back first: %v", f.pool, err)
	case member != "":
		return api.Refused("pool %q: the member %s still reaches a majority of the servers in the plan: stop these servers, or that member", f.pool, member)
	}
	return nil
}

func (f *Fleet) reachesMajority() error {
	return api.Refused("pool %q: this proxy still reaches a majority of the servers in the plan, so they are not lost: "+
		"to replace them, give all proxies the new list", f.pool)
}

// reachesMost reports whether a majority of the servers in a list answers now.
func (f *Fleet) reachesMost(ctx context.Context, list []state.Listed) bool {
	answers := make([]bool, len(list))
	work := pace.Group{World: f.world}
	for i, s := range list {
		work.Go(func() { answers[i] = s.Name != "" && f.host.Ask(ctx, s.Address).RunID != "" })
	}
	work.Wait()
	return hasMajority(list, func(address string) bool {
		return answers[slices.IndexFunc(list, func(s state.Listed) bool { return s.Address == address })]
	})
}

// memberWithMajority returns the name of a live member whose report does not say that it lacks a majority, or "". It waits for as long as
// a member may need for its next report, so that neither a dead member counts, nor one that is about to notice the loss.
func (f *Fleet) memberWithMajority(ctx context.Context) (string, error) {
	var first map[string]report
	tick, end := pace.Every(f.world, askInterval), f.world.Clock()+silentAfter+2*f.slack(f.world.Clock())
	for {
		text, _, err := f.reports.Load(ctx)
		if err != nil {
			return "", err
		}
		reports := decodeReports(text)
		if first == nil {
			first = maps.Clone(reports)
		}
		isOver := f.world.Clock() > end
		maps.DeleteFunc(reports, func(incarnation string, r report) bool {
			before, wasThere := first[incarnation]
			return incarnation == f.incarnation || r.LacksMajority || isOver && wasThere && before.Count == r.Count
		})
		switch {
		case len(reports) == 0:
			return "", nil
		case isOver:
			return f.memberName(slices.Min(slices.Collect(maps.Keys(reports)))), nil
		case !tick.Wait(ctx, nil):
			return "", ctx.Err()
		}
	}
}

// memberName returns the name of the member with an incarnation, or else that incarnation.
func (f *Fleet) memberName(incarnation string) string {
	for _, m := range cmp.Or(f.files.decoded.Load(), &coordination.Files{}).Members {
		if m.Incarnation == incarnation {
			return m.Name
		}
	}
	return incarnation
}

// planToGiveUp returns the plan in a text from the store, or this proxy's if that is later, as after a loss of the store. It asks its servers
// itself, because another reset may just have replaced those that are lost.
func (f *Fleet) planToGiveUp(ctx context.Context, text string) (*state.Plan, error) {
	latest, err := state.DecodePlan(text)
	if own := f.Plan(); own != nil && (text == "" || err == nil && latest.Epoch < own.Epoch) {
		latest, err = own, nil
	}
	switch {
	case err != nil || !latest.Suits(f.hashing, f.refuge):
		return nil, api.Refused("pool %q: the store has no plan of this cache: give this proxy the release, on_node_down and refuge_database "+
			"of the other members", f.pool)
	case f.reachesMost(ctx, latest.List()):
		return nil, f.reachesMajority()
	}
	return latest, nil
}

// awaitReset waits until this proxy serves the fleet that begins with a plan.
func (f *Fleet) awaitReset(ctx context.Context, first *state.Plan) error {
	tick := pace.Every(f.world, askInterval/4)
	for end := f.world.Clock() + resetPatience; f.world.Clock() < end && tick.Wait(ctx, nil); {
		if p := f.Plan(); p != nil && p.Reset >= first.Reset && p.Change == nil && p.UsesServers() && f.problem.Load() == nil {
			return nil
		}
	}
	return errors.New("the plan is given up, but the cache is not in use yet: ringmain status says why")
}
