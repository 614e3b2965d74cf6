package pools

import (
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// With these methods, a simulation checks the state of pools, and plants the mistakes that its checks must find.

// Table returns the pools in force.
func (all *Pools) Table() *pipeline.Table { return all.current.Load().Table }

// Rerouter returns the rerouter of a pool in force, or nil if it has none yet or is not managed.
func (all *Pools) Rerouter(pool string) rerouting.Rerouter { return all.pool(pool).rerouter }

// Status returns the state of a server slot of a pool in force.
func (all *Pools) Status(pool string, slot int) state.Status {
	return host{all.pool(pool)}.Status(slot)
}

// Plan returns what Use will ask of the event loops. It is nil before Prepare.
func (c *Change) Plan() *pipeline.Change { return c.plan }
