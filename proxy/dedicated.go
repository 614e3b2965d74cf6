package proxy

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/heavy"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

// conns has the dedicated connections of a session. It implements backend.Holder.
type conns struct {
	s         *Session
	dedicated []*backend.Dedicated
	// paused is a connection on which a large reply arrives. Ringmain has sent a part of this reply to the client, and
	// reads no more from the server until the client has read most of this part. paused is nil if there is no such
	// connection.
	paused *backend.Dedicated
	// waitingSince is when the current command began to wait for a free dedicated connection; 0 if it is not waiting.
	// It is set to 0 again when the command has all connections that it needs, or fails.
	waitingSince time.Duration
}

// While Ringmain cannot execute a client's next commands yet, it reads up to maxReadAhead bytes of them. If the client
// sends more, Ringmain stops reading. Then it does not notice at once if the client disconnects.
const maxReadAhead = 1 << 20

// suspend keeps the session from executing commands until the pending reply has arrived.
func (s *Session) suspend() { s.suspended = true }

// resume lets the session execute commands again after suspend. It begins with the input that has arrived in the
// meantime.
func (s *Session) resume() {
	s.suspended, s.inBlockingCommand = false, false
	if s.gone {
		return
	}
	if s.backlog != nil {
		s.nextTurn()
		return
	}
	s.resuming = s.conn.Kept() > 0
	s.conn.Resume()
}

// limitReadAhead is called while the session is suspended. unprocessed is the number of bytes that have arrived from
// the client, but were not processed. If there are too many, Ringmain stops reading from the client.
func (s *Session) limitReadAhead(unprocessed int) {
	if unprocessed > maxReadAhead {
		s.conn.Pause()
	}
}

// caughtUp reports whether no reply is pending. If so, the next command can use another connection, because there is no
// earlier command that it could overtake. Otherwise, the session resumes when no reply is pending any more.
func (s *Session) caughtUp() bool {
	if s.replies.empty() {
		return true
	}
	s.waitsForReplies = true
	return false
}

// dedicated returns a new dedicated connection to a place. If none is available, d is nil. In this case, done is true
// if the command has been answered with an error, and false if it has to wait.
func (s *Session) dedicated(p router.Place) (d *backend.Dedicated, done bool) {
	conns, server := s.ensureConns(), s.core.Servers.Server(p.Server)
	if server.Held() { // the server's keys are moving
		s.waitFor(server)
		return nil, false
	}
	// If the server is known to be down, there is no need to connect.
	if f := s.sharedConn(p).Refusal(); f != nil {
		conns.waitingSince = 0
		s.answer(f.AppendReply(nil))
		return nil, true
	}
	if d = s.newDedicated(p); d != nil {
		return d, false
	}
	now, timeout := s.core.loop.Elapsed(), s.core.Backends[p.Server].Request
	if conns.waitingSince == 0 {
		conns.waitingSince = now
		s.core.loop.After(timeout, s.dedicatedTimeout)
	}
	if now-conns.waitingSince < timeout {
		s.waitFor(server)
		return nil, false
	}
	conns.waitingSince = 0
	server.CancelWait(s)
	s.fail(errNoDedicated)
	return nil, true
}

// ensureConns returns s.conns. If it is nil, ensureConns first creates it, without any connections.
func (s *Session) ensureConns() *conns {
	if s.conns == nil {
		s.conns = &conns{s: s}
	}
	return s.conns
}

// newDedicated returns a new dedicated connection to a place, or nil if none is available.
func (s *Session) newDedicated(p router.Place) *backend.Dedicated {
	conns := s.ensureConns()
	d := s.core.Servers.Server(p.Server).Dedicated(s.client.Protocol, s.database(p), conns)
	if d != nil {
		conns.dedicated = append(conns.dedicated, d)
	}
	return d
}

const errNoDedicated = "ERR too many clients wait, watch keys or track them: all dedicated connections to the server are in use"

// dedicatedTimeout is called when a command has waited for a dedicated connection for the whole timeout. The session
// tries the command once more. If there is still no connection, the command fails.
func (s *Session) dedicatedTimeout() {
	if !s.gone && s.conns.waitingSince != 0 {
		s.Writable()
	}
}

// returnConn is called when the session no longer needs a dedicated connection. If clean is set, other sessions may use
// the connection; otherwise it is closed.
func (s *Session) returnConn(d *backend.Dedicated, clean bool) {
	s.conns.remove(d)
	if clean {
		d.Return()
	} else {
		d.Close()
	}
}

// dropConn closes a dedicated connection that can no longer be used, for example because a SELECT on it has failed. For
// the session, this has the same effects as a lost connection.
func (c *conns) dropConn(d *backend.Dedicated) {
	c.Lost(d)
	d.Close()
}

func (c *conns) remove(d *backend.Dedicated) {
	if c.paused == d {
		d.Resume()
		c.paused = nil
	}
	c.dedicated = slices.DeleteFunc(c.dedicated, func(other *backend.Dedicated) bool { return other == d })
}

