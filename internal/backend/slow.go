package backend

import (
	"sync/atomic"
	"time"
)

// A server that executes a slow command answers nobody else. This file tells the health checks when that can explain its silence.
// A cache has stricter rules, in causes.go.

// slowRequests counts the pending requests that can take long, on all loops.
type slowRequests struct {
	// scripts counts those that only scripts make slow, and others the rest.
	scripts, others atomic.Int64
	// scriptSilence is Replication.ScriptSilence.
	scriptSilence atomic.Int64
}

func (s *slowRequests) counterFor(e *entry) *atomic.Int64 {
	if e.script || e.brief || e.queued { // EXEC stands for its whole transaction
		return &s.scripts
	}
	return &s.others
}

// countSlow counts a request if it can take long. Requests on the connection for subscriptions also have the long timeout, but do not
// keep the server from answering other requests.
func (c *Conn) countSlow(e *entry, request []byte) {
	switch {
	case !e.slow || c.pubSub != nil:
	case c.server.opt.Reroutes:
		if c.findJob(e, request); c.state == ready {
			c.countCause(e)
		}
	default:
		e.countedSlow = true
		c.server.opt.Facts.slow.counterFor(e).Add(1)
	}
}

// uncountSlow is called when a request ends, or is given up.
func (c *Conn) uncountSlow(e *entry) {
	if e.work != noWork {
		c.endJob(e, false)
	} else if e.countedSlow {
		e.countedSlow = false
		c.server.opt.Facts.slow.counterFor(e).Add(-1)
	}
}

// Slow reports whether any pending request would explain a silence of the server.
func (f *Facts) Slow() bool { return f.slow.any() || f.causes.plausible() != noWork }

func (s *slowRequests) any() bool { return s.others.Load() > 0 || s.scripts.Load() > 0 }

// Excuse returns for how long the pending requests can keep the server from giving any answer, even BUSY. It is 0 if none is slow. slow is
// Options.Slow.
func (f *Facts) Excuse(slow time.Duration) time.Duration {
	longest := 2 * slow // one slow command can begin as another ends, before the server has answered anybody else
	switch f.causes.plausible() {
	case scriptWork:
		return min(maxScriptSilence, longest)
	case commandWork:
		return longest
	}
	switch limit := time.Duration(f.slow.scriptSilence.Load()); {
	case !f.slow.any():
		return 0
	case f.slow.others.Load() == 0 && limit > 0:
		return min(limit, longest)
	}
	return longest
}
