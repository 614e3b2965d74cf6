package proxy

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/echo"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/proxy/pubsub"
	"ringmain/resp"
	"ringmain/router"
)

// fakeLoop is an event loop on which only the test makes things happen.
type fakeLoop struct {
	dialled   []ioloop.Handler
	dialledTo []string // the addresses of dialled
	now       time.Time
	lastTimer func()      // the function of the latest timer
	timers    []*dueTimer // timers that have not been called
	memory    int
	posted    []func() // see runPosted
	atEnd     []func() // see endIteration
	full      bool     // Post refuses calls
}

func (l *fakeLoop) Now() time.Time                  { return l.now }
func (l *fakeLoop) Elapsed() time.Duration          { return time.Duration(l.now.UnixNano()) }
func (l *fakeLoop) Since(t time.Time) time.Duration { return l.now.Sub(t) }
func (l *fakeLoop) After(d time.Duration, f func()) ioloop.Timer {
	l.lastTimer = f
	t := &dueTimer{at: l.now.Add(d), f: f}
	l.timers = append(l.timers, t)
	return t
}

// runTimers calls the functions of the timers that are due. Timers that these functions start have
// to wait for the next call.
func (l *fakeLoop) runTimers() {
	timers := l.timers
	l.timers = nil
	for _, t := range timers {
		switch {
		case t.stopped:
		case t.at.After(l.now):
			l.timers = append(l.timers, t)
		default:
			t.f()
		}
	}
}

type dueTimer struct {
	at      time.Time
	f       func()
	stopped bool
}

func (t *dueTimer) Stop() bool {
	was := t.stopped
	t.stopped = true
	return !was
}

func (l *fakeLoop) AtEnd(f func()) { l.atEnd = append(l.atEnd, f) }

// endIteration calls the functions passed to AtEnd.
func (l *fakeLoop) endIteration() {
	atEnd := l.atEnd
	l.atEnd = nil
	for _, f := range atEnd {
		f()
	}
}

func (l *fakeLoop) Post(f func()) bool {
	l.posted = append(l.posted, f)
	return !l.full
}
func (l *fakeLoop) Memory() int { return l.memory }
func (l *fakeLoop) Dial(address string, _ time.Duration, h ioloop.Handler) {
	l.dialled, l.dialledTo = append(l.dialled, echo.Tokens(h)), append(l.dialledTo, address)
}

// fakeConn is a connection without a network. Its output counts as unread until the test calls
// takeOutput.
type fakeConn struct {
	wrote                            int  // all output so far, in bytes
	buffered, kept                   int  // the results of Buffered and Kept
	keep                             bool // store the output in text, and count it in buffered
	text                             strings.Builder
	paused, resumed, closed, aborted bool
	remote                           string
}

func (c *fakeConn) Write(b []byte) {
	c.wrote += len(b)
	if c.keep {
		c.text.Write(b)
		c.buffered += len(b)
	}
}
func (c *fakeConn) WritePieces(pieces [][]byte) {
	for _, b := range pieces {
		c.Write(b)
	}
}
func (c *fakeConn) Buffered() int      { return c.buffered }
func (c *fakeConn) Kept() int          { return c.kept }
func (c *fakeConn) Pause()             { c.paused, c.resumed = true, false }
func (c *fakeConn) Resume()            { c.paused, c.resumed = false, true }
func (c *fakeConn) CloseAfterFlush()   { c.closed = true }
func (c *fakeConn) Abort()             { c.aborted = true }
func (c *fakeConn) RemoteAddr() string { return cmp.Or(c.remote, "client") }
func (c *fakeConn) LocalAddr() string  { return "here" }

// takeOutput returns the output and empties it.
func (c *fakeConn) takeOutput() string {
	text := c.text.String()
	c.text.Reset()
	c.buffered = 0
	return text
}

// handshakeReplies are a server's replies to the requests that begin a connection: CLIENT SETNAME,
// CLIENT ID and INFO server.
const handshakeReplies = "+OK\r\n:7\r\n$8\r\nrun_id:x\r\n"

// newTestCore returns a core with connections to n servers, named a, b, c and so on.
func newTestCore(b testing.TB, n int) (*Core, *fakeLoop) { return newTestCoreWith(b, n, nil) }

// newTestCoreWith returns a core with connections to n servers, and to a healthy replica for each name
// in replicas. readers is Config.Readers.
func newTestCoreWith(b testing.TB, n int, readers [][]int32, replicas ...string) (*Core, *fakeLoop) {
	core, loop := newUnconnectedCore(b, router.Pool{}, n, readers, replicas...)
	for _, server := range loop.dialled {
		server.Opened(&fakeConn{}, nil)
		server.Data([]byte(handshakeReplies))
	}
	for i := range replicas {
		core.Servers.SetDown(n+i, "")
	}
	return core, loop
}

