package multi

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/proxy/wait"
	"ringmain/resp"
	"ringmain/router"
)

// exec executes EXEC. size is the length of its request in bytes.
func exec(s Client, size int) (done bool) {
	tx := s.Transaction()
	switch {
	case !tx.Queueing():
		s.Fail("ERR EXEC without MULTI")
		return true
	case tx.Aborted:
		End(s)
		s.Fail(ErrAbort)
		return true
	case tx.Refused:
		End(s)
		s.Fail(scripts.ErrMixedKeys)
		return true
	case tx.maySpread(s.Servers().Snapshot()):
		return execSpread(s, size)
	case !tx.updatePlace(s):
		End(s)
		s.Fail(ErrKeysMoved)
		return true
	case tx.WatchLost || tx.mayMissKey():
		End(s)
		s.Answer(tx.lostReply(s))
		return true
	case tx.LockWatch != nil && len(tx.Queued) > 0:
		return execLock(s, size)
	case tx.QuorumKeys != nil:
		return execSingle(s, size)
	case tx.Dedicated == nil && len(tx.Raw) == 0:
		s.Answer(execLocally(s))
		End(s)
		return true
	}
	return execWhole(s, size)
}

// execWhole executes EXEC for a transaction that runs at one place.
func execWhole(s Client, size int) (done bool) {
	if text := s.Transaction().checkPool(s); text != "" {
		s.Transaction().noteForPool(s)
		End(s)
		s.Fail(text)
		return true
	}
	if s.Transaction().leavesRefuge(s) {
		s.NoteRefused(misfit.LeavesRefuge, execCommand, nil)
		End(s)
		s.Fail(scripts.ErrLeavesRefuge)
		return true
	}
	conn := connForExec(s)
	if conn == nil {
		return false
	}
	if f := conn.Reject(); f != nil {
		reply := f.AppendReply(nil)
		if tx := s.Transaction(); tx.onlyLosesWatch(s, f) {
			reply = tx.lostReply(s)
		}
		End(s)
		s.Answer(reply)
		return true
	}
	sendTransaction(s, conn, size)
	return true
}

// noteForPool is noteRefused for a transaction that cannot have its commands for a whole pool.
func (tx *Transaction) noteForPool(s Client) {
	tx.noteRefused(s, misfit.NotQueueable, tx.Queued[tx.forPool[0]].Cmd, nil)
}

// connForExec returns the connection on which the transaction is sent, or nil if the session has to wait.
func connForExec(s Client) (conn *backend.Conn) {
	tx := s.Transaction()
	if tx.Waits() && !s.CaughtUp() { // WAIT must cover the earlier writes
		return nil
	}
	if tx.Dedicated != nil {
		if !s.CaughtUp() { // earlier commands use other connections
			return nil
		}
		s.TrackedConn(tx.At()) // with CLIENT TRACKING, the server now also tracks keys on the dedicated connection
		conn = tx.Dedicated.Conn()
	} else {
		if !tx.Placed && len(tx.forPool) == 0 {
			tx.Place = placeWithoutKeys(s, tx)
		}
		conn = s.ConnTo(tx.Place)
	}
	if tx.Place.HashSlot != 0 && !s.Redirects().InOrder(tx.Place) || !s.Admits(tx.At(), len(tx.Raw)) {
		return nil
	}
	if tx.isHuge(s) && conn.Refusal() == nil {
		if !s.CaughtUp() {
			return nil
		}
		return tx.connForHuge(s)
	}
	return conn
}

// isHuge reports whether the transaction should get a dedicated connection because of its size, like other requests.
func (tx *Transaction) isHuge(s Client) bool {
	return len(tx.Raw) >= session.HugeRequest && tx.Dedicated == nil && s.Tracker() == nil && tx.Place.HashSlot == 0
}

