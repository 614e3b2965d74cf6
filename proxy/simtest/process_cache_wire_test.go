package simtest

import (
	"io"
	"slices"
	"strings"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/topology"
	"ringmain/resp"
)

// This file has the network of a cacheScene. It acts at the servers' end of each connection, so a delayed command outlasts its
// connection and its process. A command passes the mutant, then the delays, then the rules, and then reaches the server.

// inbound is a connection that a server has accepted. It implements ioloop.Handler towards the network, and ioloop.Conn towards the
// server.
type inbound struct {
	ioloop.Handler
	ioConn
	s  *cacheScene
	to int // the index of the server

	queue    [][]string    // the commands that have not been executed
	delay    *commandDelay // what the first of them waits for, or nil
	captured []byte        // the server's reply so far; nil except within raw
	hungUp   bool          // the sender has gone, which the server learns after the last command
	killed   bool          // the server or a rule has closed it
}

// query is a command on its way to a server.
type query struct {
	*inbound
	args []string
}

// queryRule can answer a command in the server's place. It returns nil to pass the command on.
type queryRule func(q query) (reply []byte)

// is reports whether the command begins with these words.
func (q query) is(words ...string) bool {
	return len(q.args) >= len(words) && slices.EqualFunc(q.args[:len(words)], words, strings.EqualFold)
}

func (q query) writesMarker() bool { return q.is("SET", state.MarkerKey) }
func (q query) readsNotice() bool {
	return q.is("GET", state.NoticeKey) || q.is("GETRANGE", state.NoticeKey)
}
func (q query) addsToRecord() bool { return q.is("EVAL", record.Add) }
func (q query) sweeps() bool {
	return q.is("SCAN") && q.isFromRerouter() && !strings.HasSuffix(q.name(), peers.CopierSuffix)
}

// flushesOwnRefuge recognises the last command that a returning server gets before the event loops hold its commands.
func (q query) flushesOwnRefuge() bool { return q.is("EVAL", topology.FlushRefuge) && q.args[4] == "" }

// flushesDirtyRefuge recognises the flush of a refuge on a server in use.
func (q query) flushesDirtyRefuge() bool {
	return q.is("EVAL", topology.FlushRefuge) && q.args[4] != ""
}

func (c *inbound) isFrom(p *process) bool { return strings.HasPrefix(c.RemoteAddr(), p.host+":") }
func (c *inbound) isFromRerouter() bool   { return c.s.rerouterConns[c.RemoteAddr()] }
func (c *inbound) isDirect() bool         { return c.s.directConns[c.RemoteAddr()] }

// execute returns the reply of the first rule that has one, or else that of the server.
func (q query) execute() []byte {
	for _, rule := range q.s.rules {
		if rule == nil {
			continue
		}
		if reply := rule(q); reply != nil {
			return reply
		}
	}
	return q.raw(q.args...)
}

// raw makes the server execute a command on this connection. The reply is never nil.
func (c *inbound) raw(args ...string) (reply []byte) {
	c.captured = []byte{}
	if !c.killed {
		c.Handler.Data(resp.AppendCommand(nil, args...))
	}
	reply, c.captured = c.captured, nil
	return reply
}

// clientID returns the number that the server has given the connection.
func (c *inbound) clientID() int64 {
	id, _ := resp.Integer(c.raw("CLIENT", "ID"))
	return id
}

// name returns the name that the sender has given the connection.
func (c *inbound) name() string {
	name, _ := resp.Bulk(c.raw("CLIENT", "GETNAME"))
	return string(name)
}

// reset is the answer of a rule that breaks the connection.
func (c *inbound) reset() []byte {
	c.Abort()
	return []byte{}
}

