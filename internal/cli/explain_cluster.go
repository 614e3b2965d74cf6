package cli

import (
	"context"
	"errors"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
)

// A Redis Cluster has a map that says which node has which hash slot. clusterMaps has a function for each Redis Cluster
// whose map is known. This function returns the addresses of the primary and the replicas of a hash slot. The keys of
// clusterMaps are names of pools.
type clusterMaps map[string]func(hashSlot int) (primary string, replicas []string)

// find adds the key's server to the explanation e. The key's pool must be a Redis Cluster. find asks each cluster only once
// for its map.
func (c clusterMaps) find(ctx context.Context, cfg *config.Config, e *explanation) error {
	if c[e.Pool] == nil {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		m, err := direct.AskCluster(ctx, cfg, e.Pool)
		if err != nil {
			return err
		}
		c[e.Pool] = m.OwnerOf
	}
	primary, replicas := c[e.Pool](*e.HashSlot)
	if primary == "" {
		return errors.New("which no node of the cluster serves now")
	}
	e.Server = server{Name: primary, Address: primary}
	if len(replicas) > 0 {
		e.Reads, e.Replicas = cfg.Pools[e.Pool].Reads, replicas
	}
	return nil
}
