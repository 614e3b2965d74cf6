package backend

import (
	"bytes"

	"ringmain/internal/metric"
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
	switch code, _, _ := bytes.Cut(reply[1:], []byte(" ")); string(code) {
	case "NOSCRIPT", "EXECABORT": // the script is sent next; the command that aborted the transaction was counted
		return
	case "MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN":
		if c.server.opt.Cluster { // counted as redirects, and sent again
			return
		}
		cause = metric.FailedRefused
	case "OOM":
		cause = metric.FailedOOM
	case "READONLY", "MISCONF", "LOADING", "BUSY", "MASTERDOWN", "NOREPLICAS", "NOAUTH":
		cause = metric.FailedRefused
	}
	c.server.stats.Failed[cause]++
}
