package cluster

import (
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/session"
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

// Scan executes SCAN in a Redis Cluster. A client's cursor is (own * scanMarks + mark) * all.Span + node. Here,
// node is the number of the node to ask next (see fanout.ScanNumber), and own is the cursor that this node itself has
// returned.
func (c *Client) Scan(cmd *command.Command, r *resp.Request, size int) (done bool) {
	s := c.s
	all, places := s.Servers().Snapshot().AllPlaces(s.Scope()), fanout.KeyPlaces(s)
	number, own, ok := fanout.ParseCursor(r.Args[1], scanMarks*all.Span)
	switch {
	case !ok:
		s.Fail("ERR invalid cursor")
		return true
	case places.Count == 0:
		fanout.FailNoServers(s, places)
		return true
	}
	mark, node := number/all.Span, number%all.Span
	at := fanout.ScanAt(all, places, node)
	found := fanout.ScanNumber(all, places.Place(at)) // if node has left the cluster, this is the number of the next node
	inSecond := mark >= secondRound
	// The first round is over if the client sends the cursor that begins the second one, or if all nodes that still had
	// to be asked have left the cluster.
	firstIsOver := inSecond && node == 0 && own == 0 || !inSecond && found < node
	switch {
	case number == 0 && own == 0:
		return c.beginRound(cmd, r.Args, 0, false, size)
	case firstIsOver:
		return c.beginRound(cmd, r.Args, mark%secondRound, true, size)
	case !s.Admits(places.Place(at), size):
		return false
	case found != node:
		own = 0 // this cursor came from the node that has left the cluster
	}
	scanNode(s, s.OpenSlot(size), cmd, r.Args, at, mark, own)
	return true
}

// beginRound asks the nodes for their hash slots, and then begins the first round or, if second is set, the second one.
// For the second round, mark is the hash of the answers from the beginning of the SCAN. If no keys have moved during
// the first round, there is no second round, and beginRound ends the SCAN.
func (c *Client) beginRound(cmd *command.Command, args [][]byte, mark int, second bool, size int) (done bool) {
	s := c.s
	if ok, done := c.KnowsAllNodes(); !ok {
		return done
	}
	places := fanout.KeyPlaces(s)
	if !s.AdmitsAll(places.Count, places.Place, size) {
		return false
	}
	seq := s.OpenSlot(size)
	args = session.CopyArgs(args)
	askForSlots(s, places, func(q *slotsQuery) {
		hash := int(q.sum % secondRound)
		switch {
		case q.failure != nil:
			s.Failed(seq, q.failure)
		case !second:
			scanNode(s, seq, cmd, args, 0, hash, 0)
		case !q.moving && hash == mark: // no keys have moved, so there is no second round
			s.Reply(seq, replyScanned, true)
		default:
			scanNode(s, seq, cmd, args, 0, mark+secondRound, 0)
		}
	})
	return true
}

// scanNode asks a node for its next keys. index is the index of the node in KeyPlaces. mark and own are the parts of
// the client's cursor, see Scan.
func scanNode(s *session.Session, seq uint64, cmd *command.Command, args [][]byte, index, mark int, own uint64) {
	snapshot := s.Servers().Snapshot()
	all, places := snapshot.AllPlaces(s.Scope()), fanout.KeyPlaces(s)
	place := places.Place(min(index, places.Count-1))
	cursors := fanout.Cursors{Places: scanMarks * all.Span, Place: mark*all.Span + fanout.ScanNumber(all, place)}
	switch {
	case index+1 < places.Count:
		cursors.Next = mark*all.Span + fanout.ScanNumber(all, places.Place(index+1))
	case mark < secondRound:
		cursors.Next = (mark + secondRound) * all.Span
	}
	m := fanout.NewParts(s, seq, cmd, places, 1, func(int) router.Place { return place })
	m.How.Cursors = cursors
	m.Send(func(dst []byte, _ int) []byte { return fanout.AppendScanRequest(dst, args, own) })
}

// replyScanned ends a SCAN: cursor 0 and no keys.
var replyScanned = []byte("*2\r\n$1\r\n0\r\n*0\r\n")
