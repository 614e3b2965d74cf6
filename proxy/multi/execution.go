package multi

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/servererr"
	"ringmain/proxy/cluster"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// execution receives the replies of the server to MULTI, to the commands of a transaction and to EXEC. It implements
// backend.Receiver. MULTI has the sequence number 0, the first command has the number 1, and EXEC has the last number.
type execution struct {
	s          Client
	to         backend.Receiver // gets the reply to EXEC: the session, unless tx is a part of a split transaction
	slot       uint64           // the sequence number for to
	tx         *Transaction
	execNumber uint64 // the sequence number of EXEC
	isPart     bool
	started    bool   // a piece of the reply to EXEC has arrived
	queueError []byte // the first error that the server returned before EXEC
	// unanswered is the first failure before EXEC, other than a redirect. The late reply may have been the cause of an EXECABORT.
	unanswered *backend.Failure
	// noMulti is true if the server refused MULTI. In this case, it may have executed the commands one by one.
	noMulti bool
	// deferred is the number of messages that Ringmain must still publish after EXEC (see deferredPublish). head is the
	// beginning of the reply to EXEC. It shows whether the server has executed the transaction.
	deferred int
	head     []byte
	// node sends the transaction again after a redirect. It is nil if this is not possible. redirect is the first
	// redirect that the server returned before EXEC.
	node     *cluster.Request
	redirect *backend.Failure
	lookups  *lookups // nil unless tx has any
}

// The texts of errors in reply to EXEC.
const (
	ErrAbort   = "EXECABORT Transaction discarded because of previous errors."
	ErrNoMulti = "UNCERTAIN the server refused MULTI, so the commands may have been executed one by one: "
)

// maxHead is the maximum length of execution.head, in bytes. This is enough for the first line of an array.
const maxHead = 32

// newExecution returns the execution of tx at tx.Place.
func newExecution(s Client, tx *Transaction, to backend.Receiver) *execution {
	return &execution{s: s, to: to, tx: tx, execNumber: uint64(len(tx.Queued)) + 1}
}

// announce must be called before Send. It records rerouted keys, and prepares for the redirects of a Redis Cluster.
func (x *execution) announce(conn *backend.Conn) {
	s, tx := x.s, x.tx
	if tx.Place.Rerouted {
		recordKeys(s, tx, conn)
	}
	if tx.Place.HashSlot != 0 {
		s.Redirects().SentKeys(tx.Place, 2) // 2 means several keys
		if tx.Dedicated == nil {
			x.node = &cluster.Request{Resender: x}
			x.node.Begin(s.Redirects(), tx.Place)
			s.CountCopy(len(tx.Raw))
		}
	}
	for i := range tx.Queued {
		if q := &tx.Queued[i]; !q.Local() {
			s.RememberWrite(q.Cmd, tx.Place)
		}
	}
}

// openSlot opens the slot for the reply to an EXEC of size bytes, and takes the transaction from the session.
func (x *execution) openSlot(size int) {
	s := x.s
	x.slot = s.OpenSlot(size + len(x.tx.Raw))
	s.SetEdit(x.slot, x.Edit())
	x.sampleKey()
	if x.suspends() {
		s.Suspend() // later commands must not be executed before those that Ringmain answers itself
	}
	s.SetTx(nil)
}

// sampleKey chooses a command of the transaction at random, and then one of the command's keys, for the statistics of the slot.
// It chooses no key if Ringmain answers this command itself, or if the command publishes a message.
func (x *execution) sampleKey() {
	tx := x.tx
	if len(tx.Queued) == 0 {
		return
	}
	q := &tx.Queued[rand.IntN(len(tx.Queued))]
	if !q.Local() && q.Publish == nil {
		x.s.SampleKey(x.slot, q.Cmd, tx.Request(q), len(tx.Queued))
	}
}

// suspends reports whether the client's later commands must wait for the reply to EXEC.
func (x *execution) suspends() bool {
	return x.tx.Dedicated != nil || x.deferred > 0 || slices.ContainsFunc(x.tx.Queued, func(q Queued) bool { return q.Local() })
}

// Send sends the whole transaction in one piece.
func (x *execution) Send(conn *backend.Conn) {
	x.s.SendCaching(conn)
	x.LoadScripts(conn)
	x.SendAgain(conn)
	if x.node == nil {
		x.tx.Raw = nil
	}
}

// LoadScripts implements cluster.Resender.
func (x *execution) LoadScripts(conn *backend.Conn) {
	for _, script := range x.tx.Scripts {
		if !script.LoadedOn(conn) {
			x.s.Loop.LoadScript(script, conn)
		}
	}
}

// SendAgain implements cluster.Resender. It also sends the transaction for the first time.
func (x *execution) SendAgain(conn *backend.Conn) {
	tx := x.tx
	if tx.Asked != nil { // one ASKING is enough for the whole transaction
		conn.Send(session.Ignore{}, 0, session.RequestAsking, false, false)
	}
	conn.SendMulti(x, 0, session.RequestMulti, tx.Writes)
	for i, q := range tx.Queued {
		if q.steps != nil {
			for _, request := range q.steps.Requests {
				conn.SendQueued(x, uint64(i)+1, request, tx.Slow)
			}
		} else if !q.Local() && q.deferred == nil {
			conn.SendQueued(x, uint64(i)+1, tx.Request(&q), tx.Slow)
		}
	}
	hasSlowCommand := slices.ContainsFunc(tx.Queued, func(q Queued) bool { return q.Cmd.Slow && q.script == nil || q.steps != nil && q.steps.Slow })
	conn.SendExec(x, x.execNumber, session.RequestExec, tx.Writes, tx.Slow, !hasSlowCommand)
}

