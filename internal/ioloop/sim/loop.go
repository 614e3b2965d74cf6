package sim

import (
	"time"

	"ringmain/internal/ioloop"
)

// Loop is an event loop of a World. It implements ioloop.Loop, but like everything in a World, it
// must only be used from one goroutine.
//
// Methods of a loop and its connections can also be called between two calls of World.Step. Such a call wakes the loop.
type Loop struct {
	w         *World
	name      string
	host      string
	listeners []*listener
	conns     []*Conn // the order depends on the seed only
	memory    int

	iteration  int           // the number of iterations so far
	now        time.Time     // the time of the current iteration
	running    bool          // in the middle of an iteration
	scheduled  bool          // an iteration is in the world's queue
	busyUntil  time.Duration // the end of the last iteration
	paused     bool
	stall      stall
	standstill standstill
	stopping   bool
	stopped    bool

	ready   []*Conn // connections that have something to handle
	sending []*Conn // connections with new output
	closed  []*Conn // closed connections whose handlers must be notified
	posted  []func()
	atEnd   []func()
	timers  timerQueue

	delivered []byte // a copy of the input that a handler has got last

	onWakeUp, onIterate func() // the methods, stored here to avoid an allocation for each call
}

var _ ioloop.Loop = (*Loop)(nil)

// NewLoop adds a loop. Its host is the part of name before the first slash, so "proxy/0" and "proxy/1"
// are two loops of the same host. If the loop belongs to a server, its name should be the address that
// the server listens on.
func (w *World) NewLoop(name string) *Loop {
	l := &Loop{w: w, name: name, host: hostOf(name)}
	l.onWakeUp = l.wakeUp
	l.onIterate = l.iterate
	return l
}

// Name returns the name that was passed to NewLoop.
func (l *Loop) Name() string { return l.name }

// Host returns the loop's host, for use with Partition and Slow.
func (l *Loop) Host() string { return l.host }

// World returns the world of the loop.
func (l *Loop) World() *World { return l.w }

// Now returns the time of the current iteration. Between two iterations, it returns the time of the
// world.
func (l *Loop) Now() time.Time {
	if l.running {
		return l.now
	}
	return epoch.Add(l.w.now)
}

// Elapsed implements ioloop.Loop.
func (l *Loop) Elapsed() time.Duration { return l.Now().Sub(epoch) + 1 }

// Since implements ioloop.Loop. No time passes during an iteration.
func (l *Loop) Since(t time.Time) time.Duration { return l.Now().Sub(t) }

// After implements ioloop.Loop. Timers for the same time keep the order in which they were created.
func (l *Loop) After(d time.Duration, f func()) ioloop.Timer {
	t := l.timers.push(l.Now().Add(d).Sub(epoch), f)
	l.w.at(t.when, l.onWakeUp)
	return t
}

// AtEnd implements ioloop.Loop. If f itself calls AtEnd, the new function is called in the same
// iteration.
func (l *Loop) AtEnd(f func()) {
	l.atEnd = append(l.atEnd, f)
	l.wakeUp()
}

// Post implements ioloop.Loop, but it must only be called from the world's goroutine.
func (l *Loop) Post(f func()) bool {
	if l.stopping || len(l.posted) >= ioloop.MaxPosted {
		return false
	}
	l.posted = append(l.posted, f)
	l.wakeUp()
	return true
}

// Memory implements ioloop.Loop.
func (l *Loop) Memory() int { return l.memory }

// Dial implements ioloop.Loop. If nothing listens on the address, the error for Opened is
// syscall.ECONNREFUSED.
func (l *Loop) Dial(address string, timeout time.Duration, h ioloop.Handler) {
	c := &Conn{l: l, h: h, state: dialing, remote: address}
	l.add(c)
	if l.stopping {
		c.finish(ioloop.ErrAborted)
		return
	}
	if err := resolve(address); err != nil {
		c.err = err
		c.serveLater()
		return
	}
	c.timer = l.After(timeout, func() {
		if c.state == dialing {
			c.finish(ioloop.ErrDialTimeout)
		}
	})
	c.dial = l.w.connect(l.host, address, c.dialled)
}

// wakeUp schedules an iteration.
func (l *Loop) wakeUp() {
	if l.running || l.scheduled || l.standsStill() || l.stopped {
		return
	}
	l.scheduled = true
	l.w.at(max(l.w.now, l.busyUntil)+l.w.between(0, l.w.conditions.latency), l.onIterate)
}

