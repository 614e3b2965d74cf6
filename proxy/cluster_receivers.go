package proxy

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/hedge"
	"ringmain/router"
)

// nodeCommand is a request to a Redis Cluster with a single command. It implements backend.Receiver: if a node returns
// a redirect, the nodeCommand follows it. It passes the final reply or failure on to its receiver.
type nodeCommand struct {
	nodeRequest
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
		n.request, n.text = n, n.short[:0]
	}
	n.begin(s, p)
	n.receiver, n.cmd, n.text = receiver, cmd, append(n.text[:0], request...)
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
		n.redirect(f)
		return
	}
	n.giveUp(f)
}

// loadScripts implements resender.
func (n *nodeCommand) loadScripts(conn *backend.Conn) {
	c := n.s.core
	if n.cmd.ID() == evalshaID || n.cmd.ID() == evalshaROID {
		if script := c.scripts.FindText(argumentsOf(nil, n.text)[1]); script != nil && !script.LoadedOn(conn) {
			c.loadScript(script, conn)
		}
	}
}

// sendAgain implements resender.
func (n *nodeCommand) sendAgain(conn *backend.Conn) {
	if runsScript(n.cmd.ID()) {
		n.sendScript(conn)
		return
	}
	conn.Send(n, n.seq, n.text, n.cmd.MayWrite(), n.cmd.Slow)
}

func (n *nodeCommand) firstKey() []byte { return n.cmd.FirstKey(argumentsOf(nil, n.text)) }

// uses implements resender.
func (n *nodeCommand) uses(key []byte) bool { return hasKey(n.cmd, argumentsOf(nil, n.text), key) }

// giveUp implements resender.
func (n *nodeCommand) giveUp(f *backend.Failure) {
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
	redirected := n.failure != nil
	n.done()
	n.s.countCopy(-len(n.text))
	c := n.s.core
	if redirected || n.inBatch || cap(n.text) > keptRequest {
		return
	}
	n.s, n.receiver, n.anyOrder = nil, nil, false // the next command overwrites the other fields, or they are still zero
	c.nodeCommands.put(n, keptNodeCommands)
}

// notedRequests is a Session that receives the replies to short requests to a Redis Cluster. A session stores a note
// for each reply slot: the beginning of the request. If the request is short, the note contains the whole request, so
// no other copy is needed. When a node redirects a request of the session, followNoted creates a nodeCommand for each
// pending short request.
type notedRequests Session

// noted reports whether notedRequests can be the Receiver of the current request. If so, it stores p in the reply slot,
// for followNoted. The request is about to be sent to p. size is its length in bytes, and seq is the number of its
// reply slot.
func (s *Session) noted(seq uint64, p router.Place, cmd *command.Command, size int) bool {
	if size > noteSize || p.HashSlot == 0 || cmd.ID() == command.Unlisted() || s.cluster.unanswered != nil ||
		s.core.Servers.IsReplica(p.Server) {
		return false
	}
	sl := s.replies.at(seq)
	sl.node, sl.hashSlot = p.Server, p.HashSlot
	return true
}

// followNoted creates a nodeCommand for each pending request that has none yet. Of these requests, the session has only
// kept the text (noteOf).
func (s *Session) followNoted() {
	o, q := s.cluster, &s.replies
	for seq := q.head; seq != q.tail; seq++ {
		sl := q.at(seq)
		if sl.hashSlot == 0 || sl.done {
			continue
		}
		note := q.noteOf(seq)
		request := note.text[:note.size]
		n := s.following(s, router.Place{Server: sl.node, HashSlot: sl.hashSlot}, command.Lookup(argumentsOf(nil, request)), request)
		n.began, sl.hashSlot = sl.startedAt, 0
		if o.fromNotes == nil {
			o.fromNotes = map[uint64]*nodeCommand{}
		}
		o.fromNotes[seq] = n
	}
}

