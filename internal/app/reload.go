package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/admin/preview"
	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/state/advice"
)

// Source says how a running App gets a new configuration, and when.
type Source struct {
	// Load reads the configuration again.
	Load func() (*config.Config, error)
	// Path is the file that Load reads, or "".
	Path string
	// Site is where the process runs, for the advice in its status.
	Site advice.Site
	// CanLoad returns an error if neither Load nor a new process can read the configuration again. It may be nil.
	CanLoad func() error
	// Log applies the settings of the log.
	Log func(config.Log)
	// The channel Hangups gets a value for each SIGHUP to the process. The App then reloads the configuration.
	Hangups <-chan os.Signal
	// If File is not "", the App also reloads the configuration when the file at this path changes. Contents is the text
	// of the first configuration. The App compares the file with it, to notice the first change.
	File     string
	Contents []byte
	// Mistaken returns true as soon as the first configuration turns out to have taken a Redis Cluster for separate servers, and
	// false if it has not, or ctx ends. It may be nil.
	Mistaken func(ctx context.Context) bool
}

// reloading is the state of reloads.
type reloading struct {
	Source
	// mu is locked during a reload. When stopped is set, no more reloads are possible.
	mu      sync.Mutex
	stopped bool
	// serving is set when clients can connect. Before that, no reloads are possible.
	serving bool
	// If a reload would move keys to other servers, Ringmain first searches these servers for old copies of the keys. This
	// can take long. The field checking is the context of this search. When Ringmain stops, it calls giveUp to end this
	// context.
	checking context.Context
	giveUp   context.CancelFunc
	// previewing is locked during a Preview.
	previewing sync.Mutex

	applied, refused atomic.Uint64 // how many new configurations were applied, and how many were refused
	last             atomic.Pointer[api.ConfigState]
	retries          atomic.Pointer[retries] // nil unless the last attempt was refused
}

// ReloadFrom lets operators reload the configuration. Call it before Run.
func (a *App) ReloadFrom(s Source) {
	a.reloading.Source = s
	if s.Path != "" {
		a.passwords.SetUpcoming(func() *config.Config { return config.LoadPreviousPasswords(s.Path) })
	}
}

// Reload reads the configuration again, and applies it completely or not at all. It returns what has changed. When Reload
// returns without an error, all event loops use the new configuration. If clients would see old copies of keys with the
// new configuration, or a durable pool would lose or part keys, Reload refuses it, unless force is set. It also waits until the keys of
// managed pools have moved. If they cannot, the result is an error, but the configuration is in force. Any goroutine may call Reload.
func (a *App) Reload(ctx context.Context, force bool) ([]api.ConfigChange, error) {
	changes, err := a.reload(ctx, force)
	if err != nil {
		return nil, err
	}
	progress.Set(ctx, "the keys to move")
	return changes, a.pools.Settle(ctx, force)
}

// reloadUnasked is Reload without an operator who waits. The log has the errors.
func (a *App) reloadUnasked(ctx context.Context) {
	defer a.pools.Attend(ctx)()
	if _, err := a.reload(ctx, false); err == nil {
		a.pools.TakeUp(ctx)
	}
}

// reload is Reload without the wait for keys.
func (a *App) reload(ctx context.Context, force bool) ([]api.ConfigChange, error) {
	r := &a.reloading
	defer r.lock(ctx, "the check of the new configuration, which reads the names of all keys if keys move")()
	if err := r.ready(); err != nil {
		a.log.Warn("configuration not reloaded", "cause", err)
		return nil, err
	}
	var changes []config.Change
	var costs []api.Cost
	began := time.Now()
	next, err := r.Load()
	if err == nil {
		changes, costs, err = a.apply(ctx, next, force)
	}
	if r.noteOutcome(ctx, a.outlookOf(next, err), err, began) {
		for line := range strings.Lines(err.Error()) {
			a.log.Error("configuration not reloaded: the earlier one stays in force", "cause", strings.TrimSpace(line))
		}
	}
	a.recordReload(changes, costs, err)
	if err != nil {
		return nil, api.Refused("%v", err)
	}
	var list []api.ConfigChange
	for _, c := range changes {
		list = append(list, api.ConfigChange{Key: c.Path, Before: c.Before, After: c.After})
	}
	return list, nil
}

// lock locks mu for the request with this context, and tells its operator what it waits for: first the lock, and then work.
func (r *reloading) lock(ctx context.Context, work string) (unlock func()) {
	progress.Set(ctx, "the end of another reload, clean or upgrade")
	r.mu.Lock()
	progress.Set(ctx, work)
	return r.mu.Unlock
}

// ready returns an error if no reload is possible now. mu must be locked.
func (r *reloading) ready() error {
	switch {
	case !r.serving:
		return api.Refused("Ringmain is still starting: try again when ringmain probe ready succeeds")
	case r.stopped:
		return api.Refused("Ringmain is stopping, or a new process takes over: try again in a few seconds")
	}
	return nil
}

