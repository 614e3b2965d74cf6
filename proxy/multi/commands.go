package multi

import (
	"strings"

	"ringmain/internal/command"
	"ringmain/proxy/cluster"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/locate"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Client is a session whose transaction this package executes. It only refers to the state, so it is passed by value.
type Client struct {
	*session.Session
	Features
}

// Features are the other features that take part in a session's transactions. Package proxy has their state.
type Features interface {
	// Quorum returns what executes commands on quorum keys.
	Quorum() quorumkeys.Client
	// Redirects returns what follows the redirects of a Redis Cluster.
	Redirects() *cluster.Client
	// PlanScript says how a valid call of a script or function is sent. It can change the session's CurrentEdit.
	PlanScript(keys locate.Keys, cmd *command.Command, args [][]byte) scripts.Plan
	// Message returns the Message for a PUBLISH or SPUBLISH. It keeps channel.
	Message(cmd *command.Command, channel []byte) Message
	// ServerSettings returns the servers' settings if the current command needs them, or else nil.
	ServerSettings() *local.Settings
	// AppendLocal executes a queued command that needs no server, and appends its reply to dst.
	AppendLocal(dst []byte, tx *Transaction, q *Queued) []byte
	// OnlyServer returns the place for a command with this policy, or else why it is refused.
	OnlyServer(cmd *command.Command) (place router.Place, reason string)
	// Steps says how tx.Place executes a command for its whole pool. It does not keep args.
	Steps(tx *Transaction, cmd *command.Command, args [][]byte) fanout.Steps
	// StepsSize returns about how many bytes the requests of these Steps take at most, besides args.
	StepsSize(cmd *command.Command, args [][]byte) int
}

// Transaction returns the client's transaction, or nil.
func (s Client) Transaction() *Transaction {
	tx, _ := s.Tx().(*Transaction)
	return tx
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
func Execute(s Client, cmd *command.Command, r *resp.Request, size int) (done bool) {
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
			if s.Transaction().admits(s, cmd, r.Args) {
				queueLocal(s, cmd, r)
			}
			return true
		}
		End(s)
		s.Answer(session.ReplyOK)
	}
	return true
}

// begin executes MULTI.
func begin(s Client) {
	switch {
	case s.Transaction().Queueing():
		s.Fail("ERR MULTI calls can not be nested")
		return
	case s.Transaction() == nil:
		s.SetTx(&Transaction{})
	default:
		s.Transaction().watches = true
	}
	s.Transaction().InMulti = true
	s.Answer(session.ReplyOK)
}

// End removes the transaction from the session. After that, the client watches no keys. The session also
// stops using the connection on which the server has watched them, unless it needs this connection for CLIENT TRACKING.
func End(s Client) {
	tx := s.Transaction()
	if tx == nil {
		return
	}
	s.SetTx(nil)
	tx.leaveWatch()
	switch {
	case tx.Dedicated == nil || s.Gone():
	case tx.ConnChanged && !tx.Tracks:
		s.Conns().Return(tx.Dedicated, false)
	default:
		s.Conns().Setup(tx.Dedicated, requestUnwatch, !tx.Tracks)
	}
}

// GiveUp answers a command that has waited for its server in vain with an error. cmd may be nil.
func GiveUp(s Client, cmd *command.Command, text string) {
	switch tx := s.Transaction(); {
	case cmd == nil || tx == nil:
	case cmd.ID() == execID:
		End(s)
	case cmd.ID() == watchID:
		tx.WatchLost = true // the keys are not watched, so EXEC must not execute anything
	default:
		s.AbortTransaction()
	}
	s.Fail(text)
}

// Refuse answers with an error, because the client must not use this command now. If the command is EXEC, the
// transaction ends, as in Redis.
func Refuse(s Client, cmd *command.Command, text string) {
	if cmd.ID() == execID {
		End(s)
		text = "EXECABORT Transaction discarded because of: " + strings.TrimPrefix(text, "ERR ")
	}
	s.Fail(text)
}