// Reply implements backend.Receiver.
func (r *notedRequests) Reply(seq uint64, b []byte, last bool) {
	if r.cluster.fromNotes != nil {
		if n := r.cluster.fromNotes[seq]; n != nil {
			if last {
				r.cluster.forgetNoted(seq)
			}
			n.Reply(seq, b, last)
			return
		}
	}
	(*Session)(r).Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (r *notedRequests) Failed(seq uint64, f *backend.Failure) {
	s := (*Session)(r)
	if f.Redirect != nil {
		s.followNoted()
	}
	if n := s.cluster.fromNotes[seq]; n != nil {
		s.cluster.forgetNoted(seq)
		n.Failed(seq, f)
		return
	}
	s.Failed(seq, f)
}

// forgetNoted removes a request from fromNotes. It is called when the node that first got the request has answered.
func (o *inCluster) forgetNoted(seq uint64) {
	if delete(o.fromNotes, seq); len(o.fromNotes) == 0 {
		o.fromNotes = nil
	}
}

// replicaRead is a read that was sent to a replica in a Redis Cluster. It implements backend.Receiver, and sends the
// read to the primary of the key in two cases:
//   - The replica cannot execute the read, for example because it has left the cluster or has become a primary.
//   - The replica does not have the key. While a hash slot moves, only the primaries know which of its keys have
//     already moved.
type replicaRead struct {
	s        *Session
	receiver backend.Receiver
	scope    router.Scope // the session's scope when the read was sent
	cmd      *command.Command
	text     []byte // the request
	held     []byte // the beginning of the reply, while Ringmain does not know yet whether the key is missing on the replica
	begun    bool   // the receiver has already got a piece of the reply
}

// receiverAt returns the Receiver for a request that is about to be sent to p, a primary or a replica. If p cannot
// execute the request, this Receiver sends it to another node. It passes the final reply or failure on to the given
// receiver, and has its own copy of the request.
func (s *Session) receiverAt(p router.Place, receiver backend.Receiver, cmd *command.Command, request []byte) backend.Receiver {
	if !s.core.Servers.IsReplica(p.Server) {
		return s.following(receiver, p, cmd, request)
	}
	r := s.core.replicaReads.get()
	*r = replicaRead{s: s, receiver: receiver, scope: s.scope, cmd: cmd, text: append(r.text[:0], request...)}
	s.countCopy(len(r.text))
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
		case missing && last && !r.s.gone && !hedge.Answered(r.receiver):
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
	if receiver := r.receiver; r.begun || r.s.gone || r.s.core.closed || hedge.Answered(receiver) {
		r.release()
		receiver.Failed(seq, f)
		return
	}
	r.askPrimary(seq)
}

// askPrimary sends the read to the primary. If the primary has already executed later writes of the client, the read
// returns their values. This is no error: the replica could also have got these writes before the read.
func (r *replicaRead) askPrimary(seq uint64) {
	hedge.Keep(r.receiver)
	s, cmd, args := r.s, r.cmd, argumentsOf(nil, r.text)
	keys := cmd.KeyPositions(args)
	first, _ := keys.Next() // there is a key: commands without keys are not sent to replicas
	p := s.core.Servers.Snapshot().Pick(r.scope, args[first])
	n := s.following(r.receiver, p, cmd, r.text)
	n.anyOrder = true
	r.release()
	s.sharedConn(p).Send(n, seq, n.text, false, cmd.Slow)
}

// release is called when the read has its reply or has failed, or when it was sent to the primary. The replicaRead must
// not be used after that.
func (r *replicaRead) release() {
	r.s.countCopy(-len(r.text))
	if c := r.s.core; cap(r.text) <= keptRequest {
		*r = replicaRead{text: r.text}
		c.replicaReads.put(r, keptNodeCommands)
	}
}

// A reply of more than maxMissingReply bytes never counts as the reply for a missing key. The limit is so high because
// HMGET returns a nil for each field.
const maxMissingReply = 64 << 10

// mayBeMissing reports whether reply could be the reply for a key that does not exist: an error, or only nil, zeros,
// negative numbers and empty values. reply may be incomplete.
func mayBeMissing(reply []byte) bool {
	for len(reply) > 0 {
		line, rest, whole := bytes.Cut(reply, crlf)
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