// iterate runs one iteration: posted functions, timers, events of connections, AtEnd functions, and
// finally output. It stops early if a handler pauses or stalls the loop, or makes it crash.
func (l *Loop) iterate() {
	l.scheduled = false
	if l.standsStill() || l.stopped {
		return
	}
	l.now = epoch.Add(l.w.now)
	l.iteration++
	l.running = true
	l.runPosted()
	if l.readsFirst() {
		l.serve()
		l.runTimers()
	} else {
		l.runTimers()
		l.serve()
	}
	l.end()
	l.flush()
	l.running = false
	l.busyUntil = l.w.now + l.w.between(0, l.w.conditions.latency)
	if l.stopping {
		l.shutdown()
	}
	if len(l.ready)+len(l.sending)+len(l.closed)+len(l.posted)+len(l.atEnd) > 0 {
		l.wakeUp()
	}
}

// runPosted calls the posted functions. If these functions post new ones, the new ones wait for the next
// iteration.
func (l *Loop) runPosted() {
	for n := len(l.posted); n > 0 && len(l.posted) > 0 && !l.standsStill(); n-- {
		f := l.posted[0]
		l.posted[0] = nil
		l.posted = dropFirst(l.posted)
		f()
	}
}

// dropFirst removes the first element of a queue. The room of the last one is used again.
func dropFirst[T any](queue []T) []T {
	if len(queue) == 1 {
		return queue[:0]
	}
	return queue[1:]
}

// runTimers runs the timers that are due. If these timers create new ones, the new ones wait for the
// next iteration.
func (l *Loop) runTimers() {
	for youngest := l.timers.seq; !l.standsStill(); {
		f := l.timers.due(l.now.Sub(epoch), youngest)
		if f == nil {
			return
		}
		f()
	}
}

// serve handles the events of connections. Sometimes it changes the order of the connections, or leaves some of them
// for the next iteration.
func (l *Loop) serve() {
	batch := l.ready
	if len(batch) == 0 {
		return
	}
	if l.w.chance(0.3) {
		l.w.rng.Shuffle(len(batch), func(i, j int) { batch[i], batch[j] = batch[j], batch[i] })
	}
	n := len(batch)
	if l.w.chance(0.1) {
		n = 1 + l.w.rng.IntN(n)
	}
	l.ready = nil
	for i, c := range batch[:n] {
		if l.standsStill() {
			n = i
			break
		}
		c.ready = false
		c.serve()
	}
	if n < len(batch) {
		l.ready = append(batch[n:len(batch):len(batch)], l.ready...)
	} else if l.ready == nil {
		l.ready = batch[:0]
	}
}

// end calls the AtEnd functions and notifies the handlers of closed connections. If these calls add more functions or
// close more connections, these are handled as well.
func (l *Loop) end() {
	for !l.standsStill() {
		switch {
		case len(l.atEnd) > 0:
			f := l.atEnd[0]
			l.atEnd[0] = nil
			l.atEnd = dropFirst(l.atEnd)
			f()
		case len(l.closed) > 0:
			c := l.closed[0]
			l.closed[0] = nil
			l.closed = dropFirst(l.closed)
			c.notify()
		default:
			return
		}
	}
}

// flush sends the output of the connections that have called sendLater.
func (l *Loop) flush() {
	if l.standsStill() {
		return
	}
	batch := l.sending
	l.sending = nil
	for _, c := range batch {
		c.sendQueued = false
		c.flush()
	}
	if l.sending == nil {
		l.sending = batch[:0]
	}
}

func (l *Loop) add(c *Conn) {
	c.index = len(l.conns)
	l.conns = append(l.conns, c)
}

// remove removes c from l.conns. The last connection in the list takes its place.
func (l *Loop) remove(c *Conn) {
	last := len(l.conns) - 1
	moved := l.conns[last]
	l.conns[c.index], moved.index = moved, c.index
	l.conns[last] = nil
	l.conns = l.conns[:last]
}

// Stop ends the loop permanently: it calls the posted functions, closes the listeners, and aborts all
// connections. If a handler calls Stop, the loop ends at the end of the iteration.
func (l *Loop) Stop() {
	if l.stopped {
		return
	}
	l.stopping, l.paused, l.stall = true, false, stall{}
	if !l.running {
		l.shutdown()
	}
}

// shutdown does the work of Stop.
func (l *Loop) shutdown() {
	l.now, l.running = epoch.Add(l.w.now), true
	l.runPosted()
	l.end()
	for len(l.listeners) > 0 {
		l.closeListeners()
	}
	for round := 0; len(l.conns)+len(l.closed)+len(l.atEnd) > 0; round++ {
		if round == 1000 {
			panic("sim: handlers of loop " + l.name + " keep dialling while it stops")
		}
		for len(l.conns) > 0 {
			l.conns[0].finish(ioloop.ErrAborted)
		}
		l.end()
	}
	l.running, l.stopped = false, true
	l.ready, l.sending, l.posted, l.timers.heap = nil, nil, nil, nil
}

func (l *Loop) closeListeners() {
	listeners := l.listeners
	l.listeners = nil
	for _, listener := range listeners {
		listener.close()
	}
}
