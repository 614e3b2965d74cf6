package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/backup"
	"ringmain/internal/state"
)

// attemptTimeout limits each request for which a backup waits although it could do without.
const attemptTimeout = 15 * time.Second

// backupAttempt tells the running Ringmain of a regular backup before it has succeeded. Otherwise, a pool whose backups have always failed
// would never expect one. The zero value tells it nothing.
type backupAttempt struct {
	operator *operator
	// pool remembers the backup, and has its state from before. For counters alone, that is a cache.
	pool      api.PoolState
	warnAfter *int64
	silence   time.Duration // see state.Backups.AttemptSilence

	cancel    context.CancelFunc // nil unless keepReporting runs
	reporting sync.WaitGroup
}

// beginAttempt only needs the section admin, so that errors in the others count as failures, too. The caller must call end.
func (r *regularFlags) beginAttempt(ctx context.Context, source *Source, pool string, onlyCounters bool) *backupAttempt {
	if !r.isRegular() || !source.hasInline && !source.hasFile() || source.CanReload() != nil { // a pipe can only be read once
		return &backupAttempt{}
	}
	o, err := newOperator(r.flags, source)
	if err != nil {
		return &backupAttempt{} // the backup reports that if it matters
	}
	o.flags = nil // the backup itself says what it waits for
	keeper, found := o.poolForRecord(ctx, pool, onlyCounters)
	if !found {
		return &backupAttempt{}
	}
	a := &backupAttempt{operator: o, pool: keeper, warnAfter: r.warnAfterSeconds()}
	a.silence = keeper.Backups.AttemptSilence(a.warnAfter)
	// Later runs do not report, or a series of killed ones would put the warning off for ever. Nor may one that hangs.
	if a.silence > 0 && keeper.Backups.Attempt.Began.IsZero() {
		ctx, a.cancel = context.WithTimeout(ctx, max(r.warnAfter, state.DefaultWarnAfter))
		a.reporting.Go(func() { a.keepReporting(ctx) })
	}
	return a
}

// poolForRecord returns the pool that remembers a backup with these flags: the one that it saves, or else the first cache beside a quorum.
func (o *operator) poolForRecord(ctx context.Context, name string, onlyCounters bool) (_ api.PoolState, found bool) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	var known api.PoolList
	if o.ask(ctx, http.MethodGet, "/api/pools", &known) != nil {
		return api.PoolState{}, false
	}
	first := func(setup string) int {
		return slices.IndexFunc(known.Pools, func(p api.PoolState) bool { return p.Setup == setup })
	}
	if name != "" || first(api.SetupDurable) >= 0 {
		pool, err := choosePool(known.Pools, name)
		if err != nil { // a job with a wrong name was meant for the only durable pool
			pool, err = choosePool(known.Pools, "")
		}
		return pool, err == nil && pool.Setup == api.SetupDurable && !onlyCounters
	}
	var running struct{ Quorums []findings.Quorum }
	cache := first(api.SetupCache)
	if cache < 0 || o.ask(ctx, http.MethodGet, "/api/quorums", &running) != nil {
		return api.PoolState{}, false
	}
	return known.Pools[cache], slices.ContainsFunc(running.Quorums, func(q findings.Quorum) bool { return q.HasNumbers })
}

// keepReporting says that the backup runs, until ctx ends.
func (a *backupAttempt) keepReporting(ctx context.Context) {
	for ctx.Err() == nil {
		pause := a.silence / 4
		if a.record(ctx, state.BackupRunning) != nil {
			pause = min(pause, attemptTimeout)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// end stops the reports, and records a failure, even after a signal has ended ctx. failure is nil if the backup is complete.
func (a *backupAttempt) end(ctx context.Context, failure error, stderr io.Writer) {
	if a.cancel != nil {
		a.cancel()
		a.reporting.Wait()
	}
	if failure == nil || errors.Is(failure, backup.ErrRunning) || a.silence == 0 || a.pool.Backups.Attempt.Failed {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
	defer cancel()
	if err := a.record(ctx, state.BackupFailed); err != nil {
		fmt.Fprintf(stderr, "warning: ringmain status may not show that this backup has failed: %v\n", err)
	}
}

func (a *backupAttempt) record(ctx context.Context, action state.BackupAction) error {
	return a.operator.recordBackup(ctx, a.pool.Name, state.BackupEvent{Action: action, WarnAfter: a.warnAfter})
}
