package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/replica"
	"ringmain/router"
)

// replicaChoice is a loop's state for choosing which replica executes a read.
type replicaChoice struct {
	next  int            // where the next search begins; it grows with each choice, so that equally good replicas take turns
	parts []router.Place // the place that was chosen for each part of a split command, see placesForRead
}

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
	list := s.core.Servers.Readers(p.Server)
	if len(list) == 0 || !s.mayUseReplica(cmd, p, keys) {
		return p
	}
	s.core.replicaChoice.next++
	return s.reader().Choose(list, s.core.replicaChoice.next, p)
}

// reader returns what package replica needs to know about the client.
func (s *Session) reader() replica.Reader {
	return replica.Reader{Servers: &s.core.Servers, Protocol: s.client.Protocol, Database: s.client.Database}
}

// mayUseReplica reports whether a replica may execute a command. p is the place of the command's keys, and keys is
// their number. If a client watches or tracks keys, it always reads from the primary, because only the primary watches
// or tracks them. In a Redis Cluster, the primary also gets all requests with several keys: some of the keys can be
// moving to another node, and replicas do not know about that.
func (s *Session) mayUseReplica(cmd *command.Command, p router.Place, keys int) bool {
	return cmd.OnReplica() && s.tx == nil && s.tracking == nil && (keys < 2 || p.HashSlot == 0)
}

// placesForRead is called when a command is split because its keys are on several servers. It chooses the place to
// which each part is sent (see placeForRead). The resulting function returns the place of a part, and is valid until
// the next command is split.
func (s *Session) placesForRead(cmd *command.Command) func(part int) router.Place {
	c := s.core
	c.replicaChoice.parts = c.replicaChoice.parts[:0]
	for g := range c.split.Groups() {
		c.replicaChoice.parts = append(c.replicaChoice.parts, s.chooseReplica(cmd, c.split.Place(g), len(c.split.KeysOf(g))))
	}
	return c.placeOfPart
}

func (c *Core) placeOfPart(part int) router.Place { return c.replicaChoice.parts[part] }
