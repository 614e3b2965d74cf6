package topology

import "time"

// Nodes has the methods that a Controller needs for nodes with replicas. Its World implements them.
type Nodes interface {
	// CallAt is World.Call for database 0 of the server at an address. Its promise about the order holds among the calls of CallAt,
	// including those of earlier coordinators.
	CallAt(address string, args ...string) (reply []byte, err error)
	// Spread makes sure that no proxy gets another permit for a node from a plan before the latest call of World.Serve. It only
	// needs the server at the address, which must be the primary or awaited in all these plans. It does not wait, but returns the
	// time from which all earlier permits have expired.
	Spread(server int, address string) (effective time.Time, err error)
	// Guard is called after World.Serve has first passed on a Replication for a node in use. When it returns nil, each reply that
	// a proxy passes on from this node needs the node's permit at that moment. It may take as long as Lists.Announce.
	Guard(server int) error
}
