package blocking

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// ParseUnblock returns the arguments of CLIENT UNBLOCK: the id of a client, and the reason TIMEOUT or ERROR. If the
// arguments are invalid, text is the error. Otherwise, text is "".
func ParseUnblock(args [][]byte) (id int64, reason, text string) {
	reason = "TIMEOUT"
	switch {
	case len(args) > 4:
		return 0, "", "ERR unknown subcommand or wrong number of arguments for '" + string(args[1][:min(len(args[1]), 128)]) + "'. Try CLIENT HELP."
	case len(args) == 4 && bytes.EqualFold(args[3], []byte("error")):
		reason = "ERROR"
	case len(args) == 4 && !bytes.EqualFold(args[3], []byte("timeout")):
		return 0, "", "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
	}
	id, ok := resp.ParseInteger(args[2])
	if !ok {
		return 0, "", resp.TextNotInteger
	}
	return id, reason, ""
}

// unblocking is the state of a Call for which somebody has sent CLIENT UNBLOCK.
type unblocking struct {
	reason    string // TIMEOUT or ERROR; "" if the call is not being unblocked
	unblocked bool   // the proxy itself has ended the call for this reason
}

// maxUnblockTries limits how often a server is asked to unblock a command that may be on its way there.
const maxUnblockTries = 20

var replyUnblocked = []byte("-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n")

// Unblock ends the call, wherever it waits. The parameters are those of the function Unblock.
func (c *Call) Unblock(reason string, report func(int64)) { c.unblock(reason, report, 1) }

func (c *Call) unblock(reason string, report func(int64), try int) {
	switch {
	case c.unblocked:
		report(1)
		return
	case c.ended() || c.lastRead:
		report(0)
		return
	case c.conn == nil:
		c.endAs(reason)
		report(1)
		return
	}
	c.reason = reason
	if c.s.Servers().Server(c.home.Server).Down() { // it cannot be asked, so the attempt fails, which ends the call
		c.s.Conns().Drop(c.conn)
		report(1)
		return
	}
	Unblock(c.s.Conns().Blocked(), reason, func(found int64) {
		// The client is blocked, but the server does not know it while the command moves.
		moves := c.pausedAt != 0 || c.ends.relative || c.conn != nil && c.conn.Draining()
		switch {
		case c.unblocked:
			report(1)
		case found == 1:
			report(found)
		case found == 0 && moves && !c.ended() && try < maxUnblockTries:
			c.s.Loop.After(session.MinPause, func() { c.unblock(reason, report, try+1) })
		default:
			c.reason = ""
			report(found)
		}
	})
}

// endAs ends a call that is at no server, as CLIENT UNBLOCK does.
func (c *Call) endAs(reason string) {
	c.unblocked = true
	if reason == "ERROR" {
		c.answer(replyUnblocked)
	} else {
		c.timeOut()
	}
}

// Unblock ends the commands that are pending on these connections. reason is TIMEOUT or ERROR. It passes the result to the
// function report: 1 if it has ended a command, 0 if none was waiting, or session.CannotUnblock.
func Unblock(blocked []*backend.Dedicated, reason string, report func(int64)) {
	if len(blocked) == 0 {
		report(0)
		return
	}
	u := &unblockReplies{pending: len(blocked), report: report}
	for _, d := range blocked {
		d.Unblock(reason, u)
	}
}

// unblockReplies collects the replies of servers to CLIENT UNBLOCK. A command such as WAIT can wait on several servers.
type unblockReplies struct {
	pending int   // servers that have not answered
	found   int64 // 1 if a server has ended the client's command, otherwise 0
	report  func(int64)
	refused bool // a server returned an error
}

// Reply implements backend.Receiver.
func (u *unblockReplies) Reply(_ uint64, b []byte, last bool) {
	if n, ok := resp.Integer(b); ok {
		u.found = max(u.found, n)
	}
	u.refused = u.refused || resp.IsError(b)
	if last {
		u.done()
	}
}

// Failed implements backend.Receiver.
func (u *unblockReplies) Failed(uint64, *backend.Failure) { u.done() }

// done is called when a server has answered or failed. After the last server, done calls the function report.
func (u *unblockReplies) done() {
	if u.pending--; u.pending > 0 {
		return
	}
	if u.refused {
		u.found = session.CannotUnblock
	}
	u.report(u.found)
}
