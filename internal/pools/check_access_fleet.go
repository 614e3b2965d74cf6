package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/fleet"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
)

// A coordinator only tries new servers with its own login. This file finds the other proxies that a change would lock out.

// tryJoining returns an error if this proxy, or a sidecar, could not use the servers that the change adds to a fleet's pool.
func (c *Change) tryJoining(ctx context.Context, p *pool) error {
	f, inFleet := p.rerouter.(*fleet.Fleet)
	next := c.Next.Pools[p.name]
	if !inFleet || f.Plan() == nil || !next.IsManaged() || next.Discovery != "static" || !c.relocates(p) {
		return nil
	}
	var joining []string
	for _, n := range next.Nodes {
		joining = append(joining, n.Servers()...)
	}
	inUse := f.Layout().WithKeys()
	joining = slices.DeleteFunc(joining, func(address string) bool { return state.HasAddress(inUse, address) })
	after := c.drafts[p.name]
	return errors.Join(after.TryNew(ctx, joining), p.checkSidecars(ctx, after, joining))
}

// checkSidecars returns an error if a sidecar from URLs is connected, and a joining server has another login or TLS than the one that it
// uses. Such a sidecar has the same settings for all servers.
func (p *pool) checkSidecars(ctx context.Context, after *direct.Access, joining []string) error {
	for _, address := range p.addressesInUse() {
		i := slices.IndexFunc(joining, func(other string) bool { return !after.At(address).IsLike(after.At(other)) })
		if i < 0 {
			continue
		}
		list, _ := p.access.Load().Words(ctx, address, "CLIENT", "LIST") // the coordinator refuses a move if a server does not tell
		for _, conn := range peers.ConnsIn(list) {
			if conn.Kind == peers.Joined {
				return fmt.Errorf("pools.%s.addresses: the sidecar at %s has its login and TLS from a URL, but the server at %s needs others than %s. "+
					"First give each sidecar a file with store: follow, and this pool's auth, tls and addresses", p.name, conn.Address, joining[i], address)
			}
		}
	}
	return nil
}
