package backend

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/ioloop"
)

// The replies of a primary pass a *gate*: they wait until its replicas have executed the commands, too. This file has the part of
// the gate that all connections of a Server share. See "The gate" in DESIGN.md.

// Replication says what the replies of a primary wait for. It must not change once it is passed to a Server.
type Replication struct {
	// Term is another number for each primary of the node.
	Term uint64
	// Primary is the run id of this primary. Former is that of the earlier one whose acknowledged writes it has all, or "".
	Primary, Former string
	// Awaited has the replicas that must have executed a command before its reply is passed on.
	Awaited []Replica
	// ReadsPass is set if replicas may answer reads. Unless Options.Reads forbids this, the primary's replies to reads then only need
	// the permit, and the replicas in Readable are its Readers.
	ReadsPass bool
	Readable  []Replica
	// RefusesWrites is set while fewer than MinCopies servers are in sync.
	RefusesWrites bool
	MinCopies     int
	// Counter is the key that barriers raise behind writes, or "". See counter.go.
	Counter string
	// ScriptSilence is for how long a pending script explains that the server is silent, or 0 if it is like any other slow command.
	ScriptSilence time.Duration
}

// Replica is a server process that replicates a primary.
type Replica struct{ Address, RunID string }

// reviewInterval is how often a gate with held replies looks for a new permit and for late echoes.
const reviewInterval = 10 * time.Millisecond

// gate is the state of a Server with a Replication.
type gate struct {
	*Replication
	s       *Server
	channel string
	links   []*echoLink      // one for each awaited replica
	conns   map[uint64]*Conn // by passage.id
	lastID  uint64
	readers []*Server // see Server.Readers
	// predecessors has run ids, with the latest at the end. See Server.Predecessors.
	predecessors []string
	// subscriptions counts how often a link has subscribed. A barrier only reaches the links that had subscribed before it.
	subscriptions uint64

	wanting []*Conn // the connections that send a barrier at the end of this iteration
	holding []*Conn // all connections that hold a reply, and some that did
	timer   ioloop.Timer
	buffer  []byte // for barriers
	// owesRaise is set from raiseSoon to the end of the iteration.
	owesRaise bool
	// scriptsUntil is the Elapsed time until which barriers raise the counter with a script.
	scriptsUntil time.Duration
	// The methods sendBarriers and review, allocated once.
	atEnd, onTimer func()
}

// Replicate makes replies wait as r says, including those to pending requests. With nil, they wait for nothing. No reply is
// passed on before Replicate has returned, but pending requests of former Readers may fail.
func (s *Server) Replicate(r *Replication) {
	g := s.gate
	switch {
	case r == nil || s.closed:
		s.removeGate()
		return
	case g == nil:
		g = s.addGate()
	case g.Term != r.Term:
		s.endTerm()
	}
	g.followLineage(r)
	g.Replication = r
	s.opt.Facts.slow.scriptSilence.Store(int64(r.ScriptSilence))
	g.await(r.Awaited)
	g.readFrom(r.Readable)
	if len(g.holding) > 0 {
		g.reviewAfter(0)
	}
}

// Replicated reports whether the server is the primary of a node that has replicas, or has had some.
func (s *Server) Replicated() bool { return s.gate != nil }

// AwaitedReplicas returns the replicas for which replies wait, for commands that Redis does not replicate. They belong to s, which closes
// each when it is no longer awaited.
func (s *Server) AwaitedReplicas() (replicas []*Server) {
	if s.gate != nil {
		for _, l := range s.gate.links {
			replicas = append(replicas, l.server)
		}
	}
	return replicas
}

func (s *Server) addGate() *gate {
	const bits53 = 1 << 53 // all that a float64 has
	g := &gate{s: s, conns: map[uint64]*Conn{}}
	g.channel = fmt.Sprintf("%s%x%x", EchoPrefix, uint64(s.opt.Rand()*bits53), uint64(s.opt.Rand()*bits53))
	g.atEnd = g.sendBarriers
	g.onTimer = g.review
	s.gate = g
	return g
}

func (s *Server) removeGate() {
	g := s.gate
	if g == nil {
		return
	}
	s.gate = nil
	s.opt.Facts.slow.scriptSilence.Store(0)
	g.await(nil)
	g.readFrom(nil)
	g.reviewAfter(0)
}

