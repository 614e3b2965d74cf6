package fairness

import (
	"time"

	"ringmain/internal/ioloop"
)

// While a server hangs, the commands of thousands of clients wait for it. So a loop limits what it reads before it disconnects anybody:
//
//   - A request that takes several reads needs a *promise* of the memory for its rest. Without one, it stays in the kernel.
//   - Once a third of limits.memory is in use and waiting has a share in that, the loop is *throttled*: it reads little at a time, each client
//     has one command pending, and promises are rare. Short requests for healthy servers go on.

const (
	// A loop can be throttled once this part of limits.memory is in use. Each client can add a little, and garbage doubles the sum.
	throttledPart = 3
	// Waiting commands throttle the loops once they have this part of limits.memory. Their buffers can be eight times as large.
	waitingPart = 16
	// intakeInterval is the time between two looks at the memory while a loop is throttled, or requests wait for promises.
	intakeInterval = 10 * time.Millisecond
	// promisePeriod limits how long a promise counts, to two periods. So a client that only announces a request blocks nobody for long.
	promisePeriod = 500 * time.Millisecond
	// A promise covers firstPromise bytes of a request, or promiseGrowth times what has arrived. So an upload that stalls takes little room.
	firstPromise, promiseGrowth = 64 << 10, 8
	// exceptionInterval is the time between two promises of a throttled loop. They keep long requests from starving under overload.
	exceptionInterval = 100 * time.Millisecond
)

// intake is what a MemoryLoop knows about the input that it may read.
type intake struct {
	throttled bool
	share     int    // the loop's part of the memory from which it can be throttled
	total     int64  // the memory of all loops at the last Publish
	promised  [2]int // the open promises of even and odd periods, in bytes
	period    uint16
	// By the loop's Elapsed: when the period ends, and when a throttled loop may give its next promise.
	periodEnd, nextException time.Duration
	starved                  []starvedRequest // oldest first
	timer                    ioloop.Timer
}

// starvedRequest waits for a promise.
type starvedRequest struct {
	s    Session
	cost int
}

// Pipelines reports whether a client with a pending command may send another, while the replies that the loop awaits will have about this
// many bytes. Behind a command for a server that hangs, all of them must be stored.
func (l *MemoryLoop) Pipelines(expected int) bool {
	return !l.intake.throttled && expected <= l.intake.share
}

// Throttled reports whether clients must take as little memory as they can.
func (l *MemoryLoop) Throttled() bool { return l.intake.throttled }

// ReadsLittle reports whether a read must leave a long request in the kernel, so that it takes no memory before its promise.
func (l *MemoryLoop) ReadsLittle(c *MemoryClient) bool {
	return (l.intake.throttled || len(l.intake.starved) > 0) && c.promise == 0
}

// Starved reports whether the client waits for a promise.
func (c *MemoryClient) Starved() bool { return c.starved }

// Promised reports whether the client may send the rest of its request, however short memory is.
func (c *MemoryClient) Promised() bool { return c.promise != 0 }

// limitIntake is called with the memory that all loops use.
func (l *MemoryLoop) limitIntake(total int64) {
	in, limit := &l.intake, l.shared.limit.Load()
	in.total, in.throttled = total, total > limit/throttledPart && l.shared.waiting() > limit/waitingPart
	in.share = l.shared.share()
	l.checkIntakeLater()
}

func (m *Memory) share() int { return m.Limit() / throttledPart / len(m.loops) }

func (l *MemoryLoop) checkIntakeLater() {
	if in := &l.intake; in.timer == nil && (in.throttled || len(in.starved) > 0) {
		in.timer = l.loop.After(intakeInterval, func() {
			in.timer = nil
			l.Publish()
			l.feed()
		})
	}
}

// Admits reports whether the session may read more of a request that has at least size bytes, of which some have arrived. If not, it must
// stop reading until its Writable is called. EndPromise must follow when the request is complete.
func (l *MemoryLoop) Admits(s Session, arrived, size int) bool {
	in, c := &l.intake, s.Memory()
	if size < ioloop.LittleInput || c.promise != 0 && int(c.promise) >= l.costOf(min(size, 2*arrived)) {
		return true
	}
	cost, renews := l.costOf(min(size, max(firstPromise, promiseGrowth*arrived))), c.promise != 0
	l.returnPromise(c)
	if (renews || len(in.starved) == 0) && l.promise(c, cost) {
		return true
	}
	if !c.starved {
		c.starved, in.starved = true, append(in.starved, starvedRequest{s, cost})
		l.checkIntakeLater()
	}
	return false
}

// costOf estimates the memory for a request: its input buffer, its copy, and its place in a server's queue.
func (l *MemoryLoop) costOf(size int) int {
	const leastBuffer, mostGrowth, largestPart = 144 << 10, 9, 16
	return min(max(size, min(mostGrowth*size, leastBuffer))+2*size, l.shared.Limit()/largestPart, 1<<30)
}

// promise gives the client a promise if there is room, and reports whether it has. Unless memory is short because of waiting, one
// request can always go on: nothing else might ever free any.
func (l *MemoryLoop) promise(c *MemoryClient, cost int) bool {
	in, now, limit := &l.intake, l.loop.Elapsed(), l.shared.limit.Load()
	if now >= in.periodEnd {
		in.period, in.periodEnd = in.period+1, now+promisePeriod
		in.promised[in.period%2] = 0
	}
	open, room := in.promised[0]+in.promised[1], (limit-in.total)/4
	switch {
	case !in.throttled && (open == 0 || int64((open+cost)*len(l.shared.loops)) <= room):
	case in.throttled && open == 0 && now >= in.nextException && in.total < limit-limit/8:
		in.nextException = now + exceptionInterval
	default:
		return false
	}
	in.promised[in.period%2] += cost
	c.promise, c.period = int32(cost), in.period
	return true
}

// EndPromise is called when a client's request has arrived completely, or never will. It does nothing if there is no promise.
func (l *MemoryLoop) EndPromise(c *MemoryClient) {
	if c.promise != 0 {
		l.returnPromise(c)
		l.feed()
	}
}

func (l *MemoryLoop) returnPromise(c *MemoryClient) {
	if in := &l.intake; in.period-c.period < 2 {
		in.promised[c.period%2] -= int(c.promise)
	}
	c.promise = 0
}

// feed lets the requests that wait for promises go on, as far as there is room.
func (l *MemoryLoop) feed() {
	for in := &l.intake; len(in.starved) > 0; {
		first := in.starved[0]
		c := first.s.Memory()
		if !first.s.Gone() && !l.promise(c, first.cost) {
			return
		}
		in.starved[0], in.starved = starvedRequest{}, in.starved[1:]
		c.starved = false
		first.s.Writable()
	}
}
