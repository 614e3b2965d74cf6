package session

import (
	"ringmain/internal/command"
	"ringmain/proxy/replica"
	"ringmain/router"
)

// PlaceForRead returns the place to which a command is sent. p is the place of the command's keys, and keys is their
// number. If the command only reads, and the pool reads from replicas, the result is usually a replica. Otherwise, it
// is p.
func (s *Session) PlaceForRead(cmd *command.Command, p router.Place, keys int) router.Place {
	if s.Loop.Readers == nil {
		return p
	}
	return s.chooseReplica(cmd, p, keys)
}

// chooseReplica is the part of PlaceForRead that chooses the server. Config.Readers must not be nil.
func (s *Session) chooseReplica(cmd *command.Command, p router.Place, keys int) router.Place {
	return s.Reader().Place(cmd, p, keys)
}

// Reader returns what package replica needs to know about the client.
func (s *Session) Reader() replica.Reader {
	return replica.Reader{
		Servers: &s.Loop.Servers, Turns: &s.Loop.replicaTurns,
		Protocol: s.client.Protocol, Database: s.client.Database, Watches: s.tx != nil || s.tracker != nil,
	}
}
