package session

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/fairness"
	"ringmain/proxy/observe"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

const (
	// A reply of at least hugeReply bytes is large. On a shared connection, the replies to other clients would wait
	// behind it.
	hugeReply = backend.LargeReply
	// A request of at least HugeRequest bytes gets a dedicated connection, because a server that refuses such a large
	// request also closes the connection.
	HugeRequest = 1 << 20
	// MaxHeavyOutput is how many bytes of a large reply Ringmain stores until the client reads them. The rest stays on
	// the server in the meantime.
	MaxHeavyOutput = 1 << 20
	// A command is heavy if it keeps its server busy for at least SlowCommand. This only applies to commands that can take
	// long (command.Command.Slow).
	SlowCommand = 100 * time.Millisecond
	// MaxSlow is the maximum number of dedicated connections that are used at the same time for heavy commands that can
	// take long. Without this limit, many calls of one slow script could use up all dedicated connections.
	MaxSlow = 16
)

// heavyKey returns the script or the first key of a command. Loop.Heavy recognises heavy commands by this argument.
func heavyKey(cmd *command.Command, args [][]byte) []byte {
	if CallsScript(cmd) && len(args) > 1 {
		return args[1]
	}
	return cmd.FirstKey(args)
}

// learnHeavy remembers the command of a reply slot if it was heavy: its reply was large, or it kept the server busy for
// at least SlowCommand.
func (s *Session) learnHeavy(seq uint64, sl *slot) {
	var a observe.NoteArgs
	s.replies.noteOf(seq).Read(&a)
	cmd := command.Lookup(a.Args)
	if cmd == nil || sl.received < hugeReply && !(cmd.Slow && s.delays(sl).Served >= SlowCommand) {
		return
	}
	if key := heavyKey(cmd, a.Args); len(key) > 0 {
		s.Loop.Heavy.Learn(s.Loop.Elapsed(), cmd.ID(), key)
	}
}

// reserveHeavy reserves a dedicated connection for a command if its request is large, or if the command was heavy
// lately. There are three results:
//   - If receiver is not nil, the caller must send the command on receiver.conn, with receiver as the Receiver.
//   - If wait is set, the command must wait for all earlier replies, to stay in order. The caller must try it again.
//   - Otherwise, the caller must send the command on the shared connection.
func (s *Session) reserveHeavy(p router.Place, cmd *command.Command, r *resp.Request, size int) (receiver *dedicatedRequest, wait bool) {
	l := s.Loop
	mark := l.Heavy.Find(l.Elapsed(), cmd.ID(), heavyKey(cmd, r.Args))
	if size < HugeRequest && (mark == 0 || cmd.Slow && l.slowCommands >= MaxSlow) {
		return nil, false
	}
	// Clients that track keys have dedicated connections anyway. If the server is down, the command fails at once.
	if s.tracker != nil || s.SharedConn(p).Refusal() != nil {
		return nil, false
	}
	if !s.CaughtUp() {
		return nil, true
	}
	d := s.Conns().TryOpen(p)
	if d == nil {
		return nil, false
	}
	s.Suspend()
	receiver = &dedicatedRequest{s: s, conn: d, mark: mark, slow: cmd.Slow}
	if cmd.Slow {
		l.slowCommands++
	}
	return receiver, false
}

// SendHeavy calls reserveHeavy. If this reserves a dedicated connection, SendHeavy sends the command there. If wait is
// set, the command must be tried again later. If both results are false, the command must be sent on the shared
// connection.
func (s *Session) SendHeavy(p router.Place, cmd *command.Command, r *resp.Request, size int) (sent, wait bool) {
	receiver, wait := s.reserveHeavy(p, cmd, r, size)
	if receiver != nil {
		if p.Rerouted {
			s.RecordKeys(receiver.conn.Conn(), cmd, r.Args)
		}
		s.Transmit(receiver, receiver.conn.Conn(), cmd, r, size)
	}
	return receiver != nil, wait
}

