package backend

import (
	"ringmain/internal/metric"
	"ringmain/internal/servererr"
)

// Reject is Refusal for a caller that answers a command with the error. It counts the command as failed.
func (c *Conn) Reject() *Failure {
	f := c.Refusal()
	if f != nil {
		c.countRejected()
	}
	return f
}

func (c *Conn) countRejected() { c.server.stats.Failed[metric.FailedUnreachable]++ }

func (s *Server) countRefused() { s.stats.Failed[metric.FailedRefused]++ }

func (c *Conn) countUnanswered(e *entry) {
	if !e.internal {
		c.countRejected()
	}
}

// countError counts the error reply to e. It sees only the first piece, so a code that is split between two reads counts
// as metric.FailedCommand.
func (c *Conn) countError(e *entry, reply []byte) {
	if e.internal || e.to == nil { // without a Receiver, it has already timed out
		return
	}
	cause := metric.FailedCommand
	switch servererr.KindOf(reply[1:]) {
	case servererr.NoScript, servererr.ExecAborted: // the script is sent next; the command that aborted the transaction was counted
		return
	case servererr.Moved, servererr.Ask, servererr.TryAgain, servererr.ClusterDown:
		if c.server.opt.Cluster { // counted as redirects, and sent again
			return
		}
		cause = metric.FailedRefused
	case servererr.OutOfMemory:
		cause = metric.FailedOOM
	case servererr.ReadOnly, servererr.CannotSave, servererr.Loading, servererr.Busy, servererr.PrimaryDown, servererr.NoReplicas, servererr.NeedsPassword:
		cause = metric.FailedRefused
	}
	c.server.stats.Failed[cause]++
}
