package pools

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/replication/replio"
	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file tells operators what endangers the copies of a node: in check --servers, plan and reload, and in the status.

// compareTimeout limits the questions to one server. One that takes longer is left out.
const compareTimeout = 2 * time.Second

// askForRisks asks the servers of a node.
func askForRisks(ctx context.Context, a *direct.Access, node config.Node) []api.Risk {
	if len(node.Replicas) == 0 {
		return nil
	}
	ctx, cancel := a.World.WithTimeout(ctx, compareTimeout)
	defer cancel()
	addresses := node.Servers()
	servers := make([]traits.Server, len(addresses))
	setups := make([]state.Setup, len(addresses))
	direct.Each(a.World, addresses, func(i int) {
		servers[i].Address = addresses[i]
		setups[i].Address = addresses[i]
		read := func(client redisconn.Client) error {
			ask := direct.AskerOf(ctx, client)
			found, err := traits.ReadAll(ask, traits.Traits{})
			if err == nil {
				servers[i].Traits = found
				setups[i].Role, _, err = replio.FindSavedRole(ask, addresses[i])
			}
			return err
		}
		if a.Do(ctx, addresses[i], read) != nil && ctx.Err() == nil { // a server closes its connections as it becomes a replica
			_ = a.Do(ctx, addresses[i], read) // what is unknown is no risk
		}
	})
	return risksOf(servers, &state.Replication{Setups: setups})
}

// risksOf returns the risks of a node with these servers and this record.
func risksOf(servers []traits.Server, record *state.Replication) (risks []api.Risk) {
	servers = slices.Clone(servers)
	for i, s := range servers {
		setup := record.Setup(s.Address)
		if danger := setup.Role.Danger(); danger != "" {
			risks = append(risks, api.Risk{Address: s.Address, Kind: api.RiskSavedRole, Text: danger, Role: setup.Role})
		}
		if s.HasAllClients && record.Replica(s.Address).IsAwaited() {
			text := "has reached its maxclients, so commands wait on each proxy that is not connected to it yet: raise that limit."
			risks = append(risks, api.Risk{Address: s.Address, Kind: api.RiskAllClients, Text: text})
		}
		if setup.IsSuspended() {
			servers[i].Memory = setup.Suspended
			text := fmt.Sprintf("would evict keys that the former primary kept, so Ringmain has replaced its maxmemory-policy %s by noeviction. "+
				"It refuses writes while it is full, and evicts again after a restart. Give all servers of the node the same maxmemory and "+
				"policy, also in their files or arguments. This warning ends when either changes there, or with a restart.", setup.Suspended.Policy)
			risks = append(risks, api.Risk{Address: s.Address, Kind: api.RiskEvictionOff, Text: text})
		}
	}
	for _, replica := range record.InSync() {
		if gap := replica.Audit.Gap; gap != state.NoGap {
			text := gap.Clause() + ", because its statistics were cleared. It counts for min_copies, but cannot take over: " +
				"set it up like the primary, and restart it."
			risks = append(risks, api.Risk{Address: replica.Address, Kind: api.RiskUnproven, Text: text})
		}
	}
	for _, weakness := range traits.CompareNode(servers) {
		risks = append(risks, api.Risk{Address: weakness.Address, Kind: api.RiskWeaker, Aspect: string(weakness.Aspect), Text: weakness.Text})
	}
	return risks
}

// riskCosts returns the risks of some nodes of a pool as the costs of a change.
func riskCosts(ctx context.Context, a *direct.Access, pool string, nodes ...config.Node) []api.Cost {
	costs := make([][]api.Cost, len(nodes))
	direct.Each(a.World, nodes, func(i int) {
		for _, risk := range askForRisks(ctx, a, nodes[i]) {
			text := fmt.Sprintf("Pool %s: the server of node %s at %s %s", pool, nodes[i].Name, risk.Address, risk.Text)
			costs[i] = append(costs[i], api.Cost{Pool: pool, Kind: api.CostWeaker, Text: text})
		}
	})
	return slices.Concat(costs...)
}

// listedRiskCosts is riskCosts for the node that a change of a fleet's list leaves.
func (p *pool) listedRiskCosts(ctx context.Context, change state.ListChange) []api.Cost {
	node := config.Node{Name: change.Name, Address: change.Address, Replicas: change.Replicas.List()}
	list := p.rerouter.Layout().Servers
	if slot := state.Find(list, change.Name); slot >= 0 && change.Action == state.SetReplicas {
		node.Address = list[slot].Address
	}
	costs := riskCosts(ctx, p.access.Load(), p.name, node)
	costs = append(costs, clockCosts(ctx, p.access.Load(), p.name, p.clockErrors(), node)...)
	if machine := config.SoleMachine(node.Servers()); machine != "" { // for a file, this is a warning of the configuration
		text := fmt.Sprintf("Pool %s: node %s has all its copies on %s, so no replica can take over if that machine fails.", p.name, node.Name, machine)
		costs = append(costs, api.Cost{Pool: p.name, Kind: api.CostOneMachine, Text: text})
	}
	return costs
}

// noteRisks adds the risks of the pool's nodes to the results of Examine.
func (p *pool) noteRisks(ctx context.Context, list []Examined) {
	cfg := p.Config()
	if !cfg.Replicates() {
		return
	}
	risks := make([][]api.Risk, len(cfg.Nodes))
	direct.Each(p.all.world, cfg.Nodes, func(i int) { risks[i] = askForRisks(ctx, p.access.Load(), cfg.Nodes[i]) })
	for _, risk := range slices.Concat(risks...) {
		if k := slices.IndexFunc(list, func(e Examined) bool { return e.Address == risk.Address && e.Problem == "" }); k >= 0 {
			list[k].Notes = append(list[k].Notes, list[k].Path+": the server at "+risk.Address+" "+risk.Text)
		}
	}
}
