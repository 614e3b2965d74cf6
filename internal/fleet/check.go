package fleet

import (
	"context"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/redisconn"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// All proxies that reroute a pool together share a list of its servers. OutdatedNodes compares this list with the nodes in
// a configuration, and describes the differences. It returns "" if there are none. It also returns "" if no majority of the
// servers answers before ctx ends, because the list is then not known. It writes nothing to the servers.
func OutdatedNodes(ctx context.Context, p *config.Pool, targetAt func(address string) health.Target) string {
	follower := askOnce(ctx, p, targetAt)
	if follower.Until() == 0 {
		return ""
	}
	file, used := rerouting.ListOf(p), follower.Plan().List()
	if p.Reroutes() {
		file = naming{used: used}.list(file)
	}
	return Differences(file, used)
}

// ReadPlan returns the latest plan that the servers of a pool show, even without a majority, or nil. It writes nothing to them.
func ReadPlan(ctx context.Context, p *config.Pool, targetAt func(address string) health.Target) *state.Plan {
	return askOnce(ctx, p, targetAt).Plan()
}

// askOnce returns a follower that has seen the notices of the servers in a configuration, and of those in their plan.
func askOnce(ctx context.Context, p *config.Pool, targetAt func(address string) health.Target) *coordination.Follower {
	follower := coordination.NewFollower(rerouting.LayoutOf(p).Hashing, p.Refuge(), 1) // the length of the permit does not matter: Until only shows whether a majority has answered
	asked := map[string]bool{}
	// ask asks the given servers for the plan, but no server twice. It returns false if all of them were already asked.
	ask := func(servers []state.Listed) bool {
		answers, waiting := make(chan notice), 0
		for _, s := range servers {
			for _, address := range s.Servers() {
				if s.Name != "" && !asked[address] {
					asked[address] = true
					waiting++
					go func() { answers <- readNotice(ctx, targetAt(address), p.Refuge(), address) }()
				}
			}
		}
		for range waiting {
			n := <-answers
			follower.Observe(n.address, 1, n.runID, n.text)
		}
		return waiting > 0
	}
	// The plan may list servers that are not in the configuration.
	for more := ask(rerouting.ListOf(p)); more && follower.Plan() != nil; {
		more = ask(follower.Plan().List())
	}
	return follower
}

// readNotice asks the server at an address for the plan of its pool. refuge is the number of the database that contains the
// plan: the refuge.
func readNotice(ctx context.Context, t health.Target, refuge int, address string) notice {
	n := notice{address: address}
	t.ClientName = peers.PlansName
	client := redisconn.New(t)
	defer func() { _ = client.Close() }() // an error does not matter, because no request is pending
	var text, info *redis.StringCmd
	_, err := client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		pipe.Do(ctx, "SELECT", refuge)
		text, info = pipe.Get(ctx, state.NoticeKey), pipe.Info(ctx, "server")
		return nil
	})
	if err == nil {
		n.answered, n.text, n.runID = true, text.Val(), health.RunIDIn(info.Val())
	}
	return n
}
