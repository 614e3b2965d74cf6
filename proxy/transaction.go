package proxy

import (
	"slices"
	"strings"

	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/mixed"
	"ringmain/proxy/multi"
	"ringmain/resp"
	"ringmain/router"
)

var (
	multiID   = command.ByName([]byte("multi")).ID()
	execID    = command.ByName([]byte("exec")).ID()
	discardID = command.ByName([]byte("discard")).ID()
	watchID   = command.ByName([]byte("watch")).ID()
)

var (
	replyQueued    = []byte("+QUEUED\r\n")
	requestUnwatch = resp.AppendCommand(nil, "UNWATCH")
)

// inMulti reports whether the client has sent MULTI, so that its commands are queued.
func (s *Session) inMulti() bool { return s.tx != nil && s.tx.InMulti }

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
		s.tx = &multi.Transaction{}
	}
	s.tx.InMulti = true
	s.answer(replyOK)
}

// watchKeys executes WATCH on a dedicated connection.
func (s *Session) watchKeys(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.inMulti() {
		s.fail("ERR WATCH inside MULTI is not allowed")
		return true
	}
	var keys locate.Keys
	s.checker().Check(&keys, cmd, r.Args)
	if keys.Text == "" && s.tx != nil {
		s.tx.UpdatePlace(s.host())
		if keys.Text = s.tx.CrossSlot(keys.Place); s.checker().RefusesInTransaction(s.tx.Tags(), &keys) {
			keys.Text = mixed.ErrKeys
		}
	}
	if keys.Text != "" {
		s.fail(keys.Text)
	} else if !s.watchAt(keys.Place, cmd, r, size) {
		return false
	}
	s.checker().AddToTransaction(s.tx.Tags(), &keys, cmd, r.Args)
	return true
}

// watchAt sends a WATCH whose keys are at the given place.
func (s *Session) watchAt(place router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if !s.caughtUp() { // the client's earlier commands may be pending on other connections
		return false
	}
	if s.tx == nil {
		s.tx = &multi.Transaction{}
	}
	tx := s.tx
	// If an ASK redirect sent the first WATCH to another node, it is possible that this node does not have the keys of
	// the current WATCH yet. In this case, the node would not notice when these keys change.
	if tx.Asked != nil && tx.Dedicated != nil {
		tx.LoseWatched(s.host())
		tx.Asked = nil
	}
	to := &dedicatedRequest{s: s, keep: true}
	if tx.Dedicated == nil {
		if place.HashSlot != 0 {
			to.watch = slices.Clone(s.rawRequest(r))
		}
		if done := s.connectForWatch(place); tx.Dedicated == nil {
			return done
		}
	}
	tx.SetPlace(place, s.core.Servers.Snapshot())
	s.suspend()
	to.conn = tx.Dedicated
	s.transmit(to, tx.Dedicated.Conn(), cmd, r, size)
	return true
}

// connectForWatch sets tx.Dedicated, the connection on which a server watches keys. If no connection is available,
// tx.Dedicated stays nil. In this case, done is true if WATCH has been answered with an error, and false if WATCH has
// to wait.
func (s *Session) connectForWatch(place router.Place) (done bool) {
	tx := s.tx
	d, tracks, done := s.dedicated().Reserve(place)
	switch {
	case d != nil:
		tx.Dedicated, tx.Tracks = d, tracks
	case done:
		tx.WatchLost = true // the keys are not watched, so EXEC must not execute anything
	}
	return done
}

// endTransaction removes the transaction from the session. After that, the client watches no keys. The session also
// stops using the connection on which the server has watched them, unless it needs this connection for CLIENT TRACKING.
func (s *Session) endTransaction() {
	tx := s.tx
	if tx == nil {
		return
	}
	s.core.queuedBytes -= tx.Size
	s.tx = nil
	switch {
	case tx.Dedicated == nil || s.gone:
	case tx.ConnChanged && !tx.Tracks:
		s.conns.Return(tx.Dedicated, false)
	default:
		s.conns.Setup(tx.Dedicated, requestUnwatch, !tx.Tracks)
	}
}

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
		s.tx.Aborted = true
	}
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
