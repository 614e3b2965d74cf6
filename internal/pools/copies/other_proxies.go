package copies

import (
	"context"
	"fmt"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/pools/remote"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
)

// otherProxies are the other proxies that are connected to a server.
type otherProxies struct {
	badges map[string]follow.Badge // by incarnation
	// unknown is set if one of them shows no badge: it has just started, is an old version, or reroutes.
	unknown bool
}

// otherProxiesOn asks a server for the other proxies. client must come from a, and cfg is the configuration in force.
func (g *Guard) otherProxiesOn(ctx context.Context, client redisconn.Commands, a *direct.Access, cfg *config.Config) (otherProxies, error) {
	list, err := client.ClientList(ctx).Result()
	const refused = "the server refuses %[1]s, so it is not known whether clients of another proxy use its keys: allow %[1]s for Ringmain's account"
	switch {
	case isReply(err):
		return otherProxies{}, fmt.Errorf(refused+" (%[2]w)", "CLIENT LIST", err)
	case err != nil:
		return otherProxies{}, err
	case !serverinfo.HasClient(list, a.ClientName):
		return otherProxies{}, fmt.Errorf(refused, "CLIENT SETNAME")
	}
	others := otherProxies{badges: follow.BadgesIn(list, g.Incarnation)}
	for _, proxy := range follow.ProxiesIn(list) {
		_, known := others.badges[proxy]
		own := proxy == g.Incarnation || proxy == remote.FollowerName && a.Config.IsManaged() && !cfg.Topology.Shared()
		others.unknown = others.unknown || !known && !own
	}
	return others, nil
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
