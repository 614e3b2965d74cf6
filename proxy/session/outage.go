package session

import (
	"bytes"
	"cmp"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/internal/servererr"
	"ringmain/router"
)

// In a pool that waits, a command whose server is down stays in the client's input until the server is back, or another one has its
// keys. resend.go is about the commands that were already sent, and cache_waits.go about caches. See "Outages" in proxy/DESIGN.md.

// attempt describes the command that the loop is executing, if any pool waits. Between commands, all but request,
// options and calm is zero.
type attempt struct {
	s       *Session
	request []byte // as the client has sent it; nil for a request with very many keys
	attemptFlags
	servers uint64           // the command's servers in pools that wait, see serverBit
	limit   time.Duration    // how long it may wait; 0 if one of its pools does not wait
	options *backend.Options // of one of these servers

	delay delay

	// calm has a bit for some of the first 64 servers that were found calm in the session's present turn. They belong to caches with the
	// limit in options, and the session can use briefs.
	calm uint64
}

type attemptFlags struct {
	// tx is the transaction that the command belongs to, or nil. Such a command cannot be executed again once it was refused.
	tx Transaction
	// unsettled has the servers at which the command has such keys, once examined is set. See serverBit.
	unsettled  uint64
	examined   bool
	dropped    bool // see Session.Drop
	refused    bool // the client has got CLUSTERDOWN instead of a reply slot
	placed     bool // servers, limit and options are set
	brief      bool // the command is ordinary, and all its servers so far are calm ones of a cache
	replicated bool // one of the servers is a node with replicas
	cache      bool // one of them belongs to a cache
	hopeless   bool // one of a cache refuses the command, and nothing will take over
}

// delay says why a command cannot be sent now. It is zero if the command can.
type delay struct {
	reason string
	server *backend.Server // may be nil
	limit  time.Duration
	down   bool // otherwise, a connection is just being opened
	// If cache is set, reason is the client's error after limit, and conn is the connection that the command waits for, or nil.
	cache bool
	conn  *backend.Conn
	pause time.Duration // between two attempts, if the server does not report the end of the wait; otherwise 0
}

// outage is the state of a session that waits for a server. It implements backend.Waiter.
type outage struct {
	s      *Session
	timer  ioloop.Timer    // calls review, or nil
	server *backend.Server // calls Writable, or nil
	ticket backend.Ticket  // for this call
	began  time.Duration   // by the loop's Elapsed
	// since is when the next command first had to wait, or 0. down is set if it waits for a server that is down.
	since time.Duration
	down  bool
	needs uint64 // the servers of that command, see attempt

	stalled int      // the number of reply slots whose commands have failed
	queue   []queued // what rewind has taken out of the reply slots
	// overtaken is set if pushes can have overtaken replies in the queue.
	overtaken bool
	repeated  *keptRequest    // the command that is being executed again, or nil
	culprit   *backend.Server // see earlierAttempts; only valid if since is set
	// closes is set if a command has waited in a pool that ends a wait by closing the connection.
	closes bool
	// end is the reason to close the connection once the queue is empty, or "".
	end string
}

// endAttempt makes the current command wait if its server is down. done is the result of the attempt, and as for Session.execute.
func (s *Session) endAttempt(done bool) bool {
	a := &s.Loop.attempt
	d, needs, request, tx, refused := a.delay, a.servers, a.request, a.tx, a.refused
	*a = attempt{}
	if d.cache && s.failsInstead(&d) || !d.cache && s.failsForLeaver(&d) {
		d, done, refused = delay{}, true, true
	}
	if done && d.reason == "" && !s.passesScanned() && refused {
		s.oweRefused(request, tx)
	}
	switch {
	case d.reason != "":
		s.inOutage().needs = needs
		s.awaitServer(d)
		return false
	case done && s.outage != nil:
		s.outage.since = 0
		s.outage.down = false
		s.outage.endIfIdle()
	}
	return done
}

