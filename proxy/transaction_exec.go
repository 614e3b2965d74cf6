package proxy

import (
	"bytes"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/redirect"
	"ringmain/resp"
)

// execution receives the replies of the server to MULTI, to the commands of a transaction and to EXEC. It implements
// backend.Receiver. MULTI has the sequence number 0, the first command has the number 1, and EXEC has the last number.
type execution struct {
	s          *Session
	slot       uint64 // the number of the reply slot for EXEC
	tx         *transaction
	execNumber uint64 // the sequence number of EXEC
	started    bool   // a piece of the reply to EXEC has arrived
	queueError []byte // the first error that the server returned before EXEC
	// noMulti is true if the server refused MULTI. In this case, it may have executed the commands one by one.
	noMulti bool
	// deferred is the number of messages that Ringmain must still publish after EXEC (see deferredPublish). head is the
	// beginning of the reply to EXEC. It shows whether the server has executed the transaction.
	deferred int
	head     []byte
	// node sends the transaction again after a redirect. It is nil if this is not possible. redirect is the first
	// redirect that the server returned before EXEC.
	node     *redirect.Request
	redirect *backend.Failure
}

const (
	errExecAbort    = "EXECABORT Transaction discarded because of previous errors."
	errNoMulti      = "UNCERTAIN the server refused MULTI, so the commands may have been executed one by one: "
	errExecMismatch = "UNCERTAIN the server's reply to EXEC does not match the transaction's commands"
	// If the reply to EXEC contains a server's error, Ringmain cuts this error after maxReason bytes.
	maxReason = 512
	// maxHead is the maximum length of execution.head, in bytes. This is enough for the first line of an array.
	maxHead = 32
)

