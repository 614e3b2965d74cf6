package session

import (
	"time"

	"ringmain/proxy/fairness"
)

// Status says what a client is doing.
type Status struct {
	Age, Idle                  time.Duration
	Command                    string // the latest one; "" if it is unknown, or if there was none
	Channels, Patterns, Shards int    // subscriptions
	Queued                     int    // commands after MULTI; -1 outside a transaction
	Input                      int    // bytes that were not processed yet
	Pending                    int    // replies
	Memory                     fairness.Usage

	Monitoring, InMulti, Blocked, Tracking, Closing bool
}

// Status returns what the client is doing now.
func (s *Session) Status() Status {
	now := s.Loop.Elapsed()
	status := Status{
		Age: now - s.openedAt, Idle: now - s.lastInput, Queued: -1,
		Input: s.conn.Kept() + s.backlog.bytes(), Pending: s.replies.len(), Memory: s.Usage(),
		Monitoring: s.monitoring, InMulti: s.InMulti(), Blocked: s.waits.has(inClientPause | inBlockingCommand),
		Tracking: s.tracker != nil, Closing: s.closing,
	}
	status.Channels, status.Patterns, status.Shards = s.handler.Subscriptions()
	if s.tx != nil {
		status.Queued = s.tx.Commands()
	}
	if s.Last != nil {
		status.Command = s.Last.Name
	}
	return status
}
