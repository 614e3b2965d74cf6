package session

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/metric"
)

// serverWait describes the latest command that a server has not admitted. Only the statistics read it.
type serverWait struct {
	server *backend.Server // nil once the session is woken
	cause  metric.WaitCause
	// slot is the reply slot that the command will get, which tells it from the next command.
	slot uint64
	// By the loop's Elapsed: when the command first had to wait, and when it was last woken.
	since, woken time.Duration
}

// noteWait notes that the current command waits for a server. cause applies unless the server has an Obstacle.
func (s *Session) noteWait(server *backend.Server, cause metric.WaitCause) {
	w, now := s.serverWait, s.Loop.Elapsed()
	if w == nil {
		w = &serverWait{since: now}
		s.serverWait = w
	} else if w.slot != s.replies.tail || w.server == nil && now-w.woken > MaxPause { // an immediate error takes no slot
		w.since = now
	}
	w.server, w.cause, w.slot = server, cause, s.replies.tail
}

// wake is called when the command may try again. w may be nil.
func (w *serverWait) wake(now time.Duration) {
	if w != nil && w.server != nil {
		w.server, w.woken = nil, now
	}
}

// WaitForMove makes the current command wait for the next step of a move, see servers.Set.AwaitBusy. server has its keys.
func (s *Session) WaitForMove(server int32) {
	s.waits.add(forWritable)
	s.noteWait(s.Loop.Servers.Server(server), metric.WaitHeld)
	s.Loop.Servers.AwaitBusy(s)
}

// addWaits adds the commands that wait in their sessions to the statistics of the loop's servers.
func (l *Loop) addWaits(stats []ServerStats) {
	servers, now := l.Servers.Servers(), l.Elapsed()
	add := func(number int, otherwise metric.WaitCause, commands int, since time.Duration) {
		if number >= 0 && number < len(servers) {
			stats[number].Waits.Add(metric.Wait{Cause: servers[number].Obstacle(otherwise), Commands: commands, Oldest: now - since})
		}
	}
	for _, s := range l.sessions {
		if !s.waits.has(forWritable|forServer|forTurn) || s.gone { // forTurn: between two attempts
			continue
		}
		switch o, w := s.outage, s.serverWait; {
		case o != nil && o.stalled > 0:
			for seq := range s.replies.unfinished {
				if k := s.replies.at(seq).kept; k != nil && k.phase == stalled {
					add(likeliest(servers, k.servers), metric.WaitDown, 1, k.since)
				}
			}
		case w != nil && w.server != nil:
			since := w.since
			if o != nil && o.since != 0 {
				since = min(since, o.since)
			}
			add(slices.Index(servers, w.server), w.cause, 1, since)
		case o != nil && o.since != 0:
			number := slices.Index(servers, o.server)
			if number < 0 {
				number = likeliest(servers, o.needs)
			}
			add(number, metric.WaitDown, max(1, o.queuedCommands()), o.since)
		}
	}
}

// queuedCommands counts the commands that wait to be executed again.
func (o *outage) queuedCommands() (n int) {
	for _, e := range o.queue {
		if e.kind != toReply {
			n++
		}
	}
	return n
}

// likeliest returns the number of the first server in a set of serverBit that is down, or else of its first server, or -1.
func likeliest(servers []*backend.Server, set uint64) int {
	first := -1
	for number, server := range servers {
		switch {
		case serverBit(int32(number))&set == 0 || server.Closed() || server.Name() == "": // an empty slot can share the bit
		case server.Down():
			return number
		case first < 0:
			first = number
		}
	}
	return first
}
