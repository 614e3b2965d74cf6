package multi

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
)

var replyQueued = []byte("+QUEUED\r\n")

// Queues reports whether a command must be passed to Queue. Even after MULTI, some commands, such as EXEC, are executed
// at once. tx may be nil.
func (tx *Transaction) Queues(cmd *command.Command) bool {
	return tx.Queueing() && cmd.Policy != command.Transaction && cmd.ID() != quitID && cmd.ID() != resetID
}

// Queue adds a command to the transaction, or refuses it. Redis makes the same checks at this point. If done is false, the session
// waits, and then tries again.
func Queue(s Client, cmd *command.Command, r *resp.Request) (done bool) {
	if s.Quorum().Configured() && queueQuorumCommand(s, cmd, r) {
		return true
	}
	if !s.Transaction().admits(s, cmd, r.Args) {
		return true
	}
	switch cmd.Policy {
	case command.Forward, command.SumInts, command.MultiGet, command.MultiSet, command.SameServer:
		queueWithKeys(s, cmd, r)
	case command.AnyServer, command.WaitReplicas: // in a transaction, WAIT does not wait
		queueForServer(s, cmd, r)
	case command.Publish:
		queuePublish(s, cmd, r)
	case command.Local:
		if allowedInMulti(cmd) {
			queueLocal(s, cmd, r)
		} else {
			refuseQueued(s, cmd, "not within MULTI")
		}
	case command.Refused:
		if s.Client().DeniesCluster(cmd) {
			queueLocal(s, cmd, r)
		} else {
			refuseQueued(s, cmd, cmd.Reason)
		}
	case command.Select, command.Tracking, command.Subscribe:
		refuseQueued(s, cmd, "not within MULTI, because it changes the state of the connection: send it before MULTI")
	case command.AllLoops, command.Unblock:
		refuseQueued(s, cmd, "not within MULTI, because it concerns all clients of the proxy: send it outside the transaction")
	case command.QuorumKeys:
		refuseQueued(s, cmd, "not within MULTI, and only on keys that match a pattern of `locks`")
	default:
		return queueForPool(s, cmd, r)
	}
	return true
}

// refuseQueued refuses a command after MULTI, so that EXEC will fail.
func refuseQueued(s Client, cmd *command.Command, reason string) {
	s.Transaction().noteRefused(s, misfit.NotQueueable, cmd, nil)
	s.Transaction().Abort()
	s.Unsupported(session.NotSupported(cmd, reason))
}

// noteRefused tells the operator why the transaction will fail, unless it already has a reason. key may be nil.
func (tx *Transaction) noteRefused(s Client, cause misfit.Cause, cmd *command.Command, key []byte) {
	if !tx.Aborted && !tx.Refused {
		s.NoteRefused(cause, cmd, key)
	}
}

// queueWithKeys adds a command to the transaction, if the command's keys are at the place of the transaction or the
// transaction may be split. If the command has no keys, as in some calls of EVAL, the place does not matter.
func queueWithKeys(s Client, cmd *command.Command, r *resp.Request) {
	tx, c := s.Transaction(), s.Checker()
	var keys locate.Keys
	if !tx.watches && !tx.whole && c.SplitsAll(cmd, r.Args, !tx.notPlain) {
		if tx.checkDivisible(c, &keys, cmd, r.Args); scripts.IsCrossSlot(&keys) {
			tx.noteRefused(s, misfit.Apart, cmd, keys.First)
		}
	} else if !tx.checkWhole(s, c, &keys, cmd, r.Args) {
		tx.Refused = true
		s.Answer(replyQueued)
		return
	}
	switch {
	case keys.Text != "":
		tx.Abort()
		s.Fail(keys.Text)
		return
	case keys.Found:
		tx.setPlace(keys.Place, s.Servers().Snapshot())
	}
	if scripts.Runs(cmd.ID()) && !keys.Invalid {
		queueScript(s, s.PlanScript(keys, cmd, r.Args), keys.Implied, cmd, r)
	} else {
		queueForServer(s, cmd, r)
	}
}

// OrSplit follows locate.ErrCrossSlot for a transaction in a cache, since clients also use these as mere pipelines.
const OrSplit = ". If the transaction need not be atomic, set split_transactions, or use --split-transactions"

// checkWhole fills keys for a command of a transaction that must run at one place. It returns false if strict_keys
// refuses the transaction, which a Redis Cluster only says on EXEC.
func (tx *Transaction) checkWhole(s Client, c scripts.Checker, keys *locate.Keys, cmd *command.Command, args [][]byte) bool {
	c.Check(keys, cmd, args)
	tx.whole = tx.whole || keys.Found
	cause := misfit.Splittable
	if tx.watches || keys.Text != "" && argumentsPerKey(cmd, args) == 0 {
		cause = misfit.Apart
	}
	switch {
	case scripts.IsCrossSlot(keys):
		tx.noteRefused(s, cause, cmd, keys.First)
	case keys.Text != "" || !keys.Found:
	case c.RefusesInTransaction(tx.Tags(), keys):
		tx.noteRefused(s, cause, cmd, keys.First)
		return false
	case !tx.updatePlace(s):
		keys.Text = c.CrossSlot(keys.Place, keys.Place)
	default:
		if keys.Text = tx.crossSlot(s, keys.Place); keys.Text != "" {
			tx.noteRefused(s, cause, cmd, keys.First)
		}
		if keys.Text == locate.ErrCrossSlot && !tx.watches && !c.Splits(keys.First, false) && c.Snapshot.PoolOf(c.Scope, keys.First).Reroutes {
			keys.Text += OrSplit
		}
	}
	c.AddToTransaction(tx.Tags(), keys, cmd, args)
	return true
}

