package simtest

import (
	"context"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// These mutants of a move need an order of events that few random runs have.
var (
	sparesLateWrites = hideConns("no fence on the source", "@")
	sparesLateCopies = hideConns("no fence on the destination", peers.CopierSuffix+" ")
)

// In these scripts, the key moves from a to d. It must never be missing, unless a client has deleted it.
func TestMovesOfADurablePoolLoseNoWriteAndUndoNoDeletion(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "a write reaches the source after the switch", durable: true, fleet: true, catches: []cacheMutant{sparesLateWrites}, play: func(s *cacheScene) {
			s.useKey(nodeD, nodeA)
			s.operate(s.changeOf(state.AddServer, nodeD))
			s.awaitQuery("the key is copied", func(q query) bool { return q.is("DUMP", s.key) })
			s.follower.control.Pause()
			c := s.connect(s.follower.address(1)).send(s.setKey()...)
			release := s.delayNext(func(q query) bool { return q.is("SET", s.key) })
			s.until("d has keys", func() bool { return s.main.rerouter.Slot("d") >= 0 })
			release()
			c.succeeds()
			s.read(s.main)
		}},
		{name: "the copy of a cancelled move arrives after the next one", durable: true, catches: []cacheMutant{sparesLateCopies}, play: func(s *cacheScene) {
			s.useKey(nodeD, nodeA)
			s.main.file = s.file(s.servers[:4])
			s.main.reload()
			s.awaitQuery("the key is copied", func(q query) bool { return q.is("DUMP", s.key) })
			release := s.delayNext(func(q query) bool { return q.is("RESTORE", s.key) })
			s.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Steer(ctx, move.Order{Cancel: true}) })
			s.until("the move is cancelled", func() bool { return s.main.rerouter.Move().Phase == move.Cancelled })
			s.resize(4)
			s.deleteKey()
			release()
			s.read(s.main)
		}},
		{name: "a deleted key moves back", durable: true, catches: []cacheMutant{keepsLeftovers}, play: func(s *cacheScene) {
			s.useKey(nodeD, nodeA)
			s.resize(4)
			s.read(s.main)
			s.deleteKey()
			s.resize(3)
			s.read(s.main)
		}},
	})
}

func (s *cacheScene) deleteKey() {
	s.require("the key is deleted", s.try(s.main, func() []string { return []string{"DEL", s.key} }))
}
