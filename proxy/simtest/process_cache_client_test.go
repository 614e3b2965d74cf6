package simtest

import (
	"errors"
	"fmt"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/history"
	"ringmain/resp"
)

// sceneClient is a connection on which the script of a cacheScene sends commands. It enters them into the history.
type sceneClient struct {
	s        *cacheScene
	peer     *sim.Peer
	session  int
	database int
	pending  []*history.Call // nil for a reply that the history does not need
	input    []byte
}

// connect opens a connection to a proxy or a server.
func (s *cacheScene) connect(address string) *sceneClient {
	peer, err := s.w.DialPeer(clientHost, address)
	s.require(address+" accepts a connection", err == nil)
	s.sessions++
	c := &sceneClient{s: s, peer: peer, session: s.sessions, database: s.database}
	if c.database != 0 {
		c.transmit(nil, "SELECT", fmt.Sprint(c.database))
		s.require("the database can be selected", c.succeeds())
	}
	return c
}

// send sends a command, and does not wait for its reply.
func (c *sceneClient) send(args ...string) *sceneClient {
	c.transmit(c.s.history.Send(c.s.w.Now(), c.session, inDatabase(c.database, args)...), args...)
	return c
}

// sendTransaction is send for a command between MULTI and EXEC.
func (c *sceneClient) sendTransaction(args ...string) {
	c.transmit(nil, "MULTI")
	c.transmit(nil, args...)
	c.transmit(c.s.history.SendAll(c.s.w.Now(), c.session, [][]string{inDatabase(c.database, args)}), "EXEC")
}

func (c *sceneClient) transmit(call *history.Call, args ...string) {
	c.pending = append(c.pending, call)
	_, _ = c.peer.Write(resp.AppendCommand(nil, args...)) // receive notices a broken connection
}

// succeeds waits for all replies, and reports whether the last one is no error.
func (c *sceneClient) succeeds() (ok bool) {
	s := c.s
	for _, call := range c.pending {
		reply := c.receive()
		if s.mistake.tells != nil {
			reply = s.mistake.tells(reply)
		}
		s.w.Logf("script", "gets %v", reply)
		_, failed := reply.(error)
		if ok = !failed; call == nil {
			continue
		}
		call.Reply(s.w.Now(), reply)
		if !lateWriteInAFleet.when(s.shared && failed) {
			call.NotAfter(s.w.Now())
		}
	}
	c.pending = nil
	s.run(time.Microsecond) // or the history would take the next command for a concurrent one
	return ok
}

// receive waits for the next reply.
func (c *sceneClient) receive() any {
	for {
		if n, _ := element(c.input); n > 0 {
			reply := history.Parse(c.input[:n])
			c.input = c.input[n:]
			return reply
		}
		c.s.until("a client gets its reply", c.peer.Pending)
		var b [512]byte
		n, err := c.peer.Read(b[:])
		if err != nil {
			return errors.New("UNCERTAIN the connection broke")
		}
		c.input = append(c.input, b[:n]...)
	}
}

// setKey returns a command that gives the key a new value.
func (s *cacheScene) setKey() []string {
	s.values++
	return []string{"SET", s.key, fmt.Sprint("v", s.values)}
}

func (s *cacheScene) getKey() []string { return []string{"GET", s.key} }

// try sends commands through the second loop of a process until one succeeds, and reports whether that has happened. It goes on for
// longer than a loop waits before it connects to a server again.
func (s *cacheScene) try(p *process, command func() []string) bool {
	c := s.connect(p.address(1))
	for end := s.w.Now() + 1500*time.Millisecond; s.w.Now() < end; s.run(20 * time.Millisecond) {
		if c.send(command()...).succeeds() {
			return true
		}
	}
	return false
}

func (s *cacheScene) write(p *process) { s.require("the key can be written", s.try(p, s.setKey)) }
func (s *cacheScene) read(p *process)  { s.require("the key can be read", s.try(p, s.getKey)) }

// tryFlush reports whether a client can flush the pool.
func (s *cacheScene) tryFlush(p *process) bool {
	return s.try(p, func() []string { return []string{"FLUSHALL"} })
}

// useKey makes the script go on with a key that has other choices, and writes it.
func (s *cacheScene) useKey(choices ...int) {
	s.key = keyWithChoices(choices...)
	s.write(s.main)
}
