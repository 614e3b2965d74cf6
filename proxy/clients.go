package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/clients"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/session"
)

// runAllLoops executes a command that concerns all event loops, and not only the loop of this client.
func (s *Session) runAllLoops(cmd *command.Command, args [][]byte) (done bool) {
	switch cmd.ID() {
	case killID:
		return clients.Kill(&s.Session, s.core.Local, args)
	case pauseID:
		s.pauseClients(args)
		return true
	case unpauseID:
		s.unpauseClients()
		return true
	case resetStatID:
		return s.ResetStat()
	case monitorID:
		s.Monitor()
		return true
	case locksID:
		quorumkeys.ListLocks(&s.Session, s.core.Locks, args)
		return true
	case countersID:
		quorumkeys.ListCounters(&s.Session, s.core.Counters, args)
		return true
	case hotKeysID:
		return s.ListHotKeys(args)
	}
	return clients.List(&s.Session, args)
}

var (
	killID      = command.ByName([]byte("client|kill")).ID()
	pauseID     = command.ByName([]byte("client|pause")).ID()
	unpauseID   = command.ByName([]byte("client|unpause")).ID()
	resetStatID = command.ByName([]byte("config|resetstat")).ID()
	monitorID   = command.ByName([]byte("monitor")).ID()
	hotKeysID   = command.ByName([]byte("ringmain|hotkeys")).ID()
	locksID     = command.ByName([]byte("ringmain|locks")).ID()
	countersID  = command.ByName([]byte("ringmain|counters")).ID()
)

// AppendDescription implements local.Describer.
func (s *Session) AppendDescription(dst []byte) []byte { return clients.AppendLine(dst, &s.Session) }

// SampleClients describes at most n clients: first those for which Ringmain stores requests or replies, then others.
// SampleClients is called on the loop. Its running time depends on n, and not on the number of clients.
func (c *Core) SampleClients(n int) []clients.Info {
	var list []clients.Info
	for holder := range c.ClientMemory.Holders {
		if len(list) >= n {
			break
		}
		if s := holder.(*session.Session); !s.Gone() {
			list = append(list, clients.Describe(s))
		}
	}
	for i := 0; i < min(len(c.Sessions()), n) && len(list) < n; i++ {
		if s := c.Sessions()[i]; !s.Gone() && !s.Memory().Watched() {
			list = append(list, clients.Describe(s))
		}
	}
	return list
}
