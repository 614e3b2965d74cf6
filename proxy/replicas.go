package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/replica"
	"ringmain/router"
)

// placeForRead returns the place to which a command is sent. p is the place of the command's keys, and keys is their
// number. If the command only reads, and the pool reads from replicas, the result is usually a replica. Otherwise, it
// is p.
func (s *Session) placeForRead(cmd *command.Command, p router.Place, keys int) router.Place {
	if s.core.Readers == nil {
		return p
	}
	return s.chooseReplica(cmd, p, keys)
}

// chooseReplica is the part of placeForRead that chooses the server. Config.Readers must not be nil.
func (s *Session) chooseReplica(cmd *command.Command, p router.Place, keys int) router.Place {
	return s.reader().Place(cmd, p, keys)
}

// reader returns what package replica needs to know about the client.
func (s *Session) reader() replica.Reader {
	return replica.Reader{
		Servers: &s.core.Servers, Turns: &s.core.replicaTurns,
		Protocol: s.client.Protocol, Database: s.client.Database, Watches: s.tx != nil || s.tracking != nil,
	}
}

// PlaceForRead implements manykeys.Session.
func (h *host) PlaceForRead(cmd *command.Command, p router.Place, keys int) router.Place {
	return h.session().placeForRead(cmd, p, keys)
}
