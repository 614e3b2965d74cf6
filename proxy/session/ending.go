package session

import (
	"time"

	"ringmain/internal/metric"
)

// Drain ends each session as soon as the session has sent its pending replies. Ringmain executes no more commands, and
// disconnects new clients at once. done is called when all sessions have ended. This may happen before Drain returns.
// Drain is called once, on the loop.
func (l *Loop) Drain(done func()) {
	l.drained = done
	for _, s := range l.sessions {
		s.Drain()
	}
	l.reportDrained()
}

// draining reports whether Drain was called.
func (l *Loop) draining() bool { return l.drained != nil }

// reportDrained calls the function that was passed to Drain, but only if all sessions have ended.
func (l *Loop) reportDrained() {
	if l.drained != nil && len(l.sessions) == 0 && !l.drainReported {
		l.drainReported = true
		l.drained()
	}
}

// drainRetry is how long unblockForDrain waits before it tries again to end a blocking command.
const drainRetry = 100 * time.Millisecond

// unblockForDrain ends the client's blocking command as if it had timed out. It repeats this until the command has
// ended, because the command may not have reached the server yet.
func (s *Session) unblockForDrain() {
	if s.gone || !s.waits.has(inBlockingCommand) {
		return
	}
	s.handler.Unblock("TIMEOUT", func(found int64) {
		if found == CannotUnblock && s.waits.has(inBlockingCommand) && !s.gone { // the server cannot end the command, so do not wait for its reply
			s.disconnectBlocked()
		}
	})
	s.Loop.After(drainRetry, s.unblockForDrain)
}

// WatchIdle starts the timer that disconnects idle clients, if there is a time limit for them. It is called again when
// the limit changes.
func (l *Loop) WatchIdle() {
	if limit := l.records.ClientIdle(); limit > 0 && l.idleTimer == nil {
		l.idleTimer = l.After(idleInterval(limit), l.closeIdle)
	}
}

// idleInterval returns the time between two searches for idle clients. limit is the time after which an idle client is
// disconnected. Ringmain only notices idle clients at these searches, so it disconnects them up to 10 % later than
// limit says.
func idleInterval(limit time.Duration) time.Duration {
	return min(max(limit/10, 10*time.Millisecond), time.Second)
}

// closeIdle disconnects the clients that have been idle for too long. As in Redis, they get no
// message. Clients that wait for a reply or for messages are not idle.
func (l *Loop) closeIdle() {
	l.idleTimer = nil
	now, limit := l.Elapsed(), l.records.ClientIdle()
	for _, s := range l.sessions {
		if limit > 0 && !s.gone && !s.closing && !s.waits.has(inputPaused) && s.outage == nil && !s.client.Subscribed && !s.monitoring && s.replies.empty() && s.conn.Buffered() == 0 && now-s.lastInput >= limit {
			l.Log.Debug("idle client closed (timeouts.client_idle)", "client", s.conn.RemoteAddr(), "id", s.client.ID)
			l.stats.Cut[metric.CutIdle]++
			s.End()
		}
	}
	l.WatchIdle()
}

// Kill disconnects the client at once, for CLIENT KILL. Pending commands get no reply.
func (s *Session) Kill() {
	s.gone = true
	s.Loop.stats.Cut[metric.CutKilled]++
	s.Loop.Log.Debug("client ended (CLIENT KILL)", "client", s.conn.RemoteAddr(), "id", s.client.ID)
	s.handler.Release()
	if s.conn.Buffered() == 0 {
		s.conn.CloseAfterFlush() // like Redis, without the TCP reset of an abort
		return
	}
	s.abort()
}

// disconnectBlocked disconnects a client without waiting for its blocking command. It is usually called because the
// client has closed its sending side. Like Redis, Ringmain then assumes that the client no longer wants a reply. So a
// BLPOP, for example, must not remove an element for this client.
func (s *Session) disconnectBlocked() {
	s.gone = true
	s.conn.CloseAfterFlush()
	s.handler.Release()
}

// HangUp closes the client's connection instead of completing the reply in slot seq, and logs the reason.
func (s *Session) HangUp(seq uint64, reason string) {
	if s.gone {
		return
	}
	sl := s.replies.at(seq)
	sl.result = metric.ResultUncertain
	s.count(seq, sl)
	s.dropSlots()
	s.hangUp(reason)
}

// hangUp closes the connection after the pending replies, because the next command can get no correct reply. Libraries try again
// after a lost connection, but not after an error that Redis would not send.
func (s *Session) hangUp(reason string) {
	s.Loop.stats.Cut[metric.CutServer]++
	s.Loop.Log.Warn("client disconnected", "reason", reason, "client", s.conn.RemoteAddr(), "id", s.client.ID, "name", s.client.Name)
	s.End()
}

// CannotUnblock is the result of Unblock if a server refuses CLIENT UNBLOCK, or does not know this command.
const CannotUnblock = -1

// MissMessages ends the session after its pending replies, because the client may have missed published messages. It returns false
// if the session is already ending.
func (s *Session) MissMessages() bool {
	if s.gone || s.closing {
		return false
	}
	s.Loop.stats.Cut[metric.CutMessages]++
	s.Drain()
	return true
}
