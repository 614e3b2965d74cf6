package topology

import (
	"slices"
	"strings"
)

// maxCoordinatorIdle is the longest pause of a coordinator's connection, in whole seconds. It renews its notices twice in a permit.
const maxCoordinatorIdle = 2

// RunningCoordinatorIn returns the address from which a coordinator uses a server, or "". clientList is the reply to CLIENT LIST.
func RunningCoordinatorIn(clientList string) string {
	conns := connsIn(clientList)
	i := slices.IndexFunc(conns, func(conn listedConn) bool {
		return strings.HasPrefix(conn.name, NamePrefix+controlPrefix) && conn.idle <= maxCoordinatorIdle
	})
	if i < 0 {
		return ""
	}
	return conns[i].address
}

// IsOfSameFleet reports whether a text from the store is a plan of the same fleet.
func (p *Plan) IsOfSameFleet(text string) bool {
	stored, err := decodePlan(text)
	return err == nil && stored.Fleet != "" && stored.Fleet == p.Fleet
}
