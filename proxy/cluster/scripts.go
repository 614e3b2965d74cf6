package cluster

import (
	"bytes"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/servererr"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// A script can write and then return the very text of a redirect. So a node of a Redis Cluster gets each script between
// MULTI and EXEC: whatever the script returns is inside the array from EXEC, and the node's own errors are outside.
//
// A node refuses the transaction if its memory is full, or if the account may not use MULTI. It then gets the script
// bare, directly behind a probe: the same command with the same keys, but without a script. An error only counts as a
// redirect if the probe got the same one.

// scriptAttempt is one attempt to run the script of a Command. It implements backend.Receiver, with the steps as
// sequence numbers, and passes one outcome on to the Command.
type scriptAttempt struct {
	n       *Command // nil once it has the outcome
	conn    *backend.Conn
	node    *nodeTraits
	header  string // what precedes the script's reply in the reply to EXEC
	inMulti bool   // the node has accepted MULTI
	passing bool   // the reply that is arriving is the outcome
	held    []byte // the beginning of that reply, while this is not known
	probed  []byte // the reply to the probe
	// open counts the steps that can run the script and have not ended: the script itself, and EXEC. They can fail in any
	// order, so the failure waits for both.
	open    int
	failure *backend.Failure
}

const (
	stepProbe uint64 = iota
	stepMulti
	stepScript
	stepExec
)

// How long a node gets bare scripts after it has refused a transaction.
const (
	bareWhenFull   = time.Second
	bareWhenDenied = time.Minute
)

// SendScript sends a request that calls a script or function to the node at p, on conn, and follows redirects. The
// receiver gets the outcome with the number seq. watches is the result of Session.Watches. SendScript reports whether it has
// sent a probe.
func (c *Client) SendScript(receiver backend.Receiver, seq uint64, p router.Place, conn *backend.Conn, watches bool, cmd *command.Command, request []byte) (probed bool) {
	n := c.Follow(receiver, p, cmd, request)
	n.seq = seq
	if node := c.loop.traitsOf(p.Server); !node.takesMulti && c.s.Loop.Elapsed() >= node.bareUntil {
		c.SentKeys(p, 2) // if the node refuses the transaction, no later command must have overtaken it
	}
	return n.sendScript(conn, watches)
}

// sendScript makes an attempt on conn, which leads to n.target. It reports whether it has sent a probe.
func (n *Command) sendScript(conn *backend.Conn, watches bool) (probed bool) {
	c, mayWrite := n.c, n.cmd.MayWrite()
	target, asking := n.target, n.asking
	a := &scriptAttempt{n: n, conn: conn, open: 1, node: c.loop.traitsOf(target)}
	bare := watches || c.s.Loop.Elapsed() < a.node.bareUntil // EXEC would end the client's WATCH
	// All steps are slow, because a node holds back their replies while the script runs.
	ask := func() {
		if asking {
			conn.Send(session.Ignore{}, 0, session.RequestAsking, false, true)
		}
	}
	if probed = bare || !a.node.takesMulti; probed {
		conn.Send(a, stepProbe, n.probe(), false, true)
		ask()
	}
	if bare {
		conn.Send(a, stepScript, n.text, mayWrite, true)
		return probed
	}
	a.header, a.open = "*1\r\n", 2
	conn.Send(a, stepMulti, session.RequestMulti, false, true)
	if probed && asking { // a refused MULTI would use up the earlier ASKING
		a.header = "*2\r\n+OK\r\n"
		ask()
	}
	conn.Send(a, stepScript, n.text, mayWrite, true)
	conn.Send(a, stepExec, session.RequestExec, mayWrite, true)
	return probed
}

// probe returns a request that a node permits and redirects like n, but that does nothing.
func (n *Command) probe() []byte {
	args := command.ArgumentsOf(nil, n.text)
	last, keys := 2, n.cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		last = i
	}
	args[1] = nil // the script, its digest or the name of the function
	return resp.AppendCommand(nil, args[:last+1]...)
}

// Reply implements backend.Receiver.
func (a *scriptAttempt) Reply(step uint64, b []byte, last bool) {
	switch {
	case a.n == nil:
		return
	case a.passing:
		a.pass(b, last)
		return
	case a.failure != nil:
		if last {
			a.Failed(step, a.failure)
		}
		return
	case len(a.held) > 0:
		b = append(a.held, b...)
	}
	a.held = nil
	switch {
	case step == stepExec && len(b) > len(a.header) && string(b[:len(a.header)]) == a.header:
		a.node.takesMulti = true
		a.pass(b[len(a.header):], last)
	case step == stepScript && (len(b) > session.MaxReason || !a.inMulti && b[0] != '-'): // no redirect
		a.pass(b, last)
	case !last:
		a.held = bytes.Clone(b[:min(len(b), session.MaxReason)])
	default:
		a.examine(step, b)
	}
}

// examine handles a complete reply that may not be the outcome.
func (a *scriptAttempt) examine(step uint64, reply []byte) {
	text, isError := resp.ErrorText(reply)
	switch {
	case step == stepProbe:
		a.probed = bytes.Clone(reply)
	case step == stepMulti:
		if a.inMulti = !isError; isError { // the script runs bare
			a.refused(text)
			a.n.c.s.DropCached() // CLIENT CACHING has applied to MULTI
		}
	case step == stepExec: // redirects do not arrive here, see Failed
		a.retryBare(bytes.TrimPrefix(text, []byte("EXECABORT Transaction discarded because of: ")))
	case !isError: // QUEUED
		a.open--
	case a.inMulti && servererr.KindOf(text) == servererr.OutOfMemory: // a full node queues nothing, but runs scripts that need no memory
		a.retryBare(text)
	default:
		if a.inMulti || bytes.Equal(reply, a.probed) {
			if f := a.conn.RedirectFailure(reply); f != nil {
				a.fail(f)
				return
			}
		}
		a.pass(reply, true)
	}
}

// refused records that the node has refused the transaction with an error.
func (a *scriptAttempt) refused(text []byte) {
	pause := bareWhenFull
	if session.RefusesForGood(text) {
		pause = bareWhenDenied
	}
	a.node.takesMulti, a.node.bareUntil = false, a.n.c.s.Loop.Elapsed()+pause
}

// retryBare is called when the node has discarded the transaction. The script is sent again like a redirected command.
// If it is too late for that, the client gets the node's error.
func (a *scriptAttempt) retryBare(text []byte) {
	if len(text) == 0 {
		a.fail(&backend.Failure{Uncertain: true, Text: session.ErrMismatch})
		return
	}
	a.refused(text)
	a.fail(&backend.Failure{Text: string(text), Redirect: &backend.Redirect{Kind: backend.Later}})
}

// Failed implements backend.Receiver.
func (a *scriptAttempt) Failed(step uint64, f *backend.Failure) {
	a.held, a.passing = nil, false
	if a.n == nil || step < stepScript {
		return
	}
	a.failure = worse(a.failure, f)
	if a.open--; a.open == 0 {
		a.fail(a.failure)
	}
}

// worse returns the failure that promises less about the command's effects. known may be nil.
func worse(known, f *backend.Failure) *backend.Failure {
	if known == nil || f.Unconfirmed || f.Uncertain && !known.Uncertain {
		return f
	}
	return known
}

// pass passes on a piece of the script's reply.
func (a *scriptAttempt) pass(b []byte, last bool) {
	n := a.n
	if a.passing = !last; last {
		a.n = nil
	}
	n.Reply(n.seq, b, last)
}

func (a *scriptAttempt) fail(f *backend.Failure) {
	n := a.n
	a.n = nil
	n.Failed(n.seq, f)
}
