package pools

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// claimTime is how long a member's claim lasts. By then, it has a coordinator's connections.
const claimTime = 3 * time.Second

// ClaimServers implements rerouting.Pool. The claim looks like a coordinator from before the first term.
func (h host) ClaimServers(ctx context.Context, list []state.Listed, rivals *peers.Rivals) (_ peers.Verdict, release func()) {
	nodes, addresses := serversIn(list)
	world, lookouts, claim := h.all.world, h.access.Load().Lookouts(addresses), peers.Name(peers.ControlName(0))
	// All claims have one name, and that of a dead machine stays open. This member's has just asked for the list.
	isOwn := func(conn peers.Conn) bool { return conn.Name == claim && conn.Idle == 0 }
	judge := func(isClaimed bool) peers.Verdict {
		look := peers.Look{Began: world.Clock()}
		var lists [][]peers.Conn
		lists, look.Partial = lookouts.List(ctx)
		look.Ended = world.Clock()
		for i, conns := range lists {
			if own := slices.IndexFunc(conns, isOwn); isClaimed && own >= 0 {
				conns = slices.Delete(conns, own, own+1)
			}
			manages := peers.Managers(conns, h.all.incarnation)
			look.Add(nodes[i], conns, func(conn peers.Conn) bool { return manages(conn) && conn.Kind != peers.Planned }) // followers will follow this one
		}
		if verdict := rivals.Judge(look); verdict != peers.NoRival || lookouts.HasAnswers() {
			return verdict
		}
		return peers.MaybeRival
	}
	verdict := judge(false)
	if verdict == peers.NoRival {
		lookouts.Claim(ctx, func(int) string { return claim })
		verdict = judge(true)
	}
	if verdict != peers.NoRival {
		lookouts.Close()
		return verdict, nil
	}
	ctx, release = world.WithTimeout(ctx, claimTime)
	world.AfterFunc(ctx, lookouts.Close)
	return verdict, release
}

// serversIn returns the addresses of all servers in a list, with the node of each.
func serversIn(list []state.Listed) (nodes, addresses []string) {
	for _, s := range list {
		for _, address := range s.Servers() {
			if s.Name != "" {
				nodes, addresses = append(nodes, s.Name), append(addresses, address)
			}
		}
	}
	return nodes, addresses
}
