package app

import (
	"context"
	"sync/atomic"

	"ringmain/internal/config"
	"ringmain/internal/pools"
)

// buildSidecar makes a configuration from URLs follow the plan on its servers, now and in all reloads.
func (a *App) buildSidecar() (err error) {
	load := a.reloading.Load
	if load == nil || !a.cfg().SeeksPlan() {
		return nil
	}
	if a.sidecar, err = pools.NewSidecar(context.Background(), pools.Real{}, a.cfg(), a.log); err != nil {
		return err
	}
	a.current.Store(a.sidecar.Adapt(a.cfg()))
	a.reloading.Load = func() (*config.Config, error) {
		cfg, err := load()
		if err != nil {
			return nil, err
		}
		return a.sidecar.Adapt(cfg), nil
	}
	return nil
}

// followFleet reloads the configuration when a plan appears on its servers. It returns when that plan is in use, or ctx ends.
func (a *App) followFleet(ctx context.Context) {
	a.sidecar.Run(ctx, a.pools, func() error {
		_, err := a.reload(ctx, false)
		return err
	})
}

// awaitedPlan returns admin.Options.Awaited. A proxy from URLs is ready without a plan, as it is without servers. A pool that a reload
// adds does not take a proxy out of service.
func (a *App) awaitedPlan() func() string {
	if cfg := a.cfg(); !cfg.Topology.Follows() || cfg.FollowsFromURLs() {
		return nil
	}
	var wasReady atomic.Bool
	return func() string {
		if wasReady.Load() {
			return ""
		}
		awaited := a.pools.Awaited()
		if awaited == "" {
			wasReady.Store(true)
		}
		return awaited
	}
}
