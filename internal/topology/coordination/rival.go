package coordination

import (
	"slices"

	"ringmain/internal/peers"
)

// maxCoordinatorIdle is the longest pause of a coordinator's connection, in whole seconds. It renews its notices twice in a permit.
const maxCoordinatorIdle = 2

// RunningCoordinatorIn returns the address from which a coordinator uses a server, or "". clientList is the reply to CLIENT LIST.
func RunningCoordinatorIn(clientList string) string {
	conns := peers.ConnsIn(clientList)
	i := slices.IndexFunc(conns, func(conn peers.Conn) bool {
		return conn.Kind == peers.Control && conn.Idle <= maxCoordinatorIdle
	})
	if i < 0 {
		return ""
	}
	return conns[i].Address
}