// newUnconnectedCore returns a core whose connections have been dialled, but not accepted yet. Its only pool has the
// settings in pool, n servers, and these replicas. readers is Config.Readers.
func newUnconnectedCore(b testing.TB, pool router.Pool, n int, readers [][]int32, replicas ...string) (*Core, *fakeLoop) {
	log := slog.New(slog.NewTextHandler(io.Discard, nil))
	pool.Name, pool.HashTag = "main", "{}"
	cfg := &Config{
		Limits: Limits{ClientOutput: 128 << 20, ClientStall: 30 * time.Second, Request: resp.Limits{
			Request: 64 << 20, Arguments: 1 << 20, Bulk: resp.MaxBulk, Inline: resp.MaxInline}},
		Local: &local.Answers{RedisVersion: func() string { return "7.0.15" }, Now: time.Now,
			Records: local.NewRecords(0, 10*time.Millisecond, 128)}, Memory: fairness.NewMemory(1<<30, 1), Peers: &Peers{}, Log: log,
	}
	cfg.Readers = readers
	cfg.UndeclaredKeys = true // so that scenes see no note before each script
	primaries := max(n, pool.Slots)
	for i := range primaries + len(replicas) {
		name := string(rune('a' + i))
		switch {
		case i < n:
			pool.Servers = append(pool.Servers, router.Server{Name: name, Weight: 1})
		case i < primaries:
			name = "" // a slot without a server
		default:
			name = replicas[i-primaries]
		}
		cfg.Preconnect = append(cfg.Preconnect, router.Place{Server: int32(i)})
		cfg.Backends = append(cfg.Backends, &backend.Options{Pool: "main", Name: name, Address: name, Queue: 1 << 30, Dedicated: 8, Connect: time.Second,
			Request: time.Second, Slow: time.Second, Facts: &backend.Facts{}, Fence: &backend.Fence{}, Log: log,
			Rand: func() float64 { return 0 }})
	}
	var err error
	if cfg.Snapshot, err = router.New(1, []router.Pool{pool}, nil); err != nil {
		b.Fatal(err)
	}
	loop := &fakeLoop{now: time.Unix(1000, 0)}
	return NewCore(loop, cfg), loop
}

// scene is a client of a core with one server.
type scene struct {
	*testing.T
	core   *Core
	loop   *fakeLoop
	client *fakeConn
	s      *Session
}

func newScene(t *testing.T) *scene {
	core, loop := newTestCore(t, 1)
	sc := &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}
	sc.s.Opened(sc.client, nil)
	return sc
}

// sends passes input to the session, and returns the part that the session has not processed.
func (sc *scene) sends(input string) (left string) {
	return input[sc.s.Data([]byte(input)):]
}

// server lets the server send bytes.
func (sc *scene) server(bytes string) { sc.loop.dialled[0].Data([]byte(bytes)) }

// gets checks what the client has received since the last call.
func (sc *scene) gets(want string) {
	sc.Helper()
	if got := sc.client.takeOutput(); got != want {
		sc.Errorf("the client gets %q, want %q", got, want)
	}
}

// poolScene is a client of a core with several servers.
type poolScene struct{ *scene }

func newPoolScene(t *testing.T, servers int) *poolScene {
	core, loop := newTestCore(t, servers)
	f := &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	f.s.Opened(f.client, nil)
	return f
}

// answers lets server i send bytes.
func (f *poolScene) answers(i int, reply string) { f.loop.dialled[i].Data([]byte(reply)) }

// keyOf returns a key of server i.
func (f *poolScene) keyOf(i int, prefix string) string {
	for n := range 1000 {
		key := fmt.Sprintf("%s%d", prefix, n)
		if int(f.core.Snapshot.Pick(router.ByRoutes, []byte(key)).Server) == i {
			return key
		}
	}
	f.Fatalf("no key of server %d", i)
	return ""
}

// newClient returns another client of the same core.
func (sc *scene) newClient(id int64) *scene {
	n := &scene{T: sc.T, core: sc.core, loop: sc.loop, client: &fakeConn{keep: true}, s: sc.core.NewSession(id, router.ByRoutes)}
	n.s.Opened(n.client, nil)
	return n
}

// newTwoLoops returns two clients on different loops of one process.
func newTwoLoops(t *testing.T) (sc *scene, otherLoop *fakeLoop, other *scene) {
	sc = newScene(t)
	core, loop := newTestCore(t, 1)
	core.Peers.Leave(&core.Loop)
	core.Config.Peers = sc.core.Peers
	core.Peers.Join(&core.Loop)
	core.channels = pubsub.NewLoop(&core.Loop, core.Peers)
	other = &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(2, router.ByRoutes)}
	other.s.Opened(other.client, nil)
	return sc, loop, other
}

// runPosted calls the functions passed to Post.
func (l *fakeLoop) runPosted() {
	posted := l.posted
	l.posted = nil
	for _, f := range posted {
		f()
	}
}

// runIteration advances the clock by a millisecond, and runs an iteration of the loop.
func (sc *scene) runIteration() {
	sc.loop.now = sc.loop.now.Add(time.Millisecond)
	sc.loop.runTimers()
	sc.loop.endIteration()
}

// runsFor runs iterations for the time d. If the clock jumps instead, the loop has stood still, which counts towards no deadline.
func (sc *scene) runsFor(d time.Duration) {
	for end := sc.loop.now.Add(d); sc.loop.now.Before(end); {
		sc.runIteration()
	}
}

// acceptDedicated completes the handshake of the latest connection to a server, and returns this
// connection.
func (f *poolScene) acceptDedicated() *fakeConn {
	f.Helper()
	conn := &fakeConn{keep: true}
	h := f.loop.dialled[len(f.loop.dialled)-1]
	h.Opened(conn, nil)
	conn.takeOutput()
	h.Data([]byte("+OK\r\n:9\r\n$8\r\nrun_id:x\r\n"))
	return conn
}

// newestSends lets the server send bytes on the latest connection.
func (f *poolScene) newestSends(b string) { f.loop.dialled[len(f.loop.dialled)-1].Data([]byte(b)) }

// acceptDedicatedRESP3 completes the handshake of the latest connection to a server, which uses RESP3. It returns this
// connection.
func (f *poolScene) acceptDedicatedRESP3() *fakeConn {
	f.Helper()
	conn := &fakeConn{keep: true}
	h := f.loop.dialled[len(f.loop.dialled)-1]
	h.Opened(conn, nil)
	h.Data([]byte("%0\r\n+OK\r\n:10\r\n$8\r\nrun_id:x\r\n"))
	conn.takeOutput()
	return conn
}
