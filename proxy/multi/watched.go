package multi

import (
	"bytes"
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/resp"
	"ringmain/router"
)

// This file decides whether a watch outlasts a change, and what its client hears if it does not.

// ErrWatchLost is the reply to EXEC after a lost watch, in a pool that waits.
const ErrWatchLost = "EXECABORT Transaction discarded because its WATCH was lost when a server failed or changed: repeat it from WATCH"

// maxWatchedBytes limits the copies of a transaction's watched keys.
const maxWatchedBytes = 1 << 20

// watchedKeys has copies of the keys that a client has asked to watch.
type watchedKeys struct {
	keys    [][]byte
	size    int  // roughly, in bytes
	partial bool // further keys did not fit
}

func (w *watchedKeys) add(s Client, keys [][]byte) {
	before := w.size
	for _, key := range keys {
		if w.size >= maxWatchedBytes {
			w.partial = true
			break
		}
		w.keys = append(w.keys, bytes.Clone(key))
		w.size += len(key) + queuedOverhead
	}
	s.CountQueued(w.size - before)
}

// StaysIn implements servers.Staying.
func (r *watchRequest) StaysIn(next *router.Snapshot) bool {
	tx := r.tx
	return !tx.watched.partial && tx.Asked == nil && !tx.Place.Rerouted && tx.keepsPlace(r.s, next)
}

// keepsPlace reports whether a snapshot has the watched keys, and those of the queued commands, at tx.Place.
func (tx *Transaction) keepsPlace(s Client, snapshot *router.Snapshot) bool {
	finder := locate.Finder{Snapshot: snapshot, Scope: s.ListenerScope(), Database: s.Client().Database}
	kept := !slices.ContainsFunc(tx.watched.keys, func(key []byte) bool { return finder.Place(key) != tx.Place })
	kept = kept && (!tx.anchored || finder.Place(nil) == tx.Place)
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		var keys locate.Keys
		finder.Find(&keys, cmd, args)
		kept = kept && keys.Text == "" && (!keys.Found || keys.Place == tx.Place)
	})
	return kept
}

// leaveWatch is called before EXEC or UNWATCH is sent. Changes then neither spare the connection, nor give it a grace.
func (tx *Transaction) leaveWatch() {
	if tx.Dedicated != nil {
		tx.Dedicated.SetWatcher(nil)
	}
}

// reportsLoss reports whether the client watches keys in a pool with on_node_down: wait.
func (tx *Transaction) reportsLoss(s Client) bool {
	return tx.watchesWaiting(s) && !s.Options(s.Place(tx.watched.keys[0]).Server).Reroutes
}

// watchesWaiting reports whether the client watches keys in a pool whose commands wait.
func (tx *Transaction) watchesWaiting(s Client) bool {
	return len(tx.watched.keys) > 0 && s.Options(s.Place(tx.watched.keys[0]).Server).Wait > 0
}

// onlyLosesWatch reports whether a failure of WATCH or EXEC counts as a lost watch. A pool that waits would otherwise close the client's
// connection, and some libraries then send the transaction again without its WATCH.
func (tx *Transaction) onlyLosesWatch(s Client, f *backend.Failure) bool {
	return !s.Gone() && f.Outage && tx.watchesWaiting(s)
}

// lostReply returns the reply to EXEC if nobody knows whether the watched keys have changed.
func (tx *Transaction) lostReply(s Client) []byte {
	if !s.Gone() && tx.reportsLoss(s) {
		return []byte("-" + ErrWatchLost + "\r\n")
	}
	return resp.AppendNullArray(nil, s.Client().Protocol)
}
