package config

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
)

// The values of topology.store.
const (
	localStore     = "local"
	quorumStore    = "quorum"
	etcdStore      = "etcd"
	zooKeeperStore = "zookeeper"
	followStore    = "follow"
)

// Topology is how proxies agree on which servers are out of use, for pools with on_node_down: reroute.
type Topology struct {
	// Store is where several proxies store their common decisions about which servers are out of use. `local`: nowhere,
	// because this proxy decides alone. `quorum`: on a quorum of Ringmain. `etcd` and `zookeeper`: in the program with
	// this name. `raft`: on the proxies' own disks. `follow`: this proxy takes no part in the decisions, and reads them
	// from the servers of the pool. Only one proxy at a time makes the decisions. If it fails, another proxy takes over,
	// but never one with `follow`. Except with `local`, the proxies also share one list of the pool's servers. At first,
	// this list has the `nodes` of the proxy that makes the first decision. Later, only `ringmain servers` changes it,
	// and proxies use their own `nodes` only to find the list.
	Store string `yaml:"store"`
	// SoleProxy confirms that only this proxy connects to the servers of these pools: no other proxy, and no client
	// directly. With `store: local`, pools can only reroute if you set this to true.
	SoleProxy bool `yaml:"sole_proxy"`
	// Quorum is the name of the quorum, for `store: quorum`. This quorum must have `nodes` and persistence:
	// fsync_always. It can also store locks and counters.
	Quorum string `yaml:"quorum"`
	// Etcd is how to reach etcd, for `store: etcd`.
	Etcd Etcd `yaml:"etcd"`
	// Raft is how the proxies reach each other, for `store: raft`.
	Raft Raft `yaml:"raft"`
	// ZooKeeper is how to reach ZooKeeper, for `store: zookeeper`.
	ZooKeeper ZooKeeper `yaml:"zookeeper"`
}

// Etcd is how to reach etcd.
type Etcd struct {
	// Endpoints are the addresses of the members of etcd, as host:port: 1 to 16.
	Endpoints []string `yaml:"endpoints"`
	// Prefix is the beginning of the names of Ringmain's keys in etcd. Pools with the same name but different servers need
	// different prefixes.
	Prefix string `yaml:"prefix"`
	// Auth is the login, if etcd requires one: a username and its password.
	Auth   Auth    `yaml:"auth"`
	Secure PoolTLS `yaml:"tls"`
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
		v.problem(path, "must have nodes, unlike quorum %q: other proxies do not reach embedded servers", t.Quorum)
	case !q.Persistent():
		v.problem(path, "must have persistence: fsync_always, unlike quorum %q: the proxies could forget which servers have current data", t.Quorum)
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
	if t.Shared() && t.SoleProxy {
		v.problem("topology.sole_proxy", "must be false with topology.store: %s, which is for several proxies", t.Store)
	}
}

// raftStore is the value of topology.store if the proxies store their common decisions on their own disks.
const raftStore = "raft"

// Raft is for a store that proxies run themselves, without another program. The proxies that run it are its members. Each
// member writes the store to its own disk, and a majority of the members must be up.
type Raft struct {
	// Address is the host:port at which the other members reach this proxy. It must be one of
	// Members. Without TLS, make sure that only the members can connect to it.
	Address string `yaml:"address"`
	// Listen is the host:port on which this proxy listens for the other members. If empty, it listens on Address. In a
	// container, set Listen to 0.0.0.0:7390, because a container may not be able to look up its own name while it
	// starts.
	Listen string `yaml:"listen"`
	// Members are the addresses of all members, including this proxy: 3 or 5, or 1 to try it out. All members must have
	// the same list, written in the same way.
	Members []string `yaml:"members"`
	// Data is the folder for this member's data. Each member needs a folder of its own. If the folder does not exist,
	// Ringmain creates it. A relative path begins at the working directory.
	Data string `yaml:"data"`
	// Secure is the encryption of the connections between the members. They check each other's certificates, so
	// cert_file, key_file and ca_file are required.
	Secure PoolTLS `yaml:"tls"`
}

// InRaft reports whether the proxies store their common decisions on their own disks, with Raft.
func (t *Topology) InRaft() bool { return t.Store == raftStore }

