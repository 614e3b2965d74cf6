package fleet

import "ringmain/internal/store"

// StoreTimeout is how long an operation waits for a store that shows no sign of life, on a calm machine. For one that is only slow, it
// waits longer.
const StoreTimeout = fleetPermit / 2

// openRegisters names the pool's registers in the store.
func (f *Fleet) openRegisters(shared store.Store) {
	f.plans = shared.Register(PlanRegister(f.pool))
	f.beats = store.Lease(shared, "coordinator/"+f.pool)
	f.reports = store.InMemory(shared, "reports/"+f.pool)
	f.orders = shared.Register("orders/" + f.pool)
	f.files.register = shared.Register("files/" + f.pool)
	f.census.register = shared.Register("census/" + f.pool)
	f.patterns.tally = shared.Register("patterns/" + f.pool)
	f.formats.register = shared.Register("formats/" + f.pool)
	f.passwords.register = shared.Register("passwords/" + f.pool)
}

// PlanRegister returns the name of the register with a pool's plan.
func PlanRegister(pool string) string { return "plan/" + pool }
