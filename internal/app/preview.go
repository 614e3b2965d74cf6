package app

import (
	"context"
	"strings"

	"ringmain/internal/admin/preview"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/proxy/scripts"
)

// Preview returns what Reload would change, as a *preview.Preview. Any goroutine may call it. A preview needs much CPU
// time. So only one preview is made at a time, and the event loops can use the other CPUs.
func (a *App) Preview() (any, error) {
	a.reloading.previewing.Lock()
	defer a.reloading.previewing.Unlock()
	next, err := a.reloading.Load()
	if err != nil {
		return nil, err
	}
	forecasts := a.pools.Forecasts(a.reloading.checking, next)
	a.pools.EstimatePauses(a.reloading.checking, next, forecasts)
	known := preview.Running{Fleets: a.pools.FleetLists(next), Forecasts: forecasts, Contents: a.pools.Contents(a.reloading.checking, next)}
	p, err := preview.CompareRunning(a.pools.Served(), next, known)
	if err != nil {
		return nil, err
	}
	p.Refused = append(p.Refused, a.pools.RefusedNow(next)...)
	if err := a.pools.LostServers(a.reloading.checking, next); err != nil {
		p.Refused = append(p.Refused, strings.Split(err.Error(), "\n")...)
	}
	costs := a.costs(next)
	if warnings, err := a.tryCredentials(next); err != nil {
		p.Refused = append(p.Refused, strings.Split(err.Error(), "\n")...)
	} else {
		costs.Others = append(costs.Others, warnings...)
	}
	if err := a.cfg().CheckImplicitNames(next); err != nil {
		p.Refused = append(p.Refused, err.Error())
	}
	p.AddCosts(costs, a.keysArePublic())
	found, unchecked := a.peers.MixedKeys()
	p.MixedKeys, p.Unchecked = keyUses(found), keyUses(unchecked)
	if !a.keysArePublic() { // a preview needs no token, so it must not have names of keys
		for i := range p.MixedKeys {
			p.MixedKeys[i].Detail = "(the log names the keys)"
		}
	}
	return p, nil
}

// tellLosses logs what clients lose with the next configuration, tells the operator, and returns it.
func (a *App) tellLosses(ctx context.Context, next *config.Config) []api.Cost {
	losses := preview.Losses(a.cfg(), next)
	for _, c := range losses {
		a.log.Warn("the change has a cost for clients", "kind", c.Kind, "cost", c.Text)
	}
	api.TellCosts(ctx, losses)
	return losses
}

func keyUses(findings []scripts.Finding) (uses []preview.KeyUse) {
	for _, f := range findings {
		uses = append(uses, preview.KeyUse{Pool: f.Pool, Kind: f.Kind.String(), Name: f.Name, Detail: f.Detail, Count: f.Count})
	}
	return uses
}
