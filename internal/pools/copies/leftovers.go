package copies

import (
	"context"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/router"
)

// Leftovers are keys on a server where the configuration in force does not look for them, usually because they have moved.
// They take memory, and clients read their old values if the keys move back.

// CleanLeftovers counts the leftovers on each server of a pool. If remove is set, it also deletes them. The caller must prevent
// reloads until it returns. All errors are made by api.NotFound or api.Refused.
func (g *Guard) CleanLeftovers(ctx context.Context, pool string, remove bool) ([]api.Copies, error) {
	now := g.Proxy.Present()
	cfg := now.Config
	if cfg.Pools[pool] == nil {
		return nil, api.NoPool(pool, cfg.Pools)
	}
	h, err := g.homesInUse(ctx)
	if err != nil {
		return nil, api.Refused("%v", err)
	}
	s := &copySearch{g: g, now: now, leftovers: h, placementBefore: h.placed, addresses: h.addresses, pool: pool, cfg: cfg.Pools[pool], change: &Change{Next: cfg, Access: now.Access}, remove: remove}
	for _, id := range h.ids {
		s.processes = append(s.processes, id.process)
	}
	if remove {
		defer g.Resample()
	}
	found, err := s.searchAll(ctx, now.Primaries(pool))
	if err != nil {
		return nil, searchFailed(err)
	}
	return found, nil
}

// homes knows where the clients of a configuration look for each key. It does not change after identify.
type homes struct {
	world    pace.World
	file     *config.Config // see Present
	cfg      *config.Config
	placed   *router.Snapshot
	scopes   []router.Scope
	onQuorum func(key []byte) bool
	access   map[string]*direct.Access // by pool
	// addresses and ids are by index in placed.Servers. They are empty where they are not known.
	addresses []string
	ids       []identity
}

// identity shows whether two addresses lead to the same keys.
type identity struct {
	process string // the run id
	history string // the replication id, which a primary shares with its replicas
	replica bool
	// isSilent is set if the server was asked, and has not replied.
	isSilent bool
}

// homesInUse returns the homes for the configuration in force.
func (g *Guard) homesInUse(ctx context.Context) (*homes, error) {
	placed, err := g.Proxy.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	now := g.Proxy.Present()
	h := &homes{world: g.World, cfg: now.Config, placed: placed, onQuorum: g.QuorumKeys(now.Config), access: now.Access, addresses: now.addresses(placed)}
	h.file = now.File
	h.identify(ctx)
	return h, nil
}

// identify sets the scopes, and asks all servers for their identities.
func (h *homes) identify(ctx context.Context) {
	h.scopes, h.ids = Scopes(h.placed, h.cfg), make([]identity, len(h.addresses))
	h.ask(ctx, func(string) bool { return true }, func(i int, client redisconn.Client) {
		h.ids[i], _ = identityOf(ctx, client) // keys that this server may have count as unsure
	})
}

// ask calls f for each server of the wanted pools whose address is known, for several at a time. i is the index of the server.
func (h *homes) ask(ctx context.Context, wanted func(pool string) bool, f func(i int, client redisconn.Client)) {
	direct.Each(h.world, h.addresses, func(i int) {
		if pool := h.placed.Servers[i].Pool; h.addresses[i] != "" && h.placed.Has(int32(i)) && h.cfg.Pools[pool] != nil && wanted(pool) {
			_ = h.access[pool].Do(ctx, h.addresses[i], func(client redisconn.Client) error {
				f(i, client)
				return nil
			})
		}
	})
}

// identityOf asks a server for its identity.
func identityOf(ctx context.Context, client redisconn.Commands) (identity, error) {
	info, err := client.Info(ctx).Result()
	fields := serverinfo.Info(info)
	return identity{fields.RunID(), fields.Text("master_replid"), fields.Text("role") == "slave", err != nil && !isReply(err)}, err
}

// leftoversAmong returns the leftovers among the keys at a place of a pool. unsure has the keys that may be leftovers.
func (h *homes) leftoversAmong(keys []string, pool string, at place) (leftovers, unsure []string) {
	for _, key := range keys {
		if strings.HasPrefix(key, config.Reserved) {
			continue
		}
		switch seen, known := h.isSeen([]byte(key), pool, at); {
		case seen:
		case known:
			leftovers = append(leftovers, key)
		default:
			unsure = append(unsure, key)
		}
	}
	return leftovers, unsure
}

// isSeen reports whether any client can read a key at a place of a pool. known is false if that cannot be ruled out.
func (h *homes) isSeen(key []byte, pool string, at place) (seen, known bool) {
	if h.onQuorum(key) {
		return false, false // a client may hold this key as a lock, or it has the value from before it became a counter
	}
	known = true
	for _, scope := range h.scopes {
		home := h.placed.Home(scope, key)
		homePool := h.placed.Servers[home.Server].Pool
		cfg := h.cfg.Pools[homePool]
		switch {
		case cfg == nil: // a reload has just removed the pool
			known = false
			continue
		case !canSelect(home, at.database), cfg.Embedded > 0 && homePool != pool:
			continue
		}
		servers := []int{int(home.Server)}
		if cfg.IsManaged() || cfg.ByCluster() { // the key can move to any server of its pool
			if homePool == pool {
				return true, true
			}
			servers = h.serversOf(homePool)
		}
		if slices.ContainsFunc(servers, func(i int) bool { return h.isAt(i, at) }) {
			return true, true
		}
		known = known && at.process != "" && len(servers) > 0 && !slices.ContainsFunc(servers, func(i int) bool { return h.ids[i].process == "" })
	}
	return false, known
}

// isAt reports whether server i has the keys of a place: it is the same server, or one is a replica of the other.
func (h *homes) isAt(i int, at place) bool {
	id := h.ids[i]
	return h.addresses[i] == at.address || id.process != "" && id.process == at.process || id.history != "" && id.history == at.history
}

// serversOf returns the indices of a pool's servers.
func (h *homes) serversOf(pool string) (indices []int) {
	for i, s := range h.placed.Servers {
		if s.Pool == pool && h.placed.Has(int32(i)) {
			indices = append(indices, i)
		}
	}
	return indices
}
