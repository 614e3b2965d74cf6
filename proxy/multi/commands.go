package multi

import (
	"strings"

	"ringmain/internal/command"
	"ringmain/proxy/dedicated"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/proxy/tracking"
	"ringmain/resp"
)

// Session is what each part of a transaction needs from a client's session.
type Session interface {
	session.View
	session.Requester
	session.Waits
	// Transaction returns the client's transaction, or nil. SetTransaction replaces it.
	Transaction() *Transaction
	SetTransaction(tx *Transaction)
	Conns() *dedicated.Conns
	// Tracking returns the state of CLIENT TRACKING, or nil.
	Tracking() *tracking.State
	Checker() scripts.Checker
	Quorum() quorumkeys.Client
}

// Commands is what Execute needs from a client's session.
type Commands interface {
	QueueSession
	ExecSession
}

var (
	multiID   = command.ByName([]byte("multi")).ID()
	execID    = command.ByName([]byte("exec")).ID()
	discardID = command.ByName([]byte("discard")).ID()
	watchID   = command.ByName([]byte("watch")).ID()
	quitID    = command.ByName([]byte("quit")).ID()
	resetID   = command.ByName([]byte("reset")).ID()
)

// Execute executes MULTI, EXEC, DISCARD, WATCH and UNWATCH.
func Execute(s Commands, cmd *command.Command, r *resp.Request, size int) (done bool) {
	switch cmd.ID() {
	case multiID:
		begin(s)
	case execID:
		return exec(s, size)
	case discardID:
		if !s.Transaction().Queueing() {
			s.Fail("ERR DISCARD without MULTI")
			return true
		}
		End(s)
		s.Answer(session.ReplyOK)
	case watchID:
		return watchKeys(s, cmd, r, size)
	default: // UNWATCH
		if s.Transaction().Queueing() { // has no effect, because EXEC ends all watches anyway
			queueLocal(s, cmd, r)
			return true
		}
		End(s)
		s.Answer(session.ReplyOK)
	}
	return true
}

// begin executes MULTI.
func begin(s Session) {
	switch {
	case s.Transaction().Queueing():
		s.Fail("ERR MULTI calls can not be nested")
		return
	case s.Transaction() == nil:
		s.SetTransaction(&Transaction{})
	default:
		s.Transaction().watches = true
	}
	s.Transaction().InMulti = true
	s.Answer(session.ReplyOK)
}

// End removes the transaction from the session. After that, the client watches no keys. The session also
// stops using the connection on which the server has watched them, unless it needs this connection for CLIENT TRACKING.
func End(s Session) {
	tx := s.Transaction()
	if tx == nil {
		return
	}
	s.SetTransaction(nil)
	switch {
	case tx.Dedicated == nil || s.Gone():
	case tx.ConnChanged && !tx.Tracks:
		s.Conns().Return(tx.Dedicated, false)
	default:
		s.Conns().Setup(tx.Dedicated, requestUnwatch, !tx.Tracks)
	}
}

// Refuse answers with an error, because the client must not use this command now. If the command is EXEC, the
// transaction ends, as in Redis.
func Refuse(s Session, cmd *command.Command, text string) {
	if cmd.ID() == execID {
		End(s)
		text = "EXECABORT Transaction discarded because of: " + strings.TrimPrefix(text, "ERR ")
	}
	s.Fail(text)
}
