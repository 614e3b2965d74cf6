package app

import (
	"bytes"
	"context"
	"sync"
	"time"

	"ringmain/internal/config"
)

// Ringmain reads the configuration file every watchInterval, to notice changes. If the file has changed, Ringmain does
// not use the new contents until they have stayed the same for a watchInterval, because another program may still be
// writing the file.
const watchInterval = time.Second

// awaitReloads reloads the configuration after each SIGHUP and each change of the configuration file, until ctx ends. It
// logs all errors.
func (a *App) awaitReloads(ctx context.Context) error {
	source := &a.reloading.Source
	if source.Load == nil {
		return nil
	}
	select {
	case <-a.Ready():
	case <-ctx.Done():
		return nil
	}
	var correcting sync.WaitGroup
	defer correcting.Wait()
	if source.Mistaken != nil {
		correcting.Go(func() { a.correct(ctx) })
	}
	if a.sidecar != nil {
		correcting.Go(func() { a.followFleet(ctx) })
	}
	var tick <-chan time.Time
	file := &watchedFile{path: source.File, used: source.Contents}
	if source.File != "" {
		ticker := time.NewTicker(watchInterval)
		defer ticker.Stop()
		tick = ticker.C
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-source.Hangups:
			a.reloadBecause(ctx, "SIGHUP")
		case <-tick:
			if file.changed() {
				a.reloadBecause(ctx, "the file has changed")
			} else if bytes.Equal(file.last, file.used) && a.reloading.isRetryDue(time.Now()) {
				a.reloadUnasked(context.WithValue(ctx, retryKey{}, true))
			}
		}
	}
}

// correct reloads the configuration if it is mistaken, until this succeeds or ctx ends. The reload is forced: the keys in the
// cluster are current, although the mistaken configuration looks for them elsewhere.
func (a *App) correct(ctx context.Context) {
	if !a.reloading.Mistaken(ctx) {
		return
	}
	a.log.Info("reloading the configuration", "why", "the nodes belong to a Redis Cluster")
	for pause := time.Second; ; pause = min(2*pause, 10*time.Second) {
		if _, err := a.reload(ctx, true); err == nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// watchedFile is the configuration file that Ringmain checks for changes.
type watchedFile struct {
	path string
	used []byte // the contents that were last reported as a change, or read at the start
	last []byte // the contents at the last call of the method changed
}

// changed reads the file, and reports whether its contents are new, and have stayed the same since the last call.
func (f *watchedFile) changed() bool {
	if (config.File{Path: f.path}).CanReload() != nil {
		return false
	}
	contents, err := config.ReadFile(f.path)
	complete := err == nil && bytes.Equal(contents, f.last) // an error is normal here: some programs delete the file before they write a new one
	f.last = contents
	if !complete || bytes.Equal(contents, f.used) {
		return false
	}
	f.used = contents
	return true
}

// reloadBecause reloads the configuration, and logs why.
func (a *App) reloadBecause(ctx context.Context, why string) {
	a.log.Info("reloading the configuration", "why", why)
	a.reloadUnasked(ctx)
}
