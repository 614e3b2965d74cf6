package config

import (
	"cmp"
	"fmt"
	"slices"

	"ringmain/router"
)

// Pool is a group of servers. Each key of the pool is stored on one of them.
type Pool struct {
	// Embedded is the number of servers to run inside Ringmain, to try it out: 1 to 16. They lose their data when
	// Ringmain stops. A pool has either Embedded or Nodes.
	Embedded int `yaml:"embedded" reload:"replace"`
	// Nodes are the servers. Their names must be unique in the pool. If a node has no other settings, write just its
	// address. With discovery: static and without on_node_down: reroute, several nodes can have the same address. The server at
	// this address then stores the keys of all these nodes.
	Nodes []Node `yaml:"nodes" reload:"nodes"`
	// If the file lists a server several times, with different names, the method resolve sets Shares to all these
	// names. The keys are then distributed over them. From then on, Nodes has each server only once, with its first
	// name.
	Shares []Share `yaml:"-"`
	// FromPlan is set if Nodes are not from a file, but from a plan that a proxy with URLs has found. Nobody has to update them.
	FromPlan bool `yaml:"-"`
	// Through is only set in tests. It maps the address of a server to another address, and Ringmain then connects to
	// that one instead. So a test can cut the connections of one proxy, but not those of other proxies.
	Through map[string]string `yaml:"-"`
	// Discovery is how Ringmain finds the servers. `static`: Nodes has their addresses. `sentinel`: Ringmain asks the
	// sentinels for the address of each primary, and follows their failovers. `dns`: all addresses of the host names
	// in Nodes are servers, at most 256. The name of a server is then its address, so keys move when the addresses
	// change. `cluster`: the servers are a Redis Cluster, and Nodes has the addresses of some of its nodes.
	Discovery string   `yaml:"discovery" reload:"replace"`
	Sentinel  Sentinel `yaml:"sentinel" reload:"replace"`
	DNS       DNS      `yaml:"dns" reload:"replace"`
	// Database is the database in which the servers store the keys of the pool: 0 to 2,147,483,646. Clients see it as
	// database 0.
	Database int `yaml:"database" reload:"replace"`
	// Distribution is the method that selects the server of a key: one of Distributions.
	Distribution string `yaml:"distribution" reload:"hashing"`
	// Hash is the hash function for keys: one of Hashes.
	Hash string `yaml:"hash" reload:"hashing"`
	// HashTag is a pair of characters, such as {}. If a key contains text between them, only this text selects the
	// server. So keys with the same text are on the same server. "" turns this off.
	HashTag string `yaml:"hash_tag" reload:"hashing"`
	// Spread has up to 100 prefixes, such as `["cache:", "session:"]`. A key is only hashed if its hash tag, or else the key itself, begins
	// with one of them. All other keys [stay together on one node](applications.md#spread-only-what-is-named). Without this setting, all keys are
	// hashed, and with `[]`, none.
	Spread Prefixes `yaml:"spread" reload:"hashing"`
	// Anchor is the node of a managed pool in use that has the keys which are not spread, or "" for the first node.
	Anchor string `yaml:"-"`
	// Databases are those that a cache reroutes. In a resolved configuration, they are Config.Databases.
	Databases router.Databases `yaml:"-"`
	// Accept is Config.Accept in a resolved configuration.
	Accept []string `yaml:"-"`
	// StrictKeys refuses commands, transactions and scripts that use hashed keys with different hash tags together, as a Redis
	// Cluster does, even if the keys share a server. Otherwise, Ringmain only refuses keys on different servers, and
	// undeclared ones that may be, and [reports the other uses](applications.md#keep-keys-together).
	StrictKeys bool `yaml:"strict_keys" reload:"live"`
	// SplitTransactions runs a transaction with keys on several servers as one transaction on each of them, instead of
	// refusing it. It is then [atomic only for each server](applications.md#split-transactions). After WATCH, it is still refused.
	// If this is unset, a pool that reroutes splits only those with nothing but GET, SET, DEL and the like, and other pools split nothing.
	// With plain, any pool splits those, if all their keys are spread.
	SplitTransactions Splitting `yaml:"split_transactions" reload:"live"`
	// AllowConfigSet lets admin accounts [change settings about data](applications.md#change-settings-of-the-servers) on all
	// servers of the pool with CONFIG SET, such as `notify-keyspace-events` and `maxmemory-policy`.
	AllowConfigSet bool `yaml:"allow_config_set" reload:"live"`
	// Managed confirms that all keys on the servers belong to this pool. Keys then [move with their servers](servers.md), and
	// Ringmain deletes them on their former ones. It needs `topology.sole_proxy` or a `topology.store`. `on_node_down: reroute`
	// implies it.
	Managed bool  `yaml:"managed" reload:"managed"`
	Moves   Moves `yaml:"moves" reload:"live"`
	// MinCopies is how many servers of a node must have a write before Ringmain acknowledges it: 1 to 17. A node with fewer
	// servers in sync refuses writes. More than 1 needs a managed pool with enough [replicas](durable.md) in every node.
	MinCopies int `yaml:"min_copies" reload:"nodes"`
	// HandOver lets a server announce its stop with `CONFIG SET replica-priority 0`. In a
	// [node with replicas](durable.md#let-a-server-announce-its-stop), Ringmain then gives its role to another server, and drops it.
	// A [cache](caches.md#stop-a-server-without-errors) reroutes its keys.
	HandOver bool `yaml:"hand_over" reload:"live"`
	// OnNodeDown is what happens to the keys of a server that is down. `fail`: commands on these keys return an error
	// until the server is back. `wait`, for queues and sessions: they wait for up to `timeouts.wait`, and then the client is
	// disconnected. `reroute`, for caches: the other servers take over the keys until the server is back.
	// For this, Ringmain deletes data on all servers of the pool, so these servers must not be used for anything
	// else: see docs/caches.md. In a managed pool with `replicas`, the default is `wait`.
	OnNodeDown string `yaml:"on_node_down" reload:"outage"`
	// OnNodeReturn is what Ringmain deletes from a server that is back. This is only for pools with on_node_down:
	// reroute. `invalidate`: the keys that clients have read or written in the meantime, or everything if Ringmain
	// does not know all these keys. `flush`: always everything.
	OnNodeReturn string `yaml:"on_node_return" reload:"replace"`
	// RefugeDatabase is the database in which each server stores the keys that it has taken over from other
	// servers: 1 to 2,147,483,646. This is only for pools with on_node_down: reroute. The database must not be
	// used for anything else, and clients cannot select it. Each further entry of `databases` takes one more, below this one.
	RefugeDatabase int `yaml:"refuge_database" reload:"refuge"`
	// Reads is which servers answer commands that only read. `primary`: the server of the key. `replica`: its
	// replicas, or the server itself if no replica can. `any`: the server or any of its replicas. In a managed pool,
	// only replicas with all acknowledged writes answer. In other pools, clients may not see the latest writes, not even their own.
	Reads string `yaml:"reads" reload:"replace"`
	// Zones are the places of the servers, for reads from replicas. A Valkey server that is not listed here is in its `availability-zone`.
	Zones     []Zone       `yaml:"zones" reload:"live"`
	Hedge     Hedge        `yaml:"hedge" reload:"live_unless_managed"`
	NearCache NearCache    `yaml:"near_cache" reload:"live"`
	Timeouts  PoolTimeouts `yaml:"timeouts" reload:"live_unless_managed"`
	Health    Health       `yaml:"health" reload:"live_unless_managed"`
	// Preconnect makes Ringmain connect to the servers when it starts, not when a client first needs them.
	Preconnect bool `yaml:"preconnect" reload:"replace"`
	// Auth is the account with which Ringmain logs in to the servers.
	Auth   Auth    `yaml:"auth" reload:"live_unless_managed"`
	Secure PoolTLS `yaml:"tls" reload:"replace"`
	// Addresses are up to 100 servers with an `auth` or `tls` of their own. This is only for `discovery: static`.
	Addresses []ServerAccess `yaml:"addresses" reload:"access"`
}

