package pools

import (
	"crypto/tls"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/fleet"
	"ringmain/internal/store"
	raftstore "ringmain/internal/store/raft"
	"ringmain/internal/store/zookeeper"
)

// If several proxies reroute together, they keep their common decisions in a store. openStore opens this store. If this
// proxy decides alone or only follows others, it needs no store, and openStore returns nil.
func (all *Pools) openStore(s *Settings) (store.Store, error) {
	cfg := &s.Config.Topology
	switch {
	case cfg.InEtcd():
		return timed(all.openEtcd(&cfg.Etcd))
	case cfg.InRaft():
		return all.openRaft(&cfg.Raft)
	case cfg.InZooKeeper():
		return timed(all.openZooKeeper(&cfg.ZooKeeper))
	case cfg.OnQuorum():
		return timed(s.OnQuorum(cfg.Quorum, fleet.StoreTimeout), nil)
	}
	return nil, nil
}

// openEtcd prepares the connection to etcd. It succeeds even if etcd cannot be reached yet.
func (all *Pools) openEtcd(cfg *config.Etcd) (store.Store, error) {
	secure, err := all.storeTLS("topology.etcd.tls", &cfg.Secure)
	if err != nil {
		return nil, err
	}
	login := all.passwords.Of("topology.etcd.auth", cfg.Auth.Password)
	return store.OpenEtcd(store.EtcdSettings{Endpoints: cfg.Endpoints, Username: cfg.Auth.Username,
		Password: login.Password, NextPassword: login.NextInFile, TLS: secure, Prefix: cfg.Prefix, Timeout: fleet.StoreTimeout}), nil
}

// openZooKeeper prepares the connection to ZooKeeper. It succeeds even if ZooKeeper cannot be reached yet.
func (all *Pools) openZooKeeper(cfg *config.ZooKeeper) (store.Store, error) {
	secure, err := all.storeTLS("topology.zookeeper.tls", &cfg.Secure)
	if err != nil {
		return nil, err
	}
	login := all.passwords.Of("topology.zookeeper.auth", cfg.Auth.Password)
	return zookeeper.Open(zookeeper.Settings{Servers: cfg.Servers, Username: cfg.Auth.Username,
		Password: login.Password, NextPassword: login.NextInFile, TLS: secure, Prefix: cfg.Prefix, Timeout: fleet.StoreTimeout}), nil
}

// storeTLS returns a function that returns the TLS settings for an address of a store. If TLS is off, storeTLS returns
// nil instead of a function. place is the path of the TLS settings in the configuration.
func (all *Pools) storeTLS(place string, cfg *config.PoolTLS) (func(address string) *tls.Config, error) {
	if !cfg.On {
		return nil, nil
	}
	c, err := credentials.ReadCertificates(place, cfg.Files(), all.log, credentials.ForServers)
	if err != nil {
		return nil, err
	}
	return func(address string) *tls.Config { return c.For(address, cfg) }, nil
}

// openRaft makes this proxy a member of the Raft cluster. The other members need not be reachable yet.
func (all *Pools) openRaft(cfg *config.Raft) (store.Store, error) {
	set := raftstore.Settings{Address: cfg.Address, Listen: cfg.ListenAddress(), Members: cfg.Members, Data: cfg.Data, Timeout: fleet.StoreTimeout, Log: all.log}
	if cfg.Secure.On {
		const place = "topology.raft.tls"
		server, err := credentials.ReadCertificates(place, cfg.Secure.Files(), all.log, credentials.ForClients)
		if err != nil {
			return nil, err
		}
		client, err := credentials.ReadCertificates(place, cfg.Secure.Files(), all.log, credentials.ForServers)
		if err != nil {
			return nil, err
		}
		set.ServerTLS = server.Config
		set.ClientTLS = func(address string) *tls.Config { return client.For(address, &cfg.Secure) }
	}
	return raftstore.Open(set)
}
