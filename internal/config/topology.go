package config

import (
	"fmt"
	"slices"
)

// The values of topology.store.
const (
	localStore     = "local"
	quorumStore    = "quorum"
	etcdStore      = "etcd"
	zooKeeperStore = "zookeeper"
	followStore    = "follow"
)

// Topology is how proxies agree on which servers are in use, for managed pools and those with on_node_down: reroute.
type Topology struct {
	// Store is where several proxies store their common decisions about which servers are out of use. `local`: nowhere,
	// because this proxy decides alone. `quorum`: on a quorum of Ringmain. `etcd` and `zookeeper`: in the program with
	// this name. `raft`: on the proxies' own disks. `follow`: this proxy takes no part in the decisions, and reads them
	// from the servers of the pool. Only one proxy at a time makes the decisions. If it fails, another proxy takes over,
	// but never one with `follow`. Except with `local`, the proxies also share one list of the pool's servers. At first,
	// this list has the `nodes` of the proxy that makes the first decision. It changes when the `nodes` of all live
	// members have changed to another list, or with `ringmain servers`.
	Store string `yaml:"store" reload:"section"`
	// SoleProxy confirms that only this proxy connects to the servers of these pools: no other proxy, and no client
	// directly. With `store: local`, pools can only be managed or reroute if you set this to true.
	SoleProxy bool `yaml:"sole_proxy" reload:"live"`
	// Quorum is the name of the quorum, for `store: quorum`. This quorum must have `nodes` and persistence:
	// fsync_always. It can also store locks and counters.
	Quorum string `yaml:"quorum" reload:"section"`
	// MaxMembers is how many proxies act as members at a time, for the stores `quorum`, `etcd` and `zookeeper`. The others
	// are standbys: they follow, and replace members that leave. So any number of sidecars can have the same file. Of 3 to 15,
	// 3 suits most fleets. With 0, each proxy is a member.
	MaxMembers int `yaml:"max_members" reload:"section"`
	// Etcd is how to reach etcd, for `store: etcd`.
	Etcd Etcd `yaml:"etcd" reload:"section"`
	// Raft is how the proxies reach each other, for `store: raft`.
	Raft Raft `yaml:"raft" reload:"section"`
	// ZooKeeper is how to reach ZooKeeper, for `store: zookeeper`.
	ZooKeeper ZooKeeper `yaml:"zookeeper" reload:"section"`
}

// Etcd is how to reach etcd.
type Etcd struct {
	// Endpoints are the addresses of the members of etcd, as host:port: 1 to 16.
	Endpoints []string `yaml:"endpoints" reload:"section"`
	// Prefix is the beginning of the names of Ringmain's keys in etcd. Pools with the same name but different servers need
	// different prefixes.
	Prefix string `yaml:"prefix" reload:"section"`
	// Auth is the login, if etcd requires one: a username and its password.
	Auth   Auth    `yaml:"auth" reload:"section"`
	Secure PoolTLS `yaml:"tls" reload:"section"`
}

// Shared reports whether several proxies decide together which servers are out of use.
func (t *Topology) Shared() bool { return t.Store != localStore }

// InEtcd reports whether the proxies store their common decisions in etcd.
func (t *Topology) InEtcd() bool { return t.Store == etcdStore }

// OnQuorum reports whether the proxies store their common decisions on a quorum of Ringmain.
func (t *Topology) OnQuorum() bool { return t.Store == quorumStore }

// topologyQuorum checks topology.quorum.
func (v *validator) topologyQuorum(c *Config) {
	t, path := &c.Topology, "topology.quorum"
	if !t.OnQuorum() {
		if t.Quorum != "" {
			v.problem(path, "is only allowed with topology.store: quorum")
		}
		return
	}
	switch q := v.quorumName(path, t.Quorum, c.Quorums); {
	case q == nil:
	case q.Embedded != 0:
		v.problem(path, "must have nodes, unlike quorum %q: other proxies do not reach embedded servers; use nodes, or topology.store: raft", t.Quorum)
	case !q.Persistent():
		v.problem(path, "must have persistence: fsync_always, unlike quorum %q: the proxies could forget which servers have current data; use another quorum, or topology.store: raft", t.Quorum)
	}
}

const (
	// maxStoreServers is the maximum number of addresses of etcd or ZooKeeper.
	maxStoreServers = 16
	// maxEtcdPrefix is the maximum length of topology.etcd.prefix.
	maxEtcdPrefix Size = 1 << 10
)

// storeServers checks the addresses of etcd or ZooKeeper. path is the path of these addresses in the configuration.
// store is the value of topology.store for this program. program and example are the name of the program and a possible
// address, for error messages.
func (v *validator) storeServers(path string, t *Topology, store, program, example string, addresses []string) {
	switch {
	case t.Store == store:
		if n := len(addresses); n < 1 || n > maxStoreServers {
			v.problem(path, "must have 1 to %d addresses, such as [%s], has %d", maxStoreServers, example, n)
		}
	case len(addresses) > 0:
		v.problem(path, "is only allowed with topology.store: %s", store)
	}
	for i, address := range addresses {
		if at := fmt.Sprintf("%s[%d]", path, i); isUnix(address) {
			v.problem(at, "must be host:port: %s is not reached through a Unix socket", program)
		} else {
			v.serverAddress(at, address)
		}
	}
}

// topology checks the section topology, except for the name of the quorum.
func (v *validator) topology(t *Topology) {
	v.oneOf("topology.store", &t.Store, localStore, quorumStore, etcdStore, zooKeeperStore, raftStore, followStore)
	v.raft(t)
	path, e := "topology.etcd", &t.Etcd
	v.storeServers(path+".endpoints", t, etcdStore, "etcd", "10.0.0.1:2379", e.Endpoints)
	if Size(len(e.Prefix)) > maxEtcdPrefix || e.Prefix == "" {
		v.problem(path+".prefix", "must be a text of at most %v", maxEtcdPrefix)
	}
	if v.auth(path+".auth", &e.Auth); e.Auth.Username == "" && e.Auth.source().given() > 0 {
		v.problem(path+".auth.username", "is required: etcd has no user without a name")
	}
	v.serverTLS(path+".tls", &e.Secure, false, slices.IndexFunc(e.Endpoints, isUnix))
	v.zooKeeper(t)
	v.maxMembers(t)
	if t.Shared() && t.SoleProxy {
		v.problem("topology.sole_proxy", "must be false with topology.store: %s: a store is for several proxies; leave sole_proxy out", t.Store)
	}
}

// maxSeats is the largest value of topology.max_members.
const maxSeats = 15

// maxMembers checks topology.max_members.
func (v *validator) maxMembers(t *Topology) {
	const path = "topology.max_members"
	switch {
	case t.MaxMembers == 0:
	case !t.OnQuorum() && !t.InEtcd() && !t.InZooKeeper():
		v.problem(path, "is only allowed with topology.store: quorum, etcd or zookeeper")
	case t.MaxMembers < 3 || t.MaxMembers > maxSeats:
		v.problem(path, "must be 3 to %d, so that the others outvote a member that is cut off, or 0 for no limit, is %d", maxSeats, t.MaxMembers)
	}
}
