package config

import (
	"fmt"
	"slices"
)

// TLSSection is a section of the configuration that turns TLS on.
type TLSSection struct {
	// Path is its place, such as pools.main.tls.
	Path  string
	Files CertificateFiles
	// Settings is nil unless Ringmain connects to Servers with this section.
	Settings *PoolTLS
	Servers  []string
}

// KeyOfCA returns the name of the setting for the file CA.
func (f CertificateFiles) KeyOfCA() string { return f.keyOfCA }

// TLSSections returns all sections with certificates. serversOf returns the addresses that a pool uses now, which the file need not
// list. It is only called for pools with TLS.
func (c *Config) TLSSections(serversOf func(pool string) []string) (list []TLSSection) {
	for i := range c.Listeners {
		if t := &c.Listeners[i].Secure; t.On {
			list = append(list, TLSSection{Path: fmt.Sprintf("listeners[%d].tls", i), Files: t.Files()})
		}
	}
	servers := c.tlsServers(serversOf)
	c.eachServerTLS(func(path string, t *PoolTLS) { list = append(list, TLSSection{path, t.Files(), t, servers[t]}) })
	if files := c.Tracing.Files(); files.Cert != "" || files.CA != "" {
		list = append(list, TLSSection{Path: "tracing", Files: files})
	}
	return list
}

// tlsServers returns the addresses for each section of eachServerTLS.
func (c *Config) tlsServers(serversOf func(pool string) []string) map[*PoolTLS][]string {
	t := &c.Topology
	servers := map[*PoolTLS][]string{
		&t.Etcd.Secure: t.Etcd.Endpoints, &t.ZooKeeper.Secure: t.ZooKeeper.Servers,
		&t.Raft.Secure: slices.DeleteFunc(slices.Clone(t.Raft.Members), func(member string) bool { return member == t.Raft.Address }),
	}
	for _, q := range c.Quorums {
		servers[&q.Secure] = q.Nodes
	}
	for name, p := range c.Pools {
		servers[&p.Sentinel.Secure] = p.Sentinel.Addresses
		if !p.Secure.On && len(p.Addresses) == 0 {
			continue
		}
		for _, address := range serversOf(name) {
			section := &p.Secure
			if i := p.findAccess(address); i >= 0 && p.Addresses[i].OwnTLS {
				section = &p.Addresses[i].Secure
			}
			servers[section] = append(servers[section], address)
		}
	}
	return servers
}