// exec executes EXEC. size is the length of its request in bytes.
func (s *Session) exec(size int) (done bool) {
	tx := s.tx
	switch {
	case !s.inMulti():
		s.fail("ERR EXEC without MULTI")
		return true
	case tx.aborted:
		s.endTransaction()
		s.fail(errExecAbort)
		return true
	case tx.refused:
		s.endTransaction()
		s.fail(errMixedKeys)
		return true
	case !s.updatePlace():
		s.endTransaction()
		s.fail(errKeysMoved)
		return true
	case tx.watchLost || tx.mayMissKey(): // the client gets the same reply as if a watched key had changed
		s.endTransaction()
		s.answer(resp.AppendNullArray(s.scratch(), s.client.Protocol))
		return true
	case tx.lockWatch != nil && len(tx.queued) > 0:
		return s.execLock(size)
	case tx.quorumKeys != nil:
		return s.execSingle(size)
	case tx.dedicated == nil && len(tx.raw) == 0:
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
	if tx.waits() && !s.caughtUp() { // WAIT must cover the earlier writes
		return nil
	}
	if tx.dedicated != nil {
		if !s.caughtUp() { // earlier commands use other connections
			return nil
		}
		if s.tracking != nil {
			s.tracking.Conn(tx.at()) // from now on, the server also tracks keys on the dedicated connection
		}
		conn = tx.dedicated.Conn()
	} else {
		if !tx.placed {
			tx.place = s.placeWithoutKeys(tx)
		}
		conn = s.connTo(tx.place)
	}
	if tx.place.HashSlot != 0 && !s.inOrder(tx.place) || !s.admits(tx.at(), len(tx.raw)) {
		return nil
	}
	// As in reserveHeavy, a large request gets a dedicated connection if one is free.
	if len(tx.raw) >= hugeRequest && tx.dedicated == nil && s.tracking == nil && tx.place.HashSlot == 0 && conn.Refusal() == nil {
		if !s.caughtUp() {
			return nil
		}
		if tx.dedicated = s.newDedicated(tx.place); tx.dedicated != nil {
			conn = tx.dedicated.Conn()
		}
	}
	return conn
}

// sendTransaction sends the whole transaction in one piece.
func (s *Session) sendTransaction(conn *backend.Conn, size int) {
	tx := s.tx
	tx.place = tx.at()
	s.limitWaits(tx, conn)
	s.showQueuedCommands(tx)
	if tx.place.Rerouted {
		tx.eachServerCommand(func(cmd *command.Command, args [][]byte) { s.recordWrites(cmd, args) })
		if tx.writesUndeclared {
			s.recordUndeclared(tx.firstKey)
		}
	}
	x := &execution{s: s, tx: tx, execNumber: uint64(len(tx.queued)) + 1}
	if tx.place.HashSlot != 0 {
		s.sentKeys(tx.place, 2) // 2 means several keys
		if tx.dedicated == nil {
			x.node = &redirect.Request{Resender: x}
			x.node.Begin(s.host(), &s.clusterState().order, tx.place)
			s.countCopy(len(tx.raw))
		}
	}
	x.deferPublishes()
	x.setEdits()
	s.currentEdit = x.edit()
	x.slot = s.openSlot(size + len(tx.raw))
	s.replies.at(x.slot).key = s.chooseQueuedKey(tx)
	if tx.dedicated != nil || x.deferred > 0 || slices.ContainsFunc(tx.queued, func(q queuedCommand) bool { return q.local() }) {
		s.suspend() // later commands must not be executed before those that Ringmain answers itself
	}
	if tx.asked != nil {
		s.dropCached()
	}
	s.core.queuedBytes -= tx.size
	s.tx = nil
	s.tracking.SendCaching(conn)
	x.LoadScripts(conn)
	x.SendAgain(conn)
	if x.node == nil {
		tx.raw = nil
	}
}

// setEdits sets the editFuncs for the replies to PUBLISH. They depend on the place of the transaction, which
// can change until EXEC. setEdits also calls rememberWrite for each command that the server executes.
func (x *execution) setEdits() {
	s, place := x.s, x.tx.place
	for i := range x.tx.queued {
		q := &x.tx.queued[i]
		switch {
		case q.deferred != nil:
		case q.publish != nil:
			q.edit = receiversEdit(q.publish.publishing(place))
		}
		if !q.local() {
			s.rememberWrite(q.cmd, place)
		}
	}
}

// LoadScripts implements redirect.Resender.
func (x *execution) LoadScripts(conn *backend.Conn) {
	for _, script := range x.tx.scripts {
		if !script.LoadedOn(conn) {
			x.s.core.loadScript(script, conn)
		}
	}
}

// SendAgain implements redirect.Resender. It also sends the transaction for the first time.
func (x *execution) SendAgain(conn *backend.Conn) {
	tx := x.tx
	if tx.asked != nil { // one ASKING is enough for the whole transaction
		conn.Send(ignoreReply{}, 0, requestAsking, false, false)
	}
	conn.Send(x, 0, requestMulti, false, false)
	for i, q := range tx.queued {
		if !q.local() && q.deferred == nil {
			conn.SendQueued(x, uint64(i)+1, tx.raw[q.start:q.end], tx.slow)
		}
	}
	conn.Send(x, x.execNumber, requestExec, tx.writes, tx.slow)
}

// execLocally returns the reply to a transaction that needs no server.
func (s *Session) execLocally() []byte {
	s.showQueuedCommands(s.tx)
	out := redcon.AppendArray(nil, len(s.tx.queued))
	for i := range s.tx.queued {
		out = s.appendQueuedLocal(out, s.tx, &s.tx.queued[i])
	}
	return out
}

// appendQueuedLocal executes a queued command that needs no server, and appends its reply to dst.
func (s *Session) appendQueuedLocal(dst []byte, tx *transaction, q *queuedCommand) []byte {
	if q.cmd.Policy != command.Local { // UNWATCH
		return append(dst, replyOK...)
	}
	call := &local.Call{Command: q.cmd, Args: q.args, Client: &s.client, Session: s, Settings: tx.settings}
	s.core.Local.Answer(call)
	s.endsTurn = s.endsTurn || call.Slow
	if call.SettingsChanged {
		s.core.runOnAll((*Core).watchIdle)
	}
	return append(dst, call.Out...)
}

// Reply implements backend.Receiver.
func (x *execution) Reply(i uint64, b []byte, last bool) {
	switch {
	case i == x.execNumber:
		x.handleReply(b, last)
	case resp.IsError(b) && x.queueError == nil:
		x.queueError = bytes.Clone(b[:min(len(b), maxReason)])
		x.noMulti = i == 0
	}
}

// handleReply is called for each piece of the reply to EXEC, and passes this piece on to the session.
func (x *execution) handleReply(b []byte, last bool) {
	s := x.s
	if x.redirect != nil && !x.noMulti && resp.IsError(b) { // without MULTI, other commands may have been executed
		x.redirected(x.redirect)
		return
	}
	if !x.started && x.queueError != nil && !s.gone {
		s.replies.at(x.slot).edit = x.explainAbort
	}
	x.started = true
	if last {
		x.release(true)
	}
	if x.deferred == 0 {
		s.Reply(x.slot, b, last)
		return
	}
	x.head = append(x.head, b[:min(len(b), maxHead-len(x.head))]...)
	s.Reply(x.slot, b, false)
	if !last {
		return
	}
	if _, _, ok := resp.ArrayHeader(x.head); ok {
		x.sendDeferred()
	} else { // nothing was executed
		s.Reply(x.slot, nil, true)
	}
}

// Failed implements backend.Receiver.
func (x *execution) Failed(i uint64, f *backend.Failure) {
	switch {
	case i == x.execNumber && f.Redirect != nil:
		x.redirected(f)
	case i == x.execNumber:
		x.GiveUp(f)
	case f.Redirect != nil && x.redirect == nil:
		x.redirect = f
	}
}

// redirected is called when a node of a Redis Cluster has redirected the transaction. The node has executed nothing, so
// Ringmain sends the transaction again. But if the client watches keys, EXEC replies as if these keys had changed.
func (x *execution) redirected(f *backend.Failure) {
	x.redirect, x.queueError, x.noMulti = nil, nil, false
	if x.node != nil {
		x.node.Redirect(f)
		return
	}
	x.release(false)
	x.s.Reply(x.slot, resp.AppendNullArray(nil, x.s.client.Protocol), true)
}

// Uses implements redirect.Resender.
func (x *execution) Uses(key []byte) (used bool) {
	x.tx.eachServerCommand(func(cmd *command.Command, args [][]byte) { used = used || hasKey(cmd, args, key) })
	return used
}

// GiveUp implements redirect.Resender.
func (x *execution) GiveUp(f *backend.Failure) {
	x.release(false)
	x.s.Failed(x.slot, f)
}

// release is called when EXEC has its reply or has failed. If the session has a dedicated connection for the
// transaction, it stops using this connection, because the client watches no keys any more. clean is set if the server
// has replied to EXEC, so that other sessions can use this connection.
func (x *execution) release(clean bool) {
	if x.node != nil {
		x.node.Done()
		x.s.countCopy(-len(x.tx.raw))
	}
	if d := x.tx.dedicated; d != nil && !x.tx.tracks {
		x.s.returnConn(d, clean && !x.noMulti && !x.tx.connChanged)
	}
}

// explainAbort is the editFunc for the reply to EXEC if the server refused a queued command. It adds the server's error
// for this command: when the client sent the command, Ringmain only replied QUEUED.
func (x *execution) explainAbort(_ *Session, reply []byte) []byte {
	reason, _ := resp.ErrorText(x.queueError)
	switch {
	case x.noMulti:
		return redcon.AppendError(nil, errNoMulti+string(reason))
	case bytes.HasPrefix(reply, []byte("-EXECABORT ")):
		return redcon.AppendError(nil, errExecAbort+" "+string(reason))
	}
	return reply
}

// edit returns the editFunc for the reply to EXEC, or nil if the client gets the server's reply.
func (x *execution) edit() editFunc {
	for i := range x.tx.queued {
		if q := &x.tx.queued[i]; q.local() || q.deferred != nil || q.edit != nil {
			return x.mergeReplies
		}
	}
	return nil
}

// mergeReplies is an editFunc for the reply to EXEC. It inserts the replies to the commands that Ringmain answers
// itself.
func (x *execution) mergeReplies(s *Session, reply []byte) []byte {
	_, rest, ok := resp.ArrayHeader(reply)
	if !ok { // an error, or nil because a watched key has changed
		return reply
	}
	out := redcon.AppendArray(nil, len(x.tx.queued))
	for i := range x.tx.queued {
		q := &x.tx.queued[i]
		if q.local() {
			out = s.appendQueuedLocal(out, x.tx, q)
			continue
		}
		if q.deferred != nil {
			out = append(out, q.deferred.reply...)
			continue
		}
		element, after, err := resp.Element(rest)
		if err != nil {
			return redcon.AppendError(nil, errExecMismatch)
		}
		rest = after
		if q.edit != nil {
			element = q.edit(s, element)
		}
		out = append(out, element...)
	}
	return out
}
