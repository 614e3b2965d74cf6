package fleet

import (
	"context"
	"fmt"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// The members share their moves.keep_data through coordination.Files, so it counts whichever of them coordinates.

// enterFile enters a configuration of this member into a record.
func (f *Fleet) enterFile(record *coordination.Files, cfg *config.Pool) {
	if f.seat.isLimited() && !record.Has(f.incarnation) {
		inForce := f.file()
		record.Enter(f.incarnation, f.files.member.NameIn(record), rerouting.LayoutOf(inForce))
		record.EnterOrigin(f.incarnation, f.tag.of(inForce).Origin)
	}
	record.Enter(f.incarnation, f.files.member.NameIn(record), rerouting.LayoutOf(cfg))
	record.EnterKeepData(f.incarnation, state.NewAddresses(cfg.Moves.KeepData...))
}

// coordinatorMoves returns the topology.Moves of a coordinator, whose role ends with ctx.
func (f *Fleet) coordinatorMoves(ctx context.Context) *topology.Moves {
	moves := f.moves(func() context.Context { return ctx }, f.board)
	moves.KeepData.Setting = f.keepSetting
	return moves
}

// keepSetting is topology.KeepData.Setting for the files of all members.
func (f *Fleet) keepSetting(list []state.Listed) (named []string, wanted []state.Listed) {
	cfg, record := f.file(), f.files.decoded.Load()
	if record == nil {
		return rerouting.SpelledAs(list, cfg.Moves.KeepData), nil
	}
	if wanted = rerouting.ListOf(cfg); record.Goal != nil {
		wanted = record.Goal.To
	}
	return rerouting.SpelledAs(list, append(record.KeepData().List(), cfg.Moves.KeepData...)), wanted
}

// checkKeepData refuses an order that moves keys while a member lacks the setting.
func (f *Fleet) checkKeepData(ctx context.Context) error {
	if f.files.known.Load() == nil {
		return nil
	}
	record, live := f.filesWith(f.file())
	if names := record.WithoutKeepData(live); len(names) > 0 {
		return api.Refused("pool %q: keys only move %s", f.pool, whenAllKeepData(record, names))
	}
	known := f.census.known()
	standby := known.OtherKeepData
	if known.Standbys > 0 && standby == "" { // the summary may lack a recent reload of a standby
		f.awaitNewCensus(ctx)
		standby = otherKeepData(record, f.Census().Standbys(live))
	}
	if standby != "" {
		return api.Refused("pool %q: keys only move when the members have the same moves.keep_data as the standby %s. Edit the files, then reload them", f.pool, standby)
	}
	return nil
}

// otherKeepData returns the name of a standby whose moves.keep_data the members lack, or "".
func otherKeepData(record *coordination.Files, standbys []coordination.FileTag) string {
	if i := slices.IndexFunc(standbys, record.LacksKeepDataOf); i >= 0 {
		return standbys[i].Name()
	}
	return ""
}

// whenAllKeepData says that a change waits for the members with some names.
func whenAllKeepData(record *coordination.Files, names []string) string {
	return fmt.Sprintf("when these members have %s in moves.keep_data, too: %s. Edit their files, then reload them",
		some(record.KeepData().List()), some(names))
}
