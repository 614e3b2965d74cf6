package voting

import (
	"strconv"
	"strings"
)

// Identity is what a server of a quorum stores under IdentityKey. A server that loses its data loses its identity,
// too. So the identity shows that the server still has all acknowledged data.
type Identity struct {
	// Set is the random name that the quorum got when it was initialised. It is the same on all servers of the
	// quorum. In a quorum that initialises itself, Set is equal to Nodes.
	Set string
	// Index is the index of the server in the configured list of servers.
	Index int
	// Nodes is the hash of the configured list of servers.
	Nodes string
	// Generation is random, and changes each time the server gets a new identity.
	Generation string
}

// String returns the identity in the form in which servers store it.
func (i Identity) String() string {
	return i.Set + " " + strconv.Itoa(i.Index) + " " + i.Nodes + " " + i.Generation
}

// ParseIdentity parses an identity that String has encoded. If text is not valid, ok is false.
func ParseIdentity(text string) (i Identity, ok bool) {
	parts := strings.Split(text, " ")
	if len(parts) != 4 || parts[0] == "" || parts[2] == "" || parts[3] == "" {
		return Identity{}, false
	}
	index, err := strconv.Atoi(parts[1])
	if err != nil || index < 0 {
		return Identity{}, false
	}
	return Identity{Set: parts[0], Index: index, Nodes: parts[2], Generation: parts[3]}, true
}

// origin returns Generation without the number that each change of the list of servers appends. It only changes when the server has lost
// its data.
func (i Identity) origin() string {
	random, _, _ := strings.Cut(i.Generation, ".")
	return random
}

// continues reports whether i is the identity earlier, or what changes of the list of servers have made of it.
func (i Identity) continues(earlier Identity) bool {
	return i.Index == earlier.Index && i.origin() == earlier.origin()
}

// withList returns the identity for the list of servers with the hash nodes. It differs from all earlier ones even if the list is changed
// back, so that the guards show each change to each proxy.
func (i Identity) withList(nodes string) Identity {
	if i.Set == i.Nodes { // the quorum initialises itself, so its name is the hash of its servers
		i.Set = nodes
	}
	_, number, _ := strings.Cut(i.Generation, ".")
	changes, _ := strconv.Atoi(number) // 0 before the first change
	i.Nodes, i.Generation = nodes, i.origin()+"."+strconv.Itoa(changes+1)
	return i
}