// raft checks topology.raft.
func (v *validator) raft(t *Topology) {
	const path = "topology.raft"
	r := &t.Raft
	given := r.Address != "" || r.Listen != "" || len(r.Members) > 0 || r.Data != "" || r.Secure.On
	switch {
	case given && !t.InRaft():
		v.problem(path, "is only allowed with topology.store: raft")
		return
	case !given && t.InRaft():
		v.problem(path, "is required with topology.store: raft: give address, members and data")
		return
	case !given:
		return
	}
	v.raftMembers(r.Members)
	if !slices.Contains(r.Members, r.Address) {
		v.problem(path+".address", "must be this proxy's own address, written as in members, is %q", clip(r.Address))
	}
	if r.Listen != "" {
		v.raftListen(r.Listen)
	}
	if r.Data == "" {
		v.problem(path+".data", "is required: a folder on a disk of this machine, such as /var/lib/ringmain/raft")
	}
	v.serverTLS(path+".tls", &r.Secure, false, -1)
	if s := &r.Secure; s.On && (s.CertFile == "" || s.KeyFile == "" || s.CAFile == "") {
		v.problem(path+".tls", "must have cert_file, key_file and ca_file: the members check each other's certificates")
	}
}

// raftMembers checks topology.raft.members.
func (v *validator) raftMembers(members []string) {
	const path = "topology.raft.members"
	if n := len(members); n != 1 && n != 3 && n != 5 {
		v.problem(path, "must be the addresses of 3 or 5 proxies, or of 1 to try it out, such as [10.0.0.1:7390, 10.0.0.2:7390, 10.0.0.3:7390], are %d", n)
	}
	first := map[string]int{} // index by address
	for i, member := range members {
		at := fmt.Sprintf("%s[%d]", path, i)
		if isUnix(member) {
			v.problem(at, "must be host:port: members do not connect through Unix sockets")
			continue
		}
		v.serverAddress(at, member)
		if a, err := splitAddress(member); err == nil {
			if k, twice := first[a.String()]; twice {
				v.problem(at, "is the same as members[%d]", k)
			}
			first[a.String()] = i
		}
	}
}

// raftListen checks topology.raft.listen.
func (v *validator) raftListen(text string) {
	const path = "topology.raft.listen"
	switch a, err := splitAddress(text); {
	case err != nil:
		v.problem(path, "%v", err)
	case a.path != "" || a.port == 0:
		v.problem(path, "must be host:port with a port from 1 to 65535, such as 0.0.0.0:7390, is %q", clip(text))
	}
}

// ListenAddress returns the address on which this member listens for the other members.
func (r *Raft) ListenAddress() string { return cmp.Or(r.Listen, r.Address) }

// raftWarnings adds a warning if other machines than the members may be able to connect to the port for Raft.
func (v *validator) raftWarnings(t *Topology) {
	path, address := "topology.raft.address", t.Raft.ListenAddress()
	if t.Raft.Listen != "" {
		path = "topology.raft.listen"
	}
	if a, err := splitAddress(address); err == nil && t.InRaft() && !t.Raft.Secure.On && !a.local() {
		v.problem(path, "whoever can connect to %s can change where keys are served: set tls, or let only the members connect", clip(address))
	}
}

// ZooKeeper is how to reach ZooKeeper.
type ZooKeeper struct {
	// Servers are the addresses of the ZooKeeper servers, as host:port: 1 to 16.
	Servers []string `yaml:"servers"`
	// Prefix is the path of the znode below which Ringmain creates its own znodes. Ringmain creates this znode if it is
	// missing. Pools with the same name but different servers need different prefixes.
	Prefix string `yaml:"prefix"`
	// Auth is a digest login: a username and its password. Only this login can use the znodes that Ringmain creates.
	// Without a login, everyone who can connect to ZooKeeper can use these znodes.
	Auth   Auth    `yaml:"auth"`
	Secure PoolTLS `yaml:"tls"`
}

// InZooKeeper reports whether the proxies store their common decisions in ZooKeeper.
func (t *Topology) InZooKeeper() bool { return t.Store == zooKeeperStore }

// zooKeeper checks topology.zookeeper.
func (v *validator) zooKeeper(t *Topology) {
	at, z := "topology.zookeeper", &t.ZooKeeper
	v.storeServers(at+".servers", t, zooKeeperStore, "ZooKeeper", "10.0.0.1:2181", z.Servers)
	if p := z.Prefix; len(p) < 2 || len(p) > maxPrefix || p[0] != '/' || path.Clean(p) != p || !isVisible(p) {
		v.problem(at+".prefix", "must be a path such as /ringmain, of at most %d bytes, without spaces and without / at its end, is %q", maxPrefix, clip(p))
	}
	if v.auth(at+".auth", &z.Auth); z.Auth.Username == "" && z.Auth.source().given() > 0 {
		v.problem(at+".auth.username", "is required: ZooKeeper has no user without a name")
	}
	if strings.Contains(z.Auth.Username, ":") {
		v.problem(at+".auth.username", "must not contain a colon, which ZooKeeper puts between the username and the password")
	}
	v.serverTLS(at+".tls", &z.Secure, false, -1)
}
