package cluster

import (
	"bytes"

	"github.com/cespare/xxhash/v2"

	"ringmain/internal/backend"
	"ringmain/proxy/chunks"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// slotsQuery asks all nodes of a Redis Cluster for their hash slots. It implements backend.Receiver.
type slotsQuery struct {
	s       *session.Session
	pending int             // nodes that have not answered
	replies []chunks.Buffer // by the index of the node in the places that askForSlots gets
	sum     uint64          // a checksum of the answers: it changes if a hash slot gets another owner
	moving  bool            // a node has answered that keys are moving
	keyHolders
	failure *backend.Failure
	refused bool // failure is an error reply
	// done is called when all nodes have answered, unless the client has disconnected.
	done func(q *slotsQuery)
}

var requestNodes = resp.AppendCommand(nil, "CLUSTER", "NODES")

// askForSlots sends a slotsQuery to the nodes at the given places.
func askForSlots(s *session.Session, places router.PoolPlaces, done func(*slotsQuery)) {
	q := &slotsQuery{s: s, pending: places.Count, replies: make([]chunks.Buffer, places.Count), keyHolders: keyHolders{}, done: done}
	for i := range places.Count {
		s.Servers().Server(places.Place(i).Server).Conn(2, 0).Send(q, uint64(i), requestNodes, false, false)
	}
}

// Reply implements backend.Receiver.
func (q *slotsQuery) Reply(node uint64, b []byte, last bool) {
	buffer := &q.replies[node]
	q.s.Loop.Chunks.Append(buffer, b)
	if !last {
		return
	}
	text, ok := resp.Bulk(buffer.Joined())
	if !ok && q.failure == nil {
		reason, _ := resp.ErrorText(buffer.Joined())
		q.failure = &backend.Failure{Text: "ERR a node does not tell its hash slots: " + string(reason)}
		q.refused = true
	}
	q.add(text)
	q.s.Loop.Chunks.Release(buffer)
	q.answered()
}

// add reads the reply of a node to CLUSTER NODES. The checksum only covers the line that the node marks as its own (myself). This
// line has the node's id, seven other fields, and the hash slots. Hash slots that are moving are in brackets.
func (q *slotsQuery) add(text []byte) {
	for line := range bytes.Lines(text) {
		fields := bytes.Fields(line)
		if len(fields) < 8 {
			continue
		}
		if q.note(fields); !bytes.Contains(fields[2], []byte("myself")) {
			continue
		}
		slots := bytes.Join(fields[8:], []byte(" "))
		q.sum += xxhash.Sum64(append(slots, fields[0]...))
		q.moving = q.moving || bytes.IndexByte(slots, '[') >= 0
	}
}

// Failed implements backend.Receiver.
func (q *slotsQuery) Failed(node uint64, f *backend.Failure) {
	q.s.Loop.Chunks.Release(&q.replies[node])
	q.failure, q.refused = f, false
	q.answered()
}

// answered is called when a node has answered or failed. After the last node, it calls done.
func (q *slotsQuery) answered() {
	if q.pending--; q.pending == 0 && !q.s.Gone() {
		q.done(q)
	}
}

// keyHolders collects, from replies to CLUSTER NODES, which primaries have keys and which nodes have answered.
type keyHolders map[string]holder // by node id

type holder struct{ answered, primary, owns, imports bool }

// note reads the fields of a line of CLUSTER NODES.
func (h keyHolders) note(fields [][]byte) {
	n := h[string(fields[0])]
	n.answered = n.answered || bytes.Contains(fields[2], []byte("myself"))
	n.primary = n.primary || bytes.Contains(fields[2], []byte("master"))
	for _, field := range fields[8:] {
		n.owns = n.owns || field[0] != '['
		if _, id, leaves := bytes.Cut(bytes.TrimSuffix(field, []byte("]")), []byte("->-")); leaves {
			target := h[string(id)]
			target.imports = true
			h[string(id)] = target
		}
	}
	h[string(fields[0])] = n
}

// lacksPrimary reports whether a primary that has keys was not asked.
func (h keyHolders) lacksPrimary() bool {
	for _, n := range h {
		if n.primary && (n.owns || n.imports) && !n.answered {
			return true
		}
	}
	return false
}
