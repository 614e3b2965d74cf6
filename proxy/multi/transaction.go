// Package multi executes the transactions of clients: MULTI, WATCH, the queued commands, their place, and EXEC.
//
// Everything in this package belongs to the event loop of its session.
package multi

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Transaction has the state of a client's transaction. It exists from the client's MULTI or first WATCH until EXEC. On
// EXEC, Ringmain sends all queued commands in one piece, so that no commands of other clients come between them on a
// shared connection. The session only needs a dedicated connection if it watches keys, or if the transaction is large.
// It implements session.Transaction.
type Transaction struct {
	InMulti bool // the client has sent MULTI, so its commands are queued
	Aborted bool // a command was refused, so EXEC will fail
	Refused bool // strict_keys forbids the hash tags of its keys, so EXEC will fail with CROSSSLOT
	tags    scripts.Tags
	// A transaction may be split unless WATCH came before MULTI (watches), or a key is in a pool that does not split it
	// (whole). spread is set if its keys may be at several places. Place is then only that of the latest command.
	watches, whole, spread bool
	notPlain               bool // a command does not fit a plain transaction
	// Dedicated is the connection on which a server watches keys for the client, or nil. During EXEC, it can also be the
	// dedicated connection for a large transaction without watched keys. If Tracks is set, the session
	// also uses this connection for CLIENT TRACKING, and keeps it after the transaction.
	Dedicated   *backend.Dedicated
	Tracks      bool
	watched     watchedKeys
	LockWatch   *quorumkeys.LockWatch // set if the client watches a lock; it cannot watch other keys at the same time
	QuorumKeys  *session.QuorumKeys   // if the transaction is a single command on quorum keys: the pattern that these keys match
	ConnChanged bool                  // the client has changed the protocol or database of the dedicated connection with HELLO or SELECT
	WatchLost   bool                  // the connection with the watched keys was lost, so they may have changed
	Asked       *askedWatch           // set if an ASK redirect sent the WATCH to another node of a Redis Cluster
	Placed      bool                  // the fields Place and epoch are set
	Place       router.Place          // the place of all keys in the transaction
	epoch       uint64                // the epoch of the snapshot from which the place was read
	Queued      []Queued
	Size        int               // roughly how much memory the queued commands take, in bytes
	Raw         []byte            // the queued requests for the server, one after the other
	Slow        bool              // a command can take as long as timeouts.slow
	Writes      bool              // a command can write
	Scripts     []*scripts.Script // the scripts that the server must have
	// Unproven is set if it is in the scripts.Plan of a script.
	Unproven       bool
	anchored       bool // as in the scriptNeeds of any script
	leavesDatabase bool // likewise
	// Settings has the servers' settings, if a queued command such as CONFIG GET needs them.
	Settings *local.Settings
	// Counts has the statistics of all loops, from when the first INFO was queued.
	Counts *local.Counts
	// forPool has the indexes in Queued of the commands for a whole pool. flushesScripts is set once a SCRIPT FLUSH among them has Steps.
	forPool        []int
	flushesScripts bool
}

// Queued is a command between MULTI and EXEC.
type Queued struct {
	Cmd   *command.Command
	Args  [][]byte // a copy, if Ringmain answers the command itself; otherwise nil
	start int      // if the server executes the command, start and end are the position of its request in Transaction.Raw
	end   int
	Edit  session.Edit
	// Called has a copy of the client's first two arguments, if the request in Transaction.Raw has a guarded script instead.
	Called [][]byte
	script *scriptNeeds // nil unless the command calls a script or function
	// Publish is set for PUBLISH and SPUBLISH.
	Publish  Message
	deferred *deferredPublish // set if Ringmain publishes the message itself, after EXEC
	steps    *fanout.Steps    // set on EXEC if the server gets other requests than the one in Transaction.Raw
}

