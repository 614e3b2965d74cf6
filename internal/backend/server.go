// Package backend has the connections of an event loop to the Redis servers. They are state machines: package
// ioloop opens the sockets and calls the connections, and the connections start no goroutines.
//
// Ringmain sometimes closes a connection while commands are pending on it. The server may not notice this at once. So each
// new connection first makes the server end these earlier connections (CLIENT KILL), and only then carries commands. This
// prevents the server from executing old commands after newer ones. A command is never sent twice. DESIGN.md has the
// details.
package backend

import (
	"container/list"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
)

// Receiver gets the outcome of a request: its reply in one or more pieces, or a failure. A failure is also possible after
// some pieces of the reply. The methods of Receiver are called on the loop. Send sometimes calls Failed before it returns.
type Receiver interface {
	// Reply gets a piece of the reply to the request with the number seq. The bytes of b are only valid during the call.
	Reply(seq uint64, b []byte, last bool)
	// Failed is called if the request gets no reply, or if the rest of its reply is lost.
	Failed(seq uint64, f *Failure)
}

// Waiter is told when a server's queue has room again.
type Waiter interface {
	// Writable is called once for each call of Server.Wait.
	Writable()
}

// Options are the settings for one server. All loops share the same Options, so they must never be changed. But Server.Use
// can replace them with other Options.
type Options struct {
	Pool string
	// Name is the name of the node in the configuration. Server.ReplaceWith can change it later.
	Name string
	// Address is the address of the server at the start. Server.Move can change it later. If Address is "", NoAddress
	// gives the reason, such as "has no known primary".
	Address, NoAddress string
	// Cluster is set if the server is a node of a Redis Cluster. If the node redirects a command, Failure.Redirect has the
	// details.
	Cluster bool
	// Replica is set if the server is a replica in a Redis Cluster that only gets reads. The handshake then includes
	// READONLY, because the replica would otherwise redirect all reads.
	Replica bool
	// Redirected, if not nil, is called when a node of a Redis Cluster has redirected a command. It must not
	// block.
	Redirected func(RedirectCode)
	// Outdated, if not nil, is called when the list of a Redis Cluster's nodes lacks a primary. It must not block.
	Outdated func()
	// Target returns the address that a redirect from sender means if its host is "" or "?", or "" if this is not known
	// yet. ask is set for ASK. Target must not block. If it is nil, the empty host means the host of the sender.
	Target func(sender string, ask bool, hashSlot int, host, port string) string
	// If Primary is set, each handshake checks with ROLE that the server is a primary.
	Primary bool
	// If Dial is not nil, Ringmain calls it instead of the loop's method Dial. This is needed for TLS.
	Dial DialFunc
	// Connect is the timeout for dialling and the handshake together. It grows while handshakes are slow, see attempt.go.
	Connect time.Duration
	// Request is the timeout for replies to ordinary commands, counted from Send. Slow is the timeout for commands that can
	// take long.
	Request, Slow time.Duration
	// Wait is how long clients' commands wait while the server is down or late. If it is 0, they fail.
	Wait time.Duration
	// Reroutes is set in a cache, whose commands get an error when their wait ends. Other pools close the client's connection.
	Reroutes bool
	// Waiting, if not nil, is called again and again while clients' commands wait for the server: every 100 ms if they have not been
	// sent, and every quarter of Request if the server is silent. It must not block.
	Waiting func()
	// Explain, if not nil, returns the words that clients get for the reason of a CLUSTERDOWN. It must not block.
	Explain func(reason string) string
	// Username and Password are for the login on the server. Password is called on every loop, for each connection, and
	// must return at once. If Password is nil or returns "", Ringmain connects without a login.
	Username string
	Password func() string
	// NextPassword returns a password that the server has not rejected yet, or false if no such password is known. It must
	// return at once, too. NextPassword can be nil.
	NextPassword func(rejected []string) (string, bool)
	// PasswordInFile is set if the password can be a token that expires.
	PasswordInFile bool
	// OwnAccount, if not nil, returns the account of an address for which the four fields above do not apply. It must not block.
	OwnAccount func(address string) (Account, bool)
	// ClientName is the name of the connections on the server (CLIENT SETNAME).
	ClientName string
	// Backoff limits the pauses between attempts to connect. The zero value stands for the limits minBackoff and
	// maxBackoff.
	Backoff Backoff
	// Queue limits how many bytes can wait until they are sent to the server, on all connections of one loop together.
	// There is an exception for large requests: as long as at most ioloop.LowWater bytes per connection are waiting,
	// Server.Admits allows a request of any size.
	Queue int
	// Dedicated limits the number of dedicated connections of one loop, and Openings how many of them it opens at once, unless it is 0.
	Dedicated, Openings int
	// If LeavesRoom is set, dedicated connections stay below the server's maxclients. Files, which may be nil, limits them, too. See room.go.
	LeavesRoom bool
	Files      *Files
	// Spares limits the number of spare connections for each shared connection, see Server.CountSwitches. If a reply has at
	// least LargeReply bytes, new requests use a spare connection, so that they do not have to wait for this reply.
	Spares, LargeReply int
	// Facts collects what the handshakes find out about the server.
	Facts *Facts
	// Timings is shared by all servers of a cache. It can be nil.
	Timings *Timings
	// Each loop has its own Server for this Redis server. All these Servers use the same Fence.
	Fence *Fence
	// Set Unordered only if it does no harm when the server executes requests from different connections in any order, and
	// at any later time.
	Unordered bool
	// FailAtOnce is for Ringmain's own requests. A write without a reply then fails although the server may still execute it,
	// see witness.go.
	FailAtOnce bool
	// KeepsHandshake lets a late handshake go on for a while, as in a pool that waits. Its requests still fail after Connect.
	KeepsHandshake bool
	// HasLeft, if not nil, reports whether the host name in an address no longer leads to a connection's peer. Server.Conn then
	// replaces this connection once it is idle, so callers must not keep a Conn. HasLeft must not block.
	HasLeft func(address, peer string) bool
	// If Permit is not nil, Ringmain only sends commands while this permit is valid.
	Permit *Permit
	// Suspect, if not nil, is called when the server may have failed, for example when a connection was lost or a reply is
	// late. refused is set if Ringmain could not connect. Suspect must not block.
	Suspect func(refused bool)
	// Changed, if not nil, is called when a connection has reached the wrong process. This is a process whose run id is
	// different from the one in the last call of Move or Expect. Changed must not block.
	Changed func()
	// Reads only applies to a server with a Replication.
	Reads Reads
	// Zone is the zone of the proxy, or "". ZoneOf, if not nil, returns the configured zone of the server at an address, or "".
	Zone   string
	ZoneOf func(address string) string
	// Rand returns random numbers in [0,1). They vary the pauses between attempts to connect.
	Rand func() float64
	Log  *slog.Logger
	// forReplica is set for the links and readers of a gate.
	forReplica bool
}

