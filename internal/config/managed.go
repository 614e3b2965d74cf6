package config

import (
	"fmt"
	"reflect"
	"slices"
)

// Moves is how keys move with their servers in a managed pool.
type Moves struct {
	// Keys is what happens to the keys that a change gives to other servers. `keep`: Ringmain copies them first. `forget`, only
	// with on_node_down: reroute: the change takes effect at once, and they are missing.
	Keys string `yaml:"keys" reload:"live"`
	// Rate is how many keys Ringmain copies per second: 1 to 10,000,000, or 0 for no limit. Each KiB of a larger value counts as
	// a key, and so do ten keys that Ringmain only looks at, or four that it deletes. To catch up with clients that change the
	// keys, Ringmain exceeds the limit.
	Rate int `yaml:"rate" reload:"live"`
	// MaxPause is how long commands may wait while Ringmain copies the last changes: 1ms to 3s. If this is not enough, the
	// commands continue, and Ringmain tries again.
	MaxPause Duration `yaml:"max_pause" reload:"live"`
	// MaxBusyPause is how long [some writes](servers.md#when-a-move-meets-trouble) may wait before that: those to large keys that keep changing, and
	// commands on consumer groups. 1ms to 1m; less than `max_pause` counts as that.
	MaxBusyPause Duration `yaml:"max_busy_pause" reload:"live"`
	// AcceptLoss lets a durable pool move keys of which [a part cannot be copied](servers.md#when-a-move-meets-trouble), such as the compaction rules
	// of time series. Otherwise, such a key ends the move.
	AcceptLoss bool `yaml:"accept_loss" reload:"live"`
	// KeepData is a list with the addresses of servers of a durable pool that keep all their keys when they leave it, such as the Redis that you
	// move in from. Their keys do not move while other clients use them directly. Any other server is emptied when it leaves.
	KeepData []string `yaml:"keep_data" reload:"live"`
}

const forget = "forget"

func defaultMoves() Moves {
	return Moves{Keys: "keep", Rate: 10_000, MaxPause: 75 * Millisecond, MaxBusyPause: 3 * Second}
}

// MaxRate is the highest value of moves.rate.
const MaxRate = 10_000_000

// Forgets reports whether the keys that move are not copied.
func (m *Moves) Forgets() bool { return m.Keys == forget }

// KeepsData reports whether KeepData has an address, however it is spelled.
func (m *Moves) KeepsData(address string) bool {
	return slices.ContainsFunc(m.KeepData, func(kept string) bool { return NormalAddress(kept) == NormalAddress(address) })
}

// IsManaged reports whether Ringmain keeps markers on the pool's servers, and sweeps them. A Redis Cluster and embedded servers need
// neither, even with `managed`.
func (p *Pool) IsManaged() bool {
	return p.Reroutes() || p.Managed && p.Embedded == 0 && (p.Discovery == "static" || p.BySentinel())
}

// Setup returns the name that the manual has for this kind of pool: cache, durable or pass-through.
func (p *Pool) Setup() string {
	switch {
	case p.Reroutes() || p.Embedded > 0:
		return "cache"
	case p.IsManaged():
		return "durable"
	}
	return "pass-through"
}

// Refuge returns the refuge_database of a pool that reroutes, and otherwise 0. The markers of a managed pool are in this database.
func (p *Pool) Refuge() int {
	if p.Reroutes() {
		return p.RefugeDatabase
	}
	return 0
}

// Static returns a copy of a managed pool without discovery. refuge is the result of its method Refuge.
func (p *Pool) Static(refuge int) *Pool {
	static := *p
	if static.Discovery, static.Reads, static.Hedge.On = "static", ReadsFrom()[0], false; refuge != 0 {
		static.OnNodeDown, static.RefugeDatabase = reroute, refuge
	}
	return &static
}

// HandsOver reports whether a reload to next copies all keys of a pool to servers of another kind: to a Redis Cluster, or to other
// embedded servers.
func (c *Config) HandsOver(next *Config, pool string) bool {
	before, after := c.Pools[pool], next.Pools[pool]
	switch {
	case before == nil || after == nil:
		return false
	case before.Embedded > 0:
		return after.Embedded > 0 && after.Embedded != before.Embedded && after.Database == before.Database
	}
	return before.IsManaged() && !c.Topology.Shared() && after.ByCluster() && after.Managed
}

// checkMoves checks the section moves of a pool.
func (v *validator) checkMoves(path string, p *Pool) {
	m := &p.Moves
	v.oneOf(path+".keys", &m.Keys, "keep", forget)
	inRange(v, path+".rate", m.Rate, 0, MaxRate)
	inRange(v, path+".max_pause", m.MaxPause, Millisecond, 3*Second)
	inRange(v, path+".max_busy_pause", m.MaxBusyPause, Millisecond, 60*Second)
	switch {
	case m.Forgets() && !p.Reroutes():
		v.problem(path+".keys", "must be keep with on_node_down: %s: such a pool never gives up a key; for a cache, set on_node_down: reroute",
			clip(p.OnNodeDown))
	case !reflect.DeepEqual(*m, defaultMoves()) && !p.Managed && !p.Reroutes():
		v.problem(path, "is only allowed with managed: true: keys do not move with the servers of other pools; add that setting")
	case len(m.KeepData) > 0 && (p.Setup() != "durable" || p.BySentinel()):
		v.problem(path+".keep_data", "is only allowed in a durable pool that lists the addresses of its servers: leave it out")
	}
	for i, address := range m.KeepData {
		v.serverAddress(fmt.Sprintf("%s.keep_data[%d]", path, i), address)
	}
}

// checkManagedPool checks the settings of a pool with managed: true and on_node_down: fail or wait.
func (v *validator) checkManagedPool(path string, p *Pool, t *Topology) {
	switch {
	case p.Embedded != 0 || p.ByCluster():
		return
	case p.ByDNS():
		v.problem(path+".discovery", "must be static, sentinel or cluster with managed: true: servers vanish from DNS before their keys can move; list the servers in nodes, and leave discovery out")
	case !t.SoleProxy && !t.Shared():
		v.problem(path+".managed", "requires topology.sole_proxy: true, which confirms that no other proxy and no client connects to the pool's servers; otherwise, they would miss keys that move. Several proxies need a topology.store that they share")
	}
	if p.BySentinel() && p.Reads != "primary" {
		v.problem(path+".reads", "must be primary with managed: true and discovery: sentinel: "+
			"a replica that lags would lack the keys that have moved to its node; leave reads out")
	}
	if p.Database != 0 {
		v.problem(path+".database", "must be 0 with managed: true, is %d: all databases of the servers belong to the pool; leave it out", p.Database)
	}
}

// BothMustAnswer is the advice for a cache of a fleet with two servers.
const BothMustAnswer = "if one of them fails, all keys of the pool fail, because several proxies need the majority of at least 3 servers. Both must answer, so use three"