// scriptNeeds is what a transaction keeps of a scripts.Plan.
type scriptNeeds struct {
	scripts        [2]*scripts.Script // can be nil
	unproven       bool
	anchored       bool // it declares no keys, but must run where the anchored ones are
	leavesDatabase bool
}

// leavesRefuge reports whether the transaction must fail with scripts.ErrLeavesRefuge.
func (tx *Transaction) leavesRefuge(s Client) bool {
	return tx.leavesDatabase && !scripts.MayLeaveDatabase(s.Servers().Snapshot(), tx.Place)
}

// addScript notes what the latest command needs. n may be nil.
func (tx *Transaction) addScript(n *scriptNeeds) {
	if n == nil {
		return
	}
	tx.Queued[len(tx.Queued)-1].script = n
	tx.Unproven = tx.Unproven || n.unproven
	tx.leavesDatabase = tx.leavesDatabase || n.leavesDatabase
	tx.anchored = tx.anchored || n.anchored
	for _, script := range n.scripts {
		if script != nil {
			tx.Scripts = append(tx.Scripts, script)
		}
	}
}

// Local reports whether Ringmain answers the command itself.
func (q *Queued) Local() bool { return q.Args != nil }

// Queueing reports whether the client has sent MULTI, so that its commands are queued. tx may be nil.
func (tx *Transaction) Queueing() bool { return tx != nil && tx.InMulti }

// Abort is called when a command was refused. If the client has sent MULTI, its EXEC will then fail. tx may be nil.
func (tx *Transaction) Abort() {
	if tx.Queueing() {
		tx.Aborted = true
	}
}

// MayWrite implements session.Transaction.
func (tx *Transaction) MayWrite() bool { return tx.Writes }

// Requests implements session.Transaction.
func (tx *Transaction) Requests() []byte { return tx.Raw }

// Bytes returns roughly how much memory the transaction takes, in bytes.
func (tx *Transaction) Bytes() int { return tx.Size + tx.watched.size }

// Commands returns the number of queued commands, or -1 if the client has not sent MULTI.
func (tx *Transaction) Commands() int {
	if !tx.InMulti {
		return -1
	}
	return len(tx.Queued)
}

// EachServerCommand calls do(cmd, args) for each queued command that the server executes, except PUBLISH and SPUBLISH,
// which have no keys. args is only valid during the call.
func (tx *Transaction) EachServerCommand(do func(cmd *command.Command, args [][]byte)) {
	var args [][]byte
	for i := range tx.Queued {
		q := &tx.Queued[i]
		if q.Local() || q.Publish != nil {
			continue
		}
		args = command.ArgumentsOf(args[:0], tx.Request(q))
		do(q.Cmd, args)
	}
}

// Waits reports whether the transaction contains WAIT or WAITAOF.
func (tx *Transaction) Waits() bool {
	return slices.ContainsFunc(tx.Queued, func(q Queued) bool { return q.Cmd.Policy == command.WaitReplicas })
}

// Add adds a command that the server will execute. It copies the request. edit may be nil.
func (tx *Transaction) Add(cmd *command.Command, r *resp.Request, edit session.Edit) {
	start := len(tx.Raw)
	if r.Raw != nil {
		tx.Raw = append(tx.Raw, r.Raw...)
	} else {
		tx.Raw = resp.AppendCommand(tx.Raw, r.Args...)
	}
	tx.Queued = append(tx.Queued, Queued{Cmd: cmd, start: start, end: len(tx.Raw), Edit: edit})
	tx.Slow = tx.Slow || cmd.Slow
	tx.Writes = tx.Writes || cmd.MayWrite()
}

// Request returns the request of a queued command that the server executes.
func (tx *Transaction) Request(q *Queued) []byte { return tx.Raw[q.start:q.end] }

// Tags returns what is known about the hash tags of the transaction's keys, or nil if tx is nil.
func (tx *Transaction) Tags() *scripts.Tags {
	if tx == nil {
		return nil
	}
	return &tx.tags
}
