package blocking

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// The IDs $ and + of XREAD depend on the moment at which a server gets the command. If it were sent again, they would skip the
// entries that were added in between. So Ringmain first reads the last ID of these streams.

var (
	xreadID     = command.ByName([]byte("xread")).ID()
	xrevrange   = command.ByName([]byte("xrevrange"))
	requestTime = resp.AppendCommand(nil, "TIME")
	firstID     = []byte("0-0") // precedes all entries of a stream
)

// streamEnds is what Ringmain knows about the relative IDs of a blocking command.
type streamEnds struct {
	relative bool // the command is an XREAD with such IDs
	unread   bool // they have not been resolved yet
	// empty has the positions of the arguments + whose streams had no entries. They only change in later attempts, so that
	// older servers still refuse them.
	empty []int
	// unknown is set if an ID cannot be resolved: the command is a module's, or the account may not use XREVRANGE.
	unknown bool
}

func isRelative(id []byte) bool { return string(id) == "$" || string(id) == "+" }

// endsOf returns the state of a new request.
func endsOf(cmd *command.Command, args [][]byte) streamEnds {
	if cmd.ID() != xreadID {
		return streamEnds{unknown: cmd.BlockPosition(args) == 0 && slices.ContainsFunc(args, isRelative)}
	}
	ids, _ := relativeIDs(cmd, args)
	return streamEnds{relative: len(ids) > 0, unread: len(ids) > 0}
}

// relativeIDs returns the positions of the IDs $ and + in an XREAD. Each belongs to the key that is streams positions
// before it.
func relativeIDs(cmd *command.Command, args [][]byte) (ids []int, streams int) {
	keys := cmd.KeyPositions(args)
	for _, ok := keys.Next(); ok; _, ok = keys.Next() {
		streams++
	}
	for i := len(args) - streams; i < len(args); i++ {
		if isRelative(args[i]) {
			ids = append(ids, i)
		}
	}
	return ids, streams
}

// fixEmpty makes the arguments + of streams that were empty ask for all entries.
func (e *streamEnds) fixEmpty(args [][]byte) {
	for _, at := range e.empty {
		args[at] = firstID
	}
}

// endsQuery receives the replies that resolve the relative IDs of a Call. The sequence number of an XREVRANGE is its index in ids,
// and TIME has the next one.
type endsQuery struct {
	c       *Call
	ids     []int    // positions in the request
	replies [][]byte // the beginning of each reply
	pending int
	failed  bool
	waited  time.Duration // from the arrival of the command until the query
}

// replyStart is how many bytes of a reply an endsQuery keeps. The ID of an entry precedes its fields.
const replyStart = 64

// readEnds resolves the relative IDs in args at p, and then begins the next attempt.
func (c *Call) readEnds(p router.Place, args [][]byte) {
	s := c.s
	if !s.Servers().Server(p.Server).Admits(len(c.text)) {
		c.await(p, obstacle{kind: held})
		return
	}
	ids, streams := relativeIDs(c.cmd, args)
	q := &endsQuery{c: c, ids: ids, replies: make([][]byte, len(ids)+1), pending: len(ids), waited: s.Loop.Elapsed() - c.began}
	conn := s.SharedConn(p)
	c.sentAt = s.Loop.Elapsed()
	if c.pausedAt != 0 {
		q.pending++
		conn.Send(q, uint64(len(ids)), requestTime, false, false)
	}
	for i, at := range ids {
		request := resp.AppendCommand(nil, "XREVRANGE", string(args[at-streams]), "+", "-", "COUNT", "1")
		var to backend.Receiver = q
		if p.HashSlot != 0 {
			to = c.redirects.Follow(q, p, xrevrange, request)
		}
		conn.Send(to, uint64(i), request, false, false)
	}
}

// Reply implements backend.Receiver.
func (q *endsQuery) Reply(i uint64, b []byte, last bool) {
	q.replies[i] = append(q.replies[i], b[:min(len(b), replyStart-len(q.replies[i]))]...)
	if last {
		q.failed = q.failed || backend.Unavailable(q.replies[i])
		q.done()
	}
}

// Failed implements backend.Receiver.
func (q *endsQuery) Failed(uint64, *backend.Failure) {
	q.failed = true
	q.done()
}

// done is called after each reply.
func (q *endsQuery) done() {
	c := q.c
	q.pending--
	if q.pending > 0 || c.ended() {
		return
	}
	if q.failed {
		c.goOn(obstacle{kind: failing}, session.MinPause)
		return
	}
	args := c.args()
	for i, at := range q.ids {
		q.resolve(args, at, q.replies[i])
	}
	c.ends.unread = false
	c.setText(resp.AppendCommand(nil, args...))
	c.attempt()
}

// resolve applies a reply to XREVRANGE to the relative ID in args[at].
func (q *endsQuery) resolve(args [][]byte, at int, reply []byte) {
	e := &q.c.ends
	entries, entry, ok := resp.ArrayHeader(reply)
	id := firstID
	if entries > 0 {
		_, entry, _ = resp.ArrayHeader(entry)
		entry, _, _ = resp.Element(entry)
		id, ok = resp.Bulk(entry)
	}
	switch {
	case !ok:
		e.unknown = true
	case string(args[at]) == "$":
		args[at] = q.endAtArrival(id)
	case entries == 0:
		e.empty = append(e.empty, at)
	}
}

// endAtArrival returns the ID that $ meant when the command arrived. last is the ID of the stream's last entry. If the command has
// waited for its server, others may have added entries first. Their IDs show this, unless clients choose the IDs.
func (q *endsQuery) endAtArrival(last []byte) []byte {
	now, known := serverTime(q.replies[len(q.ids)])
	text, _, _ := bytes.Cut(last, []byte("-"))
	added, ok := resp.ParseInteger(text)
	arrival := now.Add(-q.waited).UnixMilli()
	const slack = time.Second // XREVRANGE is executed after TIME
	if !known || !ok || added <= arrival || added > now.Add(slack).UnixMilli() {
		return last
	}
	return fmt.Appendf(nil, "%d-%d", arrival, uint64(math.MaxUint64))
}

// serverTime parses a reply to TIME.
func serverTime(reply []byte) (t time.Time, ok bool) {
	n, rest, _ := resp.ArrayHeader(reply)
	var numbers [2]int64 // seconds and microseconds
	if n != len(numbers) {
		return t, false
	}
	for i := range numbers {
		var element []byte
		element, rest, _ = resp.Element(rest)
		text, _ := resp.Bulk(element)
		numbers[i], ok = resp.ParseInteger(text)
		if !ok {
			return t, false
		}
	}
	return time.Unix(numbers[0], numbers[1]*int64(time.Microsecond)), true
}

// readOnceMore is called when an XREAD with relative IDs has timed out in a Redis Cluster. A node lets its clients wait until the
// whole hash slot has moved, although the stream may already get entries on the other node, and the client's next $ would skip
// them. So the client gets the reply to the same XREAD without BLOCK.
func (c *Call) readOnceMore() {
	s, args := c.s, c.args()
	c.ends.fixEmpty(args)
	for c.cmd.Blocks(args) { // the option may be repeated
		at := c.cmd.BlockPosition(args)
		args = slices.Delete(args, at-1, at+1)
	}
	p, refusal := placeIn(s, s.Servers().Snapshot(), c.cmd, args)
	if refusal != "" || p.HashSlot == 0 {
		c.timeOut()
		return
	}
	c.lastRead = true
	request := resp.AppendCommand(nil, args...)
	s.ConnTo(p).Send(c.redirects.Follow(c, p, c.cmd, request), c.seq, request, false, c.cmd.Slow)
}
