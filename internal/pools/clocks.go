package pools

import (
	"context"
	"maps"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
)

// This file tells operators about servers with a wrong clock. Replicas and files get the time at which a key ends, and not its TTL.

// clockErrors returns the latest serverinfo.ClockError of each server that the pool watches, by address. It is 0 for a silent one.
func (p *pool) clockErrors() map[string]time.Duration {
	found := map[string]time.Duration{}
	p.replicas.mu.Lock()
	for address, reading := range p.replicas.readings {
		found[address] = reading.clockError
	}
	p.replicas.mu.Unlock()
	for slot := range p.checks.probers {
		if prober := p.checks.probers[slot].Load(); prober != nil {
			found[prober.server.Address] = time.Duration(prober.clockError.Load())
		}
	}
	return found
}

// wrongClocks lists the servers whose error is not 0, sorted by address.
func wrongClocks(clockErrors map[string]time.Duration) (list []api.WrongClock) {
	for _, address := range slices.Sorted(maps.Keys(clockErrors)) {
		if ahead := clockErrors[address]; ahead != 0 {
			list = append(list, api.WrongClockOf(address, ahead))
		}
	}
	return list
}

// askClocks is clockErrors for any servers.
func askClocks(ctx context.Context, a *direct.Access, addresses []string) map[string]time.Duration {
	if len(addresses) == 0 {
		return nil
	}
	ctx, cancel := a.World.WithTimeout(ctx, compareTimeout)
	defer cancel()
	ahead := make([]time.Duration, len(addresses))
	direct.Each(a.World, addresses, func(i int) {
		_ = a.Do(ctx, addresses[i], func(client redisconn.Client) error { // other checks report a server that does not answer
			asked := time.Now()
			text, err := client.Info(ctx, "server").Result()
			ahead[i] = serverinfo.Info(text).ClockError(asked, time.Now())
			return err
		})
	})
	found := map[string]time.Duration{}
	for i, address := range addresses {
		found[address] = ahead[i]
	}
	return found
}

// clockCosts returns the warnings for a change that leaves a pool with these nodes. It only asks the servers that known lacks, and
// adds them to it.
func clockCosts(ctx context.Context, a *direct.Access, pool string, known map[string]time.Duration, nodes ...config.Node) (costs []api.Cost) {
	var unknown []string
	for _, node := range nodes {
		for _, address := range node.Servers() {
			if _, isKnown := known[address]; !isKnown && address != "" {
				unknown = append(unknown, address)
			}
		}
	}
	maps.Copy(known, askClocks(ctx, a, unknown))
	for _, clock := range wrongClocks(known) {
		costs = append(costs, clock.Cost(pool))
	}
	return costs
}

// clockCostsIn is clockCosts for a pool of the next configuration.
func (c *Change) clockCostsIn(ctx context.Context, pool string) []api.Cost {
	known := map[string]time.Duration{}
	if p := c.from.pools[pool]; p != nil {
		known = p.clockErrors()
	}
	var nodes []config.Node
	if next := c.Next.Pools[pool]; next.IsManaged() {
		nodes = next.Nodes
	}
	return clockCosts(ctx, c.Access[pool], pool, known, nodes...)
}

// failoverClockCosts returns the warnings for a failover between the servers at some addresses. It asks none, so it delays nothing.
func (p *pool) failoverClockCosts(addresses []string) (costs []api.Cost) {
	for _, clock := range wrongClocks(p.clockErrors()) {
		if slices.Contains(addresses, clock.Address) {
			costs = append(costs, clock.Cost(p.name))
		}
	}
	return costs
}

// noteClock adds a wrong clock to a result of Examine.
func (p *pool) noteClock(ctx context.Context, e *Examined) {
	if ahead := askClocks(ctx, p.access.Load(), []string{e.Address})[e.Address]; ahead != 0 {
		e.Notes = append(e.Notes, e.Path+": the clock of the server at "+e.Address+" is "+api.AheadOrBehind(ahead)+" this machine's, "+
			api.ClockHarm+". "+api.ClockAdvice)
	}
}