// uses notes that the command needs a server with these options.
func (a *attempt) uses(server int32, opt *backend.Options) {
	a.calm = 0
	if opt.Wait > 0 || opt.Reroutes {
		a.servers |= serverBit(server)
		a.options = opt
		a.cache = a.cache || opt.Reroutes
	}
	if !a.placed || opt.Wait < a.limit {
		a.limit = opt.Wait
	}
	a.placed = true
}

// place completes the attempt of a command that has not asked for admission: its pool is that of its first key, or the default pool.
func (a *attempt) place() {
	s := a.s
	if a.placed || s.Last != nil && s.Last.ID() == execID { // such an EXEC needs no server, or a quorum
		return
	}
	server := s.Loop.Servers.Snapshot().AllPlaces(s.scope).First
	if args := s.Loop.Request.Args; s.Last != nil && s.Last.ArityOK(len(args)) {
		if key := s.Last.FirstKey(args); key != nil {
			if s.IsQuorumKey(key) {
				return
			}
			server = s.Place(key).Server
		}
	}
	if int(server) < len(s.Loop.Backends) {
		a.uses(server, s.Loop.Backends[server])
	}
}

// serverReady reports whether the current command may be sent to p as far as outages are concerned. In a pool that waits, the
// connection must be ready, so that the command stays in the client's input for as long as possible.
func (s *Session) serverReady(p router.Place) bool {
	a, opt := &s.Loop.attempt, s.Loop.Backends[p.Server]
	if a.isOrdinary(s.Last) && s.findsCalm(p.Server, opt) {
		a.usesCalm(p.Server)
		return true
	}
	a.brief = false
	a.uses(p.Server, opt)
	if opt.Reroutes && s.Loop.Peers.unsettled.any() && s.awaitsUnsettled(p) {
		return false
	}
	if opt.Wait == 0 || s.Last != nil && toleratesOutage(s.Last) {
		return true
	}
	conn, server := s.SharedConn(p), s.Loop.Servers.Server(p.Server)
	if opt.Reroutes {
		return conn.Ready() && s.outage == nil || s.cacheReady(p, conn)
	}
	a.replicated = a.replicated || server.Replicated()
	f := conn.Refusal()
	switch {
	case conn.Ready():
		return s.readyApart(p, conn)
	case f != nil && f.Lasting():
		return true
	case f != nil:
		a.delay = delay{reason: f.Text, server: server, limit: opt.Wait, down: true}
	case conn.Silent():
		a.delay = delay{reason: "node " + server.Name() + " does not answer", server: server, limit: opt.Wait, down: true}
	default:
		limit := max(opt.Wait, opt.Connect)
		a.delay = delay{reason: "there is no connection to node " + server.Name(), server: server, limit: limit}
	}
	return false
}

// toleratesOutage reports whether a command can succeed although some of its servers are down.
func toleratesOutage(cmd *command.Command) bool {
	return cmd.Policy == command.ScriptLoad || cmd.Policy == command.PoolInfo
}

// Postpones is called instead of refusing the current command with the error text. It reports whether the command waits instead.
func (s *Session) Postpones(text string) bool {
	a := &s.Loop.attempt
	if a.s != s || a.dropped {
		return false
	}
	a.place()
	if a.limit > 0 && a.cache {
		return s.awaitsPlan(text)
	}
	if a.limit > 0 {
		a.delay = delay{reason: text, limit: a.limit, down: true}
	}
	return a.limit > 0
}

// withholds reports whether the client must not get Ringmain's immediate answer to the current command, which then waits.
func (s *Session) withholds(reply []byte) bool {
	if servererr.OfReply(reply) != servererr.ClusterDown || !s.Postpones(errorText(reply)) {
		return false
	}
	if a := &s.Loop.attempt; a.tx != nil { // the refusal has ended the transaction
		a.delay.limit = 0
	}
	return true
}

// errorText returns the text of an error reply.
func errorText(reply []byte) string { return string(bytes.TrimSpace(reply[1:])) }