// EvalHeavy is like SendHeavy, but for an EVALSHA, whose script it first loads on the connection. If handled is false,
// the EVALSHA must be sent on the shared connection. If handled is true, done means the same as for Session.execute.
func (s *Session) EvalHeavy(p router.Place, known *scripts.Script, cmd *command.Command, r *resp.Request, size int) (handled, done bool) {
	if !s.Loop.Heavy.Any() && size < HugeRequest || p.HashSlot != 0 {
		return false, false
	}
	if !s.Admits(p, size+len(known.Body)) {
		return true, false
	}
	receiver, wait := s.reserveHeavy(p, cmd, r, size)
	if receiver == nil {
		return wait, false
	}
	s.RememberWrite(cmd, p)
	if p.Rerouted {
		s.RecordKeys(receiver.conn.Conn(), cmd, r.Args)
	}
	s.Loop.LoadScript(known, receiver.conn.Conn())
	s.Transmit(receiver, receiver.conn.Conn(), cmd, r, size)
	return true, true
}

// endHeavy is called when the request has its reply or has failed. If the command got this connection because it was
// heavy before, but it was not heavy this time, endHeavy removes it from Loop.Heavy. last is the last piece of the
// reply, or nil after a failure.
func (r *dedicatedRequest) endHeavy(seq uint64, last []byte) {
	l := r.s.Loop
	if r.slow {
		l.slowCommands--
	}
	if r.mark == 0 || r.s.gone || last == nil {
		return
	}
	sl := r.s.replies.at(seq)
	if sl.received+len(last) < hugeReply && r.s.delays(sl).Served < SlowCommand {
		l.Heavy.Forget(r.mark)
	}
}

// ConnForLong returns the connection for a LongRequest of size bytes that begins with args, and the Receiver for its reply.
// If the connection is nil, the command must wait.
func (s *Session) ConnForLong(p router.Place, cmd *command.Command, args [][]byte, size int) (*backend.Conn, backend.Receiver) {
	l := s.Loop
	conn, receiver := s.ConnTo(p), backend.Receiver(s)
	mark := l.Heavy.Find(l.Elapsed(), cmd.ID(), heavyKey(cmd, args))
	if (mark != 0 || size >= HugeRequest) && conn.Refusal() == nil {
		if !s.CaughtUp() {
			return nil, nil
		}
		if dedicated := s.Conns().TryOpen(p); dedicated != nil {
			s.Suspend()
			conn, receiver = dedicated.Conn(), &dedicatedRequest{s: s, conn: dedicated, mark: mark}
		}
	}
	return conn, receiver
}

// ReceiverOn returns the Receiver for a request that is about to be sent on d. It fills the reply slot, and gives d back.
func (s *Session) ReceiverOn(d *backend.Dedicated) backend.Receiver {
	return &dedicatedRequest{s: s, conn: d}
}

// dedicatedRequest receives the reply to a heavy or large command on a dedicated connection, and passes it on to
// the session.
type dedicatedRequest struct {
	s    *Session
	conn *backend.Dedicated
	// reserveHeavy sets mark and slow. mark identifies the command in Loop.Heavy; it is 0 if the command is not there.
	// slow is set if Loop.slowCommands includes the request.
	mark fairness.HeavyMark
	slow bool
}

// Reply implements backend.Receiver.
func (r *dedicatedRequest) Reply(seq uint64, b []byte, last bool) {
	if last {
		r.endHeavy(seq, b)
		r.s.conns.Return(r.conn, true)
	}
	r.s.Reply(seq, b, last)
	if r.mark != 0 && !last && !r.s.gone && r.s.conn.Buffered() > MaxHeavyOutput {
		r.s.conns.pause(r.conn) // until Session.Drained
	}
}

// Failed implements backend.Receiver. It closes the connection, because the server is possibly
// still executing the command.
func (r *dedicatedRequest) Failed(seq uint64, f *backend.Failure) {
	r.endHeavy(seq, nil)
	r.s.conns.Drop(r.conn)
	r.s.Failed(seq, f)
}
