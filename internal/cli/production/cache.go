package production

import (
	"errors"
	"fmt"
	"strconv"
)

// A cache is a second pool, with a listener of its own, and a server on each machine that evicts keys and saves nothing.
const (
	cachePool     = "pools.cache"
	cacheUnit     = "ringmain-cache@.service"
	cacheSettings = "cache.conf"
)

// HasCache reports whether the machines run a cache beside the durable pool.
func (s *Setup) HasCache() bool { return s.first().has(cacheUnit) }

// SetCache gives each server of the cache a size such as 512mb. It adds the cache if there is none.
func (s *Setup) SetCache(size string) error {
	memory, err := mebibytes("--cache", size)
	if err != nil {
		return err
	}
	if s.HasCache() {
		return s.setMaxMemory(cacheSettings, memory)
	}
	if err := s.checkNoChange(); err != nil {
		return err
	}
	for _, host := range s.Hosts {
		if err := s.addServer(host, cacheServer, render(cacheSettings, "@MEMORY@", strconv.Itoa(memory))); err != nil {
			return err
		}
	}
	return s.editConfigs(s.addCacheTo)
}

func (s *Setup) addCacheTo(host string, d *document) {
	if d.has(cachePool) {
		d.fail(errors.New("there is a pool named cache already: edit that one, or rename it"))
	}
	if !d.has("routes") {
		d.set("routes", "[{pool: main}]")
	}
	listener := fmt.Sprintf(`{address: ":%d", announce: %s, mode: standalone, pool: cache`, cacheClientPort, quotedAddress(host, cacheClientPort))
	if s.HasTLS() {
		listener += ", tls: " + listenerTLS
	}
	pool := "\non_node_down: reroute" + s.accessLines(host) + "\nnodes:"
	for _, other := range s.Hosts {
		pool += "\n  - " + cacheNode(other)
	}
	d.add("listeners", listener+"}")
	d.set(cachePool, pool)
}

// cacheNode returns the node of the cache on a host. No node of the durable pool has its name, so commands need no pool with it.
func cacheNode(host string) string {
	return fmt.Sprintf("{name: %q, address: %s}", "cache-"+host, quotedAddress(host, cacheServerPort))
}
