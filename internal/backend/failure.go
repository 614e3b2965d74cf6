package backend

import (
	"fmt"
	"time"

	"github.com/tidwall/redcon"
)

// Failure says why a request got no reply. Several requests can share a Failure, so it must never be changed.
type Failure struct {
	// Uncertain is set if the command may have changed data. If Uncertain is not set, either the server has not executed
	// the command, or the command only reads data.
	Uncertain bool
	// Unconfirmed is set, together with Uncertain, if the server may still execute the command.
	Unconfirmed bool
	// TookNothing is set, together with Uncertain, if the reply to a blocking request was a null or an error, and was lost at the gate.
	TookNothing bool
	// Outage is set if the server is down or out of reach, and the command has changed nothing.
	Outage bool
	// Closed is set, together with Outage, if the server has closed the connection.
	Closed bool
	// Node is the name of the server in the configuration.
	Node string
	// RunID identifies the server process that a pending request was for when its connection failed. It is "" for other failures, or if
	// the process is not known.
	RunID string
	// Text is the error for the client, without '-' and CRLF.
	Text string
	// Reason is the part of Text that says what is wrong, such as "did not answer within 1s".
	Reason string
	// If Ringmain could not connect, Cause is the original error. It is nil if there was no such error, or if Text already
	// contains this error. Clients must not see Cause, because it can contain details of certificates and networks.
	Cause error
	// Rebuffed is set if an attempt to connect has failed in a way that a slow command on the server cannot cause.
	Rebuffed bool
	// RefusedHandshake is set if a reply to the handshake was not acceptable, unless Text is the server's own temporary error.
	RefusedHandshake bool
	// Busy is set if the server has answered the handshake with BUSY.
	Busy bool
	// Denied is set if the server has refused or closed a new connection in its handshake, although it keeps others open.
	Denied bool
	// Full is set if the server has refused a new connection because of maxclients.
	Full bool
	// Faulty is set if the server has answered, but not with exactly one complete reply. It would do so again.
	Faulty bool
	// Redirect is set if a node of a Redis Cluster has redirected or delayed the command instead of executing it.
	Redirect *Redirect
}

// AppendReply appends the failure to dst, as an error reply in the Redis protocol.
func (f *Failure) AppendReply(dst []byte) []byte { return redcon.AppendError(dst, f.Text) }

// unconfirmed returns the form of f for a connection whose kill the server has not confirmed.
func (f *Failure) unconfirmed() *Failure {
	if !f.Uncertain {
		return f
	}
	u := *f
	u.Unconfirmed, u.Text = true, f.Text+", or may still be executed"
	return &u
}

// If several requests fail for the same reason, failures has the two possible errors. Requests that may have changed data
// get the error unknown. All other requests get the error notExecuted.
type failures struct{ notExecuted, unknown *Failure }

// errorFor returns the error for the request e. Use it if the server may have received e completely.
func (l failures) errorFor(e *entry) *Failure {
	if e.mayWrite {
		return l.unknown
	}
	return l.notExecuted
}

// of returns copies of the errors that name the server process.
func (l failures) of(runID string) failures {
	notExecuted, unknown := *l.notExecuted, *l.unknown
	notExecuted.RunID, unknown.RunID = runID, runID
	return failures{&notExecuted, &unknown}
}

// label returns the text that describes the server in errors. address is a current or former address of the server, or
// "" if the address is not known. If s has no name, it is not a real server. It stands for the next server of keys that
// are about to move, until Ringmain knows which server this is.
func (s *Server) label(address string) string {
	if s.name == "" {
		return fmt.Sprintf("the next server of this key in pool %q", s.opt.Pool)
	}
	if address == "" {
		return fmt.Sprintf("node %q of pool %q", s.name, s.opt.Pool)
	}
	return fmt.Sprintf("node %q (%s) of pool %q", s.name, address, s.opt.Pool)
}

// failure returns the error for requests that the server has not executed.
func (s *Server) failure(reason string) *Failure { return s.failureAt(s.address, reason) }

func (s *Server) failureAt(address, reason string) *Failure {
	words := reason
	if s.opt.Explain != nil {
		words = s.opt.Explain(reason)
	}
	return &Failure{Outage: true, Closed: reason == reasonClosed, Node: s.name, Reason: reason, Text: "CLUSTERDOWN " + s.label(address) + " " + words}
}

// failures returns the errors for requests that the server may have received.
func (s *Server) failures(reason string) failures { return s.failuresAt(s.address, reason) }

func (s *Server) failuresAt(address, reason string) failures {
	return failures{notExecuted: s.failureAt(address, reason), unknown: &Failure{
		Uncertain: true, Node: s.name, Reason: reason,
		Text: "UNCERTAIN " + s.label(address) + " " + reason + ": the command may have been executed",
	}}
}

func (s *Server) lateFailures(timeout time.Duration) failures {
	return s.failures(fmt.Sprintf("did not answer within %v", timeout))
}

// failAll ends all pending requests with an error. acceptedBytes is the number of bytes on this connection that the
// kernel has accepted. If the end of a request is not among these bytes, the request was not sent completely, so the
// server cannot have executed it. The writes that it can have executed only fail later, see witness.go.
func (c *Conn) failAll(l failures, acceptedBytes uint64) {
	c.tokens = tokens{}
	c.inspection = inspection{}
	c.held = nil
	c.leaveGate()
	if acceptedBytes > 0 {
		l = l.of(c.handshake.runID)
	} else if c.queue.len() > 0 {
		l = l.of(c.server.runID)
	}
	var held []heldFailure
	writes := false
	for n := c.queue.len(); n > 0; n-- {
		c.uncountSlow(c.queue.at(c.queue.head))
		e := *c.queue.at(c.queue.head)
		c.queue.pop()
		if e.to == nil {
			continue
		}
		c.countUnanswered(&e)
		l := l
		if e.tookNothing && !e.started {
			l.unknown = l.unknown.withNothingTaken()
		}
		switch {
		case e.end > acceptedBytes:
			e.to.Failed(e.seq, l.notExecuted)
		case e.overdue:
			held, writes = append(held, heldFailure{e.to, e.seq, c.late}), true
		case c.confirms() && (e.mayWrite || e.started): // the client of an incomplete reply is disconnected, and may have writes pending, too
			held, writes = append(held, heldFailure{e.to, e.seq, l.errorFor(&e)}), writes || e.mayWrite
		default:
			e.to.Failed(e.seq, l.errorFor(&e))
		}
	}
	if d := (&doubt{closed: c.server.loop.Elapsed(), requests: held}); writes {
		d.kill = c.pendingKill()
		c.server.confirm(d)
	} else {
		d.end(true)
	}
}
