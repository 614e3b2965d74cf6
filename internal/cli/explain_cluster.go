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
func (c clusterMaps) find(ctx context.Context, flags *Flags, cfg *config.Config, e *explanation) (err error) {
	if c[e.Pool] == nil {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		flags.waitFor(ctx, "the Redis Cluster of pool "+e.Pool, func(ctx context.Context) {
			m, failed := direct.AskCluster(ctx, cfg, e.Pool)
			if err = failed; err == nil {
				c[e.Pool] = m.OwnerOf
			}
		})
		if err != nil {
			return err
		}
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
