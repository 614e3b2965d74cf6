package fleet

import "time"

// The coordinator executes an order only while its sender waits for it. Clocks of different machines cannot be compared, so the
// sender keeps counting order.Beat up, and the coordinator watches for that.
const (
	// orderLease is how long after a sign of life the coordinator may still begin an order.
	orderLease = 2 * time.Second
	// An order is refused when there has been no sign of life for abandonedAfter.
	abandonedAfter = 5 * orderLease
)

// orderWatch is what a coordinator has noticed about the orders in the store. Times are from backend.Clock. The zero value is
// ready for use, by one goroutine.
type orderWatch struct {
	asked  time.Duration // when the store was asked for the previous list; 0 if never
	orders map[string]watchedOrder
}

type watchedOrder struct {
	beat    uint64
	done    bool
	changed time.Duration // when the order was first seen, or last seen with a higher beat or its answer
	until   time.Duration // the order may be begun before this time
}

// observe must be called with each list of orders from the store. asked is the time of the request.
func (w *orderWatch) observe(list []order, asked time.Duration) {
	next := make(map[string]watchedOrder, len(list))
	for _, o := range list {
		seen, known := w.orders[o.ID]
		beats := known && o.Beat > seen.beat
		if beats {
			seen.until = w.asked + orderLease // the sender has written after the previous request
		}
		if !known || beats || o.Done != seen.done {
			seen.changed = asked
		}
		seen.beat, seen.done = max(seen.beat, o.Beat), o.Done
		next[o.ID] = seen
	}
	w.orders, w.asked = next, asked
}

// left returns for how long an order may still be begun. It is not positive if the order must not be begun now.
func (w *orderWatch) left(o *order, now time.Duration) time.Duration {
	if o.Done {
		return 0
	}
	return w.orders[o.ID].until - now
}

// unchangedFor returns how long an order has stayed the same in the store, or 0 if observe has not seen it like this.
func (w *orderWatch) unchangedFor(o *order) time.Duration {
	seen, known := w.orders[o.ID]
	if !known || o.Beat > seen.beat || o.Done != seen.done {
		return 0
	}
	return w.asked - seen.changed
}
