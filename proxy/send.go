package proxy

import (
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/blocking"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// forward sends a command with one key to the server of the key.
func (s *Session) forward(cmd *command.Command, r *resp.Request, size int) (done bool) {
	key := cmd.FirstKey(r.Args)
	if locate.IsReserved(key) {
		s.Fail(locate.ErrReserved)
		return true
	}
	place := s.Place(key)
	s.LookUpAt(cmd, place.Server)
	if s.core.NearLoop != nil && cmd.ID() == getID && s.readsNear(place, key) {
		if handled, waits := s.core.NearLoop.Execute(s, place, key, s.Client().Protocol, size); handled || waits {
			return !waits
		}
	}
	return s.sendWhole(s.PlaceForRead(cmd, place, 1), cmd, r, size)
}

// sendWhole sends an unchanged request to one place.
func (s *Session) sendWhole(p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if p.HashSlot != 0 {
		return s.sendToNode(p, s, cmd, r, size)
	}
	if !s.Admits(p, size) {
		return false
	}
	s.RememberWrite(cmd, p)
	if p.Rerouted {
		return s.SendRerouted(p, cmd, r, size)
	}
	replicated := s.core.Servers.Server(p.Server).Replicated()
	if replicated && scansKey(cmd) && s.scanKey(p, cmd, r, size) {
		return true
	}
	if s.core.Heavy.Any() || size >= session.HugeRequest && len(cmd.FirstKey(r.Args)) > 0 {
		if sent, wait := s.SendHeavy(p, cmd, r, size); sent || wait {
			return sent
		}
	}
	if replicated && s.readInSync(p, cmd, r, size) {
		return true
	}
	if s.core.hedgers.Any() && s.Tracker() == nil {
		s.sendHedged(p, cmd, r, size)
		return true
	}
	s.Transmit(&s.Session, s.ConnTo(p), cmd, r, size)
	return true
}

// sameServer executes a command whose keys must all be at one place.
func (s *Session) sameServer(cmd *command.Command, r *resp.Request, size int) (done bool) {
	var keys locate.Keys
	s.Checker().Check(&keys, cmd, r.Args)
	switch done = s.sendTogether(&keys, cmd, r, size); {
	case done && keys.Mixed:
		s.Checker().CountKeys(&keys, cmd, r.Args)
	case done:
		s.Checker().NoteAnchored(&keys, cmd, r.Args)
	}
	return done
}

// sendTogether sends a command to the place of its keys, or answers with their error.
func (s *Session) sendTogether(keys *locate.Keys, cmd *command.Command, r *resp.Request, size int) (done bool) {
	place := keys.Place
	switch {
	case keys.Text != "":
		if scripts.IsRefusedAsMixed(keys, cmd, r.Args) {
			s.NoteRefused(misfit.Apart, cmd, keys.First)
		}
		s.Fail(keys.Text)
		return true
	case !keys.Found:
		place = s.AnyPlace()
	case cmd.Blocks(r.Args):
	case s.core.Readers != nil:
		place = s.PlaceForRead(cmd, place, keysOf(cmd, r.Args))
	}
	switch {
	case scripts.Runs(cmd.ID()) && !keys.Invalid:
		return s.callScript(place, keys, cmd, r, size)
	case !keys.Found && s.core.Servers.Snapshot().IsCluster(place.Server): // follow redirects, because the node may find keys that Ringmain has not found
		return s.sendToNode(place, s, cmd, r, size)
	case cmd.Blocks(r.Args):
		return blocking.Execute(&s.Session, s.Redirects(), &s.call, place, cmd, r, size)
	case cmd.MayBlockUnannounced():
		return s.sendApart(place, cmd, r, size)
	}
	return s.sendWhole(place, cmd, r, size)
}

// keysOf returns the number of keys of a request. It stops counting at 2, because callers only need to know whether there
// are several.
func keysOf(cmd *command.Command, args [][]byte) (n int) {
	if cmd.Policy == command.Forward {
		return 1
	}
	keys := cmd.KeyPositions(args)
	for n < 2 {
		if _, ok := keys.Next(); !ok {
			break
		}
		n++
	}
	return n
}
