package simtest

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"time"

	"ringmain/health"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/pools"
	"ringmain/proxy/near"
	"ringmain/resp"
)

// simWorld is the simulation as the pools of one process see it. It implements pools.World.
type simWorld struct {
	*simPace
	tap      tap     // for direct connections, or nil
	nearRoom int     // see nearStore.room
	ip       *string // program.ip
	// isTimed gives pools their real health checks. Otherwise, they get a simMonitor.
	isTimed bool
}

func (w *simWorld) NearStore(int) near.Store {
	return &nearStore{s: w.s, room: w.nearRoom, entries: map[uint64]*near.Entry{}}
}

func (w *simWorld) AddressToward(context.Context, string) string { return *w.ip }

func (w *simWorld) NewProber(t health.Target) *health.Prober {
	if !w.isTimed {
		return nil
	}
	t.Dial = func(context.Context) (net.Conn, error) {
		return &probeConn{directConn: directConn{world: w, address: t.Address, timeout: t.Timeout, news: make(chan struct{}, 1)}}, nil
	}
	return health.NewProber(w, t)
}

func (w *simWorld) NewMonitor(c pools.Checked) pools.Monitor {
	if w.isTimed {
		return c.Monitor(w)
	}
	checker := &healthChecker{s: w.s, loop: w.loop, detector: c.Detector, probes: map[int]*probe{}, address: c.Address}
	checker.changed = func(slot int, _ string) { c.Changed(health.Change{Server: slot, Verdict: c.Detector.Verdict(slot)}) }
	return &simMonitor{checker: checker, world: w, slots: c.Slots}
}

// Dialer returns connections that only connect in their first Write, because the client library dials on a goroutine of its own.
func (w *simWorld) Dialer(t health.Target) func(context.Context) (net.Conn, error) {
	return func(context.Context) (net.Conn, error) {
		return &directConn{world: w, address: t.Address, timeout: t.Timeout, noDeadline: true, news: make(chan struct{}, 1)}, nil
	}
}

// simMonitor has the real detector of a pool, with models of the probes. It implements pools.Monitor.
type simMonitor struct {
	checker *healthChecker
	world   *simWorld
	slots   int
	runs    bool
}

func (m *simMonitor) Run(ctx context.Context) error {
	m.runs = true
	m.checker.begin()
	m.world.Wait(ctx, pace.Never, nil)
	m.runs = false
	for slot := range m.slots {
		m.checker.retire(slot)
	}
	return nil
}

func (m *simMonitor) Suspect(slot int, refused bool) {
	if m.runs {
		m.checker.suspect(slot, refused)
	}
}

func (m *simMonitor) Trust(slot int)    { m.judge(slot, m.checker.detector.Trust) }
func (m *simMonitor) Distrust(slot int) { m.judge(slot, m.checker.detector.Distrust) }

func (m *simMonitor) judge(slot int, by func(time.Time, int) (health.Change, bool)) {
	if !m.runs {
		return
	}
	if _, changed := by(m.world.Now(), slot); changed {
		m.checker.changed(slot, "")
	}
	m.checker.schedule()
}

func (m *simMonitor) Configure(_ context.Context, s health.Settings) {
	m.checker.detector.Configure(m.world.Now(), s)
}

func (m *simMonitor) Retire(_ context.Context, slot int) { m.checker.retire(slot) }

func (m *simMonitor) Replace(ctx context.Context, slot int, reason string, apply func(health.Verdict)) {
	m.replace(ctx, slot, func() { apply(m.checker.detector.Replaced(m.world.Now(), slot, reason)) })
}

func (m *simMonitor) ReplaceUnproven(ctx context.Context, slot int, reason string, apply func(health.Verdict)) {
	m.replace(ctx, slot, func() { apply(m.checker.detector.ReplacedByUnproven(m.world.Now(), slot, reason)) })
}

func (m *simMonitor) replace(ctx context.Context, slot int, replace func()) {
	if ctx.Err() == nil {
		delete(m.checker.probes, slot)
		replace()
		m.checker.schedule()
	}
}

// directConn is a blocking connection in the simulated network, for the tasks of a simPace. It implements net.Conn and
// ioloop.Handler. Deadlines are in real time, so it ignores them and gives each wait the timeout of its target instead.
type directConn struct {
	world   *simWorld
	address string
	timeout time.Duration
	// noDeadline lets reads wait without a limit, until the caller sets a deadline.
	noDeadline bool

	dialled bool
	conn    ioloop.Conn
	in      []byte
	err     error         // why the connection has ended
	news    chan struct{} // has an element if one of the last three fields has changed
}

