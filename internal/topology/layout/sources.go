package layout

import (
	"ringmain/internal/config"
	"ringmain/internal/discovery"
	"ringmain/internal/state"
)

// Source is a kind of source of a pool's servers. It says what event loops must do before they use other servers.
type Source struct {
	// Holds is set if commands for the pool must wait until all loops have stopped using the old servers. Drains is set if the
	// pending commands must end first.
	Holds, Drains bool
	// Joined explains the state of a new server before its first health check. Left is the reason in errors about a former server.
	Joined, Left string
	keepsSlots   bool // the index of a wanted server is its server slot
	managed      bool // a topology.Controller decides
}

// The kinds of sources.
var (
	// Fixed servers only change with a new version of their pool.
	Fixed = &Source{keepsSlots: true}
	// File is for a list that a reload can change in place.
	File = &Source{Holds: true, Drains: true, Joined: "is new in the configuration", Left: "is no longer in the configuration"}
	// DNS does not drain, because a server that is no longer there is usually dead.
	DNS = &Source{Holds: true, Joined: "was found in DNS", Left: "is gone: no name of the pool resolves to its address any more"}
	// Sentinel only changes addresses, so only the commands for the server concerned wait, see servers.List.Moved.
	Sentinel = &Source{Left: "is no longer the primary", keepsSlots: true}
	// Cluster needs no agreement, because each node checks that it owns the hash slot of a command.
	Cluster = &Source{Joined: "is a primary of the cluster", Left: "is no longer a primary of the cluster"}
	// Fleet is the plan of a fleet. Its proxies agree through permits, and so do their loops.
	Fleet = &Source{Joined: "is new in the list", keepsSlots: true, managed: true}
	// Sole is the controller of a sole proxy, which holds the commands itself.
	Sole = &Source{Joined: "is new in the list", keepsSlots: true, managed: true}
)

// SourceOf returns the kind of source that a pool of a configuration has.
func SourceOf(cfg *config.Config, pool string) *Source {
	switch p := cfg.Pools[pool]; {
	case p.ByDNS():
		return DNS
	case p.FollowsSentinel():
		return Sentinel
	case p.ByCluster():
		return Cluster
	case p.IsManaged() && cfg.Topology.Shared():
		return Fleet
	case p.IsManaged():
		return Sole
	case p.ServersCanChange():
		return File
	}
	return Fixed
}

// lists reports whether servers can join and leave the pool.
func (s *Source) lists() bool { return s != Fixed && s != Sentinel }

const (
	// A reload can add up to spareSlots servers to a pool. When a server leaves the pool, a new server can get its server slot.
	spareSlots = 32
	// maxClusterReplicas is the maximum number of replicas of a Redis Cluster that answer reads. Ringmain does not use
	// further replicas.
	maxClusterReplicas = 2 * discovery.MaxAddresses
)

// slots returns how many server slots a pool has for servers with keys, and for replicas. first has its first servers.
func (s *Source) slots(p *config.Pool, first Wanted) (primaries, replicas int) {
	primaries, replicas = len(first.Servers), len(first.Replicas)
	switch s {
	case File:
		primaries += first.Spare
	case DNS:
		primaries = discovery.MaxAddresses
	case Sentinel:
		replicas = primaries * discovery.MaxReplicas
	case Cluster:
		primaries, replicas = discovery.MaxAddresses, maxClusterReplicas
	case Fleet:
		primaries = state.MaxSlots + 1 // one more slot, without a server, for keys that are about to move
	case Sole:
		primaries += state.MaxSlots + 1 // for the recorded servers, which can all be others
	}
	if p.Reads == "primary" || p.MayReplicate() { // a primary itself has the connections to its replicas in sync
		replicas = 0
	}
	return primaries, replicas
}