// Hedge is what happens to late reads: Ringmain also sends them to another replica, and the client gets the first reply.
// `true`, or a mapping such as `{}`, turns this on. For this, the pool needs at least two servers that answer the same
// reads, see `reads` and `replicas`. Writes are never sent twice.
type Hedge struct {
	// On is set if the file turns on the setting `hedge`.
	On bool `yaml:"-"`
	// After is the time after which a read is late: from 1ms to less than `timeouts.request`. With `p99`, a read is late
	// if it takes longer than 99 % of the reads of the last minute, and longer than 1ms.
	After HedgeAfter `yaml:"after" reload:"section"`
	// BudgetPercent is the maximum share of reads that Ringmain sends twice, in percent of all reads of the pool: 1
	// to 100.
	BudgetPercent int `yaml:"budget_percent" reload:"section"`
}

func (h *Hedge) turnOn() { h.On = true }

// PoolTLS is the encryption of connections to the servers, with TLS 1.2 or later. `true`, or a mapping such as `{}`,
// turns it on. The files are in PEM format. When a file changes, Ringmain reads it again. If the new content is
// invalid, Ringmain keeps using the previous content. Embedded servers and Unix sockets cannot use TLS.
type PoolTLS struct {
	// On is set if the file turns TLS on.
	On bool `yaml:"-"`
	// CAFile is a file with the certificates of one or more CAs. One of them must have signed the certificates of the
	// servers. If empty, Ringmain trusts the CAs of the operating system.
	CAFile string `yaml:"ca_file" reload:"section"`
	// CertFile is the file with the certificate that Ringmain presents to the servers, if they require one.
	CertFile string `yaml:"cert_file" reload:"section"`
	// KeyFile is the file with the private key of CertFile. Give both or neither.
	KeyFile string `yaml:"key_file" reload:"section"`
	// ServerName is the host name that must be in the certificates of the servers. If empty, it is the host in the
	// address of each server.
	ServerName string `yaml:"server_name" reload:"section"`
	// Verify is what Ringmain checks in a server's certificate. Empty or `full`: its signature and its name. `ca`: only that it is
	// in CAFile or signed by a certificate there, which pins a self-signed certificate. `none`: nothing, so that others on the
	// network can pose as the server.
	Verify string `yaml:"verify" reload:"section"`
	// Optional lets each server use either TLS or plain text on its port, and switch while it runs. Set it only while you turn TLS on or
	// off, because others on the network can pose as a plain server. It is only for pools and quorums, and not for a Redis Cluster.
	Optional bool `yaml:"optional" reload:"section"`
}