// Reply implements backend.Receiver.
func (x *execution) Reply(i uint64, b []byte, last bool) {
	switch {
	case i == x.execNumber:
		x.handleReply(b, last)
	case resp.IsError(b) && x.queueError == nil:
		x.queueError = bytes.Clone(b[:min(len(b), session.MaxReason)])
		x.noMulti = i == 0
	}
}

// handleReply is called for each piece of the reply to EXEC, and passes this piece on.
func (x *execution) handleReply(b []byte, last bool) {
	s := x.s
	if x.redirect != nil && !x.noMulti && resp.IsError(b) { // without MULTI, other commands may have been executed
		x.redirected(x.redirect)
		return
	}
	if !x.started && x.queueError == nil && x.unanswered != nil && last && servererr.OfReply(b) == servererr.ExecAborted {
		x.GiveUp(x.unanswered)
		return
	}
	if !x.started && x.queueError != nil && !x.isPart && !s.Gone() {
		s.SetEdit(x.slot, x.explainAbort)
	}
	if !x.started && x.tx.looksUp() {
		x.lookups = &lookups{}
	}
	if x.lookups != nil {
		if x.lookups.add(x.tx, b); last && !x.isPart {
			x.countLookups(x.slot)
		}
	}
	x.started = true
	if last {
		x.release(true)
	}
	if x.deferred > 0 || x.isPart {
		x.head = append(x.head, b[:min(len(b), maxHead-len(x.head))]...)
	}
	if x.deferred == 0 {
		x.to.Reply(x.slot, b, last)
		return
	}
	s.Reply(x.slot, b, false)
	if last {
		x.finish(x.executed())
	}
}

// executed reports whether head shows that the server has executed the transaction.
func (x *execution) executed() bool {
	_, _, ok := resp.ArrayHeader(x.head)
	return ok
}

// finish completes the reply to EXEC. If the transaction was executed, it first publishes the deferred messages.
func (x *execution) finish(executed bool) {
	if executed && x.deferred > 0 {
		x.sendDeferred()
	} else {
		x.s.Reply(x.slot, nil, true)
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
	case f.Redirect == nil && x.unanswered == nil:
		x.unanswered = f
	}
}

// redirected is called when a node of a Redis Cluster has redirected the transaction. The node has executed nothing, so
// Ringmain sends the transaction again. But if the client watches keys, the watch is lost.
func (x *execution) redirected(f *backend.Failure) {
	x.redirect, x.queueError, x.noMulti = nil, nil, false
	x.unanswered = nil
	if x.node != nil {
		x.node.Redirect(f)
		return
	}
	x.release(false)
	x.to.Reply(x.slot, x.tx.lostReply(x.s), true)
}

// Uses implements cluster.Resender.
func (x *execution) Uses(key []byte) (used bool) {
	x.tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { used = used || cmd.HasKey(args, key) })
	return used
}

// GiveUp implements cluster.Resender.
func (x *execution) GiveUp(f *backend.Failure) {
	x.head = nil // the reply may have begun
	x.release(false)
	if !x.started && !x.noMulti && x.tx.onlyLosesWatch(x.s, f) {
		x.to.Reply(x.slot, x.tx.lostReply(x.s), true)
		return
	}
	x.to.Failed(x.slot, f)
}

// release is called when EXEC has its reply or has failed. If the session has a dedicated connection for the
// transaction, it stops using this connection, because the client watches no keys any more. clean is set if the server
// has replied to EXEC, so that other sessions can use this connection.
func (x *execution) release(clean bool) {
	if x.tx.flushesScripts {
		x.s.Loop.Scripts.Shared.Flushed()
	}
	if x.node != nil {
		x.node.Done()
		x.s.CountCopy(-len(x.tx.Raw))
	}
	if d := x.tx.Dedicated; d != nil && !x.tx.Tracks {
		x.s.Conns().Return(d, clean && !x.noMulti && !x.tx.ConnChanged)
	}
}

// explainAbort is the Edit for the reply to EXEC if the server refused a queued command. It adds the server's error
// for this command: when the client sent the command, Ringmain only replied QUEUED.
func (x *execution) explainAbort(reply []byte) []byte {
	reason, _ := resp.ErrorText(x.queueError)
	switch {
	case x.noMulti:
		return redcon.AppendError(nil, ErrNoMulti+string(reason))
	case servererr.OfReply(reply) == servererr.ExecAborted:
		return redcon.AppendError(nil, ErrAbort+" "+string(reason))
	}
	return reply
}

// Edit returns the Edit for the reply to EXEC, or nil if the client gets the server's reply.
func (x *execution) Edit() session.Edit {
	for i := range x.tx.Queued {
		if q := &x.tx.Queued[i]; q.Local() || q.deferred != nil || q.Edit != nil || q.steps != nil {
			return x.mergeReplies
		}
	}
	return nil
}

// mergeReplies is an Edit for the reply to EXEC. It inserts the replies to the commands that Ringmain answers
// itself.
func (x *execution) mergeReplies(reply []byte) []byte {
	_, rest, ok := resp.ArrayHeader(reply)
	if !ok { // an error, or nil because a watched key has changed
		return reply
	}
	out := redcon.AppendArray(nil, len(x.tx.Queued))
	for i := range x.tx.Queued {
		q := &x.tx.Queued[i]
		if q.Local() {
			out = x.s.AppendLocal(out, x.tx, q)
			continue
		}
		if q.deferred != nil {
			out = append(out, q.deferred.reply...)
			continue
		}
		element, after, err := q.takeReply(rest)
		if err != nil {
			return redcon.AppendError(nil, session.ErrMismatch)
		}
		rest = after
		if q.Edit != nil {
			element = q.Edit(element)
		}
		out = append(out, element...)
	}
	return out
}