// Facts has all known facts about a server. All loops share the same Facts. The zero value is ready to use. Any goroutine
// may call its methods.
type Facts struct {
	version atomic.Pointer[string]
	release atomic.Pointer[string]
	// databases is the number of databases, or 0 if it is not known.
	databases atomic.Int32
	// connected is the number of connections to the server that can carry writes, on all loops. It includes connections whose
	// handshake is nearly complete.
	connected atomic.Int32
	slow      slowRequests
	causes    causes
	mute      muteReplicas
	problems  problems
	// faultyCommands has the commands that did not get exactly one reply, so that each is logged once.
	faultyCommands problems
	lacks          lacks
	idle           idleTimeout
	processes      processes
	role           role
	outages        outages
	moduleRefusals atomic.Int64
	undecided      atomic.Bool // see SetUndecided
	exhausted      atomic.Bool // see Conn.Exhausted
}

// Version returns the server's version from INFO, or "" before the first handshake.
func (f *Facts) Version() string {
	if v := f.version.Load(); v != nil {
		return *v
	}
	return ""
}

// Release returns the server's product and its own version, such as "valkey 9.0.3", or "" before the first handshake.
func (f *Facts) Release() string {
	if r := f.release.Load(); r != nil {
		return *r
	}
	return ""
}

// Databases returns the number of databases of the server, or 0 if it is not known.
func (f *Facts) Databases() int { return int(f.databases.Load()) }

// Reset forgets the version and the number of databases. Call it when another server has replaced this one.
func (f *Facts) Reset() {
	f.version.Store(nil)
	f.release.Store(nil)
	f.faultyCommands.clear()
	f.databases.Store(0)
}

// SetDatabases stores the number of databases of the server.
func (f *Facts) SetDatabases(n int) { f.databases.Store(int32(n)) }

