package pools

import (
	"fmt"
	"strings"

	"ringmain/internal/fleet"
)

// Awaited says for which first plan this proxy waits. It is "" if all pools of a fleet have had one.
func (all *Pools) Awaited() string {
	for name, p := range inOrder(all.current.Load().pools) {
		f, inFleet := p.rerouter.(*fleet.Fleet)
		if !inFleet {
			continue
		}
		select {
		case <-f.InUse():
		default:
			return strings.TrimSuffix(fmt.Sprintf("pool %s waits for its first plan: %s", name, f.Trouble().Text), ": ")
		}
	}
	return ""
}
