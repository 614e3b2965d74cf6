package cluster

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/replica"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/router"
)

// Command is a request to a Redis Cluster with a single command. It implements backend.Receiver: if a node returns
// a redirect, the Command follows it. It passes the final reply or failure on to its receiver.
type Command struct {
	Request
	receiver backend.Receiver
	seq      uint64
	cmd      *command.Command
	text     []byte // the request
	// short is the memory for the field text if the request is not too long. It is a part of the Command, so that
	// the CPU usually has it in its cache.
	short [96]byte
}

// Follow returns the Receiver for a request that is about to be sent to p. The result follows redirects, passes the
// final reply or failure on to the given receiver, and has its own copy of the request.
func (c *Client) Follow(receiver backend.Receiver, p router.Place, cmd *command.Command, request []byte) *Command {
	n := c.loop.commands.Get()
	if n.text == nil { // n is new
		n.Resender, n.text = n, n.short[:0]
	}
	n.Begin(c, p)
	n.receiver, n.cmd, n.text = receiver, cmd, append(n.text[:0], request...)
	c.s.CountCopy(len(n.text))
	return n
}

// Reply implements backend.Receiver.
func (n *Command) Reply(seq uint64, b []byte, last bool) {
	receiver := n.receiver
	if last {
		n.release()
	}
	receiver.Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (n *Command) Failed(seq uint64, f *backend.Failure) {
	if n.seq = seq; f.Redirect != nil && !replica.Answered(n.receiver) {
		n.Redirect(f)
		return
	}
	n.GiveUp(f)
}

// LoadScripts implements Resender.
func (n *Command) LoadScripts(conn *backend.Conn) {
	if scripts.ByDigest(n.cmd) {
		if script := n.c.s.Loop.Scripts.FindText(command.ArgumentsOf(nil, n.text)[1]); script != nil && !script.LoadedOn(conn) {
			n.c.s.Loop.LoadScript(script, conn)
		}
	}
}

// SendAgain implements Resender.
func (n *Command) SendAgain(conn *backend.Conn) {
	if scripts.Runs(n.cmd.ID()) {
		n.sendScript(conn, n.c.s.Watches(conn))
		return
	}
	conn.Send(n, n.seq, n.text, n.cmd.MayWrite(), n.cmd.Slow)
}

// FirstKey returns the first key of the request.
func (n *Command) FirstKey() []byte { return n.cmd.FirstKey(command.ArgumentsOf(nil, n.text)) }

// Uses implements Resender.
func (n *Command) Uses(key []byte) bool {
	return n.cmd.HasKey(command.ArgumentsOf(nil, n.text), key)
}

// GiveUp implements Resender.
func (n *Command) GiveUp(f *backend.Failure) {
	receiver, seq := n.receiver, n.seq
	n.release()
	receiver.Failed(seq, f)
}

const (
	// A loop keeps at most keptCommands unused Commands for reuse, and as many replicaReads.
	keptCommands = 4096
)

// release is called when the command has its reply or has failed. It keeps the Command for reuse, unless the
// command was redirected or its request is large.
func (n *Command) release() {
	reusable := n.failure == nil && !n.inBatch
	n.Done()
	n.c.s.CountCopy(-len(n.text))
	loop := n.c.loop
	if !reusable || cap(n.text) > session.KeptRequest {
		return
	}
	n.c, n.receiver, n.AnyOrder = nil, nil, false // the next command overwrites the other fields, or they are still zero
	loop.commands.Put(n, keptCommands)
}
