package coordination

import (
	"slices"
	"strings"

	"ringmain/internal/remote"
)

// maxCoordinatorIdle is the longest pause of a coordinator's connection, in whole seconds. It renews its notices twice in a permit.
const maxCoordinatorIdle = 2

// RunningCoordinatorIn returns the address from which a coordinator uses a server, or "". clientList is the reply to CLIENT LIST.
func RunningCoordinatorIn(clientList string) string {
	conns := remote.ConnsIn(clientList)
	i := slices.IndexFunc(conns, func(conn remote.Conn) bool {
		return strings.HasPrefix(conn.Name, remote.NamePrefix+remote.ControlPrefix) && conn.Idle <= maxCoordinatorIdle
	})
	if i < 0 {
		return ""
	}
	return conns[i].Address
}
