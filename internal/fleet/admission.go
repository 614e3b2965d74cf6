package fleet

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Applications that share a store find each other's plan there if their pools have the same name. So a cache's sidecar only follows a living
// plan, and only takes a seat in its fleet, if that has one of its servers.

// admission is the result of Fleet.admit. Any goroutine may use it.
type admission struct {
	// isAccepted is rerouting.Settings.AcceptsOtherLists.
	isAccepted func() bool
	// isSettled is set once a plan has been admitted. A proxy that serves must go on, whatever becomes of its servers.
	isSettled atomic.Bool
	// refusal is nil unless the plan in the store is another application's.
	refusal atomic.Pointer[advice.Message]
}

// admit reports whether this proxy may go by the plan in the store.
func (f *Fleet) admit(ctx context.Context, stored *state.Plan) bool {
	a := &f.admission
	if !f.needsAdmission() {
		return true
	}
	if !a.isAccepted() && f.isOfOthers(ctx, stored) {
		refusal := advice.Say(OtherApplication(f.pool, stored), advice.NoSteps)
		if a.refusal.Swap(&refusal) == nil {
			f.log.Error("pool is not served: "+refusal.Text, "pool", f.pool)
		}
		return false
	}
	a.refusal.Store(nil)
	a.isSettled.Store(true)
	return true
}

// admitStored is admit for a proxy whose own servers have a plan, which may be from a time with another store.
func (f *Fleet) admitStored(ctx context.Context) bool {
	if !f.needsAdmission() {
		return true
	}
	text, _, _ := f.plans.Load(ctx) // "" after an error, which the other registers report
	if stored, err := state.DecodePlan(text); err == nil {
		return f.admit(ctx, stored)
	}
	return !f.isRefused()
}

func (f *Fleet) needsAdmission() bool {
	return f.seat.isLimited() && !f.isDurable() && !f.admission.isSettled.Load()
}

// isRefused reports whether admit has refused the latest plan that it has seen.
func (f *Fleet) isRefused() bool { return f.admission.refusal.Load() != nil }

// isOfOthers reports whether a plan has none of this proxy's servers, and lives. It may be alive on servers that this proxy cannot ask.
func (f *Fleet) isOfOthers(ctx context.Context, stored *state.Plan) bool {
	runID := func(address string) string { return f.host.Ask(ctx, address).RunID }
	isOwn, answers := ComparePlan(f.world, stored, f.Plan(), f.file(), runID)
	if isOwn || answers {
		return !isOwn
	}
	member, err := f.memberWithMajority(ctx)
	return member != "" || err != nil
}

// ComparePlan compares the plan in a store with a cache's configuration. shown is the plan on the configured servers, or nil. runID asks the
// server at an address, returns "" if that does not tell, and is called from several goroutines.
//
// isOwn is set if the plan has one of the configured servers, also at another address, or has had them. Otherwise, answers is set if a
// majority of its servers does.
func ComparePlan(w pace.World, stored, shown *state.Plan, cfg *config.Pool, runID func(address string) string) (isOwn, answers bool) {
	planned := slices.DeleteFunc(slices.Clone(stored.Servers), func(s state.Planned) bool { return s.Name == "" || s.Condition.StrangerID != "" })
	isListed := func(s state.Planned) bool {
		return slices.ContainsFunc(cfg.Nodes, func(n config.Node) bool { return n.Address == s.Address })
	}
	if shown != nil && shown.ID == stored.ID || slices.ContainsFunc(planned, isListed) {
		return true, false
	}
	own, theirs := make([]string, len(cfg.Nodes)), make([]string, len(planned))
	work := pace.Group{World: w}
	for i, n := range cfg.Nodes {
		work.Go(func() { own[i] = runID(n.Address) })
	}
	for i, s := range planned {
		work.Go(func() { theirs[i] = runID(s.Address) })
	}
	work.Wait()
	isMine := func(process string) bool { return process != "" && slices.Contains(own, process) }
	answered := map[string]bool{}
	for i, s := range planned {
		if isMine(s.RunID) || isMine(theirs[i]) {
			return true, false
		}
		answered[s.Address] = theirs[i] != ""
	}
	return false, hasMajority(stored.List(), func(address string) bool { return answered[address] })
}

// OtherApplication explains why a sidecar refuses the plan in its store.
func OtherApplication(pool string, stored *state.Plan) string {
	return fmt.Sprintf("a cache named %s already runs on %s, and has none of this proxy's servers. If that is another application's, "+
		"give this pool another name, as with %s. To replace all its servers, %s",
		pool, stored.Identity(), config.PoolVariable, config.HowToAccept(config.OtherLists))
}