// await waits until a condition holds, or returns why it never will.
func (c *directConn) await(until time.Duration, cond func() bool) error {
	for !cond() {
		if c.err != nil {
			return c.err
		}
		if !c.world.Wait(context.Background(), until, c.news) {
			return os.ErrDeadlineExceeded
		}
	}
	return nil
}

func (c *directConn) Write(b []byte) (int, error) {
	if !c.dialled && c.err == nil {
		c.dialled = true
		if bytes.HasPrefix(b, []byte("\x16\x03")) { // a TLS handshake, whose limit is a context in real time
			c.noDeadline = false
		}
		var loop ioloop.Loop = c.world.loop
		if c.world.tap != nil {
			loop = tapped{loop, c.world.tap}
		}
		loop.Dial(c.address, c.timeout, c)
	}
	if err := c.await(c.world.Clock()+c.timeout, func() bool { return c.conn != nil && c.err == nil }); err != nil {
		return 0, err
	}
	c.conn.Write(b)
	return len(b), nil
}

func (c *directConn) Read(b []byte) (int, error) {
	if c.noDeadline {
		return c.readUntil(b, pace.Never)
	}
	return c.readUntil(b, c.world.Clock()+c.timeout)
}

func (c *directConn) readUntil(b []byte, until time.Duration) (int, error) {
	if err := c.await(until, func() bool { return len(c.in) > 0 }); err != nil {
		return 0, err
	}
	n := copy(b, c.in)
	c.in = c.in[n:]
	return n, nil
}

func (c *directConn) Close() error {
	if c.conn != nil && !c.world.killed {
		c.conn.Abort()
	}
	c.in = nil
	c.end(net.ErrClosed)
	return nil
}

func (*directConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*directConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (c *directConn) SetDeadline(at time.Time) error { return c.SetReadDeadline(at) }
func (*directConn) SetWriteDeadline(time.Time) error { return nil }

func (c *directConn) SetReadDeadline(time.Time) error {
	c.noDeadline = false
	return nil
}

func (c *directConn) Opened(conn ioloop.Conn, err error) {
	switch {
	case err != nil:
		c.end(&net.OpError{Op: "dial", Net: "tcp", Err: err})
	case c.err != nil:
		conn.Abort()
	default:
		c.conn = conn
		c.notify()
	}
}

func (c *directConn) Data(b []byte) int {
	c.in = append(c.in, b...)
	c.notify()
	return len(b)
}

func (c *directConn) Drained()     {}
func (c *directConn) HalfClosed()  { c.end(io.EOF) }
func (c *directConn) Closed(error) { c.end(io.EOF) }

func (c *directConn) end(err error) {
	if c.err == nil {
		c.err = err
		c.notify()
	}
}

func (c *directConn) notify() {
	select {
	case c.news <- struct{}{}:
		c.world.wake()
	default:
	}
}

// probeConn is a directConn for a health.Prober, whose deadlines for reads are in simulated time.
type probeConn struct {
	directConn
	deadline time.Time
}

func (c *probeConn) SetReadDeadline(at time.Time) error {
	c.deadline = at
	return nil
}

func (c *probeConn) Read(b []byte) (int, error) {
	return c.readUntil(b, c.world.Clock()+c.deadline.Sub(c.world.Now()))
}

// roundTrip sends a command, and returns its reply.
func roundTrip(conn net.Conn, args ...string) (reply []byte, err error) {
	_, err = conn.Write(resp.AppendCommand(nil, args...))
	for buffer, size := make([]byte, 256), 0; err == nil && size == 0; {
		var n int
		if n, err = conn.Read(buffer); err == nil {
			reply = append(reply, buffer[:n]...)
			size, err = element(reply)
		}
	}
	return reply, err
}

// unevenLoop delays some of the functions that are posted to an event loop, so that loops take each step at different times.
type unevenLoop struct {
	ioloop.Loop
	s       *scene
	skew    time.Duration     // the longest delay
	due     time.Duration     // of the last delayed function
	delayed int               // functions that have not run yet
	around  func(step func()) // see program.onStep; can be nil
}

func (l *unevenLoop) Post(f func()) bool {
	if step := f; l.around != nil {
		f = func() { l.around(step) }
	}
	if l.skew == 0 || l.delayed == 0 && l.s.w.Rand().IntN(2) == 0 {
		return l.Loop.Post(f)
	}
	now := l.s.w.Now()
	l.due = max(l.due, now+l.s.between(0, l.skew))
	l.delayed++
	l.After(l.due-now, func() {
		l.delayed--
		f()
	})
	return true
}