// resetState ends the transaction, tracking, MONITOR and subscriptions. It is called for RESET, and
// when the client gets another key_prefix.
func (s *Session) resetState() {
	s.endTransaction()
	s.stopTracking()
	s.endMonitor()
	s.resetSubscriptions()
}

// releaseServerState releases everything that the session uses on servers: dedicated connections,
// watched keys, subscriptions and requests for locks. It is called when the client disconnects.
func (s *Session) releaseServerState() {
	delete(s.core.settingsBySession, s)
	if s.tracking != nil && s.tracking.retry != nil {
		s.tracking.retry.Stop()
	}
	if s.conns != nil {
		if s.conns.waitingSince != 0 {
			for _, n := range s.core.Servers.Servers() {
				n.CancelWait(s)
			}
		}
		dedicated := s.conns.dedicated
		s.conns.dedicated = nil
		for _, d := range dedicated {
			d.Close()
		}
	}
	s.endTransaction()
	s.dropSubscriptions()
	s.cancelQuorumRequests()
}

// Pushed implements backend.Holder.
func (c *conns) Pushed(_ *backend.Dedicated, b []byte) {
	if c.s.tenant != nil {
		b = c.s.tenant.Invalidation(b)
	}
	if b = withoutReserved(b); len(b) > 0 {
		c.s.push(b)
	}
}

// Lost implements backend.Holder.
func (c *conns) Lost(d *backend.Dedicated) {
	c.remove(d)
	if tx := c.s.tx; tx != nil && tx.dedicated == d {
		tx.dedicated, tx.watchLost = nil, true
	}
	c.s.trackingLost(d)
}

// dedicatedRequest receives the reply to a command on a dedicated connection, and passes it on to
// the session.
type dedicatedRequest struct {
	s    *Session
	conn *backend.Dedicated
	// keep is set if the session still needs the connection after the reply, for example because it watches keys there.
	keep bool
	// In a Redis Cluster, Ringmain sends these requests again after a redirect. For all other requests, both fields are nil.
	blocking *blockingRequest // a blocking command
	watch    []byte           // the text of the first WATCH of a transaction
	// reserveHeavy sets mark and slow. mark identifies the command in Core.heavy; it is 0 if the command is not there.
	// slow is set if Core.slowCommands includes the request.
	mark heavy.Mark
	slow bool
}

// Reply implements backend.Receiver.
func (r *dedicatedRequest) Reply(seq uint64, b []byte, last bool) {
	again := last && r.blocking != nil && r.blocking.ends != nil && resp.IsNull(b) && !r.s.gone && r.s.replies.at(seq).received == 0
	if last && r.blocking != nil && !again {
		r.blocking.release()
	}
	if last {
		r.endHeavy(seq, b)
	}
	switch {
	case !last:
	case !r.keep:
		r.s.returnConn(r.conn, true)
	case r.conn.Stale():
		r.s.conns.dropConn(r.conn)
	}
	if again {
		r.blocking.readOnceMore(seq)
		return
	}
	r.s.Reply(seq, b, last)
	if r.mark != 0 && !last && !r.s.gone && r.s.conn.Buffered() > maxHeavyOutput {
		r.conn.Pause() // until Session.Drained
		r.s.conns.paused = r.conn
	}
}

// Failed implements backend.Receiver. Except after a redirect, it closes the connection, because the server is possibly
// still executing the command.
func (r *dedicatedRequest) Failed(seq uint64, f *backend.Failure) {
	if f.Redirect != nil && !r.s.gone {
		r.redirected(seq, f)
		return
	}
	if r.blocking != nil {
		r.blocking.release()
	}
	r.endHeavy(seq, nil)
	r.s.conns.dropConn(r.conn)
	r.s.Failed(seq, f)
}

// setupRequest receives the reply to Ringmain's own request on a dedicated connection, such as
// SELECT. If the request fails, the connection is closed.
type setupRequest struct {
	s    *Session
	conn *backend.Dedicated
	// release is set if the session no longer needs the connection after the reply.
	release bool
}

// Reply implements backend.Receiver.
func (r setupRequest) Reply(_ uint64, b []byte, last bool) {
	switch {
	case resp.IsError(b):
		r.s.conns.dropConn(r.conn)
	case last && r.release:
		r.s.returnConn(r.conn, true)
	}
}

// Failed implements backend.Receiver.
func (r setupRequest) Failed(uint64, *backend.Failure) { r.s.conns.dropConn(r.conn) }