// Server has the connections of one event loop to one server. Only this loop may use it.
type Server struct {
	loop         ioloop.Loop
	opt          *Options
	name         string
	address      string // "" if not known
	lastAddress  string // the address before the last call of Disconnect
	runID        string // the run id of the only process that Ringmain uses; "" if it can use any process
	conns        []*Conn
	control      *Conn // nil until needed
	dedicated    []*Dedicated
	free         []*Dedicated // dedicated connections that no session uses
	openings     openings
	room         room
	pubSub       *PubSubConn // nil until needed
	tracker      *PubSubConn // see Track; nil until needed
	pendingKills []pendingKill
	witnesses    []*witness // at most one for each address
	neighbours   *[]*Server // see ShareKills; may be nil
	waiters      *list.List // of Waiter; nil if nobody has called Wait since the last wake
	closed       bool
	stopping     bool // closed, and not even witnesses may connect
	stats        metric.Server
	// queuedBound is an upper bound for the result of Queued. It is the last result of Queued, plus all bytes that were
	// passed to the connections since then.
	queuedBound int
	permit      permitUse
	plans       uint64 // counts the calls of NewPlan
	renewal     renewal
	// handshakeLimit is the time for the next handshake, if that is longer than Options.Connect.
	handshakeLimit time.Duration
	nextSlowLog    time.Duration // in Elapsed time, see logSlow
	gate           *gate         // see Replicate; nil without replicas
	// refusesKill is set when the server has refused CLIENT KILL.
	refusesKill bool
	// If markedDown is not nil, new requests get this error. It is set while the server is marked as down. If
	// Options.Address was "", it is also set until Move is called.
	markedDown   *Failure
	explained    time.Duration // see explainedDown
	awaitsHeir   bool          // see AwaitHeir
	stranded     bool          // see SetStranded
	anyExhausted bool          // a shared connection may be Exhausted
	held         bool          // see Hold
	pauses       int8          // see Pause
	// If clientName is not "", it replaces Options.ClientName. renaming counts the calls of Rename that still wait for
	// pending requests.
	clientName string
	nextName   string // from the latest call of Rename
	renaming   int
	latest     *Exchange // see Report
	// switches is the counter from CountSwitches, or nil if the Server uses no spare connections. nextSpare is the
	// earliest time at which the Server can open another spare connection.
	switches  *uint32
	nextSpare time.Duration
	// sureTokensUntil is the Elapsed time until which the server is expected to refuse PING, see token.go.
	sureTokensUntil time.Duration
	tokenBuffer     [64]byte // see sendToken
}

// Exchange describes a request that has got its complete reply. All times are in the loop's Elapsed time.
type Exchange struct {
	Server *Server
	// Sent is the time when the request was passed to Send.
	Sent time.Duration
	// Begun is the time when the server could begin to execute the request. At this time, Ringmain had sent the request,
	// and the server had replied to all earlier requests on the connection.
	Begun time.Duration
	Ended time.Duration // when the end of the reply arrived
}

// After a call of Report, the Server stores each Exchange in *to. It does this right before it passes the end of a reply to
// the Receiver, so the Receiver can read *to. All Servers of an event loop can use the same variable.
func (s *Server) Report(to *Exchange) { s.latest = to }

// NewServer returns a Server without connections. The Server opens each connection when it is first needed.
func NewServer(loop ioloop.Loop, opt *Options) *Server {
	s := &Server{loop: loop, opt: opt, name: opt.Name, address: opt.Address, latest: &Exchange{}}
	if s.address == "" {
		s.markedDown = s.failure(opt.NoAddress)
	}
	if opt.Permit != nil {
		s.queuedBound = opt.Queue + 1 // so that Admits reads the permit
	}
	opt.Fence.join(s)
	return s
}

// Use replaces the options. New timeouts apply from the next request, and a new login from the next connection. Only
// Connect, Request, Slow, Wait, Username, Queue, Dedicated and the zones can be different from the previous options.
func (s *Server) Use(opt *Options) {
	s.opt = opt
	s.queuedBound = opt.Queue + 1 // so the next call of Admits counts the bytes again, and checks Held
	for _, c := range s.conns {
		c.findZone()
	}
	if s.gate != nil {
		s.gate.useOptions()
	}
}

// Conn returns the shared connection for a protocol version (2 or 3) and a database. If there is none yet, Conn opens it.
func (s *Server) Conn(protocol, database int) *Conn {
	return s.conn(protocol, database, 0)
}

// ParallelConn returns one of several shared connections for protocol 2 and database 0. If this connection is not open
// yet, ParallelConn opens it. If packets of one connection are lost, requests on the other connections do not have to
// wait. ParallelConn(0) is the same connection as Conn(2, 0). The server can execute requests on different connections
// in any order.
func (s *Server) ParallelConn(index int) *Conn { return s.conn(2, 0, index) }

// conn returns the shared connection for the given protocol version, database and index (see ParallelConn). If there is
// none yet, conn opens it.
func (s *Server) conn(protocol, database, index int) *Conn {
	if s.opt.HasLeft != nil {
		s.followName()
	}
	for _, c := range s.conns {
		if c.protocol == protocol && c.database == database && c.index == index {
			return c
		}
	}
	c := newConn(s, protocol, database)
	c.index = index
	s.conns = append(s.conns, c)
	if !s.closed {
		c.dial()
	}
	return c
}

