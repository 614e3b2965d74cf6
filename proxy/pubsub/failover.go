package pubsub

import (
	"slices"
	"time"
)

// failoverPatience is how long subscribers stay connected after the loop has lost its connection to a node with replicas.
const failoverPatience = 5 * time.Second

// lost is called when the connection to a server that carries messages was lost. A node with replicas may be about to fail over, and
// then nobody can publish there until the loop has subscribed on the next primary. Up finds out whether that was so.
func (s *subscriber) lost() {
	core := s.pool.l.core
	if !core.Servers.Server(s.index).Replicated() {
		s.pool.missed(lostConnection)
		return
	}
	s.stopPatience()
	s.patience = core.Events.After(failoverPatience, func() {
		s.patience = nil
		s.pool.missed(lostConnection)
	})
}

func (s *subscriber) stopPatience() {
	if s.patience != nil {
		s.patience.Stop()
		s.patience = nil
	}
}

// failsOver reports whether the server's node takes no commands because of a failover.
func (s *subscriber) failsOver() bool { return slices.Contains(s.pool.keeping.FailingOver, s.index) }
