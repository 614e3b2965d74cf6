package state

// An *outsider* is a proxy that uses the servers of a fleet without following its plan. It is recognised by the names of its
// connections: those of a follower that have its incarnation also have the @ of DataName.

// Outsider is a connection of such a proxy.
type Outsider struct {
	// Name is that of the connection, up to the end of the incarnation. Address is where the server sees it come from.
	Name, Address string
}

// String names the proxy for operators.
func (o Outsider) String() string { return o.Name + " at " + o.Address }

// IsSameProxy ignores the addresses, because health checks change their ports every few seconds.
func (o Outsider) IsSameProxy(other Outsider) bool { return o.Name == other.Name }
