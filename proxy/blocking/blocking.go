// Package blocking executes commands that wait on a server, such as BLPOP. It sends them again when their keys move or their
// server fails, and ends them for CLIENT UNBLOCK. See "Blocked clients" in proxy/DESIGN.md.
//
// Everything in this package belongs to the event loop of its session.
package blocking

import (
	"bytes"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/servererr"
	"ringmain/proxy/cluster"
	"ringmain/proxy/locate"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Call is a blocking command, from its arrival until its reply. It is either at a server, on a dedicated connection, or waits in
// the proxy until it can be sent. It implements backend.Receiver, backend.Resumer and servers.Blocked.
type Call struct {
	s         *session.Session
	redirects *cluster.Client
	current   **Call // see Execute
	seq       uint64 // the reply slot, which stays open across all attempts
	cmd       *command.Command
	text      []byte // the request, with the client's timeout; nil when the call has ended
	caching   bool   // the client has sent CLIENT CACHING for the command
	ends      streamEnds

	// Times by the loop's Elapsed.
	began  time.Duration
	until  time.Duration // when the command's own timeout ends; 0 if it has none, or if it is not known
	sentAt time.Duration // of the latest attempt

	home router.Place       // of the keys, at the latest attempt
	conn *backend.Dedicated // nil unless the command is at a server
	// tracks is set if the session also uses conn for CLIENT TRACKING.
	tracks bool
	// lastRead is set once the command has timed out, and is repeated without BLOCK.
	lastRead bool
	patience patience

	waiting
	unblocking
}

// waiting is the state of a Call between two attempts.
type waiting struct {
	timer  ioloop.Timer   // begins the next attempt, or nil
	ticket backend.Ticket // for the call of Writable
	// pausedAt is when the call was last put off, and pausedSince when this began. Both are 0 during the first attempt.
	pausedAt, pausedSince time.Duration
	demoted               bool // a server has become a replica during the call
	// redirected is set if a node of a Redis Cluster has redirected the call. origin is the first such node. If the latest redirect
	// was an ASK, ask is the address of the node that must get the next attempt.
	redirected bool
	origin     int32
	ask        string
}

// Execute begins a blocking command whose keys are at p. As in Redis, the client's next commands are only executed when this
// command has its reply.
//
// *current is the command until it has ended, and then nil.
func Execute(s *session.Session, redirects *cluster.Client, current **Call, p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if ok, done := s.MayBlock(); !ok {
		return done
	}
	if f := writeRefusal(s, cmd, p); f != nil {
		s.Conns().StopWaiting()
		s.Answer(f.AppendReply(nil))
		return true
	}
	c := &Call{s: s, redirects: redirects, current: current, cmd: cmd, home: p, began: s.Loop.Elapsed(), ends: endsOf(cmd, r.Args)}
	if !c.ends.unread && c.usable(p) {
		c.conn, c.tracks, done = s.Conns().Reserve(p)
		if c.conn == nil {
			return done
		}
	}
	s.Conns().StopWaiting()
	if wait := cmd.BlockTime(r.Args); wait > 0 {
		c.until = c.began + wait
	}
	c.patience.unasked = cmd.MayWrite()
	c.caching = s.Client().Tracking != nil && s.Client().Tracking.Caching
	c.setText(slices.Clone(s.RawRequest(r)))
	*current = c
	s.Block()
	c.seq = s.OpenSlot(size)
	if c.conn == nil {
		c.attempt()
	} else {
		c.send(p, r.Args, c.text)
	}
	return true
}

// Time returns how long a blocking command can wait. If the command's own timeout is 0, the command can wait forever,
// and the result is backend.NoTimeout.
func Time(cmd *command.Command, args [][]byte) (wait time.Duration) {
	if wait = cmd.BlockTime(args); wait == 0 {
		wait = backend.NoTimeout
	}
	return wait
}

// args returns the arguments of the request. The caller may replace them, but not change their bytes.
func (c *Call) args() [][]byte { return command.ArgumentsOf(nil, c.text) }

// setText replaces the request, and keeps the bytes.
func (c *Call) setText(text []byte) {
	c.s.CountCopy(len(text) - len(c.text))
	c.text = text
}

// ended reports whether the client has got its reply, or will get none.
func (c *Call) ended() bool { return c.text == nil }

// send sends an attempt on c.conn, which leads to p. request has the arguments args.
func (c *Call) send(p router.Place, args [][]byte, request []byte) {
	s, d := c.s, c.conn
	s.RememberWrite(c.cmd, p)
	if p.Rerouted {
		s.RecordKeys(d.Conn(), c.cmd, args)
	}
	if options := s.Client().Tracking; options != nil {
		present := options.Caching
		options.Caching = c.caching
		s.SendCaching(d.Conn())
		options.Caching = present
	}
	if p != c.home {
		d.Conn().Send(session.Ignore{}, 0, session.RequestAsking, false, false)
	}
	c.sentAt = s.Loop.Elapsed()
	d.SendBlocking(c, c.seq, request, c.cmd.MayWrite(), Time(c.cmd, args))
}

// rest returns the arguments that continue the wait from the time at: for the rest of the timeout, and without missing entries of
// streams.
func (c *Call) rest(at time.Duration) [][]byte {
	args := c.args()
	if c.until != 0 {
		c.cmd.SetBlockTime(args, c.until-at)
	}
	c.ends.fixEmpty(args)
	return args
}

// Rest implements backend.Resumer.
func (c *Call) Rest() (request []byte, maxWait time.Duration) {
	if c.ended() || c.tracks || c.ends.unknown || c.cmd.BlockPosition(c.args()) == 0 {
		return nil, backend.NoTimeout
	}
	args := c.rest(c.s.Loop.Elapsed())
	return resp.AppendCommand(nil, args...), Time(c.cmd, args)
}

// StaysIn implements servers.Blocked.
func (c *Call) StaysIn(next *router.Snapshot) bool {
	if c.ended() {
		return false
	}
	p, refusal := placeIn(c.s, next, c.cmd, c.args())
	return refusal == "" && p == c.home
}

// IsBusy implements servers.Blocked.
func (c *Call) IsBusy() bool { return !c.ended() && c.s.IsBusy(c.cmd, c.args()) }

// Reply implements backend.Receiver. An error arrives in one piece.
func (c *Call) Reply(seq uint64, b []byte, last bool) {
	s := c.s
	if c.ended() {
		return
	}
	if !last {
		s.Reply(seq, b, false)
		return
	}
	whole := s.Received(seq) == 0
	if whole && !c.lastRead && c.interruptedBy(b) {
		return
	}
	c.release()
	if whole && resp.IsNull(b) && c.ends.relative && c.home.HashSlot != 0 && !c.lastRead {
		c.readOnceMore()
		return
	}
	c.answer(b)
}

// interruptedBy reports whether a reply only says that the server has ended the wait, and has executed nothing. If so, the call goes on.
func (c *Call) interruptedBy(reply []byte) bool {
	if !resp.IsError(reply) {
		return false
	}
	o := obstacle{failing, string(bytes.TrimSpace(reply[1:]))}
	kind := servererr.OfReply(reply)
	unblocked := kind.IsUnblocked()
	if unblocked {
		c.patience.unasked = false
	}
	demoted := kind == servererr.UnblockedByDemotion
	switch {
	case demoted || backend.ReadOnly(reply) && c.expectsPrimary():
		c.demoted = true
		c.drop() // the server may be about to close it
		c.retry(o, session.MinPause)
	case backend.Unavailable(reply) && !backend.ReadOnly(reply):
		c.release()
		c.retry(o, session.MaxPause)
	case unblocked && c.conn.Draining():
		c.release()
		c.retry(o, 0)
	default:
		return false
	}
	return true
}

// expectsPrimary reports whether a replica at the call's place means a failover. Otherwise, the pool may consist of replicas.
func (c *Call) expectsPrimary() bool {
	opt := c.s.Options(c.home.Server)
	managed := c.s.Servers().Server(c.home.Server).RunID() != ""
	return c.demoted || opt.Primary || opt.Wait > 0 || managed
}

// Failed implements backend.Receiver. If the command may have changed data, this is only called after the fence.
func (c *Call) Failed(seq uint64, f *backend.Failure) {
	s := c.s
	if c.ended() {
		return
	}
	if f.Redirect != nil && !c.lastRead {
		c.release()
		c.follow(f)
		return
	}
	c.drop() // the server is possibly still executing the command
	switch {
	case f.TookNothing && c.cmd.BlockPosition(c.args()) != 0: // the reply of a module's command proves nothing
		c.retry(obstacleOf(f), session.MinPause)
	case f.Uncertain || s.Received(seq) > 0:
		c.hangUp("the reply to its blocking command is lost: " + f.Text)
	case f.Lasting():
		c.finish()
		s.Failed(seq, f)
	case c.lastRead:
		c.timeOut()
	default:
		c.retry(obstacleOf(f), session.MinPause)
	}
}

// release gives up the connection after a complete reply.
func (c *Call) release() {
	d := c.conn
	c.conn = nil
	switch {
	case d == nil:
	case !c.tracks:
		c.s.Conns().Return(d, true)
	case d.Stale():
		c.s.Conns().Drop(d)
	}
}

// drop closes the connection.
func (c *Call) drop() {
	if d := c.conn; d != nil {
		c.conn = nil
		c.s.Conns().Drop(d)
	}
}

// answer ends the call with the last piece of its reply.
func (c *Call) answer(b []byte) {
	c.finish()
	c.s.Reply(c.seq, b, true)
}

// timeOut ends the call with the reply of Redis after a timeout.
func (c *Call) timeOut() { c.answer(resp.AppendNullArray(nil, c.s.Client().Protocol)) }

// hangUp ends the call by closing the client's connection.
func (c *Call) hangUp(reason string) {
	c.finish()
	c.s.HangUp(c.seq, reason)
}

func (c *Call) finish() {
	c.stopWaiting()
	c.setText(nil)
	*c.current = nil
}

// Cancel is called when the client has disconnected. The session closes the connection to the server. c may be nil.
func (c *Call) Cancel() {
	if c != nil {
		c.finish()
	}
}

// Uses reports whether has is true for a server whose number the call keeps. c may be nil.
func (c *Call) Uses(has func(server int32) bool) bool {
	return c != nil && (has(c.home.Server) || c.redirected && has(c.origin))
}

// placeIn returns the place of a request in a snapshot. If no server can execute it, refusal is the error.
func placeIn(s *session.Session, snapshot *router.Snapshot, cmd *command.Command, args [][]byte) (p router.Place, refusal string) {
	f := locate.Finder{Snapshot: snapshot, Scope: s.ListenerScope(), Database: s.Client().Database}
	var keys locate.Keys
	f.Find(&keys, cmd, args)
	switch {
	case !keys.Found:
		return s.AnyPlace(), ""
	case s.IsQuorumKey(keys.First):
		return p, "a key is now a lock or a counter"
	}
	return keys.Place, keys.Text
}
