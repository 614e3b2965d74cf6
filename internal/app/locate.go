package app

import (
	"context"
	"errors"

	"ringmain/internal/api"
	"ringmain/internal/command"
	"ringmain/internal/pools/copies"
	"ringmain/router"
)

var errLoopBusy = errors.New("event loop 0 does not respond: try again")

// locate implements admin.Options.Locate. Only the snapshot of an event loop says which keys are rerouted.
func (a *App) locate(ctx context.Context, key []byte) ([]api.KeyPlace, error) {
	cfg := a.cfg()
	for _, p := range cfg.Patterns() {
		if !command.NewGlob(p.Keys).Matches(key) {
			continue
		}
		if p.Owner() {
			break
		}
		return []api.KeyPlace{{Quorum: p.Quorum, Pattern: p.Name()}}, nil
	}
	w, current := a.loops[0], make(chan *router.Snapshot, 1)
	if !w.loop.Post(func() { current <- w.core.Servers.Snapshot() }) {
		return nil, errLoopBusy
	}
	select {
	case s := <-current:
		return placesOf(s, copies.Scopes(s, cfg), key), nil
	case <-ctx.Done():
		return nil, errLoopBusy
	}
}

// placesOf returns the place of a key in each pool to which one of the scopes leads.
func placesOf(s *router.Snapshot, scopes []router.Scope, key []byte) []api.KeyPlace {
	places, seen := []api.KeyPlace{}, map[string]bool{}
	for _, scope := range scopes {
		pool, home := s.PoolOf(scope, key).Name, s.Home(scope, key).Server
		if seen[pool] {
			continue
		}
		seen[pool] = true
		p := api.KeyPlace{Pool: pool, Hashed: string(s.HashedPart(scope, key)), Anchored: s.IsAnchored(scope, key)}
		if !s.IsCluster(home) || len(s.Explain(scope, key).Choices) > 0 {
			p.Node = s.Servers[home].Name
		}
		if at := s.Pick(scope, key); at.Rerouted {
			p.Home, p.Node = p.Node, s.Servers[at.Server].Name
		}
		places = append(places, p)
	}
	return places
}
