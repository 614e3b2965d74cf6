package quorums

import (
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/ioloop"
	"ringmain/proxy"

	"github.com/tidwall/redcon"
)

// executor executes the commands on keys that match one pattern. It implements proxy.Executor. The commands run on the
// event loop of the quorum that stores these keys.
type executor struct {
	quorum  *runner
	engine  func() voting.Engine // returns the lock or counter engine; called on the quorum's loop
	pattern int                  // index of the pattern in the engine's list
	// synchronous is set for commands of the counter engine. They cannot be cancelled, and the engine does not use
	// their arguments after Do has returned.
	synchronous bool
}

// Execute implements proxy.Executor.
func (x *executor) Execute(from ioloop.Loop, call proxy.QuorumCall, done misfit.ReplyFunc) (cancel func()) {
	if from == ioloop.Loop(x.quorum.loop) {
		if !x.synchronous {
			call = call.Copy(nil)
		}
		return x.do(x.command(call), done)
	}
	m := x.quorum.mailboxFor(from)
	c := m.newCommand()
	c.executor, c.cmd, c.done, c.synchronous = x, x.command(call.Copy(&c.memory)), done, x.synchronous
	if !x.synchronous {
		c.cmd.Promise = &c.promise
	}
	m.send(c)
	if x.synchronous {
		return nil
	}
	return func() { m.cancel(c) }
}

// do executes a command on the quorum's event loop.
func (x *executor) do(c voting.Command, done misfit.ReplyFunc) (cancel func()) {
	if text := x.quorum.set.Dispute(&c); text != "" {
		done.Fail(misfit.Failure(text))
		return nil
	}
	return x.engine().Do(c, done)
}

func (x *executor) command(call proxy.QuorumCall) voting.Command {
	return voting.Command{Name: call.Name, Args: call.Args, Keys: call.Keys, Text: call.Text, Protocol: call.Protocol, Pattern: x.pattern}
}

func (q *runner) mailboxFor(from ioloop.Loop) *mailbox {
	for _, m := range q.mailboxes {
		if m.from == from {
			return m
		}
	}
	panic("a command from an unknown event loop")
}

// mailbox carries commands from one event loop to the event loop of a quorum, and carries the replies back. All
// commands of an iteration are sent in a single call of Post, and so are all replies. So each iteration wakes the other
// loop up at most once.
type mailbox struct {
	from, to ioloop.Loop
	// toSend has the commands that wait to be sent, and reusable has finished commands for reuse. Only the event loop
	// `from` uses these two fields. answered has the commands whose replies wait to be sent. Only the event loop `to`
	// uses this field.
	toSend, reusable []*remoteCommand
	answered         []*remoteCommand
	clock            voting.Clock // the quorum's clock
}

const (
	// A mailbox keeps at most maxFreeCommands finished commands for reuse. It does not keep a command if
	// remoteCommand.memory is larger than maxFreeMemory (see proxy.CallBuffer.Size).
	maxFreeCommands = 4096
	maxFreeMemory   = 1024
)

// remoteCommand is a command from a client that is not on the quorum's event loop.
type remoteCommand struct {
	executor    *executor
	cmd         voting.Command
	memory      proxy.CallBuffer // for the arguments of cmd
	synchronous bool             // see executor; if set, the method finish keeps the remoteCommand for reuse
	done        misfit.ReplyFunc // called on the loop that the command came from
	reply       []byte
	err         *misfit.Error // the error in reply
	// promise has the latest time for sending the reply, and another reply to send after that time.
	promise voting.Promise
	onReply misfit.ReplyFunc // called by the engine with the reply, on the quorum's loop
	// cancel is the function that the engine has returned. cancelled is set when the reply is no longer needed. Both are
	// only used on the quorum's loop.
	cancel    func()
	cancelled bool
}

// If the quorum's event loop does not accept a command, the client gets the error busy.
const busy = "NOQUORUM the proxy is too busy, or stopping: the command was not executed"

// newCommand returns a remoteCommand that is not in use. The methods newCommand, finish, send and cancel must be called
// on the client's event loop.
func (m *mailbox) newCommand() *remoteCommand {
	if n := len(m.reusable); n > 0 {
		c := m.reusable[n-1]
		m.reusable = m.reusable[:n-1]
		return c
	}
	c := &remoteCommand{}
	c.onReply = func(reply []byte, err *misfit.Error) {
		c.reply, c.err = reply, err
		if m.answered = append(m.answered, c); len(m.answered) == 1 { // the first reply of this iteration
			m.to.AtEnd(m.sendReplies)
		}
	}
	return c
}

// finish passes the reply to the client's session. If the command has a promise and the reply is now too late, the
// command goes back to be renewed, or else the client gets promise.Instead. A session waits for each command on a lock, so none
// overtakes it. If the quorum no longer uses the command, finish frees it for reuse.
func (m *mailbox) finish(c *remoteCommand) {
	if !c.synchronous && c.promise.Broken(m.clock.Now()) {
		if renew := c.promise.Renew; renew != nil && m.to.Post(renew) {
			return
		}
		c.reply = c.promise.Instead
		m.cancel(c)
	}
	c.done(c.reply, c.err)
	if c.synchronous && len(m.reusable) < maxFreeCommands && c.memory.Size() <= maxFreeMemory {
		*c = remoteCommand{memory: c.memory, onReply: c.onReply}
		m.reusable = append(m.reusable, c)
	}
}

func (m *mailbox) send(c *remoteCommand) {
	if m.toSend = append(m.toSend, c); len(m.toSend) == 1 {
		m.from.AtEnd(m.deliver)
	}
}

// cancel is called when the client no longer needs the reply to a command. It cancels the command.
func (m *mailbox) cancel(c *remoteCommand) {
	m.to.Post(func() { // if the quorum's loop does not accept this call, the command continues
		c.cancelled = true
		if c.cancel != nil {
			c.cancel()
		}
	})
}

// deliver passes the commands of this iteration to the quorum's event loop. If that loop does not accept them, their
// clients get an error.
func (m *mailbox) deliver() {
	list := m.toSend
	m.toSend = nil
	if m.to.Post(func() {
		for _, c := range list {
			m.begin(c)
		}
	}) {
		return
	}
	for _, c := range list {
		c.reply = redcon.AppendError(nil, busy)
		m.finish(c)
	}
}

// begin executes a command.
func (m *mailbox) begin(c *remoteCommand) {
	c.cancel = c.executor.do(c.cmd, c.onReply)
	if c.cancelled && c.cancel != nil { // the call from mailbox.cancel can arrive before the command
		c.cancel()
	}
}

// sendReplies sends the collected replies back to the event loop of the clients. If this loop does not accept them,
// sendReplies tries again a little later.
func (m *mailbox) sendReplies() {
	if len(m.answered) == 0 {
		return
	}
	list := m.answered
	if !m.from.Post(func() {
		for _, c := range list {
			m.finish(c)
		}
	}) {
		m.to.After(ioloop.PostRetryInterval, m.sendReplies)
		return
	}
	m.answered = nil
}
