package fleet

import (
	"context"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// HeadsFor reports whether the fleet would change to the layout in a configuration of this proxy. That is not so if the layout is in
// use, or if the file is only outdated. Any goroutine may call it.
func (f *Fleet) HeadsFor(cfg *config.Pool) bool {
	file := rerouting.LayoutOf(cfg)
	if f.Plan() == nil || state.Fingerprint(f.namingIn(f.List()).layout(file)) == state.Fingerprint(f.Layout()) {
		return false
	}
	record, live := f.filesWith(cfg)
	if record == nil { // a follower
		return state.Fingerprint(file) != state.Fingerprint(rerouting.LayoutOf(f.file()))
	}
	verdict, _ := record.Judge(file, f.Layout(), live)
	return isFor(record.Goal, file) || verdict != coordination.NoEdit
}

// approachIfPermitted is topology.Controller.Approach, unless the pool does not permit the goal.
func (f *Fleet) approachIfPermitted(ctx context.Context, c *topology.Controller, goal state.Goal) (*state.Goal, error) {
	named := goal
	named.To = f.namingIn(f.List()).list(goal.To)
	err := f.host.Permit(ctx, named.Layout())
	if p := f.Plan(); err == nil && p != nil {
		err = f.knownAliases().checkInUse(p, goal.To)
	}
	// A consent ends with the switch, which the controller knows of before this proxy's plan shows it.
	if err == nil || c.HasReached(ctx, named.Layout()) {
		rest, err := c.Approach(ctx, named)
		if rest != nil {
			rest.To = goal.To // the record knows it by the files' fingerprint
		}
		return rest, err
	}
	topology.StopGoal(&goal, err)
	return &goal, err
}