// await keeps a link to each of these replicas, and to no other.
func (g *gate) await(replicas []Replica) {
	g.links = slices.DeleteFunc(g.links, func(l *echoLink) bool {
		stays := slices.Contains(replicas, l.replica)
		if !stays {
			l.close()
		}
		return !stays
	})
	for _, replica := range replicas {
		if !slices.ContainsFunc(g.links, func(l *echoLink) bool { return l.replica == replica }) {
			g.links = append(g.links, g.openLink(replica))
		}
	}
}

// want makes a connection send a barrier at the end of the iteration, when no transaction is half sent.
func (g *gate) want(c *Conn) {
	if c.passage.wants {
		return
	}
	c.passage.wants = true
	if len(g.wanting) == 0 {
		g.s.loop.AtEnd(g.atEnd)
	}
	g.wanting = append(g.wanting, c)
}

func (g *gate) sendBarriers() {
	for _, c := range g.wanting {
		c.passage.wants = false
		if c.state == ready && (len(g.links) > 0 || c.mustRaise(g)) {
			c.sendBarrier(g)
		}
	}
	clear(g.wanting)
	g.wanting = g.wanting[:0]
}

// watch reviews a connection for as long as it holds a reply.
func (g *gate) watch(c *Conn) {
	if !c.passage.watched {
		c.passage.watched = true
		g.holding = append(g.holding, c)
	}
	if g.timer == nil {
		g.reviewAfter(reviewInterval)
	}
}

func (g *gate) reviewAfter(d time.Duration) {
	if g.timer != nil {
		g.timer.Stop()
	}
	g.timer = g.s.loop.After(d, g.onTimer)
}

// review tries again to pass the held replies. A connection that still holds one calls watch again.
func (g *gate) review() {
	g.timer = nil
	n := len(g.holding)
	for i := range n {
		c := g.holding[i]
		c.passage.watched = false
		c.retryHeld()
	}
	if g.holding = slices.Delete(g.holding, 0, n); len(g.holding) == 0 {
		g.forgetLateEchoes()
	}
}

// WriteRefusal returns the error for commands that may write, or nil if the server has enough copies for them.
func (s *Server) WriteRefusal() *Failure {
	if s.gate == nil || !s.gate.RefusesWrites {
		return nil
	}
	reason := s.gate.lackOfCopies()
	return &Failure{Node: s.name, Reason: reason,
		Text: "NOREPLICAS " + s.label(s.address) + " " + reason + ", so it refuses writes: bring a replica back, or lower min_copies"}
}

func (g *gate) lackOfCopies() string {
	return fmt.Sprintf("has fewer than %d servers in sync (min_copies)", g.MinCopies)
}

// refusesWrite fails a request that may write if the server lacks copies, and reports whether it has done so.
func (c *Conn) refusesWrite(e *entry, request []byte) bool {
	if !e.mayWrite || c.control {
		return false
	}
	if e.keyless = changesNoKey(request); e.keyless || !c.server.gate.RefusesWrites {
		return false
	}
	c.refuseWrite(e.to, e.seq)
	return true
}

func (c *Conn) refuseWrite(to Receiver, seq uint64) {
	if c.dedicated != nil && c.dedicated.tracks { // a CLIENT CACHING for this request must not apply to the next one
		c.send(&entry{to: discard{}, internal: true}, ping)
	}
	c.server.countRefused()
	to.Failed(seq, c.server.WriteRefusal())
}

// changesNoKey reports whether a request that must not be sent twice leaves all keys alone.
func changesNoKey(request []byte) bool {
	words := wordsOf(request)
	name := words.next()
	if len(name) < len("script") || len(name) > len("spublish") { // most writes, quickly
		return false
	}
	for _, keyless := range [...]string{"publish", "spublish", "script", "config"} {
		if len(name) == len(keyless) && bytes.EqualFold(name, []byte(keyless)) {
			return true
		}
	}
	return false
}

// SendMulti is Send for MULTI. mayWrite is set if the transaction can change data: it is then refused as a whole while the server
// lacks copies.
func (c *Conn) SendMulti(to Receiver, seq uint64, request []byte, mayWrite bool) {
	if f := c.server.WriteRefusal(); f != nil && mayWrite && c.Refusal() == nil {
		c.transaction = transaction{open: true, refusal: f}
		c.refuseWrite(to, seq)
		return
	}
	c.Send(to, seq, request, false, false)
}