// inOutage returns s.outage, and creates it when it is first needed. The session executes nothing until review lets it.
func (s *Session) inOutage() *outage {
	if s.outage == nil {
		s.outage = &outage{s: s, began: s.Loop.Elapsed()}
	}
	s.waits.add(forServer)
	s.watchHoldUp()
	return s.outage
}

// awaitServer makes the current command wait, or ends the session if it has waited for too long.
func (s *Session) awaitServer(d delay) {
	o, now := s.inOutage(), s.Loop.Elapsed()
	if o.since == 0 {
		o.since, o.culprit = now, nil
	}
	if o.culprit == nil && d.down {
		o.culprit = cmp.Or(d.server, s.likeliestServer(o.needs))
	}
	o.down, o.closes = d.down, o.closes || !d.cache
	if d.server != nil && d.down {
		d.server.NoteWaiting()
	}
	if now-o.since >= d.limit {
		o.giveUp(waitedFor(now-o.since, d.reason))
		o.reviewAfter(0)
		return
	}
	if d.server != nil && d.server != o.server {
		o.cancelWait()
		o.server = d.server
		o.ticket = d.server.Wait(o)
	}
	o.reviewAfter(min(cmp.Or(d.pause, MaxPause), o.since+d.limit-now)) // the keys can also get another server
}

// waitedFor returns the reason for the log when a command's time is over.
func waitedFor(d time.Duration, reason string) string {
	return "a command has waited for its server for " + d.Round(time.Millisecond).String() + " (timeouts.wait): " + reason
}

// giveUp makes the session end without executing anything else.
func (o *outage) giveUp(reason string) {
	o.dropQueue()
	o.end = reason
}

// Writable implements backend.Waiter. The review comes later, because the loop may be in the middle of a change.
func (o *outage) Writable() {
	o.server = nil
	if o.s.waits.has(forServer) && o.stalled == 0 {
		o.reviewAfter(0)
	}
}

func (o *outage) reviewAfter(d time.Duration) {
	if o.timer != nil {
		o.timer.Stop()
	}
	o.timer = o.s.Loop.After(d, o.review)
}

// reviewSoon schedules a review unless there is one. The pause grows during the outage.
func (o *outage) reviewSoon() {
	if o.timer == nil {
		waited := o.s.Loop.Elapsed() - o.began
		o.reviewAfter(min(max(waited/4, MinPause), MaxPause))
	}
}

// review lets the session go on as far as it can: first with the commands that have failed, then with its input.
func (o *outage) review() {
	s := o.s
	o.timer = nil
	if s.gone {
		return
	}
	if o.stalled > 0 {
		if !s.settled() {
			o.reviewSoon()
			return
		}
		o.rewind()
	}
	if o.closes && s.drained {
		o.dropQueue()
		s.closing = true
	}
	if !o.replay() {
		o.reviewSoon()
		return
	}
	s.waits.remove(forServer)
	switch {
	case o.end != "":
		s.hangUp(o.end)
		o.end = ""
	case s.waits.has(inputPaused):
		s.ResumeInput()
	case !s.waits.has(forReply) && !s.closing:
		s.Resume()
	}
	o.endIfIdle()
	s.closeIfDone()
}

// hasQueue reports whether the client lacks replies that are in no slot. o may be nil.
func (o *outage) hasQueue() bool { return o != nil && len(o.queue) > 0 }

// endIfIdle frees the state if nothing waits any more.
func (o *outage) endIfIdle() {
	if o.since == 0 && !o.s.waits.has(forServer) {
		o.release()
	}
}

// release frees the state. o may be nil.
func (o *outage) release() {
	if o == nil {
		return
	}
	if o.timer != nil {
		o.timer.Stop()
	}
	o.countWait(metric.WaitFailed) // the client has left, or was disconnected
	o.cancelWait()
	o.dropQueue()
	o.s.outage = nil
}

func (o *outage) cancelWait() {
	o.ticket.Cancel()
	o.server = nil
}

// MinPause and MaxPause limit the pause before a command is tried again. The pause is longer for older commands.
const (
	MinPause = 5 * time.Millisecond
	MaxPause = 100 * time.Millisecond
)
