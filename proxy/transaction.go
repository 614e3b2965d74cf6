package proxy

import (
	"slices"
	"strings"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

var (
	multiID   = command.ByName([]byte("multi")).ID()
	execID    = command.ByName([]byte("exec")).ID()
	discardID = command.ByName([]byte("discard")).ID()
	watchID   = command.ByName([]byte("watch")).ID()
)

// transaction has the state of a client's transaction. It exists from the client's MULTI or first WATCH until EXEC. On
// EXEC, Ringmain sends all queued commands in one piece, so that no commands of other clients come between them on a
// shared connection. The session only needs a dedicated connection if it watches keys, or if the transaction is large.
type transaction struct {
	inMulti bool // the client has sent MULTI, so its commands are queued
	aborted bool // a command was refused, so EXEC will fail
	// firstKey is a copy of the first key that was watched or queued; nil if there is none. mixed is set if a later key had
	// another hash tag, and refused if strict_keys forbids this, so that EXEC will fail with CROSSSLOT.
	firstKey       []byte
	mixed, refused bool
	// dedicated is the connection on which a server watches keys for the client, or nil. During EXEC, it can also be the
	// dedicated connection for a large transaction without watched keys. If tracks is set, the session
	// also uses this connection for CLIENT TRACKING, and keeps it after the transaction.
	dedicated   *backend.Dedicated
	tracks      bool
	lockWatch   *quorumkeys.LockWatch // set if the client watches a lock; it cannot watch other keys at the same time
	quorumKeys  *QuorumKeys           // if the transaction is a single command on quorum keys: the pattern that these keys match
	connChanged bool                  // the client has changed the protocol or database of the dedicated connection with HELLO or SELECT
	watchLost   bool                  // the connection with the watched keys was lost, so they may have changed
	asked       *askedWatch           // set if an ASK redirect sent the WATCH to another node of a Redis Cluster
	placed      bool                  // the fields place and epoch are set
	place       router.Place          // the place of all keys in the transaction
	epoch       uint64                // the epoch of the snapshot from which the place was read
	queued      []queuedCommand
	size        int               // roughly how much memory the queued commands take, in bytes
	raw         []byte            // the queued requests for the server, one after the other
	slow        bool              // a command can take as long as timeouts.slow
	writes      bool              // a command can write
	scripts     []*scripts.Script // the scripts that the server must have
	// writesUndeclared is set if a script has scriptPlan.writesUndeclared.
	writesUndeclared bool
	// settings has the servers' settings, if a queued command such as CONFIG GET needs them.
	settings *local.Settings
}

// queuedCommand is a command between MULTI and EXEC.
type queuedCommand struct {
	cmd   *command.Command
	args  [][]byte // a copy, if Ringmain answers the command itself; otherwise nil
	start int      // if the server executes the command, start and end are the position of its request in transaction.raw
	end   int
	edit  editFunc
	// called has a copy of the client's first two arguments, if the request in transaction.raw has a guarded script instead.
	called [][]byte
	// publish is set for PUBLISH and SPUBLISH. The editFunc for their reply depends on the current subscriptions, so it
	// is only created when the transaction is sent.
	publish  *publishRequest
	deferred *deferredPublish // set if Ringmain publishes the message itself, after EXEC
}

// local reports whether Ringmain answers the command itself.
func (q *queuedCommand) local() bool { return q.args != nil }

var (
	replyQueued    = []byte("+QUEUED\r\n")
	requestMulti   = resp.AppendCommand(nil, "MULTI")
	requestExec    = resp.AppendCommand(nil, "EXEC")
	requestUnwatch = resp.AppendCommand(nil, "UNWATCH")
)

// inMulti reports whether the client has sent MULTI, so that its commands are queued.
func (s *Session) inMulti() bool { return s.tx != nil && s.tx.inMulti }

// transactionCommand executes MULTI, EXEC, DISCARD, WATCH and UNWATCH.
func (s *Session) transactionCommand(cmd *command.Command, r *resp.Request, size int) (done bool) {
	switch cmd.ID() {
	case multiID:
		s.multi()
	case execID:
		return s.exec(size)
	case discardID:
		if !s.inMulti() {
			s.fail("ERR DISCARD without MULTI")
			return true
		}
		s.endTransaction()
		s.answer(replyOK)
	case watchID:
		return s.watchKeys(cmd, r, size)
	default: // UNWATCH
		if s.inMulti() { // has no effect, because EXEC ends all watches anyway
			s.queueLocal(cmd, r)
			return true
		}
		s.endTransaction()
		s.answer(replyOK)
	}
	return true
}

// multi executes MULTI.
func (s *Session) multi() {
	switch {
	case s.inMulti():
		s.fail("ERR MULTI calls can not be nested")
		return
	case s.tx == nil:
		s.tx = &transaction{}
	}
	s.tx.inMulti = true
	s.answer(replyOK)
}

// watchKeys executes WATCH on a dedicated connection.
func (s *Session) watchKeys(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.inMulti() {
		s.fail("ERR WATCH inside MULTI is not allowed")
		return true
	}
	var keys requestKeys
	s.checkKeys(&keys, cmd, r.Args)
	if keys.text == "" && s.tx != nil {
		s.updatePlace()
		if keys.text = s.tx.crossSlot(keys.place); s.refusesInTransaction(&keys) {
			keys.text = errMixedKeys
		}
	}
	if keys.text != "" {
		s.fail(keys.text)
	} else if !s.watchAt(keys.place, cmd, r, size) {
		return false
	}
	s.addToTransaction(&keys, cmd, r.Args)
	return true
}

// watchAt sends a WATCH whose keys are at the given place.
func (s *Session) watchAt(place router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if !s.caughtUp() { // the client's earlier commands may be pending on other connections
		return false
	}
	if s.tx == nil {
		s.tx = &transaction{}
	}
	tx := s.tx
	// If an ASK redirect sent the first WATCH to another node, it is possible that this node does not have the keys of
	// the current WATCH yet. In this case, the node would not notice when these keys change.
	if tx.asked != nil && tx.dedicated != nil {
		s.loseWatched()
		tx.asked = nil
	}
	to := &dedicatedRequest{s: s, keep: true}
	if tx.dedicated == nil {
		if place.HashSlot != 0 {
			to.watch = slices.Clone(s.rawRequest(r))
		}
		if done := s.connectForWatch(place); tx.dedicated == nil {
			return done
		}
	}
	tx.setPlace(place, s.core.Servers.Snapshot())
	s.suspend()
	to.conn = tx.dedicated
	s.transmit(to, tx.dedicated.Conn(), cmd, r, size)
	return true
}

// connectForWatch sets tx.dedicated, the connection on which a server watches keys. If no connection is available,
// tx.dedicated stays nil. In this case, done is true if WATCH has been answered with an error, and false if WATCH has
// to wait.
func (s *Session) connectForWatch(place router.Place) (done bool) {
	tx := s.tx
	d, tracks, done := s.reserveConn(place)
	switch {
	case d != nil:
		tx.dedicated, tx.tracks = d, tracks
	case done:
		tx.watchLost = true // the keys are not watched, so EXEC must not execute anything
	}
	return done
}

// reserveConn returns a dedicated connection to a place, for WATCH or a blocking command. If the session already has a
// connection to this place for CLIENT TRACKING, reserveConn returns that one, and tracks is true. If no connection is
// available, d is nil. In this case, done is true if the command has been answered with an error, and false if it has
// to wait.
func (s *Session) reserveConn(place router.Place) (d *backend.Dedicated, tracks, done bool) {
	if d = s.tracking.Conn(place); d != nil {
		return d, true, true
	}
	if d, done = s.dedicated(place); d != nil {
		s.conns.waitingSince = 0
	}
	return d, false, done
}

// endTransaction removes the transaction from the session. After that, the client watches no keys. The session also
// stops using the connection on which the server has watched them, unless it needs this connection for CLIENT TRACKING.
func (s *Session) endTransaction() {
	tx := s.tx
	if tx == nil {
		return
	}
	s.core.queuedBytes -= tx.size
	s.tx = nil
	switch {
	case tx.dedicated == nil || s.gone:
	case tx.connChanged && !tx.tracks:
		s.returnConn(tx.dedicated, false)
	default:
		tx.dedicated.Conn().Send(setupRequest{s, tx.dedicated, !tx.tracks}, 0, requestUnwatch, false, false)
	}
}

// ignoreReply is a backend.Receiver that does nothing.
type ignoreReply struct{}

// Reply implements backend.Receiver.
func (ignoreReply) Reply(uint64, []byte, bool) {}

// Failed implements backend.Receiver.
func (ignoreReply) Failed(uint64, *backend.Failure) {}

// refuse answers with an error, because the client must not use this command now. If the command is EXEC, the
// transaction ends, as in Redis.
func (s *Session) refuse(cmd *command.Command, text string) {
	if cmd.ID() == execID {
		s.endTransaction()
		text = "EXECABORT Transaction discarded because of: " + strings.TrimPrefix(text, "ERR ")
	}
	s.fail(text)
}

// abortTransaction is called when a command was refused. If the client has sent MULTI, its EXEC will then fail.
func (s *Session) abortTransaction() {
	if s.inMulti() {
		s.tx.aborted = true
	}
}

// bytes returns roughly how much memory the transaction takes, in bytes. tx may be nil.
func (tx *transaction) bytes() int {
	if tx == nil {
		return 0
	}
	return tx.size
}

// commands returns the number of queued commands, or -1 if the client has not sent MULTI. tx may be nil.
func (tx *transaction) commands() int {
	if tx == nil || !tx.inMulti {
		return -1
	}
	return len(tx.queued)
}

// isQueued reports whether a command that the client sends after MULTI is queued. Some commands, such as EXEC, are
// executed at once.
func (s *Session) isQueued(cmd *command.Command) bool {
	return cmd.Policy != command.Transaction && cmd.ID() != quitID && cmd.ID() != resetID
}

var (
	quitID  = command.ByName([]byte("quit")).ID()
	resetID = command.ByName([]byte("reset")).ID()
)

// eachServerCommand calls do(cmd, args) for each queued command that the server executes, except PUBLISH and SPUBLISH,
// which have no keys. args is only valid during the call.
func (tx *transaction) eachServerCommand(do func(cmd *command.Command, args [][]byte)) {
	var args [][]byte
	for i := range tx.queued {
		q := &tx.queued[i]
		if q.local() || q.publish != nil {
			continue
		}
		args = argumentsOf(args[:0], tx.raw[q.start:q.end])
		do(q.cmd, args)
	}
}
