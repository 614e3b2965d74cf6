package proxy

import (
	"bytes"

	"github.com/cespare/xxhash/v2"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/chunks"
	"ringmain/proxy/fanout"
	"ringmain/proxy/session"
	"ringmain/proxy/wholepool"
	"ringmain/resp"
	"ringmain/router"
)

// SCAN in a Redis Cluster asks one node after the other for its keys. If a key moves to a node that was already asked,
// Ringmain misses this key. So if keys may have moved since the SCAN began, Ringmain asks all nodes again, in a second
// round. After the second round, a key can only be missing if it has moved twice.
//
// When a SCAN begins, and again after the first round, Ringmain asks all nodes which hash slots they own, and whether
// keys are moving. If the answers are the same both times, and no keys are moving, there is no second round. Ringmain
// keeps no state for a SCAN, so the client's cursor contains a mark. In the first round, the mark is a 16-bit hash of
// the answers from the beginning of the SCAN. In the second round, it is this hash plus secondRound.

const (
	secondRound = 1 << 16
	// scanMarks is the number of possible marks.
	scanMarks = 2 * secondRound
)

// slotsQuery asks all nodes of a Redis Cluster for their hash slots. It implements backend.Receiver.
type slotsQuery struct {
	s       *Session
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
func (s *Session) askForSlots(places router.PoolPlaces, done func(*slotsQuery)) {
	q := &slotsQuery{s: s, pending: places.Count, replies: make([]chunks.Buffer, places.Count), keyHolders: keyHolders{}, done: done}
	for i := range places.Count {
		s.core.Servers.Server(places.Place(i).Server).Conn(2, 0).Send(q, uint64(i), requestNodes, false, false)
	}
}

// Reply implements backend.Receiver.
func (q *slotsQuery) Reply(node uint64, b []byte, last bool) {
	buffer := &q.replies[node]
	q.s.core.chunks.Append(buffer, b)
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
	q.s.core.chunks.Release(buffer)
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
	q.s.core.chunks.Release(&q.replies[node])
	q.failure, q.refused = f, false
	q.answered()
}

// answered is called when a node has answered or failed. After the last node, it calls done.
func (q *slotsQuery) answered() {
	if q.pending--; q.pending == 0 && !q.s.gone {
		q.done(q)
	}
}

// scanNodes executes SCAN in a Redis Cluster. A client's cursor is (own * scanMarks + mark) * all.Span + node. Here,
// node is the number of the node to ask next (see wholepool.ScanNumber), and own is the cursor that this node itself has
// returned.
func (s *Session) scanNodes(cmd *command.Command, r *resp.Request, size int) (done bool) {
	all, places := s.core.Servers.Snapshot().AllPlaces(s.scope), wholepool.KeyPlaces(s.host())
	number, own, ok := fanout.ParseCursor(r.Args[1], scanMarks*all.Span)
	switch {
	case !ok:
		s.fail("ERR invalid cursor")
		return true
	case places.Count == 0:
		wholepool.FailNoServers(s.host(), places)
		return true
	}
	mark, node := number/all.Span, number%all.Span
	at := wholepool.ScanAt(all, places, node)
	found := wholepool.ScanNumber(all, places.Place(at)) // if node has left the cluster, this is the number of the next node
	inSecond := mark >= secondRound
	// The first round is over if the client sends the cursor that begins the second one, or if all nodes that still had
	// to be asked have left the cluster.
	firstIsOver := inSecond && node == 0 && own == 0 || !inSecond && found < node
	switch {
	case number == 0 && own == 0:
		return s.beginRound(cmd, r.Args, 0, false, size)
	case firstIsOver:
		return s.beginRound(cmd, r.Args, mark%secondRound, true, size)
	case !s.admits(places.Place(at), size):
		return false
	case found != node:
		own = 0 // this cursor came from the node that has left the cluster
	}
	s.scanNode(s.openSlot(size), cmd, r.Args, at, mark, own)
	return true
}

// beginRound asks the nodes for their hash slots, and then begins the first round or, if second is set, the second one.
// For the second round, mark is the hash of the answers from the beginning of the SCAN. If no keys have moved during
// the first round, there is no second round, and beginRound ends the SCAN.
func (s *Session) beginRound(cmd *command.Command, args [][]byte, mark int, second bool, size int) (done bool) {
	if ok, done := s.knowsAllNodes(); !ok {
		return done
	}
	places := wholepool.KeyPlaces(s.host())
	if !session.AdmitsAll(s.host(), places.Count, places.Place, size) {
		return false
	}
	seq := s.openSlot(size)
	args = session.CopyArgs(args)
	s.askForSlots(places, func(q *slotsQuery) {
		hash := int(q.sum % secondRound)
		switch {
		case q.failure != nil:
			s.Failed(seq, q.failure)
		case !second:
			s.scanNode(seq, cmd, args, 0, hash, 0)
		case !q.moving && hash == mark: // no keys have moved, so there is no second round
			s.Reply(seq, replyScanned, true)
		default:
			s.scanNode(seq, cmd, args, 0, mark+secondRound, 0)
		}
	})
	return true
}

// scanNode asks a node for its next keys. index is the index of the node in KeyPlaces. mark and own are the parts of
// the client's cursor, see scanNodes.
func (s *Session) scanNode(seq uint64, cmd *command.Command, args [][]byte, index, mark int, own uint64) {
	snapshot := s.core.Servers.Snapshot()
	all, places := snapshot.AllPlaces(s.scope), wholepool.KeyPlaces(s.host())
	place := places.Place(min(index, places.Count-1))
	cursors := fanout.Cursors{Places: scanMarks * all.Span, Place: mark*all.Span + wholepool.ScanNumber(all, place)}
	switch {
	case index+1 < places.Count:
		cursors.Next = mark*all.Span + wholepool.ScanNumber(all, places.Place(index+1))
	case mark < secondRound:
		cursors.Next = (mark + secondRound) * all.Span
	}
	m := wholepool.NewParts(s.host(), seq, cmd, places, 1, func(int) router.Place { return place })
	m.How.Cursors = cursors
	m.Send(func(dst []byte, _ int) []byte { return fanout.AppendScanRequest(dst, args, own) })
}

// replyScanned ends a SCAN: cursor 0 and no keys.
var replyScanned = []byte("*2\r\n$1\r\n0\r\n*0\r\n")