// Required reports whether all connections use TLS.
func (t PoolTLS) Required() bool { return t.On && !t.Optional }

func (t *PoolTLS) turnOn() { t.On = true }

// Node is a server of a pool.
type Node struct {
	// Name is the name of the server: at most 272 bytes of UTF-8 without spaces. It decides which keys the server
	// stores. So a server that gets another address but keeps its name also keeps its keys. Without Name, the text in
	// Address is the name. With `discovery: sentinel`, it is the text in Master.
	Name string `yaml:"name" reload:"section"`
	// Address is the host:port of the server, such as 127.0.0.1:6379 or [::1]:6379. For a Unix socket, write unix: and
	// its absolute path. If a host name has several addresses, they must lead to the same data. Ringmain looks up
	// this name for every new connection. A [URL](sidecar.md#urls) such as rediss://user:password@host:6380/0 also sets
	// `auth`, `tls` and `database` of the pool.
	Address string `yaml:"address" reload:"section"`
	// Master is the name that the primary has in the configuration of the sentinels: at most 128 visible ASCII
	// characters. With discovery: sentinel, give Master, and no Address.
	Master string `yaml:"master" reload:"section"`
	// Weight is the server's share of the keys, compared with the other servers: 1 to 100. A server with weight 2
	// stores twice as many keys as one with weight 1. The maximum is 1 with `jump`, 1,000,000 with `ketama` and
	// 2,000,000 with `modula`. With `ring`, the [sum of all weights](guarantees.md#limits) is limited too.
	Weight int `yaml:"weight" reload:"section"`
	// Replicas are the addresses of the server's replicas: at most 16. In a managed pool, Ringmain [sets them up and
	// fails over](durable.md), so any server of the node can be the primary. In other pools, you set up the replication
	// yourself. Replicas answer reads if `reads` of the pool is `replica` or `any`.
	Replicas []string `yaml:"replicas" reload:"section"`
}

