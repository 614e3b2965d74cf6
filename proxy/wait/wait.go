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
	"ringmain/internal/ioloop"
	"ringmain/proxy/replication"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// Session is what WAIT needs from a client's session.
type Session interface {
	// Gone reports whether the client gets no more replies.
	Gone() bool
	Loop() ioloop.Loop
	Servers() *servers.Set
	Options(server int32) *backend.Options
	// ReturnConn gives a dedicated connection back. If clean is set, other sessions may use it.
	ReturnConn(d *backend.Dedicated, clean bool)
	// DropConn closes a dedicated connection that can no longer be used.
	DropConn(d *backend.Dedicated)
}

// Merge gets the result of each server, with the index of its place as sequence number.
type Merge interface {
	backend.Receiver
	// Node returns the name of the server with this index, for errors.
	Node(part uint64) string
}

// Command is a WAIT or WAITAOF outside a transaction.
type Command struct {
	s       Session
	writes  *Writes
	request *request
	parts   []part
}

// New returns a command that has not been sent yet. It copies args. timeout is how long the command may block.
func New(s Session, writes *Writes, cmd *command.Command, args [][]byte, timeout time.Duration) *Command {
	return &Command{s: s, writes: writes, request: newRequest(cmd, args, timeout)}
}

// Send executes the command at each place, on the connection with the same index. It gives each connection back to the
// session before m gets the result.
func (c *Command) Send(m Merge, places []router.Place, conns []*backend.Dedicated) {
	c.parts = make([]part, len(places))
	for i, d := range conns {
		c.parts[i] = part{s: c.s, writes: c.writes, m: m, number: uint64(i), server: places[i].Server, conn: d, request: c.request, began: c.s.Loop().Elapsed()}
		c.parts[i].begin()
	}
}

// Conclude edits the merged reply to WAIT or WAITAOF. If writes may be lost, it is 0 until the client writes again.
func (c *Command) Conclude(reply []byte) []byte {
	replicas, ok := replication.Replicas(reply)
	if !ok {
		return reply
	}
	var asked []string
	for i := range c.parts {
		asked = append(asked, c.parts[i].runID)
	}
	lost := c.writes.beyond(asked...)
	if lost || replicas > 0 {
		c.writes.recordedServers, c.writes.unreported = 0, false
	}
	if lost {
		return replication.AtMost(reply, 0)
	}
	return reply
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
