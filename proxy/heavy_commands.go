package proxy

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/dedicated"
	"ringmain/proxy/observe"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

const (
	// A reply of at least hugeReply bytes is large. On a shared connection, the replies to other clients would wait
	// behind it.
	hugeReply   = backend.LargeReply
	hugeRequest = dedicated.HugeRequest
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
	var a observe.NoteArgs
	s.replies.noteOf(seq).Read(&a)
	cmd := command.Lookup(a.Args)
	if cmd == nil || sl.received < hugeReply && !(cmd.Slow && s.delays(sl).Served >= slowCommand) {
		return
	}
	if key := heavyKey(cmd, a.Args); len(key) > 0 {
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
	d := s.dedicated().TryOpen(p)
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
		if p.Rerouted {
			s.recordWrites(receiver.conn.Conn(), cmd, r.Args)
		}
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
		s.recordWrites(receiver.conn.Conn(), cmd, r.Args)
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

// ConnForLong implements manykeys.Session.
func (h *host) ConnForLong(p router.Place, cmd *command.Command, args [][]byte, size int) (*backend.Conn, backend.Receiver) {
	s, c := h.session(), h.core
	conn, receiver := s.connTo(p), backend.Receiver(s)
	mark := c.heavy.Find(c.loop.Elapsed(), cmd.ID(), heavyKey(cmd, args))
	if (mark != 0 || size >= hugeRequest) && conn.Refusal() == nil {
		if !s.caughtUp() {
			return nil, nil
		}
		if dedicated := s.dedicated().TryOpen(p); dedicated != nil {
			s.suspend()
			conn, receiver = dedicated.Conn(), &dedicatedRequest{s: s, conn: dedicated, mark: mark}
		}
	}
	return conn, receiver
}
