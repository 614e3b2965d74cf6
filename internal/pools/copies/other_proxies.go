package copies

import (
	"context"
	"fmt"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
)

// otherProxies are the other proxies that are connected to a server.
type otherProxies struct {
	badges map[string]follow.Badge // by incarnation
	// unknown is set if one of them shows no badge: it has just started, is an old version, or reroutes.
	unknown bool
}

// otherProxiesOn asks a server for the other proxies. client must come from a, and cfg is the configuration in force.
func (g *Guard) otherProxiesOn(ctx context.Context, client redisconn.Commands, a *direct.Access, cfg *config.Config) (otherProxies, error) {
	list, err := clientList(ctx, client, a)
	if err != nil {
		return otherProxies{}, err
	}
	others := otherProxies{badges: follow.BadgesIn(list, g.Incarnation)}
	for _, proxy := range follow.ProxiesIn(list) {
		_, known := others.badges[proxy]
		others.unknown = others.unknown || !known && !g.isOwn(proxy, a, cfg)
	}
	return others, nil
}

// clientList returns the reply to CLIENT LIST, unless that would not show other proxies. client must come from a.
func clientList(ctx context.Context, client redisconn.Commands, a *direct.Access) (string, error) {
	own := peers.Parse(a.ClientName).Owner
	list, err := client.ClientList(ctx).Result()
	const refused = "the server refuses %[1]s, so it is not known whether clients of another proxy use its keys: allow %[1]s for Ringmain's account"
	switch {
	case isReply(err):
		return "", fmt.Errorf(refused+" (%[2]w)", "CLIENT LIST", err)
	case err == nil && !peers.Has(list, func(id peers.Identity) bool { return id.Owner == own }):
		return "", fmt.Errorf(refused, "CLIENT SETNAME")
	}
	return list, err
}

// isOwn reports whether a result of follow.ProxiesIn is this proxy.
func (g *Guard) isOwn(proxy string, a *direct.Access, cfg *config.Config) bool {
	return proxy == g.Incarnation || proxy == peers.FollowerName && a.Config.IsManaged() && !cfg.Topology.Shared()
}

// differFrom reports whether one of the proxies shows another placement.
func (o otherProxies) differFrom(placement string) bool {
	for _, b := range o.badges {
		if b.Placement != placement {
			return true
		}
	}
	return false
}