// connForHuge returns a dedicated connection if one is free, and otherwise the shared one. No earlier reply may be pending.
func (tx *Transaction) connForHuge(s Client) *backend.Conn {
	if tx.Dedicated = s.Conns().TryOpen(tx.Place); tx.Dedicated != nil {
		return tx.Dedicated.Conn()
	}
	return s.ConnTo(tx.Place)
}

// sendTransaction sends the whole transaction in one piece.
func sendTransaction(s Client, conn *backend.Conn, size int) {
	tx := s.Transaction()
	tx.leaveWatch()
	tx.Place = tx.At()
	limitWaits(s, tx, conn)
	showQueued(s, tx)
	tx.planSteps(s)
	x := newExecution(s, tx, s.Session)
	x.prepareMessages(false)
	x.announce(conn)
	x.openSlot(size)
	if tx.Asked != nil {
		s.DropCached()
	}
	x.Send(conn)
}

// recordKeys records the keys that a transaction may read or write in a refuge.
func recordKeys(s Client, tx *Transaction, conn *backend.Conn) {
	set := s.Servers()
	if tx.anchored && tx.Unproven {
		set.RecordUndeclared(s.Owner(nil))
	}
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		s.RecordCommand(cmd, args, tx.Unproven)
		if fanout.Searches(cmd) {
			found, _ := searchOf(cmd, args)
			set.RecordPattern(s.Owner(found.start))
		}
	})
	set.SendRecords(conn, tx.Slow)
}

// execLocally returns the reply to a transaction that needs no server.
func execLocally(s Client) []byte {
	tx := s.Transaction()
	showQueued(s, tx)
	out := redcon.AppendArray(nil, len(tx.Queued))
	for i := range tx.Queued {
		out = s.AppendLocal(out, tx, &tx.Queued[i])
	}
	return out
}

// If keys have moved since MULTI, and no place can execute the whole transaction any more, the reply to EXEC is
// ErrKeysMoved.
const ErrKeysMoved = "EXECABORT Transaction discarded because its keys have moved to different servers, or to one that cannot execute it"

// placeWithoutKeys returns the place that executes a transaction without keys:
//   - If the transaction publishes messages, it is the place for the first message.
//   - Otherwise, if the client has written to exactly one server, it is this server, because the transaction may contain
//     WAIT.
//   - In all other cases, any place will do.
func placeWithoutKeys(s Client, tx *Transaction) router.Place {
	for i := range tx.Queued {
		if p := tx.Queued[i].Publish; p != nil {
			place, _ := p.Place()
			return place
		}
	}
	if places := s.Writes().Places(s.Servers().Snapshot(), s.Scope()); len(places) == 1 && s.ConnTo(places[0]).Refusal() == nil {
		return places[0]
	}
	return s.AnyPlace()
}

// limitWaits must be called before a transaction is sent on conn, when no other reply is pending.
func limitWaits(s Client, tx *Transaction, conn *backend.Conn) {
	if !s.Writes().Any() || !tx.Waits() {
		return
	}
	w := wait.NewQueued(s.Session, s.Writes(), tx.Place, conn)
	for i := range tx.Queued {
		if q := &tx.Queued[i]; q.Cmd.Policy == command.WaitReplicas {
			q.Edit = w.Edit
		}
	}
	s.Suspend() // later writes must not count
}

// showQueued sends lines about the commands of a transaction to all monitors. The transaction is about to be executed.
func showQueued(s Client, tx *Transaction) {
	if !s.Loop.Peers.Intercepting() {
		return
	}
	for i := range tx.Queued {
		q := &tx.Queued[i]
		if q.Local() {
			s.ShowMonitors(q.Cmd, q.Args)
			continue
		}
		var p resp.Parser
		var r resp.Request
		if n, err := p.Next(tx.Request(q), &s.Loop.Limits.Request, &r); err == nil && n > 0 {
			copy(r.Args, q.Called)
			s.ShowMonitors(q.Cmd, r.Args)
		}
	}
}
