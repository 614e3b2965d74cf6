package pools

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/mod/semver"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/discovery"
	"ringmain/internal/pools/embedded"
	"ringmain/internal/pools/topology"
	"ringmain/proxy/local"
	"ringmain/router"
)

// servers has the servers of all pools, and says which server each key belongs to.
type servers struct {
	snapshot *router.Snapshot
	// all has the servers of the snapshot, and then the replicas that answer reads. If a reload adds a pool, it puts in the
	// servers of this pool, and then their replicas. If a reload removes a pool, the elements of its servers become empty.
	all     []router.Server
	options []*backend.Options // by index in the field all
	// replicas tells which servers are replicas, by index in the field all.
	replicas []bool
	readers  [][]int32 // see proxy.Config
	// preconnect are the places to which event loops connect when they start.
	preconnect   []router.Place
	certificates map[string]*credentials.Certificates // by pool, only for pools with TLS
	// sentinels has an element for each pool that uses Redis Sentinel, by the name of the pool.
	sentinels map[string]*discovery.Watcher
	// dns has an element for each pool that uses discovery with DNS, by the name of the pool.
	dns map[string]*dnsNames
	// clusters has an element for each pool that is a Redis Cluster, by the name of the pool.
	clusters map[string]*clusterNodes
	// rerouting has an element for each pool that reroutes, by the name of the pool.
	rerouting map[string]*reroutingPool
	// static has an element for each pool whose list of servers a reload can change, by the name of the pool.
	static map[string]*staticList
}

// buildServers finds the servers of all pools, and starts the embedded ones.
func (all *Pools) buildServers() (*servers, error) {
	snapshot, err := all.buildSnapshot()
	if err != nil {
		return nil, err
	}
	s := &servers{snapshot: snapshot, sentinels: map[string]*discovery.Watcher{}, dns: map[string]*dnsNames{}, clusters: map[string]*clusterNodes{}, rerouting: map[string]*reroutingPool{},
		static: all.staticLists(snapshot)}
	if s.certificates, err = all.readCertificates(); err != nil {
		return nil, err
	}
	if err := all.buildDNS(s); err != nil {
		return nil, err
	}
	if err := all.buildClusters(s); err != nil {
		return nil, err
	}
	all.addReplicas(s)
	s.preconnect = all.addOptions(s, len(s.snapshot.Servers))
	for name, sentinels := range all.askSentinels(all.cfg().Pools) {
		s.useSentinels(name, all.cfg().Pools[name], sentinels)
	}
	return s, nil
}

// addOptions is called when servers were appended to s.all. It appends the elements for these servers to s.options and
// s.replicas. firstReplica is the index in s.all of the first new replica. The result has the places to which event loops
// connect before a client needs them.
func (all *Pools) addOptions(s *servers, firstReplica int) (preconnect []router.Place) {
	for i := len(s.options); i < len(s.all); i++ {
		server := s.all[i]
		p := all.cfg().Pools[server.Pool]
		s.options, s.replicas = append(s.options, all.serverOptions(s, server, p)), append(s.replicas, i >= firstReplica)
		mayAppear := p.ByDNS() || p.ServersCanChange() // a server can get this slot later
		if p.Preconnect && (server.Name != "" || mayAppear) {
			preconnect = append(preconnect, router.Place{Server: int32(i), Database: int32(p.Database)})
		}
	}
	return preconnect
}

// buildSnapshot returns the first router.Snapshot, which says for each key on which server it is. It also starts the
// embedded servers.
func (all *Pools) buildSnapshot() (*router.Snapshot, error) {
	pools, routes := Placement(all.cfg())
	for i := range pools {
		p := &pools[i]
		cfg := all.cfg().Pools[p.Name]
		if cfg.Embedded > 0 {
			running, err := all.startEmbedded(p.Name, cfg.Embedded)
			if err != nil {
				return nil, err
			}
			all.embedded[p.Name] = running
			all.locateEmbedded(p)
		}
		all.addSpareSlots(p, cfg)
	}
	return router.New(1, pools, routes)
}

// addSpareSlots makes room for more servers in a pool if servers can join it.
func (all *Pools) addSpareSlots(p *router.Pool, cfg *config.Pool) {
	switch {
	case all.inFleet(p.Name):
		p.Slots = topology.MaxSlots + 1 // one more slot, without a server, for keys that are about to move
	case cfg.ServersCanChange():
		p.Slots, p.KeepOrder = len(p.Servers)+spareSlots, true
	}
}

// readCertificates returns the certificates of the pools with TLS.
func (all *Pools) readCertificates() (map[string]*credentials.Certificates, error) {
	byPool := map[string]*credentials.Certificates{}
	for name, p := range all.cfg().Pools {
		if !p.Secure.On {
			continue
		}
		c, err := credentials.ReadCertificates("pools."+name+".tls", p.Secure.Files(), all.log, credentials.ForServers)
		if err != nil {
			return nil, err
		}
		byPool[name] = c
	}
	return byPool, nil
}

