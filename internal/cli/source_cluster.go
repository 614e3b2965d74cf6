package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
)

// The kinds of nodes in flags and variables.
const (
	unknown int32 = iota // no node has told
	standalone
	cluster
)

// unknownKind is the note about nodes of the kind unknown.
const unknownKind = "no node has said whether it belongs to a Redis Cluster, so they count as separate servers until one does"

// maxRecognisePause is the longest pause between two attempts of AwaitCluster.
const maxRecognisePause = 5 * time.Second

// recognise asks the nodes for their kind, unless it is known. It takes at most direct.FirstAnswer. The first answer holds for
// the life of the process, so that a reload during an outage does not move keys.
func (s *Source) recognise(ctx context.Context) error {
	if s.kind.Load() != unknown || len(s.inline.Nodes) == 0 {
		return nil
	}
	cfg, err := s.inline.Load()
	if err != nil {
		return err
	}
	access, err := direct.Of(cfg, cfg.OnlyPool())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, direct.FirstAnswer)
	defer cancel()
	nodes := access.Config.Nodes
	kinds := make([]int32, len(nodes))
	direct.Each(access.World, nodes, func(i int) {
		_ = access.Do(ctx, nodes[i].Address, func(client redisconn.Client) error {
			kinds[i] = kindOf(ctx, client)
			return nil
		})
	})
	if in, out := slices.Index(kinds, cluster), slices.Index(kinds, standalone); in >= 0 && out >= 0 {
		return fmt.Errorf("%s belongs to a Redis Cluster, but %s does not: give only the nodes of one cluster, or only separate servers", nodes[in].Address, nodes[out].Address)
	}
	s.kind.CompareAndSwap(unknown, slices.Max(kinds))
	return nil
}

// kindOf asks a server for its kind.
func kindOf(ctx context.Context, client redisconn.Client) int32 {
	info, err := client.Info(ctx).Result()
	if err == nil {
		if fields := serverinfo.Info(info); fields.Mode() == "cluster" || fields.Text("cluster_enabled") == "1" {
			return cluster
		}
		return standalone
	}
	if _, refused := err.(redis.Error); !refused || servererr.IsLoginFailure(err) {
		return unknown
	}
	switch err := client.ClusterInfo(ctx).Err(); { // the account may not use INFO
	case err == nil:
		return cluster
	case strings.Contains(err.Error(), "cluster support disabled"):
		return standalone
	}
	return unknown
}

// AwaitCluster is for a sidecar that has started before its servers. Unless Load has learnt their kind, AwaitCluster asks until
// it does, or ctx ends. It reports whether they have turned out to be a Redis Cluster, which calls for a reload. first is the
// result of Load.
func (s *Source) AwaitCluster(ctx context.Context, first *config.Config) bool {
	if !slices.Contains(first.Notes, unknownKind) {
		return false
	}
	for pause := 100 * time.Millisecond; s.kind.Load() == unknown; pause = min(2*pause, maxRecognisePause) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pause):
			_ = s.recognise(ctx) // the health checks report a mix of kinds
		}
	}
	return s.kind.Load() == cluster
}