// Sentinel is how to reach the sentinels, for discovery: sentinel.
type Sentinel struct {
	// Addresses are the addresses of all sentinels, as host:port: 1 to 16.
	Addresses []string `yaml:"addresses" reload:"replace"`
	// Auth is the account with which Ringmain logs in to the sentinels.
	Auth Auth `yaml:"auth" reload:"replace"`
	// Secure is the encryption of the connections to the sentinels. The `tls` of the pool does not apply to them.
	Secure PoolTLS `yaml:"tls" reload:"replace"`
}

// DNS is how Ringmain looks up host names, for discovery: dns.
type DNS struct {
	// Server is the IP address and port of a DNS server, such as 127.0.0.1:8600. If empty, Ringmain
	// uses the system's DNS server.
	Server string `yaml:"server" reload:"replace"`
	// Interval is the time between two look-ups: 1s to 1h. If a server fails, Ringmain looks up the host names
	// earlier.
	Interval Duration `yaml:"interval" reload:"replace"`
}

// UnmarshalText reads a node that is written as just its address.
func (n *Node) UnmarshalText(text []byte) error {
	n.Address = string(text)
	return nil
}

// PoolTimeouts are the timeouts of connections to the servers.
type PoolTimeouts struct {
	// Connect is the maximum time to connect to a server and to log in: 10ms to 1m. It grows while handshakes are slow.
	Connect Duration `yaml:"connect" reload:"section"`
	// Request is the maximum time that a client waits for a server's reply: 1ms to 10m. Then the client gets an
	// error. With on_node_down: wait or reroute, the reply is awaited for up to Wait or Reroute instead. A large value gets more
	// time while its transfer makes progress.
	Request Duration `yaml:"request" reload:"section"`
	// Slow is the maximum time that a client waits for the reply to a slow command, such as KEYS or EVAL: from
	// Request to 24h.
	Slow Duration `yaml:"slow" reload:"section"`
	// Wait is the maximum time that a command waits for a server that is down or slow: 1ms to 24h. Then Ringmain closes the
	// client's connection. This is only for pools with on_node_down: wait.
	Wait Duration `yaml:"wait" reload:"live"`
	// Reroute is the maximum time that a command [waits](caches.md#commands-wait) for a slow server, or until another one has taken
	// over: 0s to 24h. Then the client gets an error. With 0s, only Connect and Request apply. This is only for pools with
	// on_node_down: reroute.
	Reroute Duration `yaml:"reroute" reload:"live"`
}

