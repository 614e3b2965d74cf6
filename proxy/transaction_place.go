package proxy

import (
	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
)

// If keys have moved since MULTI, and no place can execute the whole transaction any more, the reply to EXEC is
// errKeysMoved.
const errKeysMoved = "EXECABORT Transaction discarded because its keys have moved to different servers, or to one that cannot execute it"

// setPlace sets the place of the transaction. The place p must come from the given snapshot.
func (tx *transaction) setPlace(p router.Place, snapshot *router.Snapshot) {
	tx.place, tx.placed, tx.epoch = p, true, snapshot.Epoch
}

// All commands of a transaction must be for the same place. If the transaction is already at another place than p,
// crossSlot returns the error for a command whose keys are at p. Otherwise, it returns "". If the connection with the
// watched keys was lost, EXEC will execute nothing, so there is no error either.
func (tx *transaction) crossSlot(p router.Place) string {
	if !tx.placed || tx.watchLost || tx.place == p {
		return ""
	}
	return resp.TextCrossSlot
}

// If keys may have moved since the transaction got its place, updatePlace determines the place again. It returns false
// if the keys are no longer at one place, or if this place cannot execute one of the commands. If watched keys may have
// moved, EXEC will reply as if they had changed, because their old server does not notice later writes.
func (s *Session) updatePlace() bool {
	tx, snapshot := s.tx, s.core.Servers.Snapshot()
	switch {
	case !tx.placed || tx.epoch == snapshot.Epoch || tx.watchLost:
		return true
	case tx.dedicated != nil:
		s.updateWatched(snapshot)
		return true
	}
	return s.placeQueued(snapshot)
}

// updateWatched updates the place of a transaction with watched keys. If these keys may have moved, the session stops
// watching them, and EXEC will reply as if they had changed.
func (s *Session) updateWatched(snapshot *router.Snapshot) {
	tx := s.tx
	switch {
	case tx.asked != nil && !tx.dedicated.Draining() && !snapshot.HasLeft(tx.at()): // the hash slot now belongs to the node that watches the keys
		tx.setPlace(tx.at(), snapshot)
	case tx.place.Rerouted || tx.dedicated.Draining() || snapshot.HasLeft(tx.place):
		s.loseWatched()
	default: // the watched keys have not moved: otherwise, their connection would already be closed or about to be closed
		tx.epoch = snapshot.Epoch
	}
}

// placeQueued determines the place of the transaction from the keys of the queued commands. It returns false if there
// is no place that can execute all of them.
func (s *Session) placeQueued(snapshot *router.Snapshot) bool {
	tx := s.tx
	tx.placed = false
	together := true
	tx.eachServerCommand(func(cmd *command.Command, args [][]byte) {
		var keys requestKeys
		switch s.findKeys(&keys, cmd, args); {
		case keys.text == "" && !keys.found:
		case keys.text != "" || tx.crossSlot(keys.place) != "" || s.placeError(cmd, args, keys.place) != "":
			together = false
		default:
			tx.setPlace(keys.place, snapshot)
		}
	})
	return together
}

// loseWatched is called when Ringmain can no longer find out whether the watched keys change. The session stops using
// the connection on which a server has watched these keys, and EXEC will reply as if they had changed.
func (s *Session) loseWatched() {
	tx := s.tx
	d := tx.dedicated
	tx.dedicated, tx.watchLost = nil, true
	if tx.tracks {
		d.Conn().Send(setupRequest{s, d, false}, 0, requestUnwatch, false, false)
	} else {
		s.returnConn(d, false)
	}
}

// placeWithoutKeys returns the place that executes a transaction without keys:
//   - If the transaction publishes messages, it is the place for the first message.
//   - Otherwise, if the client has written to exactly one server, it is this server, because the transaction may contain
//     WAIT.
//   - In all other cases, any place will do.
func (s *Session) placeWithoutKeys(tx *transaction) router.Place {
	for i := range tx.queued {
		if p := tx.queued[i].publish; p != nil {
			place, _ := s.publishPlace(p)
			return place
		}
	}
	if places := s.writtenPlaces(); len(places) == 1 && s.connTo(places[0]).Refusal() == nil {
		return places[0]
	}
	return s.anyPlace()
}
