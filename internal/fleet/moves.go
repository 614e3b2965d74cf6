package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// The coordinator moves the keys. The other members see and steer its move through coordination.Files.

// shareMove exchanges the status of the coordinator's move for the orders of operators.
func (f *Fleet) shareMove(record *coordination.Files, _ state.Layout) {
	if !f.decides() {
		return
	}
	if record.Order != nil {
		f.board.Steer(*record.Order)
	}
	record.Move, record.Order = f.board.Status(), nil
}

// Move implements rerouting.Rerouter.
func (f *Fleet) Move() *move.Status {
	if f.decides() {
		return f.board.Status()
	}
	if known := f.files.known.Load(); known != nil {
		return decodeFiles(*known).Move
	}
	switch p := f.Plan(); { // a follower only has the plan
	case p == nil:
	case p.Copies:
		return &move.Status{Phase: move.Copying, Note: "ask a member for details, such as " + f.coordinatorHost()}
	case slices.ContainsFunc(p.Servers, func(s state.Planned) bool { return s.Leftovers && s.Down == "" }):
		return &move.Status{Phase: move.Sweeping, Note: "ask a member for details, such as " + f.coordinatorHost()}
	}
	return nil
}

// awaitOutcome is called when a request has ended. It waits a moment until this member knows how its move has ended.
func (f *Fleet) awaitOutcome(ctx context.Context) {
	tick := pace.Every(f.world, askInterval/2)
	for end := f.world.Clock() + 3*filesInterval; f.world.Clock() < end; {
		if s := f.Move(); !s.Active() || s.Change == move.OnlySweep || !tick.Wait(ctx, nil) {
			return
		}
		if _, err := f.changeFiles(ctx, f.shareMove); err != nil {
			return
		}
	}
}

// Steer implements rerouting.Rerouter.
func (f *Fleet) Steer(ctx context.Context, o move.Order) error {
	switch {
	case f.decides():
		f.board.Steer(o)
		return nil
	case f.files.register == nil:
		return f.onlyFollows()
	}
	if _, err := f.changeFiles(ctx, func(record *coordination.Files, _ state.Layout) { record.Order = &o }); err != nil {
		return fmt.Errorf("the topology.store does not answer: try again: %w", err)
	}
	return nil
}

func (f *Fleet) onlyFollows() error {
	return api.Refused("this proxy only follows the others (topology.store: follow): run the command on a member of the fleet, such as %s", f.coordinatorHost())
}

// idleLimit is how long Settle waits while no move is in progress, for example because there is no coordinator.
const idleLimit = 20 * time.Second

// isFor reports whether a goal, which can be nil, is the layout in a file.
func isFor(g *state.Goal, file state.Layout) bool {
	return g != nil && state.Fingerprint(g.Layout()) == state.Fingerprint(file)
}

// TakeUp implements rerouting.Rerouter.
func (f *Fleet) TakeUp(ctx context.Context) { f.takeUp(ctx) }

// takeUp reports whether this proxy has reached the store.
func (f *Fleet) takeUp(ctx context.Context) bool {
	if f.files.register == nil || f.Plan() == nil || f.knownMembers() == nil {
		return false
	}
	_, err := f.changeFiles(ctx, func(record *coordination.Files, file state.Layout) {
		if isFor(record.Goal, file) {
			record.Goal.Paused, record.Goal.Unconfirmed, record.Goal.Trouble = false, false, ""
		}
	})
	return err == nil
}

// Settle implements rerouting.Rerouter. It only waits if all members have the same file. Otherwise, Outlook says what will happen.
func (f *Fleet) Settle(ctx context.Context, _ bool) error {
	defer f.Attend(ctx)()
	if !f.takeUp(ctx) {
		return nil
	}
	f.awaitCensus(ctx)
	tick := pace.Every(f.world, askInterval)
	for busy, waited := f.world.Clock(), false; f.world.Clock()-busy < idleLimit; waited = true {
		file := rerouting.LayoutOf(f.file())
		record, live := f.filesWith(f.file())
		switch verdict, _ := record.Judge(file, f.Layout(), live); {
		case live == nil:
		case isFor(record.Goal, file) && record.Goal.Trouble != "":
			return errors.New(record.Goal.Trouble)
		case !isFor(record.Goal, file) && verdict != coordination.Agreed:
			if waited {
				f.catchUp(ctx)
			}
			return nil
		case record.Move.Active():
			busy = f.world.Clock()
		}
		if !tick.Wait(ctx, nil) {
			return ctx.Err()
		}
	}
	return errors.New("no coordinator has moved keys for " + idleLimit.String() + ": check the members and the topology.store. The change goes on by itself")
}