// Control returns the connection for SCRIPT KILL and FUNCTION KILL. On other connections, these commands would have to wait
// until the script ends. Never send writes on the control connection. It has no fence, because a busy server refuses the
// commands that the fence needs.
func (s *Server) Control() *Conn {
	if s.control == nil {
		s.control = newConn(s, 2, 0)
		s.control.control = true
		if !s.closed {
			s.control.dial()
		}
	}
	return s.control
}

// Close closes all connections. Pending requests fail.
func (s *Server) Close() {
	s.stopping = true
	for len(s.witnesses) > 0 {
		s.witnesses[0].end()
	}
	s.closeConns()
}

func (s *Server) closeConns() {
	s.closed = true
	s.opt.Fence.leave(s)
	s.removeGate()
	s.eachConn(func(c *Conn) { c.stop(reasonStopping) })
	s.wake()
}

// Closed reports whether Close was called.
func (s *Server) Closed() bool { return s.closed }

// Retire is for a server that will never be used again. It closes all connections, and frees their memory. Pending and later
// requests fail with the given reason, such as "has left". Pending writes still wait for their witness.
func (s *Server) Retire(reason string) {
	s.SetDown(reason)
	s.Release()
	s.closeConns()
	s.conns, s.control, s.free = nil, nil, nil
}

// eachConn calls f for each connection of any kind. f is allowed to close the connection.
func (s *Server) eachConn(f func(*Conn)) {
	for _, c := range s.conns {
		f(c)
	}
	if s.control != nil {
		f(s.control)
	}
	if s.renewal.scout != nil {
		f(s.renewal.scout)
	}
	for _, c := range s.listening() {
		f(c)
	}
	for _, d := range slices.Clone(s.dedicated) {
		f(d.conn)
	}
}

// Connections keep memory for later requests. FreeUnused frees this memory on all connections without pending requests.
func (s *Server) FreeUnused() {
	s.eachConn(func(c *Conn) {
		c.queue.freeUnused()
		if c.queue.len() == 0 && len(c.held) == 0 {
			c.held = nil
		}
		if !c.staging.active {
			c.staging.bytes = nil
		}
	})
}

// Queued returns the number of bytes that the kernel has not accepted yet, on all shared connections.
func (s *Server) Queued() int {
	total := 0
	for _, c := range s.conns {
		total += c.queued()
	}
	return total
}

// InFlight returns the number of pending requests.
func (s *Server) InFlight() int {
	total := 0
	for _, c := range s.conns {
		total += c.queue.len()
	}
	for _, d := range s.dedicated {
		total += d.conn.queue.len()
	}
	return total
}

// Down reports whether new requests fail at once on every connection.
func (s *Server) Down() bool {
	if s.markedDown != nil || s.opt.Fence.overdue.any() {
		return true
	}
	for _, c := range s.conns {
		if c.failFast == nil && c.index != spareIndex {
			return false
		}
	}
	return len(s.conns) > 0
}

// CountLookups adds to the server's metrics, and returns the name of its pool.
func (s *Server) CountLookups(n metric.Lookups) (pool string) {
	s.stats.Lookups.Add(n)
	return s.opt.Pool
}

// Stats returns the server's metrics.
func (s *Server) Stats() metric.Server {
	stats := s.stats
	stats.Replicas = s.replicaDelays()
	stats.Waited.Latest = s.opt.Facts.outages.get()
	for _, reader := range s.Readers() {
		if reader != s {
			addReads(&stats, reader)
		}
	}
	return stats
}

// Admits reports whether size more bytes fit into the server's queue. If they do not fit, call Wait, and try again when
// there is room.
func (s *Server) Admits(size int) bool {
	return s.queuedBound+size <= s.opt.Queue || s.admitsAfterRecount(size)
}

// admitsAfterRecount does the work of Admits if queuedBound exceeds the limit. It asks each connection how many bytes are
// really queued. During a Hold, a Pause or a Rename, this method refuses all requests. Hold, Pause and Rename set
// queuedBound above the limit, so that Admits always calls this method.
func (s *Server) admitsAfterRecount(size int) bool {
	if s.Held() {
		return false
	}
	queued := s.Queued()
	s.queuedBound = queued
	// A request of any size is admitted while at most LowWater bytes per connection are queued. If more bytes are queued,
	// at least one connection has more than LowWater bytes. Later, the loop calls the method Drained of this connection,
	// which wakes the waiters.
	return queued <= ioloop.LowWater*len(s.conns) || queued+size <= s.opt.Queue
}
