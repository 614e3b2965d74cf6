package multi

import (
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/resp"
	"ringmain/router"
)

// A transaction can contain commands for a whole pool, such as DBSIZE, if the pool has one node, or if one node has all the keys that
// they concern (search.go). The pool may change until EXEC, so only EXEC determines their place and their fanout.Steps.

// The errors in reply to EXEC, if a transaction has a command for a whole pool.
const (
	ErrPoolChanged = "EXECABORT Transaction discarded because its pool has changed since MULTI, and one node can no longer execute it: send its commands without MULTI"
	ErrOtherPool   = "EXECABORT Transaction discarded because it has a command for the whole default pool, and also uses another pool: send that command without MULTI"
)

// poolScope returns the scope whose default pool a command concerns. Channels do not follow the routes of an account's key_prefix.
func poolScope(s Client, cmd *command.Command) router.Scope {
	if cmd.Policy == command.PoolPubSub {
		return s.ListenerScope()
	}
	return s.Scope()
}

// poolPlace returns the only place that a command concerns, or else why a transaction cannot have the command.
func poolPlace(s Client, cmd *command.Command, args [][]byte) (place router.Place, reason string) {
	if cmd.Policy == command.OnlyServer {
		return s.OnlyServer(cmd)
	}
	snapshot, scope := s.Servers().Snapshot(), poolScope(s, cmd)
	switch place, ok := fanout.OnlyPlace(snapshot, scope); {
	case ok:
		return place, ""
	case snapshot.IsCluster(snapshot.AllPlaces(scope).First):
		return place, "not within MULTI, because it concerns all nodes of a Redis Cluster"
	}
	return searchPlace(s, cmd, args)
}

// errElsewhere returns the error for EXEC if the transaction has keys at another place than that of a command for a whole pool.
func errElsewhere(s Client, cmd *command.Command) string {
	if s.Servers().Snapshot().AllPlaces(poolScope(s, cmd)).Count > 1 {
		return ErrOtherNode
	}
	return ErrOtherPool
}

// queueForPool adds a command for a whole pool to the transaction, or refuses it. done is as for Queue.
func queueForPool(s Client, cmd *command.Command, r *resp.Request) (done bool) {
	tx := s.Transaction()
	if _, reason := poolPlace(s, cmd, r.Args); reason != "" {
		refuseQueued(s, cmd, reason)
		return true
	}
	noteNeed(s, cmd, r.Args)
	size := requestSize(r) + s.StepsSize(cmd, r.Args)
	if cmd.Policy == command.PoolInfo && tx.Counts == nil && !tx.Aborted && tx.fits(s, size) {
		if !acceptWithCounts(s) {
			return false
		}
		if s.Gone() { // the reply can exceed a limit
			return true
		}
		tx.grow(s, size)
	} else if !acceptSize(s, size) {
		return true
	}
	if cmd.Policy == command.ScriptLoad { // a later EVALSHA needs the text when it is queued
		s.Loop.Scripts.Keep(r.Args[2])
	}
	tx.Add(cmd, r, s.CurrentEdit())
	tx.forPool = append(tx.forPool, len(tx.Queued)-1)
	return true
}

// acceptWithCounts answers with QUEUED once the transaction has the statistics of all loops. It returns false if the session must wait
// before it can ask them.
func acceptWithCounts(s Client) bool {
	tx := s.Transaction()
	sent := s.QueryCounts(func(seq uint64, counts *local.Counts) {
		tx.Counts = counts
		s.Reply(seq, replyQueued, true)
	})
	if sent && tx.Counts == nil {
		s.Suspend()
	}
	return sent
}

// checkPool returns the error for EXEC if the transaction's place cannot execute its commands for a whole pool now, and otherwise "". It
// sets the place of a transaction without keys.
func (tx *Transaction) checkPool(s Client) string {
	var args [][]byte
	for n, i := range tx.forPool {
		q := &tx.Queued[i]
		args = command.ArgumentsOf(args[:0], tx.Request(q))
		elsewhere := errElsewhere(s, q.Cmd)
		switch place, reason := poolPlace(s, q.Cmd, args); {
		case reason != "":
			return ErrPoolChanged
		case elsewhere == ErrOtherNode && tx.searchesApart(s, q.Cmd, args):
			return elsewhere
		case n == 0 && !tx.Placed:
			tx.Place = place
		case !s.Servers().Snapshot().Has(tx.Place.Server): // its keys wait for a fleet's next plan, so nothing is sent
		case place != tx.Place:
			return elsewhere
		}
	}
	return ""
}

// planSteps sets the Steps of the commands for a whole pool. It is called just before the transaction is sent.
func (tx *Transaction) planSteps(s Client) {
	var args [][]byte
	for _, i := range tx.forPool {
		q := &tx.Queued[i]
		args = command.ArgumentsOf(args[:0], tx.Request(q))
		steps := s.Steps(tx, q.Cmd, args)
		q.steps = &steps
		tx.Slow = tx.Slow || steps.Slow
		tx.flushesScripts = tx.flushesScripts || q.Cmd.Policy == command.ScriptFlush
	}
	if tx.flushesScripts {
		tx.reloadGuarded()
	}
}

// reloadGuarded is for a transaction that flushes the scripts, loads one again, and calls it by its digest. The server gets a call of the
// guarded form instead, which the flush has removed, too. So the call loads this form first.
func (tx *Transaction) reloadGuarded() {
	loaded := map[string]bool{} // bodies that the client has loaded, and not called since
	for i := range tx.Queued {
		switch q := &tx.Queued[i]; {
		case q.Cmd.Policy == command.ScriptFlush:
			clear(loaded)
		case q.Cmd.Policy == command.ScriptLoad:
			loaded[string(command.ArgumentsOf(nil, tx.Request(q))[2])] = true
		case q.script != nil:
			if original, guarded := q.script.scripts[0], q.script.scripts[1]; original != nil && guarded != nil && loaded[original.Body] {
				delete(loaded, original.Body)
				q.steps = &fanout.Steps{
					Requests: [][]byte{resp.AppendCommand(nil, "SCRIPT", "LOAD", guarded.Body), tx.Request(q)},
					Reply:    func(replies [][]byte) []byte { return replies[1] },
				}
			}
		}
	}
}

// takeReply takes the reply to a command, or those to its Steps, from the elements of the reply to EXEC. It returns the client's reply
// and the remaining elements.
func (q *Queued) takeReply(elements []byte) (reply, rest []byte, err error) {
	steps := q.steps
	if steps == nil {
		return resp.Element(elements)
	}
	replies := make([][]byte, len(steps.Requests))
	for i := range replies {
		if replies[i], elements, err = resp.Element(elements); err != nil {
			return nil, nil, err
		}
	}
	return steps.Reply(replies), elements, nil
}
