package session

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/fairness"
	"ringmain/router"
)

// Transaction is the state of a client from its MULTI or first WATCH until EXEC. Package multi implements it.
type Transaction interface {
	// Commands returns the number of queued commands, or -1 if the client has not sent MULTI.
	Commands() int
	// EachServerCommand calls do for each queued command that can have keys. args is only valid during the call.
	EachServerCommand(do func(cmd *command.Command, args [][]byte))
	// Requests returns the queued requests for servers, one after the other. They never change.
	Requests() []byte
	// MayWrite reports whether a queued command can write.
	MayWrite() bool
	// Bytes returns roughly how much memory the queued commands and the watched keys take.
	Bytes() int
	// Abort makes EXEC fail, if the client has sent MULTI.
	Abort()

	// WatchesOn reports whether a server watches keys for the client on conn.
	WatchesOn(conn *backend.Conn) bool
	// OwnConn returns the connection with the watched keys, or nil if there is none or a Tracker uses it, too.
	OwnConn() *backend.Dedicated
	// ShareConn returns the connection on which keys are watched at p, or nil. From now on, the Tracker uses it, too.
	ShareConn(p router.Place) *backend.Dedicated
	// Lost is called when the session no longer has a dedicated connection.
	Lost(d *backend.Dedicated)
}

// Tx returns the client's transaction, or nil.
func (s *Session) Tx() Transaction { return s.tx }

// SetTx replaces the client's transaction. tx may be nil.
func (s *Session) SetTx(tx Transaction) {
	s.Loop.queuedBytes -= s.transactionBytes()
	s.tx = tx
	s.Loop.queuedBytes += s.transactionBytes()
}

// InMulti reports whether the client has sent MULTI, so that its commands are queued.
func (s *Session) InMulti() bool { return s.tx != nil && s.tx.Commands() >= 0 }

// AbortTransaction is called when a command was refused. If the client has sent MULTI, its EXEC will then fail.
func (s *Session) AbortTransaction() {
	if s.tx != nil {
		s.tx.Abort()
	}
}

// Watches reports whether a server watches keys for the client on conn.
func (s *Session) Watches(conn *backend.Conn) bool { return s.tx != nil && s.tx.WatchesOn(conn) }

func (s *Session) transactionBytes() int {
	if s.tx == nil {
		return 0
	}
	return s.tx.Bytes()
}

// CountQueued is called when Transaction.Bytes has grown by n bytes.
func (s *Session) CountQueued(n int) {
	s.Loop.queuedBytes += n
	if s.tx.Bytes() >= fairness.LongRequest {
		s.Loop.watch(s)
	}
	s.Loop.ClientMemory.Grew(n)
}

var (
	multiID   = command.ByName([]byte("multi")).ID()
	execID    = command.ByName([]byte("exec")).ID()
	discardID = command.ByName([]byte("discard")).ID()
	watchID   = command.ByName([]byte("watch")).ID()
)
