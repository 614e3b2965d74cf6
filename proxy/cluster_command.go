package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/hedge"
	"ringmain/proxy/redirect"
	"ringmain/router"
)

// nodeCommand is a request to a Redis Cluster with a single command. It implements backend.Receiver: if a node returns
// a redirect, the nodeCommand follows it. It passes the final reply or failure on to its receiver.
type nodeCommand struct {
	redirect.Request
	s        *Session
	receiver backend.Receiver
	seq      uint64
	cmd      *command.Command
	text     []byte // the request
	// short is the memory for the field text if the request is not too long. It is a part of the nodeCommand, so that
	// the CPU usually has it in its cache.
	short [96]byte
}

// following returns the Receiver for a request that is about to be sent to p. The result follows redirects, passes the
// final reply or failure on to the given receiver, and has its own copy of the request.
func (s *Session) following(receiver backend.Receiver, p router.Place, cmd *command.Command, request []byte) *nodeCommand {
	n := s.core.nodeCommands.get()
	if n.text == nil { // n is new
		n.Resender, n.text = n, n.short[:0]
	}
	n.Begin(s.host(), &s.clusterState().order, p)
	n.s, n.receiver, n.cmd, n.text = s, receiver, cmd, append(n.text[:0], request...)
	s.countCopy(len(n.text))
	return n
}

// Reply implements backend.Receiver.
func (n *nodeCommand) Reply(seq uint64, b []byte, last bool) {
	receiver := n.receiver
	if last {
		n.release()
	}
	receiver.Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (n *nodeCommand) Failed(seq uint64, f *backend.Failure) {
	if n.seq = seq; f.Redirect != nil && !hedge.Answered(n.receiver) {
		n.Redirect(f)
		return
	}
	n.GiveUp(f)
}

// LoadScripts implements redirect.Resender.
func (n *nodeCommand) LoadScripts(conn *backend.Conn) {
	c := n.s.core
	if n.cmd.ID() == evalshaID || n.cmd.ID() == evalshaROID {
		if script := c.scripts.FindText(command.ArgumentsOf(nil, n.text)[1]); script != nil && !script.LoadedOn(conn) {
			c.loadScript(script, conn)
		}
	}
}

// SendAgain implements redirect.Resender.
func (n *nodeCommand) SendAgain(conn *backend.Conn) {
	if runsScript(n.cmd.ID()) {
		n.sendScript(conn)
		return
	}
	conn.Send(n, n.seq, n.text, n.cmd.MayWrite(), n.cmd.Slow)
}

// FirstKey implements redirect.Command.
func (n *nodeCommand) FirstKey() []byte { return n.cmd.FirstKey(command.ArgumentsOf(nil, n.text)) }

// Uses implements redirect.Resender.
func (n *nodeCommand) Uses(key []byte) bool {
	return n.cmd.HasKey(command.ArgumentsOf(nil, n.text), key)
}

// GiveUp implements redirect.Resender.
func (n *nodeCommand) GiveUp(f *backend.Failure) {
	receiver, seq := n.receiver, n.seq
	n.release()
	receiver.Failed(seq, f)
}

const (
	// A loop keeps at most keptNodeCommands unused nodeCommands for reuse, and as many replicaReads.
	keptNodeCommands = 4096
	// If the memory for the text of a request has more than keptRequest bytes, it is not kept for reuse.
	keptRequest = 1 << 10
)

// release is called when the command has its reply or has failed. It keeps the nodeCommand for reuse, unless the
// command was redirected or its request is large.
func (n *nodeCommand) release() {
	reusable := n.Reusable()
	n.Done()
	n.s.countCopy(-len(n.text))
	c := n.s.core
	if !reusable || cap(n.text) > keptRequest {
		return
	}
	n.Reset()
	n.s, n.receiver = nil, nil // the next command overwrites the other fields, or they are still zero
	c.nodeCommands.put(n, keptNodeCommands)
}
