package quorums

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/dbkey"
)

// restorePage is the number of registers in one write.
const restorePage = 2000

// Restore initialises the empty servers of a persistent quorum with the counters of an earlier one.
type Restore struct {
	Config *config.Config
	Name   string
	// Source identifies the counters and Fence.
	Source string
	// Counters passes each counter to its argument.
	Counters func(CounterFunc) error
	// Fence is below all fencing numbers of the new quorum.
	Fence int64
	// OldID is the random name of the earlier quorum, or "" for a copy that does not replace it.
	OldID string
	// OldServers are the addresses of the earlier quorum, which must be stopped. OldLocks is how long its locks can outlast it.
	OldServers []string
	OldLocks   time.Duration
	// Report gets a text for progress.Set.
	Report func(text string)
}

// RestoreResult is what a Restore has found.
type RestoreResult struct {
	// Already is set if an earlier run with the same Source has done all the work.
	Already bool
	// Wait is the least time that Run takes.
	Wait time.Duration
	// Silent has the old servers that neither answer nor refuse a connection. They count as stopped.
	Silent []string
}

// Check changes nothing. Its errors are those with which Run would refuse, and wrap voting.ErrNothingChanged.
func (r *Restore) Check(ctx context.Context) (RestoreResult, error) { return r.run(ctx, false) }

// Run returns when the quorum serves. It can be repeated after any error, also with another Source until a server has its identity.
func (r *Restore) Run(ctx context.Context) (RestoreResult, error) { return r.run(ctx, true) }

func (r *Restore) run(ctx context.Context, forGood bool) (result RestoreResult, _ error) {
	if err := needsInitialisation(r.Config, r.Name); err != nil {
		return result, fmt.Errorf("%w: %w, and cannot keep restored counters", voting.ErrNothingChanged, err)
	}
	servers, closeAll, err := (&initialiser{cfg: r.Config, name: r.Name}).inspect(ctx)
	defer closeAll()
	if err != nil {
		return result, err
	}
	work := &voting.Restoration{Initialisation: newInitialisation(r.Config, r.Name), Source: r.Source, Replaces: r.OldID, Prefix: counter.KeyPrefix}
	stage, err := work.Check(servers)
	if err != nil || stage == voting.Restored {
		return RestoreResult{Already: err == nil}, err
	}
	if result.Silent, err = r.checkOldServers(ctx); err != nil {
		return result, fmt.Errorf("%w: %w", voting.ErrNothingChanged, err)
	}
	if stage == voting.NotRestored { // the settings may have changed since the backup
		result.Wait = max(r.OldLocks, LockLife(r.Config, r.Name))
	}
	if !forGood {
		return result, nil
	}
	if stage == voting.NotRestored {
		locksEnd := time.Now().Add(result.Wait)
		if err := r.fill(work, servers); err != nil {
			return result, err
		}
		if err := r.awaitLocks(ctx, locksEnd); err != nil {
			return result, err
		}
	}
	return result, work.Finish(servers)
}

// LockLife returns the time after which all locks of a quorum in cfg have ended.
func LockLife(cfg *config.Config, name string) time.Duration {
	ttl, drift := cfg.MaxTTL(name)
	return voting.Quarantine(time.Duration(ttl), drift)
}

// fill writes all registers to all servers.
func (r *Restore) fill(work *voting.Restoration, servers []voting.NewServer) error {
	if err := work.Begin(servers); err != nil {
		return err
	}
	// Registers that were never used get the number, too, because they may have been used since the backup.
	keys, fence := counter.RestoredFences(lock.FenceRegisters, r.Fence)
	contents := slices.Repeat([]string{fence}, len(keys))
	key, record := restoredRecord()
	keys, contents = append(keys, key), append(contents, record)
	write := func() error {
		errs := make([]error, len(servers))
		var all sync.WaitGroup
		for i, s := range servers {
			all.Go(func() { errs[i] = work.Write(s, keys, contents) })
		}
		all.Wait()
		keys, contents = keys[:0], contents[:0]
		return cmp.Or(errs...)
	}
	err := r.Counters(func(database int, key string, value *int64) error {
		register, content := counter.Restored(dbkey.Name(database, key), value)
		if keys, contents = append(keys, register), append(contents, content); len(keys) < restorePage {
			return nil
		}
		return write()
	})
	if err != nil {
		return err
	}
	return write()
}

// awaitLocks returns when the old quorum's locks have ended. An old server that has been started meanwhile may have granted new ones.
func (r *Restore) awaitLocks(ctx context.Context, end time.Time) error {
	const lookInterval = time.Second
	for {
		left := time.Until(end)
		if _, err := r.checkOldServers(ctx); err != nil || left <= 0 {
			return err
		}
		r.Report(fmt.Sprintf("the end of the old quorum's locks, at %s UTC", end.UTC().Format(time.TimeOnly)))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(min(time.Until(end), lookInterval)):
		}
	}
}

// ErrOldServerRuns means that a server of the earlier quorum may still vote.
var ErrOldServerRuns = errors.New("of the old quorum is still running")

// checkOldServers returns RestoreResult.Silent, or an error that wraps ErrOldServerRuns. It leaves out the servers of the new quorum.
func (r *Restore) checkOldServers(ctx context.Context) (silent []string, _ error) {
	states := make([]oldServerState, len(r.OldServers))
	var all sync.WaitGroup
	for i, address := range r.OldServers {
		if !slices.ContainsFunc(r.Config.Quorums[r.Name].Nodes, func(own string) bool { return isSameAddress(own, address) }) {
			all.Go(func() { states[i] = askOldServer(ctx, address) })
		}
	}
	all.Wait()
	for i, state := range states {
		switch state {
		case oldServerRuns:
			return nil, cmp.Or(ctx.Err(), fmt.Errorf("%s %w", r.OldServers[i], ErrOldServerRuns))
		case oldServerIsSilent:
			silent = append(silent, r.OldServers[i])
		}
	}
	return silent, ctx.Err()
}

func isSameAddress(a, b string) bool {
	return (&config.Quorum{Nodes: []string{a}}).SetHash() == (&config.Quorum{Nodes: []string{b}}).SetHash()
}