// proceed executes commands until one is delayed.
func (c *inbound) proceed() {
	for len(c.queue) > 0 && c.delay == nil && !c.killed {
		q := query{c, c.queue[0]}
		var reply []byte
		if c.s.mistake.answers != nil {
			reply = c.s.mistake.answers(q)
		}
		if d := c.s.delayed; reply == nil && d != nil && d.hits(q) {
			c.delay = d
			d.conns = append(d.conns, c)
			return
		}
		if reply == nil {
			reply = q.execute()
		}
		c.queue = c.queue[1:]
		c.ioConn.Write(reply)
	}
	if c.hungUp && c.delay == nil {
		c.Handler.Closed(io.EOF)
	}
}

func (c *inbound) Opened(conn ioloop.Conn, err error) {
	c.ioConn = conn
	c.Handler.Opened(c, err)
}

func (c *inbound) Data(b []byte) (used int) {
	for {
		n, err := element(b[used:])
		if n == 0 || err != nil {
			c.proceed()
			return used
		}
		c.queue = append(c.queue, stringsIn(history.Parse(b[used:used+n])))
		used += n
	}
}

func (c *inbound) HalfClosed() { c.ioConn.CloseAfterFlush() }

func (c *inbound) Closed(error) {
	c.hungUp = true
	c.proceed()
}

func (c *inbound) Write(b []byte) {
	if c.captured != nil {
		c.captured = append(c.captured, b...)
	} else if !c.s.holdsPushes {
		c.ioConn.Write(b)
	}
}

func (c *inbound) Abort() {
	c.killed = true
	c.ioConn.Abort()
}

func (c *inbound) CloseAfterFlush() {
	c.killed = true
	c.ioConn.CloseAfterFlush()
}

// noteConns returns a tap that adds the local address of each connection to a set.
func noteConns(set map[string]bool) tap {
	return func(_ ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler { return notedConn{h, set} }
}

type notedConn struct {
	ioloop.Handler
	set map[string]bool
}

func (c notedConn) Opened(conn ioloop.Conn, err error) {
	if err == nil {
		c.set[conn.LocalAddr()] = true
	}
	c.Handler.Opened(conn, err)
}

// restartServer gives a server a new process with this data.
func (s *cacheScene) restartServer(i int, data simredis.Snapshot) {
	host := s.servers[i]
	host.Crash()
	host.Server.Restart(data)
	s.w.Listen(host.Address(), host.Loop, func() ioloop.Handler { return &inbound{Handler: host.Accept(), s: s, to: i} })
}

// addRule applies a rule until end is called.
func (s *cacheScene) addRule(rule queryRule) (end func()) {
	i := len(s.rules)
	s.rules = append(s.rules, rule)
	return func() { s.rules[i] = nil }
}

// refuse makes servers answer some commands with an error, until end is called.
func (s *cacheScene) refuse(hits func(query) bool) (end func()) {
	return s.addRule(answerWith("-ERR not now\r\n", hits))
}

// answerWith returns a rule that gives some commands a fixed reply, and does not execute them.
func answerWith(reply string, hits func(query) bool) queryRule {
	return func(q query) []byte {
		if hits(q) {
			return []byte(reply)
		}
		return nil
	}
}

// awaitQuery lets time pass until a server has answered a certain command. The reply is then on its way.
func (s *cacheScene) awaitQuery(what string, hits func(query) bool) {
	seen := false
	defer s.addRule(func(q query) []byte {
		seen = seen || hits(q)
		return nil
	})()
	s.until(what, func() bool { return seen })
}

// commandDelay keeps commands in the network. Later ones on their connections wait behind them.
type commandDelay struct {
	hits  func(query) bool
	conns []*inbound
}

// delayNext keeps certain commands of the next 200 ms in the network, until release is called.
func (s *cacheScene) delayNext(hits func(query) bool) (release func()) {
	return s.delayWithin(200*time.Millisecond, hits)
}

// delayWithin is delayNext for another time.
func (s *cacheScene) delayWithin(span time.Duration, hits func(query) bool) (release func()) {
	d := &commandDelay{hits: hits}
	s.delayed = d
	s.run(span)
	s.require("a command is on its way", len(d.conns) > 0)
	s.delayed = nil
	return func() {
		for _, c := range d.conns {
			c.delay = nil
			c.proceed()
		}
	}
}
