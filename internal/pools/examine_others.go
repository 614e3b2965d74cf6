package pools

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/topology/rerouting"
)

// Try is Claim for ringmain check. A proxy that manages the servers of a sole proxy may be the one that runs with this file, so it only
// leads to a note.
func (e Entry) Try(ctx context.Context) (notes []string, err error) {
	if e.Config.SeeksPlan() {
		if e.Sidecar, err = NewSidecar(ctx, e.World, e.Config, slog.New(slog.DiscardHandler)); err != nil {
			return nil, nil // Examine reports it
		}
		e.Config = e.Sidecar.Adapt(e.Config)
	}
	release, err := e.Claim(ctx)
	if err != nil {
		return nil, err
	}
	release()
	for _, name := range slices.Sorted(maps.Keys(e.Config.Pools)) {
		if address := e.findManager(ctx, name); address != "" {
			notes = append(notes, fmt.Sprintf("pools.%s: the proxy at %s manages its servers, so a further start would wait until that has ended", name, address))
		}
	}
	return notes, nil
}

// findManager returns the address of a proxy that has just used a server of a sole proxy's pool, or "".
func (e Entry) findManager(ctx context.Context, pool string) (address string) {
	a, err := direct.Of(e.Config, pool)
	if err != nil || !a.Config.IsManaged() || e.Config.Topology.Shared() {
		return ""
	}
	_, addresses := serversIn(rerouting.ListOf(a.Config))
	lookouts := a.Lookouts(addresses)
	defer lookouts.Close()
	lists, _ := lookouts.List(ctx)
	for _, conns := range lists {
		var look peers.Look
		if look.Add("", conns, peers.Managers(conns, "")); new(peers.Rivals).Judge(look) != peers.NoRival {
			return look.Seen[0].Address
		}
	}
	return ""
}