// Clean implements api.Configuration. Any goroutine may call it.
func (a *App) Clean(ctx context.Context, pool string, remove bool) ([]api.Copies, error) {
	r := &a.reloading
	defer r.lock(ctx, "the search through all keys of pool "+pool)()
	if err := r.ready(); err != nil {
		return nil, err
	}
	next, err := r.Load()
	if err == nil {
		err = a.canChangeTo(next)
	}
	if err != nil {
		return nil, api.Refused("%v", err)
	}
	found, err := a.pools.Clean(r.checking, next, pool, remove)
	api.TellCosts(ctx, a.pools.CleanCosts(r.checking, pool, found))
	return found, err
}

// checkCopies is called before an upgrade. It reads the configuration that the new process would use. If clients would see
// old copies of keys with this configuration, checkCopies returns an error. Otherwise, it returns the badge for the new process,
// or "" if it cannot read the configuration: see offer.Badge. reloading.mu must be locked.
func (a *App) checkCopies() (badge string, err error) {
	if a.reloading.Load == nil {
		return "", nil
	}
	if a.sidecar != nil {
		if err := a.sidecar.CheckUpgrade(a.reloading.checking); err != nil {
			return "", err
		}
	}
	next, err := a.reloading.Load()
	if err != nil {
		a.log.Info("upgrade: this version cannot read the configuration, so the new process takes over only if no keys move")
		return "", nil
	}
	if err := a.cfg().CheckUpgrade(next); err != nil {
		return "", err
	}
	change, err := a.pools.CheckUpgrade(a.reloading.checking, next)
	if err != nil {
		return "", err
	}
	if warnings, err := a.tryCredentials(next); err != nil {
		return "", err
	} else if len(warnings) > 0 { // the new process knows no earlier passwords
		return "", errors.New(warnings[0].Text)
	}
	costs := a.costs(next)
	if err := costs.Refusal(); err != nil {
		return "", err
	}
	a.pools.Tell(context.Background(), costs.All())
	return change.Badge(), nil
}

// startReloading allows reloads from now on.
func (a *App) startReloading() {
	a.reloading.mu.Lock()
	defer a.reloading.mu.Unlock()
	a.reloading.serving = true
}

// canChangeTo returns an error if some changes in the new configuration need a restart of Ringmain. The error lists these
// changes, and what clients would lose, because a restart does not tell.
func (a *App) canChangeTo(next *config.Config) error {
	var errs []error
	for _, c := range a.cfg().Changes(next) {
		if advice := a.cfg().NeedsRestart(next, c); advice != "" {
			errs = append(errs, fmt.Errorf("%s cannot change while Ringmain runs: %s", c.Path, advice))
		}
	}
	if len(errs) == 0 {
		return nil
	}
	for _, loss := range preview.Losses(a.cfg(), next) {
		errs = append(errs, fmt.Errorf("after the restart: %s", loss.Text))
	}
	return errors.Join(errs...)
}

// Config returns the configuration in force and the latest reload. Any goroutine may call it.
func (a *App) Config() api.ConfigState {
	state := *a.reloading.last.Load()
	cfg := a.cfg()
	state.Config = cfg.Tree()
	for _, warning := range cfg.Warnings {
		state.Warnings = append(state.Warnings, warning.Error())
	}
	return state
}

// configuration returns the App as the api.Configuration of the HTTP server, and prepares reloads. It returns nil if
// the configuration cannot be reloaded.
func (a *App) configuration() api.Configuration {
	a.reloading.checking, a.reloading.giveUp = context.WithCancel(context.Background())
	a.reloading.last.Store(&api.ConfigState{Since: a.started})
	if a.reloading.Load == nil {
		return nil
	}
	return a
}

func (a *App) reloadStats() findings.ReloadStats {
	r := &a.reloading
	last := r.last.Load()
	return findings.ReloadStats{Applied: r.applied.Load(), Refused: r.refused.Load(), Since: last.Since, LastFailed: last.Attempt != nil && last.Attempt.Error != ""}
}

// recordReload counts a reload, and logs one that has succeeded. costs only count then.
func (a *App) recordReload(changes []config.Change, costs []api.Cost, err error) {
	r, now := &a.reloading, time.Now()
	state := *r.last.Load()
	state.Attempt = &api.ReloadAttempt{At: now}
	if err != nil {
		state.Attempt.Error = err.Error()
		r.refused.Add(1)
	} else {
		r.applied.Add(1)
		if len(changes) > 0 {
			state.Since = now
		}
		for _, c := range changes {
			a.log.Info("configuration changed", "key", c.Path, "before", c.Before, "after", c.After)
		}
		for _, c := range costs {
			state.Attempt.Warnings = append(state.Attempt.Warnings, c.Text)
		}
		a.log.Info("configuration reloaded", "changes", len(changes))
	}
	r.last.Store(&state)
}

// stopReloading waits until the current reload has ended, if there is one. From then on, all reloads are refused.
func (a *App) stopReloading() {
	a.reloading.giveUp()
	a.reloading.mu.Lock()
	defer a.reloading.mu.Unlock()
	a.reloading.stopped = true
}

// onAllLoops calls f on every event loop, and returns when all these calls have returned.
func (a *App) onAllLoops(f func(*worker)) {
	ioloop.AwaitAll(context.Background(), ioloop.Receive, a.loops, func(w *worker, done func()) {
		defer done()
		f(w)
	})
}
