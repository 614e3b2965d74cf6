package config

import (
	"path"
	"strings"
)

// ZooKeeper is how to reach ZooKeeper.
type ZooKeeper struct {
	// Servers are the addresses of the ZooKeeper servers, as host:port: 1 to 16.
	Servers []string `yaml:"servers" reload:"section"`
	// Prefix is the path of the znode below which Ringmain creates its own znodes. Ringmain creates this znode if it is
	// missing. Pools with the same name but different servers need different prefixes.
	Prefix string `yaml:"prefix" reload:"section"`
	// Auth is a digest login: a username and its password. Only this login can use the znodes that Ringmain creates.
	// Without a login, everyone who can connect to ZooKeeper can use these znodes.
	Auth   Auth    `yaml:"auth" reload:"section"`
	Secure PoolTLS `yaml:"tls" reload:"section"`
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
