package driver

import (
	"time"

	"ringmain/internal/ioloop"
)

// Conn is a driver's connection.
type Conn interface {
	// SendOutput passes output to the kernel, or to the goroutine that writes.
	SendOutput()
	// DeliverKept calls the handler's Data again with the kept input: the bytes that Data has not consumed yet.
	DeliverKept()
	// NotifyDrained calls the handler's Drained, unless the output is above ioloop.LowWater again.
	NotifyDrained()
	// CloseNow closes the socket and calls the handler's Closed.
	CloseNow()
}

// Iteration has the clock and the timers of a loop. It also has lists of work: some work must be done at the end of the
// current iteration, and some in the next iteration. C is the type of the driver's connections. Call Start first. All
// methods must only be called on the loop.
type Iteration[C Conn] struct {
	now, began time.Time
	elapsed    time.Duration // from began to now
	timers     Timers
	count      uint64

	atEnd   []func()
	output  []C      // connections with new output
	kept    []C      // connections whose kept input must be delivered
	drained []C      // connections whose output has fallen to ioloop.LowWater
	batch   []C      // the connections that Begin is working on
	closing []C      // connections to close
	failed  []func() // each function tells a handler that its dial has failed
}

// Start starts the clock.
func (i *Iteration[C]) Start() {
	i.began = time.Now()
	i.Tick()
}

// Tick updates the clock.
func (i *Iteration[C]) Tick() {
	i.now = time.Now()
	i.elapsed = i.now.Sub(i.began) + 1
}

// Now returns the time of the last Tick.
func (i *Iteration[C]) Now() time.Time { return i.now }

// Elapsed returns the time from Start to Now. It is always positive.
func (i *Iteration[C]) Elapsed() time.Duration { return i.elapsed }

// Count returns the number of iterations so far.
func (i *Iteration[C]) Count() uint64 { return i.count }

// After calls f when the duration d has passed, counted from the time that Now returns.
func (i *Iteration[C]) After(d time.Duration, f func()) ioloop.Timer {
	return i.timers.Add(i.now.Add(d), f)
}

// RunTimers runs the timers that are due.
func (i *Iteration[C]) RunTimers() { i.timers.Run(i.now) }

// Wait returns how long the loop can wait for events. This is 0 if there is work to do. If ok is false, there is no limit.
func (i *Iteration[C]) Wait() (d time.Duration, ok bool) {
	if len(i.kept) > 0 || len(i.drained) > 0 || len(i.output) > 0 || len(i.closing) > 0 || len(i.atEnd) > 0 {
		return 0, true
	}
	return i.timers.Next()
}

// AtEnd calls f at the end of this iteration.
func (i *Iteration[C]) AtEnd(f func()) { i.atEnd = append(i.atEnd, f) }

// SendLater calls c.SendOutput at the end of this iteration.
func (i *Iteration[C]) SendLater(c C) { i.output = append(i.output, c) }

// Sending returns the number of connections for which SendLater was called.
func (i *Iteration[C]) Sending() int { return len(i.output) }

// DeliverLater calls c.DeliverKept in the next iteration.
func (i *Iteration[C]) DeliverLater(c C) { i.kept = append(i.kept, c) }

// DrainedLater calls c.NotifyDrained in the next iteration.
func (i *Iteration[C]) DrainedLater(c C) { i.drained = append(i.drained, c) }

// CloseLater calls c.CloseNow at the end of this iteration.
func (i *Iteration[C]) CloseLater(c C) { i.closing = append(i.closing, c) }

// DialFailed calls h.Opened with err in a later iteration.
func (i *Iteration[C]) DialFailed(h ioloop.Handler, err error) {
	i.failed = append(i.failed, func() { h.Opened(nil, err) })
	i.After(0, func() { i.NotifyFailedDials() })
}

// NotifyFailedDials calls Opened for the handlers that were passed to DialFailed. It returns false if there were none.
func (i *Iteration[C]) NotifyFailedDials() bool {
	failed := i.failed
	i.failed = nil
	for _, notify := range failed {
		notify()
	}
	return len(failed) > 0
}

// Begin starts an iteration, and does the work that DrainedLater and DeliverLater have scheduled
// for it.
func (i *Iteration[C]) Begin() {
	i.count++
	i.Tick()
	// The following calls may add connections to i.drained and i.kept. These connections must wait for the next iteration.
	// So each list is first exchanged with batch, which is empty.
	i.drained, i.batch = i.batch, i.drained
	for _, c := range i.batch {
		c.NotifyDrained()
	}
	i.batch = emptied(i.batch)
	i.kept, i.batch = i.batch, i.kept
	for _, c := range i.batch {
		c.DeliverKept()
	}
	i.batch = emptied(i.batch)
}

// Finish ends an iteration: it calls the functions that were passed to AtEnd, sends output, and closes connections.
func (i *Iteration[C]) Finish() {
	for n := 0; n < len(i.atEnd); n++ {
		i.atEnd[n]()
	}
	i.atEnd = emptied(i.atEnd)
	i.CloseConns() // before clients get their next replies, handlers must learn which server connections are lost
	for n := 0; n < len(i.output); n++ {
		i.output[n].SendOutput()
	}
	i.output = emptied(i.output)
	i.CloseConns()
}

// CloseConns closes the connections for which CloseLater was called. File descriptors are only closed here. Otherwise, a
// new connection could get the number of a closed one, while the loop still has events for the closed connection.
func (i *Iteration[C]) CloseConns() {
	for n := 0; n < len(i.closing); n++ {
		i.closing[n].CloseNow()
	}
	i.closing = emptied(i.closing)
}

// emptied returns the list without its elements, to reuse the memory.
func emptied[T any](list []T) []T {
	clear(list)
	return list[:0]
}
