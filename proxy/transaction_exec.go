package proxy

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/mixed"
	"ringmain/proxy/multi"
	"ringmain/proxy/scripts"
	"ringmain/resp"
)

// exec executes EXEC. size is the length of its request in bytes.
func (s *Session) exec(size int) (done bool) {
	tx := s.tx
	switch {
	case !s.inMulti():
		s.fail("ERR EXEC without MULTI")
		return true
	case tx.Aborted:
		s.endTransaction()
		s.fail(multi.ErrAbort)
		return true
	case tx.Refused:
		s.endTransaction()
		s.fail(mixed.ErrKeys)
		return true
	case !s.tx.UpdatePlace(s.host()):
		s.endTransaction()
		s.fail(errKeysMoved)
		return true
	case tx.WatchLost || tx.MayMissKey(): // the client gets the same reply as if a watched key had changed
		s.endTransaction()
		s.answer(resp.AppendNullArray(s.scratch(), s.client.Protocol))
		return true
	case tx.LockWatch != nil && len(tx.Queued) > 0:
		return s.execLock(size)
	case tx.QuorumKeys != nil:
		return s.execSingle(size)
	case tx.Dedicated == nil && len(tx.Raw) == 0:
		s.answer(s.execLocally())
		s.endTransaction()
		return true
	}
	conn := s.connForExec()
	if conn == nil {
		return false
	}
	if f := conn.Refusal(); f != nil {
		s.endTransaction()
		s.answer(f.AppendReply(nil))
		return true
	}
	s.sendTransaction(conn, size)
	return true
}

// connForExec returns the connection on which the transaction is sent, or nil if the session has to wait.
func (s *Session) connForExec() (conn *backend.Conn) {
	tx := s.tx
	if tx.Waits() && !s.caughtUp() { // WAIT must cover the earlier writes
		return nil
	}
	if tx.Dedicated != nil {
		if !s.caughtUp() { // earlier commands use other connections
			return nil
		}
		if s.tracking != nil {
			s.tracking.Conn(tx.At()) // from now on, the server also tracks keys on the dedicated connection
		}
		conn = tx.Dedicated.Conn()
	} else {
		if !tx.Placed {
			tx.Place = s.placeWithoutKeys(tx)
		}
		conn = s.connTo(tx.Place)
	}
	if tx.Place.HashSlot != 0 && !s.inOrder(tx.Place) || !s.admits(tx.At(), len(tx.Raw)) {
		return nil
	}
	// As in reserveHeavy, a large request gets a dedicated connection if one is free.
	if len(tx.Raw) >= hugeRequest && tx.Dedicated == nil && s.tracking == nil && tx.Place.HashSlot == 0 && conn.Refusal() == nil {
		if !s.caughtUp() {
			return nil
		}
		if tx.Dedicated = s.dedicated().TryOpen(tx.Place); tx.Dedicated != nil {
			conn = tx.Dedicated.Conn()
		}
	}
	return conn
}

// sendTransaction sends the whole transaction in one piece.
func (s *Session) sendTransaction(conn *backend.Conn, size int) {
	tx := s.tx
	tx.Place = tx.At()
	s.limitWaits(tx, conn)
	s.showQueuedCommands(tx)
	if tx.Place.Rerouted {
		tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { s.recordWrites(cmd, args) })
		if tx.WritesUndeclared {
			s.recordUndeclared(tx.Tags().FirstKey)
		}
	}
	x := multi.NewExecution(s.host(), tx)
	if tx.Place.HashSlot != 0 {
		s.sentKeys(tx.Place, 2) // 2 means several keys
		if tx.Dedicated == nil {
			x.FollowRedirects(s.redirects())
		}
	}
	for i := range tx.Queued {
		if q := &tx.Queued[i]; !q.Local() {
			s.rememberWrite(q.Cmd, tx.Place)
		}
	}
	s.currentEdit = unbound(x.Edit())
	seq := s.openSlot(size + len(tx.Raw))
	s.replies.at(seq).key = s.chooseQueuedKey(tx)
	if x.Suspends() {
		s.suspend() // later commands must not be executed before those that Ringmain answers itself
	}
	if tx.Asked != nil {
		s.dropCached()
	}
	s.core.queuedBytes -= tx.Size
	s.tx = nil
	s.tracking.SendCaching(conn)
	x.Send(conn, seq)
}

// execLocally returns the reply to a transaction that needs no server.
func (s *Session) execLocally() []byte {
	s.showQueuedCommands(s.tx)
	out := redcon.AppendArray(nil, len(s.tx.Queued))
	for i := range s.tx.Queued {
		out = s.host().AppendLocal(out, s.tx, &s.tx.Queued[i])
	}
	return out
}

// AppendLocal implements multi.Session.
func (h *host) AppendLocal(dst []byte, tx *multi.Transaction, q *multi.Queued) []byte {
	s := h.session()
	if q.Cmd.Policy != command.Local { // UNWATCH
		return append(dst, replyOK...)
	}
	call := &local.Call{Command: q.Cmd, Args: q.Args, Client: &s.client, Session: s, Settings: tx.Settings}
	s.core.Local.Answer(call)
	s.endsTurn = s.endsTurn || call.Slow
	if call.SettingsChanged {
		s.core.runOnAll((*Core).watchIdle)
	}
	return append(dst, call.Out...)
}

// LoadScript implements multi.Session.
func (h *host) LoadScript(script *scripts.Script, conn *backend.Conn) {
	h.core.loadScript(script, conn)
}