// queueScript adds a valid call of a script or function to the transaction. anchored is locate.Keys.Implied.
func queueScript(s Client, plan scripts.Plan, anchored bool, cmd *command.Command, r *resp.Request) {
	tx, sent := s.Transaction(), r
	if plan.Failure != nil {
		tx.Abort()
		s.Answer(plan.Failure)
		return
	}
	if plan.Name != "" {
		sent = &resp.Request{Args: append([][]byte{[]byte(plan.Name), []byte(plan.Argument)}, r.Args[2:]...)}
	}
	if !queueForServer(s, cmd, sent) {
		return
	}
	tx.addScript(&scriptNeeds{[...]*scripts.Script{plan.Original, plan.Called}, plan.Unproven, anchored, plan.LeavesDatabase})
	if sent != r {
		tx.Queued[len(tx.Queued)-1].Called = session.CopyArgs(r.Args[:2])
	}
}

// allowedInMulti reports whether a transaction may contain a command that Ringmain answers itself. A transaction must
// not contain commands that change the protocol or the account, or turn replies off.
func allowedInMulti(cmd *command.Command) bool { return !forbiddenInMulti[cmd.ID()] }

var forbiddenInMulti = func() map[int]bool {
	ids := map[int]bool{}
	for _, name := range []string{"hello", "auth", "client|reply"} {
		ids[command.ByName([]byte(name)).ID()] = true
	}
	return ids
}()

// queueForServer adds a command to the transaction. The server will execute this command on EXEC. The result is false
// if EXEC will fail, so that the command was not stored.
func queueForServer(s Client, cmd *command.Command, r *resp.Request) (stored bool) {
	if !acceptQueued(s, r) {
		return false
	}
	s.Transaction().Add(cmd, r, s.CurrentEdit())
	return true
}

// queueLocal adds a command to the transaction. Ringmain will answer this command itself on EXEC.
func queueLocal(s Client, cmd *command.Command, r *resp.Request) {
	tx := s.Transaction()
	if acceptQueued(s, r) {
		if settings := s.ServerSettings(); settings != nil {
			tx.Settings = settings
		}
		tx.Queued = append(tx.Queued, Queued{Cmd: cmd, Args: session.CopyArgs(r.Args)})
	}
}

// ErrTooLarge is the error for a command that does not fit into the transaction.
const ErrTooLarge = "ERR the transaction is larger than a request may be (limits.request, limits.arguments)"

// acceptQueued answers a command that is being queued, usually with QUEUED. It returns false if EXEC will fail anyway,
// so that the command need not be stored.
func acceptQueued(s Client, r *resp.Request) bool { return acceptSize(s, requestSize(r)) }

// acceptSize is acceptQueued for a command that takes size bytes.
func acceptSize(s Client, size int) bool {
	tx := s.Transaction()
	if tx.Aborted {
		s.Answer(replyQueued)
		return false
	}
	if !tx.fits(s, size) {
		tx.noteRefused(s, misfit.TooLarge, s.Last, nil)
		tx.Aborted = true
		s.Fail(ErrTooLarge)
		return false
	}
	tx.grow(s, size)
	s.Answer(replyQueued)
	return true
}

// requestSize returns roughly how much memory a queued request takes, in bytes.
func requestSize(r *resp.Request) (size int) {
	for _, arg := range r.Args {
		size += len(arg) + queuedOverhead
	}
	return size
}

// fits reports whether the limits allow another command of size bytes.
func (tx *Transaction) fits(s Client, size int) bool {
	return tx.Size+size <= s.Loop.Limits.Request.Request && len(tx.Queued) < s.Loop.Limits.Request.Arguments
}

// grow counts the memory of another command.
func (tx *Transaction) grow(s Client, size int) {
	tx.Size += size
	s.CountQueued(size)
}

// queuedOverhead is roughly how many bytes of memory an argument takes besides its text.
const queuedOverhead = 16

// queuePublish queues a PUBLISH or SPUBLISH in a transaction.
func queuePublish(s Client, cmd *command.Command, r *resp.Request) {
	tx := s.Transaction()
	switch channel := r.Args[1]; {
	case locate.IsReserved(channel):
		tx.Abort()
		s.Fail(locate.ErrReservedChannel)
	default:
		queueForServer(s, cmd, r)
		if last := len(tx.Queued) - 1; !tx.Aborted {
			tx.Queued[last].Publish = s.Message(cmd, bytes.Clone(channel))
		}
	}
}