// Health is how Ringmain checks whether the servers of the pool work. For this, Ringmain has a separate connection to
// each server, on which it sends PING and ROLE. While a server is down, commands for this server return the error
// CLUSTERDOWN at once, unless the pool has on_node_down: wait or reroute.
type Health struct {
	// Interval is the time from the start of a check to the start of the next one: 50ms to 10m.
	Interval Duration `yaml:"interval" reload:"section"`
	// Timeout is the maximum duration of a check, including the time to connect: 10ms to 1m.
	Timeout Duration `yaml:"timeout" reload:"section"`
	// Fall is the number of failed checks in a row after which a server is marked down: 1 to 100. If the server
	// refuses connections, one failed check is enough.
	Fall int `yaml:"fall" reload:"section"`
	// RerouteAfter is the [silence](caches.md#commands-wait) after which a server is marked down without failed checks, if the others
	// answer meanwhile: 200ms to 1m, or 0s for never. If only Interval, Timeout or Fall is set, it is 0s. This is only for pools with
	// on_node_down: reroute, whose timeouts.reroute is not 0s.
	RerouteAfter Duration `yaml:"reroute_after" reload:"section"`
	// Rise is the number of successful checks in a row after which a server is marked up again: 1 to 100.
	Rise int `yaml:"rise" reload:"section"`
	// Hold is the minimum time for which a server stays marked down: 0s to 1h. If the server fails again soon after
	// it was marked up, this minimum doubles, up to HoldMax.
	Hold Duration `yaml:"hold" reload:"section"`
	// HoldMax is the value at which Hold stops doubling: from Hold to 24h. In a pool with replicas, Hold does not double.
	HoldMax Duration `yaml:"hold_max" reload:"section"`
	// MaxDownPercent is the maximum share of failed servers whose keys are rerouted at the same time, in percent of
	// the pool's servers: 0 to 100. The resulting number of servers is rounded down. If more servers fail, their keys
	// are not rerouted, and commands on these keys return an error. This is only for pools with on_node_down:
	// reroute.
	MaxDownPercent int `yaml:"max_down_percent" reload:"section"`
}

// DefaultPool is a pool with all defaults. It has no servers yet.
func DefaultPool() *Pool {
	return &Pool{
		Distribution:   "ring",
		Hash:           "xxh64",
		HashTag:        "{}",
		Discovery:      "static",
		DNS:            DNS{Interval: 5 * Second},
		Moves:          defaultMoves(),
		MinCopies:      1,
		OnNodeDown:     whenDown[0],
		OnNodeReturn:   whenBack[0],
		RefugeDatabase: 15,
		Reads:          ReadsFrom()[0],
		Hedge:          Hedge{After: AfterP99, BudgetPercent: 5},
		NearCache:      defaultNearCache(),
		Timeouts: PoolTimeouts{
			Connect: 500 * Millisecond,
			Request: Second,
			Slow:    30 * Second,
			Wait:    30 * Second,
			Reroute: 10 * Second,
		},
		Health: Health{
			Interval: Second, Timeout: 500 * Millisecond, Fall: 3, Rise: 2, Hold: Second, HoldMax: Minute,
			RerouteAfter: 400 * Millisecond, MaxDownPercent: 50,
		},
		Preconnect: true,
	}
}

// setDefaults is called for each element of a list or mapping, before the decoder reads the values of this element.
func (p *Pool) setDefaults() { *p = *DefaultPool() }

func (n *Node) setDefaults() { n.Weight = 1 }

// maxReplicas is the maximum number of replicas of a server.
const maxReplicas = 16

// ReadsFrom returns the values that the setting `reads` of a pool can have. The first value is the default.
func ReadsFrom() []string { return []string{"primary", "replica", "any"} }

// ReplicaName returns the name of the replica n.Replicas[i] in logs and metrics: the name of n, a slash, and the
// address of the replica.
func (n *Node) ReplicaName(i int) string { return n.Name + "/" + n.Replicas[i] }

// replicas is the number of replicas in the pool.
func (p *Pool) replicas() (n int) {
	for i := range p.Nodes {
		n += len(p.Nodes[i].Replicas)
	}
	return n
}