// indicesIn returns the indices that a pool's servers have in s.all.
func (s *servers) indicesIn(pool string) (indices []int) {
	for i, server := range s.all {
		if server.Pool == pool {
			indices = append(indices, i)
		}
	}
	return indices
}

// noAddressYet says why discovery has not found the address of a server yet. k is the server's index in the pool.
func (s *servers) noAddressYet(pool string, k int) string {
	if dns := s.dns[pool]; dns != nil {
		return dns.Unknown()
	}
	if cluster := s.clusters[pool]; cluster != nil {
		return cluster.Unknown()
	}
	return s.sentinels[pool].Unknown(k)
}

// noAddress returns the reason for the errors that clients get if a server has no address.
func (s *servers) noAddress(pool string) string {
	if s.static[pool] != nil {
		return "is not in the configuration"
	}
	if cluster := s.clusters[pool]; cluster != nil {
		return cluster.Unknown()
	}
	if dns := s.dns[pool]; dns != nil {
		return dns.Unknown()
	}
	return "has no known primary: no sentinel has named one yet"
}

// startEmbedded starts n embedded servers for a pool.
func (all *Pools) startEmbedded(pool string, n int) (*embedded.Servers, error) {
	running, err := embedded.Start(n, all.log)
	if err != nil {
		return nil, fmt.Errorf("pool %q: %w", pool, err)
	}
	return running, nil
}

// locateEmbedded sets the addresses in a pool with embedded servers.
func (all *Pools) locateEmbedded(pool *router.Pool) {
	for i, address := range all.embedded[pool.Name].Addrs() {
		pool.Servers[i].Address = address
	}
}

// endEmbedded is called when a reload has replaced or removed a pool. It stops the embedded servers that the pool had before, unless its
// new version still uses them.
func (all *Pools) endEmbedded(pool string, former *embedded.Servers) {
	if former == nil {
		return
	}
	if all.embedded[pool] == former {
		if cfg := all.cfg().Pools[pool]; cfg != nil && cfg.Embedded > 0 {
			return
		}
		delete(all.embedded, pool)
	}
	_ = former.Close() // always nil
}

// EstimatedServers estimates the number of servers, so that enough file descriptors can be reserved for the connections
// to them. It counts servers from DNS and nodes of a Redis Cluster twice, because more of them can appear.
func (all *Pools) EstimatedServers() int {
	s, n := all.servers(), 0
	for _, server := range s.all {
		if server.Name != "" {
			n++
		}
	}
	for _, names := range s.dns {
		n += max(1, len(names.Addresses()))
	}
	for _, c := range s.clusters {
		m := c.Map()
		if m == nil {
			n++
			continue
		}
		n += len(m.Primaries)
		if c.replicas != nil {
			n += len(m.Replicas)
		}
	}
	return n
}

// inFleet reports whether several proxies reroute a pool together.
func (all *Pools) inFleet(pool string) bool {
	return all.cfg().Topology.Shared() && all.cfg().Pools[pool].Reroutes()
}

// RedisVersion returns the lowest version among all servers. It ignores servers if their version is not known.
func (all *Pools) RedisVersion() string {
	lowest := ""
	for _, opt := range all.servers().options {
		if v := opt.Facts.Version(); v != "" && (lowest == "" || semver.Compare("v"+v, "v"+lowest) < 0) {
			lowest = v
		}
	}
	if lowest == "" {
		return local.RedisVersion
	}
	return lowest
}

// login returns the login with which Ringmain connects to the servers of a pool.
func (all *Pools) login(name string, p *config.Pool) *credentials.Login {
	return all.passwords.Of("pools."+name+".auth", p.Auth.Password)
}

// maxDedicated is the maximum number of dedicated connections to a server, for all event loops together.
const maxDedicated = 4096

// maxSpares is the maximum number of spare connections for each shared connection to a server.
const maxSpares = 3

// serverOptions returns the options for the connections of all event loops to a server.
func (all *Pools) serverOptions(s *servers, server router.Server, p *config.Pool) *backend.Options {
	facts := &backend.Facts{}
	facts.SetIdleTimeout(backend.MinIdleTimeout)
	login := all.login(server.Pool, p)
	opt := &backend.Options{
		Pool: server.Pool, Name: server.Name, Address: server.Address, Primary: p.BySentinel(),
		NoAddress: s.noAddress(server.Pool),
		Password:  login.Password, NextPassword: login.Next,
		ClientName: "ringmain-" + all.incarnation,
		Dedicated:  maxDedicated / all.cfg().Loops,
		Spares:     maxSpares, LargeReply: backend.LargeReply,
		Facts: facts, Fence: &backend.Fence{}, Rand: rand.Float64, Log: all.log,
	}
	if c := s.certificates[server.Pool]; c != nil {
		opt.Dial = c.Dialer(&p.Secure)
	} else if p.Through != nil {
		opt.Dial = func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler) {
			loop.Dial(cmp.Or(p.Through[address], address), timeout, h)
		}
	}
	applySettings(opt, all.cfg())
	return opt
}
