package fleet

import "ringmain/internal/pools/store"

// StoreTimeout limits each operation of the store.
const StoreTimeout = fleetPermit / 2

// openRegisters names the pool's registers in the store.
func (f *Fleet) openRegisters(shared store.Store) {
	f.plans = shared.Register("plan/" + f.pool)
	f.beats = shared.Register("coordinator/" + f.pool)
	f.reports = shared.Register("reports/" + f.pool)
	f.orders = shared.Register("orders/" + f.pool)
	f.files.register = shared.Register("files/" + f.pool)
	f.formats.register = shared.Register("formats/" + f.pool)
}