// replicas checks the replicas of a pool's nodes. No replica may have the name or the address of
// another server of the pool.
func (v *validator) replicas(path string, nodes []Node) {
	names, addresses := map[string]string{}, map[string]string{}
	for i, n := range nodes {
		names[cmp.Or(n.Name, n.Address)] = fmt.Sprintf("%s[%d]", path, i)
		if a, err := splitAddress(n.Address); err == nil {
			addresses[a.String()] = fmt.Sprintf("%s[%d]", path, i)
		}
	}
	for i, n := range nodes {
		if len(n.Replicas) > maxReplicas {
			v.problem(fmt.Sprintf("%s[%d].replicas", path, i), "must be at most %d, are %d", maxReplicas, len(n.Replicas))
			continue
		}
		n.Name = cmp.Or(n.Name, n.Address)
		for k, text := range n.Replicas {
			at := fmt.Sprintf("%s[%d].replicas[%d]", path, i, k)
			v.serverAddress(at, text)
			a, err := splitAddress(text)
			if err != nil {
				continue
			}
			if other, taken := addresses[a.String()]; taken {
				v.problem(at, "is also the address of %s", other)
				continue
			}
			addresses[a.String()] = at
			if other, taken := names[n.ReplicaName(k)]; taken {
				v.problem(at, "would be named %q, which is also the name of %s", clip(n.ReplicaName(k)), other)
			}
		}
	}
}

// hedge checks the setting `hedge` of a pool.
func (v *validator) hedge(path string, p *Pool) {
	h := &p.Hedge
	if !h.On {
		return
	}
	switch {
	case p.Reroutes():
		v.problem(path, "must be left out with on_node_down: reroute: replicas answer no reads there; use on_node_down: fail, with replicas")
	case p.Embedded != 0:
		v.problem(path, "must be left out: %s", embeddedHasNoReplicas)
	case p.Replicates():
		v.problem(path, "must be left out in a managed pool with replicas: the primary repeats a read that a replica fails, "+
			"and a slow replica is dropped")
	case p.ByDNS():
		v.problem(path, "must be left out with discovery: dns: %s", dnsHasNoReplicas)
	case p.Reads == "primary" && (p.BySentinel() || p.ByCluster()):
		v.problem(path, "needs replicas that answer reads: set reads to replica or any")
	case p.Reads == "primary":
		v.problem(path, "needs replicas that answer reads: list replicas of the nodes, and set reads to replica or any")
	case !p.ByCluster() && !p.BySentinel() && !slices.ContainsFunc(p.Nodes, func(n Node) bool { return len(n.Replicas) > 1 || len(n.Replicas) == 1 && p.Reads == "any" }):
		v.problem(path, "needs two servers that answer the same reads, but each node has only one: list more replicas of the nodes, or set reads to any")
	}
	if h.After != AfterP99 && (h.After < HedgeAfter(Millisecond) || h.After >= HedgeAfter(p.Timeouts.Request)) {
		v.problem(path+".after", "must be p99, or from 1ms to less than timeouts.request (%v), is %v", p.Timeouts.Request, h.After)
	}
	inRange(v, path+".budget_percent", h.BudgetPercent, 1, 100)
}

// UsesListedServers reports whether the servers in the configuration are always those with the pool's keys. This is not the case
// with embedded servers, with discovery, and if the pool is managed.
func (p *Pool) UsesListedServers() bool {
	return p.Embedded == 0 && !p.BySentinel() && !p.ByDNS() && !p.ByCluster() && !p.IsManaged()
}

// ServersCanChange reports whether a reload can change the nodes of the pool while its connections stay open. For managed
// pools, see changesInPlace.
func (p *Pool) ServersCanChange() bool {
	return p.UsesListedServers() && p.Shares == nil && p.replicas() == 0
}

// eachAddress calls f(path, address) for each node and each replica of the pool. path is the path of the address in the
// configuration, such as pools.main.nodes[1].address. poolPath is the path of the pool, such as pools.main.
func (p *Pool) eachAddress(poolPath string, f func(path, address string)) {
	for i, n := range p.Nodes {
		node := fmt.Sprintf("%s.nodes[%d]", poolPath, i)
		f(node+".address", n.Address)
		for k, replica := range n.Replicas {
			f(fmt.Sprintf("%s.replicas[%d]", node, k), replica)
		}
	}
}

// Accepts is Config.Accepts for a pool of a resolved configuration.
func (p *Pool) Accepts(r Risk) bool { return slices.Contains(p.Accept, string(r)) }