const (
	// A reply of at least hugeReply bytes is large. On a shared connection, the replies to other clients would wait
	// behind it.
	hugeReply = backend.LargeReply
	// A request of at least hugeRequest bytes gets a dedicated connection, because a server that refuses such a large
	// request also closes the connection.
	hugeRequest = 1 << 20
	// maxHeavyOutput is how many bytes of a large reply Ringmain stores until the client reads them. The rest stays on
	// the server in the meantime.
	maxHeavyOutput = 1 << 20
	// A command is heavy if it keeps its server busy for at least slowCommand. This only applies to commands that can take
	// long (command.Command.Slow).
	slowCommand = 100 * time.Millisecond
	// maxSlow is the maximum number of dedicated connections that are used at the same time for heavy commands that can
	// take long. Without this limit, many calls of one slow script could use up all dedicated connections.
	maxSlow = 16
)

// heavyKey returns the script or the first key of a command. Core.heavy recognises heavy commands by this argument.
func heavyKey(cmd *command.Command, args [][]byte) []byte {
	if callsScript(cmd) && len(args) > 1 {
		return args[1]
	}
	return cmd.FirstKey(args)
}

// learnHeavy remembers the command of a reply slot if it was heavy: its reply was large, or it kept the server busy for
// at least slowCommand.
func (s *Session) learnHeavy(seq uint64, sl *slot) {
	var a noteArgs
	s.replies.noteOf(seq).read(&a)
	cmd := command.Lookup(a.args)
	if cmd == nil || sl.received < hugeReply && !(cmd.Slow && s.delays(sl).Served >= slowCommand) {
		return
	}
	if key := heavyKey(cmd, a.args); len(key) > 0 {
		s.core.heavy.Learn(s.core.loop.Elapsed(), cmd.ID(), key)
	}
}

// reserveHeavy reserves a dedicated connection for a command if its request is large, or if the command was heavy
// lately. There are three results:
//   - If receiver is not nil, the caller must send the command on receiver.conn, with receiver as the Receiver.
//   - If wait is set, the command must wait for all earlier replies, to stay in order. The caller must try it again.
//   - Otherwise, the caller must send the command on the shared connection.
func (s *Session) reserveHeavy(p router.Place, cmd *command.Command, r *resp.Request, size int) (receiver *dedicatedRequest, wait bool) {
	c := s.core
	mark := c.heavy.Find(c.loop.Elapsed(), cmd.ID(), heavyKey(cmd, r.Args))
	if size < hugeRequest && (mark == 0 || cmd.Slow && c.slowCommands >= maxSlow) {
		return nil, false
	}
	// Clients that track keys have dedicated connections anyway. If the server is down, the command fails at once.
	if s.tracking != nil || s.sharedConn(p).Refusal() != nil {
		return nil, false
	}
	if !s.caughtUp() {
		return nil, true
	}
	d := s.newDedicated(p)
	if d == nil {
		return nil, false
	}
	s.suspend()
	receiver = &dedicatedRequest{s: s, conn: d, mark: mark, slow: cmd.Slow}
	if cmd.Slow {
		c.slowCommands++
	}
	return receiver, false
}

// sendHeavy calls reserveHeavy. If this reserves a dedicated connection, sendHeavy sends the command there. If wait is
// set, the command must be tried again later. If both results are false, the command must be sent on the shared
// connection.
func (s *Session) sendHeavy(p router.Place, cmd *command.Command, r *resp.Request, size int) (sent, wait bool) {
	receiver, wait := s.reserveHeavy(p, cmd, r, size)
	if receiver != nil {
		s.transmit(receiver, receiver.conn.Conn(), cmd, r, size)
	}
	return receiver != nil, wait
}

// evalHeavy is like sendHeavy, but for an EVALSHA, whose script it first loads on the connection. If handled is false,
// the EVALSHA must be sent on the shared connection. If handled is true, done means the same as for Session.execute.
func (s *Session) evalHeavy(p router.Place, known *scripts.Script, cmd *command.Command, r *resp.Request, size int) (handled, done bool) {
	if !s.core.heavy.Any() && size < hugeRequest || p.HashSlot != 0 {
		return false, false
	}
	if !s.admits(p, size+len(known.Body)) {
		return true, false
	}
	receiver, wait := s.reserveHeavy(p, cmd, r, size)
	if receiver == nil {
		return wait, false
	}
	s.rememberWrite(cmd, p)
	if p.Rerouted {
		s.recordWrites(cmd, r.Args)
	}
	s.core.loadScript(known, receiver.conn.Conn())
	s.transmit(receiver, receiver.conn.Conn(), cmd, r, size)
	return true, true
}

// endHeavy is called when the request has its reply or has failed. If the command got this connection because it was
// heavy before, but it was not heavy this time, endHeavy removes it from Core.heavy. last is the last piece of the
// reply, or nil after a failure.
func (r *dedicatedRequest) endHeavy(seq uint64, last []byte) {
	c := r.s.core
	if r.slow {
		c.slowCommands--
	}
	if r.mark == 0 || r.s.gone || last == nil {
		return
	}
	sl := r.s.replies.at(seq)
	if sl.received+len(last) < hugeReply && r.s.delays(sl).Served < slowCommand {
		c.heavy.Forget(r.mark)
	}
}
