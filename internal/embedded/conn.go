package embedded

import (
	"bufio"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"

	mini "github.com/alicebob/miniredis/v2/server"
)

// conn is a client's connection. It has three goroutines. readRequests parses the requests, so it also notices if the
// client disconnects during a blocking command. runCommands executes the commands, and the outbox sends the replies.
type conn struct {
	id     int64
	server *server
	tcp    net.Conn
	out    *outbox
	writer *bufio.Writer // the buffer for the replies that peer writes; it is empty between two commands
	peer   *mini.Peer

	requests chan []string
	readErr  error         // the error that has ended readRequests
	runEnded chan struct{} // closed when runCommands has ended

	ended      atomic.Bool // the connection executes no more commands
	subscribed bool        // the client has subscribed to a channel at some time; only used by runCommands
	inMulti    bool        // between MULTI and EXEC or DISCARD; only used by runCommands
	// executing is locked while a command runs.
	executing sync.Mutex
}

func newConn(s *server, id int64, tcp net.Conn) *conn {
	c := &conn{id: id, server: s, tcp: tcp, requests: make(chan []string), runEnded: make(chan struct{})}
	c.out = newOutbox(tcp)
	c.writer = bufio.NewWriter(c.out)
	c.peer = mini.NewPeer(c.writer)
	return c
}

// disconnect closes the connection. The client gets no more replies, and no more commands begin. A blocking command
// that is still running only notices this after server.wake.
func (c *conn) disconnect() {
	c.ended.Store(true)
	c.peer.Close()
	_ = c.tcp.Close()
}

// kill closes the connection. If a command is still running, kill waits until it has ended.
func (c *conn) kill() {
	c.disconnect()
	c.server.wake()
	c.executing.Lock()
	defer c.executing.Unlock()
}

// readRequests parses the requests and passes them to runCommands, until the client disconnects or a request is
// invalid.
func (c *conn) readRequests() {
	defer close(c.requests)
	r := newRequestReader(c.tcp)
	for {
		args, err := r.next()
		if err != nil {
			c.readErr = err
			c.peer.Close()
			c.server.wake()
			return
		}
		select {
		case c.requests <- args:
		case <-c.runEnded:
			return
		}
	}
}

// runCommands executes the requests, and waits before the next one if the client reads its replies too slowly.
func (c *conn) runCommands() {
	defer close(c.runEnded)
	defer c.server.forget(c)
	defer c.out.close()
	defer c.unsubscribe()
	for args := range c.requests {
		if !c.execute(args) {
			return
		}
		c.out.waitForRoom()
	}
	var broken protocolError
	if errors.As(c.readErr, &broken) {
		c.peer.WriteError("ERR Protocol error: " + string(broken))
		c.peer.Flush()
	}
}

// miniredis has additional goroutines for each subscriber, and normally ends them when it closes a connection. But it
// does not know the connections of this package. So unsubscribe ends these goroutines.
func (c *conn) unsubscribe() {
	if !c.subscribed {
		return
	}
	silent := mini.NewPeer(bufio.NewWriter(io.Discard))
	silent.Ctx = c.peer.Ctx
	for _, command := range []string{"DISCARD", "UNSUBSCRIBE", "PUNSUBSCRIBE"} {
		c.server.commands.Dispatch(silent, []string{command})
	}
}

// execute runs a command and queues its reply. It returns false if the connection must end.
func (c *conn) execute(args []string) bool {
	if c.ended.Load() {
		return false
	}
	name := strings.ToUpper(args[0])
	// Do not lock c.executing yet: if two connections killed each other at the same time, both would wait forever.
	if id, ok := killTarget(name, args); ok {
		c.peer.WriteInt(c.killOther(id))
		c.peer.Flush()
		return true
	}
	c.executing.Lock()
	defer c.executing.Unlock()
	if c.ended.Load() {
		return false
	}
	if c.server.precise {
		c.server.expireKeys()
	}
	ok := c.dispatch(name, args)
	c.peer.Flush()
	return ok && !c.peer.Closed()
}

// dispatch executes a command. If the command panics, the client gets an error reply. This is impossible in two cases: a
// part of the reply was already written, or EXEC has executed only some of its commands. dispatch then returns false,
// and the connection must be closed.
func (c *conn) dispatch(name string, args []string) (ok bool) {
	sent := c.out.total()
	defer func() {
		value := recover()
		if value == nil {
			return
		}
		c.server.afterPanic(name, value)
		c.peer.Block(func(*mini.Writer) { c.writer.Reset(c.out) })
		ok = c.out.total() == sent && name != "EXEC"
		if ok {
			c.peer.WriteError("ERR the embedded server failed in this command")
		}
	}()
	c.subscribed = c.subscribed || name == "SUBSCRIBE" || name == "PSUBSCRIBE"
	c.inMulti = name == "MULTI" || c.inMulti && name != "EXEC" && name != "DISCARD"
	if !c.answer(name, args[1:]) {
		c.server.commands.Dispatch(c.peer, args)
	}
	return true
}
