package pools

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/mod/semver"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/layout"
	"ringmain/proxy/local"
	"ringmain/proxy/near"
)

// member is a server slot with its state. Name is "" if it is empty, and pool is nil if no pool has its number.
type member struct {
	layout.Server
	status
	pool    *pool
	replica bool
	facts   *backend.Facts
}

// members returns all server slots of the pool.
func (p *pool) members() []member {
	l := p.Layout()
	list := make([]member, 0, len(l.Slots))
	for slot, server := range l.Slots {
		list = append(list, member{server, p.checks.status(slot), p, l.IsReplica(slot), p.Options[slot].Facts})
	}
	p.refreshMembers(list)
	return list
}

// members returns the server slots of all pools, by number.
func (s *version) members() []member {
	list := make([]member, len(s.Backends))
	for _, p := range s.pools {
		copy(list[p.Layout().First:], p.members())
	}
	return list
}

// stateOf returns the state of a server, see status.label. It is "" if the pool has no such server.
func (p *pool) stateOf(node string) string {
	if slot := slices.IndexFunc(p.Layout().Slots, func(s layout.Server) bool { return s.Name == node }); slot >= 0 {
		return p.checks.status(slot).label()
	}
	return ""
}

// adviceFor returns the reason why a server is down if that tells operators what to run or restart, and otherwise "".
func (p *pool) adviceFor(node string) string {
	for _, m := range p.members() {
		if m.Name == node && advice.RemedyOf(m.condition) >= advice.Restart {
			return m.Reason
		}
	}
	return ""
}

// signOfLife returns a clause about a server of a node that is down if this server runs, and otherwise "".
func (p *pool) signOfLife(node string) string {
	for slot, m := range p.members() {
		if m.Name != node {
			continue
		}
		lastProbes := p.lastProbesOf(slot, m.Address)
		for _, address := range slices.Sorted(maps.Keys(lastProbes)) {
			if s := lastProbes[address]; s.isHindered() {
				return "its server at " + address + " " + advice.Clause(advice.Subject{}, s.condition)
			}
		}
	}
	return ""
}

// hashSlots returns the number of hash slots of each primary, by its name. It is empty unless the pool is a Redis Cluster.
func (p *pool) hashSlots() map[string]int {
	if c, ok := p.source.(*cluster); ok {
		return hashSlotsOf(c.Map())
	}
	return nil
}

// Verdicts returns the states of the servers, for INFO.
func (all *Pools) Verdicts() []local.Verdict {
	s := all.current.Load()
	list := make([]local.Verdict, len(s.Backends))
	for _, p := range s.pools {
		hashSlots, first := p.hashSlots(), p.Layout().First
		replication := p.replication()
		for slot, m := range p.members() {
			v := local.Verdict{Down: m.State == health.Down, State: m.label(), Since: m.Since, Reason: m.Reason}
			v.More = replicationFields(replication[slot])
			if n, ok := hashSlots[m.Name]; ok {
				v.More = fmt.Sprintf(",hash_slots=%d", n)
			}
			list[first+slot] = v
		}
	}
	return list
}

// Fields returns additional fields for a pool's line in INFO, such as the epoch of the plan.
func (all *Pools) Fields(name string) string {
	p := all.pool(name)
	if p == nil {
		return ""
	}
	if c, ok := p.source.(*cluster); ok {
		return c.infoFields()
	}
	r := p.rerouter
	if r == nil || r.View() == nil {
		return ""
	}
	v := r.View()
	differ := 0
	if r.Differs() != "" {
		differ = 1
	}
	return fmt.Sprintf(",epoch=%d,coordinator=%s,permit_ms=%.0f,nodes_differ=%d", v.Epoch, v.Coordinator, v.PermitSeconds*1000, differ)
}

// Servers returns the names of the servers, for metrics. They have the same order as the servers in the event loops.
func (all *Pools) Servers() []api.Server {
	members := all.current.Load().members()
	list := make([]api.Server, len(members))
	for i, m := range members {
		if m.pool != nil {
			list[i] = api.Server{Pool: m.pool.name, Node: m.Name}
		}
	}
	return list
}

// Usage returns the own figures of those servers that report any.
func (all *Pools) Usage() map[api.Server]health.Usage {
	usage := map[api.Server]health.Usage{}
	for _, p := range all.current.Load().pools {
		for slot := range p.checks.probers {
			if prober := p.checks.probers[slot].Load(); prober != nil {
				if u := prober.usage.Load(); u != nil {
					usage[api.Server{Pool: p.name, Node: prober.server.Name}] = *u
				}
			}
		}
	}
	return usage
}

// EstimatedServers estimates the number of servers, so that enough file descriptors can be reserved for the connections
// to them. It counts servers that discovery has found twice, because more of them can appear.
func (all *Pools) EstimatedServers() (n int) {
	for _, m := range all.current.Load().members() {
		if m.Name == "" {
			continue
		}
		if n++; m.pool.Config().ByDNS() || m.pool.Config().ByCluster() {
			n++
		}
	}
	return n
}

// RedisVersion returns the lowest version among all servers. It ignores servers if their version is not known.
func (all *Pools) RedisVersion() string {
	lowest := ""
	for _, opt := range all.current.Load().Backends {
		if v := opt.Facts.Version(); v != "" && (lowest == "" || semver.Compare("v"+v, "v"+lowest) < 0) {
			lowest = v
		}
	}
	return cmp.Or(lowest, local.RedisVersion)
}

// NearStats returns the counters of the near cache.
func (all *Pools) NearStats() near.Stats { return all.current.Load().nearStats() }

// nearStats returns the counters of the near cache and of all earlier ones.
func (s *version) nearStats() (stats near.Stats) {
	if s.Near != nil {
		stats = s.Near.Stats()
	}
	stats.Invalidated += s.invalidated
	return stats
}
