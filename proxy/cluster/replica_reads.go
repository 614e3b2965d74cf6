package cluster

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/replica"
	"ringmain/proxy/session"
	"ringmain/router"
)

// replicaRead is a read that was sent to a replica in a Redis Cluster. It implements backend.Receiver, and sends the
// read to the primary of the key in two cases:
//   - The replica cannot execute the read, for example because it has left the cluster or has become a primary.
//   - The replica does not have the key. While a hash slot moves, only the primaries know which of its keys have
//     already moved.
type replicaRead struct {
	c        *Client
	receiver backend.Receiver
	scope    router.Scope // the session's scope when the read was sent
	cmd      *command.Command
	text     []byte // the request
	held     []byte // the beginning of the reply, while Ringmain does not know yet whether the key is missing on the replica
	begun    bool   // the receiver has already got a piece of the reply
}

// ReceiverAt returns the Receiver for a request that is about to be sent to p, a primary or a replica. If p cannot
// execute the request, this Receiver sends it to another node. It passes the final reply or failure on to the given
// receiver, and has its own copy of the request. scope is that of the session.
func (c *Client) ReceiverAt(scope router.Scope, p router.Place, receiver backend.Receiver, cmd *command.Command, request []byte) backend.Receiver {
	if !c.s.Servers().IsReplica(p.Server) {
		return c.Follow(receiver, p, cmd, request)
	}
	r := c.loop.reads.Get()
	*r = replicaRead{c: c, receiver: receiver, scope: scope, cmd: cmd, text: append(r.text[:0], request...)}
	c.s.CountCopy(len(r.text))
	return r
}

// Reply implements backend.Receiver.
func (r *replicaRead) Reply(seq uint64, b []byte, last bool) {
	if !r.begun { // so far, this could be the reply for a missing key
		if len(r.held) > 0 {
			r.held = append(r.held, b...)
			b = r.held
		}
		switch missing := len(b) <= maxMissingReply && mayBeMissing(b); {
		case missing && last && !r.c.s.Gone() && !replica.Answered(r.receiver):
			r.askPrimary(seq)
			return
		case missing && !last:
			r.held = append(r.held[:0], b...)
			return
		}
	}
	receiver := r.receiver
	if r.begun = true; last {
		r.release()
	}
	receiver.Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (r *replicaRead) Failed(seq uint64, f *backend.Failure) {
	if receiver := r.receiver; r.begun || r.c.s.Gone() || r.c.loop.closed || replica.Answered(receiver) {
		r.release()
		receiver.Failed(seq, f)
		return
	}
	r.askPrimary(seq)
}

// askPrimary sends the read to the primary. If the primary has already executed later writes of the client, the read
// returns their values. This is no error: the replica could also have got these writes before the read.
func (r *replicaRead) askPrimary(seq uint64) {
	replica.Keep(r.receiver)
	c, cmd, args := r.c, r.cmd, command.ArgumentsOf(nil, r.text)
	keys := cmd.KeyPositions(args)
	first, _ := keys.Next() // there is a key: commands without keys are not sent to replicas
	p := c.s.Servers().Snapshot().Pick(r.scope, args[first])
	n := c.Follow(r.receiver, p, cmd, r.text)
	n.AnyOrder = true
	r.release()
	c.s.SharedConn(p).Send(n, seq, n.text, false, cmd.Slow)
}

// release is called when the read has its reply or has failed, or when it was sent to the primary. The replicaRead must
// not be used after that.
func (r *replicaRead) release() {
	r.c.s.CountCopy(-len(r.text))
	if loop := r.c.loop; cap(r.text) <= session.KeptRequest {
		*r = replicaRead{text: r.text}
		loop.reads.Put(r, keptCommands)
	}
}

// A reply of more than maxMissingReply bytes never counts as the reply for a missing key. The limit is so high because
// HMGET returns a nil for each field.
const maxMissingReply = 64 << 10

// mayBeMissing reports whether reply could be the reply for a key that does not exist: an error, or only nil, zeros,
// negative numbers and empty values. reply may be incomplete.
func mayBeMissing(reply []byte) bool {
	for len(reply) > 0 {
		line, rest, whole := bytes.Cut(reply, []byte("\r\n"))
		if !whole { // the rest of the line has yet to arrive
			return true
		}
		reply = rest
		if len(line) > 0 && !mayBeMissingLine(line) { // an empty line is the content of an empty string
			return false
		}
	}
	return true
}

// mayBeMissingLine reports whether the reply for a key that does not exist can contain this line.
func mayBeMissingLine(line []byte) bool {
	switch value := string(line[1:]); line[0] {
	case '-', '_', '*', '%', '~':
		return true
	case ':', '$':
		return value == "0" || line[1] == '-'
	case '#':
		return value == "f"
	case '+':
		return value == "none" // the reply to TYPE
	}
	return false
}
