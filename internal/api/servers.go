package api

import (
	"fmt"
	"strings"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// ServerList is the list of a pool's servers.
type ServerList struct {
	Pool string `json:"pool"`
	// Shared is set if the proxies of a fleet have agreed on the list. Otherwise, the list comes from the configuration.
	Shared  bool           `json:"shared"`
	Servers []ListedServer `json:"servers"`
	// Differs says how the configuration of this proxy differs from the list. If there is no difference, Differs is empty.
	Differs string `json:"differs,omitempty"`
	// Outlook and Move have the same meaning as in PoolState.
	Outlook string       `json:"outlook,omitempty"`
	Move    *move.Status `json:"move,omitempty"`
	// Outsiders is as in PoolState.
	Outsiders []Outsider `json:"outsiders,omitempty"`
}

// ListedServer is a server in a ServerList.
type ListedServer struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Weight  int    `json:"weight"`
	State   string `json:"state"`
	// Reason says why the server is not in use, as in ServerState.
	Reason    string          `json:"reason,omitempty"`
	Condition state.Condition `json:"condition,omitzero"`
	// Share is the server's part of the keys, from 0 to 1.
	Share float64 `json:"share"`
	// Cleaning is set while Ringmain deletes the server's copies of keys that have moved to other servers. The list cannot
	// change until all these copies are deleted.
	Cleaning bool `json:"cleaning,omitempty"`
	// Replication is as in ServerState.
	Replication *Replication `json:"replication,omitempty"`
}

// ResetServers is the Action of a ServerChange that gives up a cache whose servers are lost. It has no other field. Its only Move has the
// addresses of the lost servers, and of the new ones.
const ResetServers = "reset"

// ServerChange is a change to the list of a pool's servers. Action is add, remove, weight, move or replicas. Address is needed
// for add and move. Weight is needed for add and weight. Replicas is for add, move and replicas.
type ServerChange struct {
	Action, Name, Address string
	Weight                int
	Replicas              []string
	// Force accepts the costs that wait for a confirmation.
	Force bool
}

// EditInstead returns the refusal of c for a pool whose list is in the configuration. It spells out the edit.
func (c ServerChange) EditInstead(pool string) error {
	nodes := "pools." + pool + ".nodes"
	edit := "change " + nodes
	switch c.Action {
	case "add":
		more := ""
		if c.Weight > 1 {
			more = fmt.Sprint(", weight: ", c.Weight)
		}
		if len(c.Replicas) > 0 {
			more += ", replicas: " + c.writtenReplicas()
		}
		edit = fmt.Sprintf("add {name: %q, address: %q%s} to %s", c.Name, c.Address, more, nodes)
	case "replicas":
		edit = fmt.Sprintf("give node %q in %s its present primary as address, and replicas: %s", c.Name, nodes, c.writtenReplicas())
	case "remove":
		edit = fmt.Sprintf("remove node %q from %s", c.Name, nodes)
	case "weight":
		edit = fmt.Sprintf("set weight: %d for node %q in %s", c.Weight, c.Name, nodes)
	case "move":
		edit = fmt.Sprintf("set address: %q for the node with name: %q in %s", c.Address, c.Name, nodes)
	}
	return Refused("the servers of pool %q are in the configuration: %s, then run ringmain reload", pool, edit)
}

// writtenReplicas returns c.Replicas as a list in YAML.
func (c ServerChange) writtenReplicas() string {
	return strings.ReplaceAll(fmt.Sprintf("%q", c.Replicas), `" "`, `", "`)
}

// Move says that a part of a pool's keys moves from one server to another. Share is the size of this part, from 0 to 1.
type Move struct {
	From  string  `json:"from"`
	To    string  `json:"to"`
	Share float64 `json:"share"`
}

// Moves is the result of a ServerChange. Done is false for a preview.
type Moves struct {
	Done  bool   `json:"done"`
	Moves []Move `json:"moves"`
	Costs []Cost `json:"costs,omitempty"`
}
