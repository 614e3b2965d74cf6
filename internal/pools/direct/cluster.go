package direct

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/discovery"
	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
	"ringmain/resp"
)

// Cluster returns a Cluster that asks the nodes of a pool. targetAt says how to connect to a node.
func Cluster(w World, pool *config.Pool, log *slog.Logger, targetAt func(address string) health.Target) *discovery.Cluster {
	clients := &nodeClients{targetAt: targetAt, secure: pool.Secure.On, open: map[string]redisconn.Client{}}
	settings := discovery.ClusterSettings{World: w, Ask: clients.ask, Keep: clients.keep, Interval: clusterInterval, Log: log}
	for _, n := range pool.Nodes {
		settings.Seeds = append(settings.Seeds, n.Address)
	}
	return discovery.NewCluster(settings)
}

// nodeClients has the connections on which Ringmain asks the nodes of a cluster for their maps. Any goroutine may use it.
type nodeClients struct {
	targetAt func(address string) health.Target
	secure   bool

	mu   sync.Mutex
	open map[string]redisconn.Client // by address
}

// ask implements discovery.ClusterSettings.Ask.
func (c *nodeClients) ask(ctx context.Context, address string) (*discovery.ClusterMap, error) {
	c.mu.Lock()
	client := c.open[address]
	if client == nil {
		client = redisconn.New(c.targetAt(address))
		c.open[address] = client
	}
	c.mu.Unlock()
	report := &discovery.ClusterReport{Sender: address, TLS: c.secure}
	if err := askNode(ctx, client, report); err != nil {
		if !isRefusal(err) || servererr.IsLoginFailure(err) { // the next client connects at once, and with the latest settings
			c.closeIf(func(other string) bool { return other == address })
		}
		return nil, err
	}
	return report.Map()
}

// keep implements discovery.ClusterSettings.Keep.
func (c *nodeClients) keep(addresses []string) {
	c.closeIf(func(address string) bool { return !slices.Contains(addresses, address) })
}

func (c *nodeClients) closeIf(unwanted func(address string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, address := range slices.Sorted(maps.Keys(c.open)) {
		if unwanted(address) {
			_ = c.open[address].Close() // no reply is pending
			delete(c.open, address)
		}
	}
}

// askNode fills in a node's report. The node may refuse CLUSTER NODES, and either CLUSTER SHARDS or CLUSTER SLOTS.
func askNode(ctx context.Context, client redisconn.Client, report *discovery.ClusterReport) error {
	info, err := client.ClusterInfo(ctx).Result()
	if err == nil {
		err = report.ReadInfo(info)
	}
	if err != nil {
		return err
	}
	nodes, err := client.Do(ctx, "CLUSTER", "NODES").Result() // first, so that the next reply has the endpoints of all these nodes
	if err != nil && !isRefusal(err) {
		return err
	}
	read := report.ReadShards
	reply, err := client.Do(ctx, "CLUSTER", "SHARDS").Result()
	if isRefusal(err) { // before Redis 7
		read = report.ReadSlots
		reply, err = client.Do(ctx, "CLUSTER", "SLOTS").Result()
	}
	if err == nil {
		err = read(reply)
	}
	if text, ok := nodes.(string); ok && err == nil {
		report.ReadNodes(text)
	}
	return err
}

// isRefusal reports whether err is an error reply.
func isRefusal(err error) bool {
	var refusal redis.Error
	return errors.As(err, &refusal)
}

// IsUnsupported reports whether a server has replied that it lacks or forbids a command.
func IsUnsupported(err error) bool { return isRefusal(err) && resp.IsUnsupported(err.Error()) }

// Ringmain asks each cluster for its nodes every clusterInterval. If something suggests a change, for example a redirect,
// Ringmain asks earlier.
const clusterInterval = 10 * time.Second

// AskCluster finds out which nodes have the keys of a pool. It asks the nodes in the configuration. The pool must be a
// Redis Cluster. The text of an error is the end of a sentence about a key, such as "whose server is not known: …".
func AskCluster(ctx context.Context, cfg *config.Config, pool string) (*discovery.ClusterMap, error) {
	a, err := Of(cfg, pool)
	if err != nil {
		return nil, fmt.Errorf("whose server is not known: %w", err)
	}
	return a.AskCluster(ctx)
}

// AskCluster is like the function AskCluster, for the pool of an Access.
func (a *Access) AskCluster(ctx context.Context) (*discovery.ClusterMap, error) {
	c := Cluster(a.World, a.Config, slog.New(slog.DiscardHandler), a.Target)
	if m := c.Ask(ctx); m != nil {
		return m, nil
	}
	if ctx.Err() != nil {
		return nil, errors.New("whose server is not known: the nodes of the cluster have not answered in time")
	}
	return nil, errors.New("whose server " + c.Unknown())
}

// FirstAnswer is how long Ringmain waits for DNS or a cluster before it goes on without their servers.
const FirstAnswer = 2 * time.Second
