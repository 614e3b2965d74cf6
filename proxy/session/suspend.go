package session

import (
	"ringmain/internal/backend"
	"ringmain/internal/metric"
	"ringmain/proxy/fairness"
)

// waitReasons is a set of reasons why a session does not process its client's input at the moment.
type waitReasons uint8

const (
	// forTurn: in its next iteration, the loop continues with input that the session has not used yet.
	forTurn waitReasons = 1 << iota
	// forReply: the session is suspended until the pending reply arrives. During this time, it executes nothing. It still
	// reads from the client, to notice when the client disconnects.
	forReply
	inBlockingCommand // suspended by a command that can wait for long, such as BLPOP
	inputPaused       // the session does not read from the client, see PauseInput
	forWritable       // paused until Writable is called, for example because a server's queue is full
	forAllReplies     // paused until no reply is pending
	inClientPause     // paused by CLIENT PAUSE until Writable is called
	// forServer: the session executes nothing until a server is back, see outage. As with forReply, it still reads from the client.
	forServer
)

// has reports whether any of these reasons is in the set.
func (w waitReasons) has(reasons waitReasons) bool { return w&reasons != 0 }

func (w *waitReasons) add(reasons waitReasons)    { *w |= reasons }
func (w *waitReasons) remove(reasons waitReasons) { *w &^= reasons }

// set adds the reasons if they apply, and otherwise removes them.
func (w *waitReasons) set(reasons waitReasons, apply bool) {
	if w.remove(reasons); apply {
		w.add(reasons)
	}
}

// Suspend keeps the session from executing commands until the pending reply has arrived.
func (s *Session) Suspend() { s.waits.add(forReply) }

// Block is Suspend for a command that can wait for long, and that CLIENT UNBLOCK can end.
func (s *Session) Block() { s.waits.add(forReply | inBlockingCommand) }

// Suspended reports whether Suspend or Block is in effect.
func (s *Session) Suspended() bool { return s.waits.has(forReply) }

// Blocked reports whether Block is in effect.
func (s *Session) Blocked() bool { return s.waits.has(inBlockingCommand) }

// Resume lets the session execute commands again after Suspend. It begins with the input that has arrived in the
// meantime.
func (s *Session) Resume() {
	s.waits.remove(forReply | inBlockingCommand)
	if s.gone {
		return
	}
	if s.backlog != nil {
		s.nextTurn()
		return
	}
	s.waits.set(forTurn, s.conn.Kept() > 0)
	s.conn.Resume()
}

// limitReadAhead is called while the session is suspended. unprocessed is the number of bytes that have arrived from
// the client, but were not processed. If there are too many, Ringmain stops reading from the client.
func (s *Session) limitReadAhead(unprocessed int) {
	if unprocessed > 0 && s.stopsReading(unprocessed > fairness.MaxReadAhead) {
		s.conn.Pause()
	}
}

// CaughtUp reports whether no reply is pending. If so, the next command can use another connection, because there is no
// earlier command that it could overtake. Otherwise, the session resumes when no reply is pending any more.
func (s *Session) CaughtUp() bool {
	if s.replies.empty() {
		return true
	}
	s.waits.add(forAllReplies)
	return false
}

// AwaitWritable makes the current command wait until Writable is called.
func (s *Session) AwaitWritable() { s.waits.add(forWritable) }

// MayBlock reports whether a command that can wait for long may begin. If not, done is set if the client has left,
// and otherwise the command must wait.
func (s *Session) MayBlock() (ok, done bool) {
	switch {
	case !s.CaughtUp():
		return false, false
	case s.left:
		s.disconnectBlocked()
		return false, true
	}
	return true, false
}

// WaitFor makes the session continue when the server's queue has room.
func (s *Session) WaitFor(server *backend.Server) {
	s.waits.add(forWritable)
	s.noteWait(server, metric.WaitQueue)
	server.Wait(s)
}

// Writable implements backend.Waiter.
func (s *Session) Writable() {
	s.waits.remove(forWritable)
	s.serverWait.wake(s.Loop.Elapsed())
	s.ResumeInput()
}

// HeldByPause reports whether a CLIENT PAUSE applies to the current command. writes is set if the command can write. If so, the
// session tries the command again when the pause ends.
func (s *Session) HeldByPause(writes bool) bool {
	if !s.Loop.Paused.Holds(s, writes) {
		return false
	}
	s.waits.add(forWritable | inClientPause)
	return true
}

// Unpause implements pause.Session.
func (s *Session) Unpause() {
	s.waits.remove(inClientPause)
	s.Writable()
}
