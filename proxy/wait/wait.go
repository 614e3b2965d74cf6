// Package wait executes WAIT and WAITAOF.
//
// A server's WAIT covers the writes of the same connection, but a client's writes travel on others. So Ringmain only
// passes on a number that it has made cover them. See "WAIT" in proxy/DESIGN.md.
//
// Everything in this package belongs to the event loop of its session.
package wait

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/blocking"
	"ringmain/proxy/fanout"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Execute executes WAIT and WAITAOF. It asks each server to which the client has written, or all servers if the
// client has written nothing.
func Execute(s *session.Session, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if ok, done := s.MayBlock(); !ok {
		return done
	}
	used := s.Servers().Snapshot().UsedPlaces(s.Scope(), true)
	places := s.Writes().Places(s.Servers().Snapshot(), s.Scope())
	if len(places) == 0 {
		for i := range used.Count {
			places = append(places, used.Place(i))
		}
	}
	if len(places) == 0 {
		fanout.FailNoServers(s, used)
		return true
	}
	conns, done := s.Conns().OpenAll(places)
	if conns == nil {
		return done
	}
	w := &call{s: s, writes: s.Writes(), request: newRequest(cmd, r.Args, blocking.Time(cmd, r.Args))}
	seq := s.OpenSlot(size)
	s.SetEdit(seq, w.conclude)
	m := fanout.NewParts(s, seq, cmd, used, len(places), func(part int) router.Place { return places[part] })
	s.Block()
	w.send(m.Merge, places, conns)
	return true
}

// call is a WAIT or WAITAOF outside a transaction.
type call struct {
	s       *session.Session
	writes  *session.Writes
	request *request
	parts   []part
}

// send executes the command at each place, on the connection with the same index. It gives each connection back to the
// session before m gets the result.
func (c *call) send(m *fanout.Merge, places []router.Place, conns []*backend.Dedicated) {
	c.parts = make([]part, len(places))
	for i, d := range conns {
		c.parts[i] = part{s: c.s, writes: c.writes, m: m, number: uint64(i), server: places[i].Server, conn: d, request: c.request, began: c.s.Loop.Elapsed()}
		c.parts[i].begin()
	}
}

// conclude edits the merged reply to WAIT or WAITAOF. If writes may be lost, it is 0 until the client writes again.
func (c *call) conclude(reply []byte) []byte {
	replicas, ok := replicasIn(reply)
	if !ok {
		return reply
	}
	var asked []string
	for i := range c.parts {
		asked = append(asked, sources(c.s, c.parts[i].server, c.parts[i].runID)...)
	}
	lost := c.writes.Beyond(asked...)
	if lost || replicas > 0 {
		c.writes.Reported()
	}
	if lost {
		return atMost(reply, 0)
	}
	return reply
}

// sources returns the run ids of the processes whose acknowledged writes a server's process has: its own, and those of earlier
// primaries of its node.
func sources(s *session.Session, server int32, runID string) []string {
	return append(s.Servers().Server(server).Predecessors(runID), runID)
}

var waitAOFID = command.ByName([]byte("waitaof")).ID()

// request is a client's WAIT or WAITAOF.
type request struct {
	raw     []byte
	aof     bool
	timeout time.Duration
	// countable is set for a WAIT with valid arguments, which replication offsets can answer. replicas is its first argument.
	countable bool
	replicas  int64
}

func newRequest(cmd *command.Command, args [][]byte, blockTime time.Duration) *request {
	r := &request{raw: resp.AppendCommand(nil, args...), aof: cmd.ID() == waitAOFID, timeout: blockTime}
	replicas, ok := resp.ParseInteger(args[1])
	timeout, timeoutOK := resp.ParseInteger(args[2])
	r.replicas, r.countable = replicas, !r.aof && ok && timeoutOK && timeout >= 0
	return r
}
