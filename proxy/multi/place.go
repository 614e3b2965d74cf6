package multi

import (
	"bytes"
	"slices"

	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/router"
)

// setPlace sets the place of the transaction. The place p must come from the given snapshot.
func (tx *Transaction) setPlace(p router.Place, snapshot *router.Snapshot) {
	tx.Place, tx.Placed, tx.epoch = p, true, snapshot.Epoch
}

// isElsewhere reports whether the transaction is already at another place than p, and so cannot have a command whose keys are there. If
// the connection with the watched keys was lost, EXEC will execute nothing, so any place will do.
func (tx *Transaction) isElsewhere(p router.Place) bool {
	return tx.Placed && !tx.WatchLost && tx.Place != p
}

// crossSlot returns the error for a command whose keys are at p if the transaction isElsewhere, and otherwise "".
func (tx *Transaction) crossSlot(s Client, p router.Place) string {
	if !tx.isElsewhere(p) {
		return ""
	}
	return s.Finder().CrossSlot(tx.Place, p)
}

// If keys may have moved since the transaction got its place, updatePlace determines the place again. It returns false
// if the keys are no longer at one place, or if this place cannot execute one of the commands. If watched keys may have
// moved, the watch is lost, because their old server does not notice later writes.
func (tx *Transaction) updatePlace(s Client) bool {
	snapshot := s.Servers().Snapshot()
	switch {
	case !tx.Placed || tx.epoch == snapshot.Epoch || tx.WatchLost:
		return true
	case tx.Dedicated != nil:
		tx.updateWatched(s, snapshot)
		return true
	}
	return tx.placeQueued(s, snapshot)
}

// updateWatched updates the place of a transaction with watched keys. If these keys may have moved, the watch is lost.
func (tx *Transaction) updateWatched(s Client, snapshot *router.Snapshot) {
	switch {
	case tx.Asked != nil && !tx.Dedicated.Draining() && !snapshot.HasLeft(tx.At()): // the hash slot now belongs to the node that watches the keys
		tx.setPlace(tx.At(), snapshot)
	case tx.Place.Rerouted || tx.Dedicated.Draining() || snapshot.HasLeft(tx.Place) || !tx.keepsPlace(s, snapshot):
		tx.loseWatched(s)
	default: // had the keys been elsewhere in between, their connection would be closed or draining
		tx.epoch = snapshot.Epoch
	}
}

// placeQueued determines the place of the transaction from the keys of the queued commands. It returns false if there
// is no place that can execute all of them.
func (tx *Transaction) placeQueued(s Client, snapshot *router.Snapshot) bool {
	tx.Placed = false
	finder, together := s.Finder(), true
	if tx.anchored {
		tx.setPlace(finder.Place(nil), snapshot)
	}
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		var keys locate.Keys
		switch finder.Find(&keys, cmd, args); {
		case keys.Text == "" && !keys.Found:
		case keys.Text != "" || finder.OptionError(cmd, args, keys.Place) != "" || tx.isElsewhere(keys.Place):
			together = false
		default:
			tx.setPlace(keys.Place, snapshot)
		}
	})
	return together
}

// loseWatched is called when Ringmain can no longer find out whether the watched keys change. The session stops using
// the connection on which a server has watched these keys, and EXEC will get lostReply.
func (tx *Transaction) loseWatched(s Client) {
	tx.leaveWatch()
	d := tx.Dedicated
	tx.Dedicated, tx.WatchLost = nil, true
	if tx.Tracks {
		s.Conns().Setup(d, requestUnwatch, false)
	} else {
		s.Conns().Return(d, false)
	}
}

// askedWatch describes the watched keys of a transaction whose WATCH was redirected to another node with an ASK. This
// other node already has the keys, but does not own their hash slot yet.
type askedWatch struct {
	Server int32    // the index of this node
	Keys   [][]byte // the watched keys
}

// At returns the place that executes the transaction. This is tx.Place, unless an ASK redirect sent the WATCH to
// another node.
func (tx *Transaction) At() router.Place {
	p := tx.Place
	if tx.Asked != nil {
		p.Server = tx.Asked.Server
	}
	return p
}

// mayMissKey reports whether the node that would execute the transaction possibly still lacks a key. This can only
// happen after an ASK redirect, while keys are moving to this node. If the transaction has several keys, the node
// itself checks that it has all of them. If it has a single key, the node does not check this, and would execute the
// transaction as if the key did not exist. But if the single key is watched, it has certainly arrived, because its old
// node has redirected the WATCH.
func (tx *Transaction) mayMissKey() bool {
	if tx.Asked == nil || tx.Place.Server == tx.Asked.Server { // no ASK, or the node now owns the hash slot and has all keys
		return false
	}
	var first []byte
	several := false
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		keys := cmd.KeyPositions(args)
		for i, ok := keys.Next(); ok; i, ok = keys.Next() {
			if first == nil {
				first = slices.Clone(args[i])
			}
			several = several || !bytes.Equal(first, args[i])
		}
	})
	return first != nil && !several && !slices.ContainsFunc(tx.Asked.Keys, func(key []byte) bool { return bytes.Equal(key, first) })
}
