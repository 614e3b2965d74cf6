package cli

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
)

// namesTimeout limits the question to the running Ringmain, without which explain goes by the configuration.
const namesTimeout = time.Second

// takeNamesInUse gives the nodes of each fleet's cache the names that the running Ringmain has for their addresses, and reports whether any has
// changed. A node that is named by its address keeps its first name when its server gets another one, and that name decides its keys.
func takeNamesInUse(ctx context.Context, flags *Flags, file *Source, cfg *config.Config) (changed bool) {
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	isUnnamed := func(n config.Node) bool { return n.Name == n.Endpoint() }
	for name, pool := range cfg.Pools {
		if !cfg.Topology.Shared() || !pool.Reroutes() || !slices.ContainsFunc(pool.Nodes, isUnnamed) {
			continue
		}
		var list api.ServerList
		o, err := newReader(flags, file)
		if err != nil || o.ask(ctx, http.MethodGet, "/api/pools/"+url.PathEscape(name)+"/servers", &list) != nil {
			continue
		}
		for _, s := range list.Servers {
			i := slices.IndexFunc(pool.Nodes, func(n config.Node) bool { return isUnnamed(n) && n.Name == s.Address })
			if i >= 0 && !slices.ContainsFunc(pool.Nodes, func(n config.Node) bool { return n.Name == s.Name }) {
				pool.Nodes[i].Name, changed = s.Name, true
			}
		}
	}
	return changed
}
