package proxy

import (
	"iter"

	"ringmain/internal/command"
	"ringmain/proxy/clients"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/users"
)

// runAllLoops executes a command that concerns all event loops, and not only the loop of this client.
func (s *Session) runAllLoops(cmd *command.Command, args [][]byte) (done bool) {
	switch cmd.ID() {
	case killID:
		return clients.Kill(s.host(), s.core.Local, args)
	case pauseID:
		s.pauseClients(args)
		return true
	case unpauseID:
		s.unpauseClients()
		return true
	case resetStatID:
		return s.resetStat()
	case monitorID:
		s.monitor()
		return true
	case locksID:
		quorumkeys.List(s.host(), s.core.Locks, args)
		return true
	case hotKeysID:
		return s.listHotKeys(args)
	}
	return clients.List(s.host(), args)
}

var (
	killID      = command.ByName([]byte("client|kill")).ID()
	pauseID     = command.ByName([]byte("client|pause")).ID()
	unpauseID   = command.ByName([]byte("client|unpause")).ID()
	resetStatID = command.ByName([]byte("config|resetstat")).ID()
	monitorID   = command.ByName([]byte("monitor")).ID()
	locksID     = command.ByName([]byte("ringmain|locks")).ID()
)

// LocalAddr implements local.Describer.
func (h *host) LocalAddr() string { return h.conn.LocalAddr() }

// AppendDescription implements local.Describer.
func (h *host) AppendDescription(dst []byte) []byte { return clients.AppendLine(dst, h) }

// User implements clients.Session.
func (h *host) User() *users.User { return h.user }

// Status implements clients.Session.
func (h *host) Status() clients.Status {
	s, now := h.session(), h.core.loop.Elapsed()
	status := clients.Status{
		Age: now - s.openedAt, Idle: now - s.lastInput, Subscriber: s.subscriber, Queued: s.tx.Commands(),
		Input: s.conn.Kept() + s.backlog.bytes(), Pending: s.replies.len(), Memory: s.usage(),
		Monitoring: s.monitoring, InMulti: s.tx.Queueing(), Blocked: s.waits.has(inClientPause | inBlockingCommand),
		Tracking: s.tracking != nil, Closing: s.closing,
	}
	if s.last != nil {
		status.Command = s.last.Name
	}
	return status
}

// AskLoops implements clients.Sender.
func (h *host) AskLoops(question func(iter.Seq[clients.Peer]) clients.Answer, reply func([]clients.Answer) []byte) (done bool) {
	return queryLoops(h.session(), func(c *Core) clients.Answer { return question(c.connected) }, func(seq uint64, answers []clients.Answer, lost bool) {
		if lost {
			h.Reply(seq, []byte(errLoopQuery), true)
			return
		}
		h.Reply(seq, reply(answers), true)
	})
}

// connected yields the loop's clients that are not gone.
func (c *Core) connected(yield func(clients.Peer) bool) {
	for _, s := range c.sessions {
		if !s.gone && !yield(s.host()) {
			return
		}
	}
}
