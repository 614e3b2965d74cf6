package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/router"
)

// If keys have moved since MULTI, and no place can execute the whole transaction any more, the reply to EXEC is
// errKeysMoved.
const errKeysMoved = "EXECABORT Transaction discarded because its keys have moved to different servers, or to one that cannot execute it"

// placeWithoutKeys returns the place that executes a transaction without keys:
//   - If the transaction publishes messages, it is the place for the first message.
//   - Otherwise, if the client has written to exactly one server, it is this server, because the transaction may contain
//     WAIT.
//   - In all other cases, any place will do.
func (s *Session) placeWithoutKeys(tx *multi.Transaction) router.Place {
	for i := range tx.Queued {
		if p := tx.Queued[i].Publish; p != nil {
			place, _ := p.Place()
			return place
		}
	}
	if places := s.writtenPlaces(); len(places) == 1 && s.connTo(places[0]).Refusal() == nil {
		return places[0]
	}
	return s.anyPlace()
}

// PlaceOf implements multi.Keys.
func (h *host) PlaceOf(cmd *command.Command, args [][]byte) (p router.Place, found, ok bool) {
	s := h.session()
	var keys locate.Keys
	s.finder().Find(&keys, cmd, args)
	return keys.Place, keys.Found, keys.Text == "" && (!keys.Found || s.finder().OptionError(cmd, args, keys.Place) == "")
}

// Unwatch implements multi.Keys.
func (h *host) Unwatch(d *backend.Dedicated) {
	h.conns.Setup(d, requestUnwatch, false)
}
