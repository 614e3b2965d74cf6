package proxy

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/replication"
	"ringmain/resp"
	"ringmain/router"
)

// A server's WAIT covers the writes of the same connection, but a client's writes travel on others. So Ringmain only
// passes on a number that it has made cover them. See "WAIT" in DESIGN.md.

var waitAOFID = command.ByName([]byte("waitaof")).ID()

// waitForReplicas executes WAIT and WAITAOF. It asks each server to which the client has written, or all servers if the
// client has written nothing.
func (s *Session) waitForReplicas(cmd *command.Command, r *resp.Request, size int) (done bool) {
	switch {
	case !s.caughtUp():
		return false
	case s.eof:
		s.disconnectBlocked()
		return true
	}
	used := s.core.Servers.Snapshot().UsedPlaces(s.scope, true)
	places := s.writtenPlaces()
	if len(places) == 0 {
		for i := range used.Count {
			places = append(places, used.Place(i))
		}
	}
	if len(places) == 0 {
		s.failNoServers(used)
		return true
	}
	dedicated, done := s.reserveConns(places)
	if dedicated == nil {
		return done
	}
	parts := make([]waitPart, len(places))
	s.currentEdit = func(s *Session, reply []byte) []byte { return s.concludeWait(parts, reply) }
	m := s.newPoolMerge(cmd, used, len(places), func(part int) router.Place { return places[part] }, size)
	request := newWaitRequest(cmd, r.Args)
	s.suspend()
	s.inBlockingCommand = true
	for i, d := range dedicated {
		parts[i] = waitPart{s: s, m: m, number: uint64(i), server: places[i].Server, conn: d, request: request, began: s.core.loop.Elapsed()}
		parts[i].begin()
	}
	return true
}

// concludeWait edits the merged reply to WAIT or WAITAOF. If writes may be lost, it is 0 until the client writes again.
func (s *Session) concludeWait(parts []waitPart, reply []byte) []byte {
	replicas, ok := replication.Replicas(reply)
	if !ok {
		return reply
	}
	var asked []string
	for i := range parts {
		asked = append(asked, parts[i].runID)
	}
	lost := s.wroteBeyond(asked...)
	if lost || replicas > 0 {
		s.recordedServers = 0
	}
	if lost {
		return replication.AtMost(reply, 0)
	}
	return reply
}

// reserveConns returns a dedicated connection to each place. There must be at least one place. If a connection is not
// available, list is nil. In this case, done is true if the command has been answered with an error, and false if it
// has to wait.
func (s *Session) reserveConns(places []router.Place) (list []*backend.Dedicated, done bool) {
	for _, p := range places {
		d, done := s.dedicated(p)
		if d == nil {
			for _, other := range list {
				s.returnConn(other, true)
			}
			return nil, done
		}
		list = append(list, d)
	}
	s.conns.waitingSince = 0
	return list, true
}

// waitRequest is a client's WAIT or WAITAOF.
type waitRequest struct {
	raw     []byte
	aof     bool
	timeout time.Duration
	// countable is set for a WAIT with valid arguments, which replication offsets can answer. replicas is its first argument.
	countable bool
	replicas  int64
}

func newWaitRequest(cmd *command.Command, args [][]byte) *waitRequest {
	r := &waitRequest{raw: resp.AppendCommand(nil, args...), aof: cmd.ID() == waitAOFID, timeout: blockTime(cmd, args)}
	replicas, ok := resp.ParseInteger(args[1])
	timeout, timeoutOK := resp.ParseInteger(args[2])
	r.replicas, r.countable = replicas, !r.aof && ok && timeoutOK && timeout >= 0
	return r
}

// waitPart executes WAIT or WAITAOF on one server, on a dedicated connection, and passes the result on to the merge. It
// implements backend.Receiver.
type waitPart struct {
	s       *Session
	m       *merge
	number  uint64 // of the part in m
	server  int32
	conn    *backend.Dedicated
	request *waitRequest
	began   time.Duration // by loop.Elapsed

	runID   string             // of the process that has answered
	refusal string             // why the server has refused the latest mark
	pending int                // replies to the requests of the current step
	reply   []byte             // to the first of these requests
	then    func(reply []byte) // the next step; nil when the part has ended
}

var (
	requestPing    = resp.AppendCommand(nil, "PING")
	requestMessage = resp.AppendCommand(nil, "SPUBLISH", markName, "")
)

func (w *waitPart) facts() *backend.Facts { return w.s.core.Backends[w.server].Facts }

func (w *waitPart) begin() {
	switch {
	case replication.AnyCommandMarks(w.facts().Version()):
		w.mark(func() bool { return replication.AnyCommandMarks(w.facts().Version()) }, w.markByMessage, requestPing)
	case w.request.countable && w.request.replicas <= 0: // this WAIT returns before any replica can have a mark
		w.countOffsets(w.markByMessage)
	default:
		w.markByMessage()
	}
}

// mark sends requests after which WAIT should cover all earlier writes. If the server executes the first one, and works
// then agrees, the client's request follows. If not, otherwise is called.
func (w *waitPart) mark(works func() bool, otherwise func(), requests ...[]byte) {
	w.ask(func(reply []byte) {
		if text, refused := resp.ErrorText(reply); refused {
			w.refusal = string(text)
		} else if works == nil || works() {
			w.block(w.request.raw, w.request.timeout, w.finish)
			return
		}
		otherwise()
	}, requests...)
}

// markByMessage changes no data, but nodes of a Redis Cluster do not replicate messages, and no AOF has them.
func (w *waitPart) markByMessage() {
	if w.request.aof || !w.replicatesMessages() {
		w.markByKey(w.markKeys())
		return
	}
	w.mark(w.replicatesMessages, func() { w.markByKey(w.markKeys()) }, requestMessage)
}

func (w *waitPart) replicatesMessages() bool {
	return !w.s.core.Servers.Snapshot().IsCluster(w.server) && !w.facts().Cluster()
}

// markAOFByMessage is the last resort for WAITAOF. The AOF shares its offset with replication, so a message moves it if
// the server has replicas.
func (w *waitPart) markAOFByMessage() {
	w.ask(func(reply []byte) {
		if offsets, ok := replication.ReadOffsets(reply); ok && offsets.Reached(0) > 0 {
			w.mark(w.replicatesMessages, w.giveUp, requestMessage)
		} else {
			w.giveUp()
		}
	}, replication.RequestOffsets)
}

// markByKey creates and deletes the first of these keys that the server accepts.
func (w *waitPart) markByKey(keys []string) {
	switch {
	case len(keys) > 0:
		w.mark(nil, func() { w.markByKey(keys[1:]) },
			resp.AppendCommand(nil, "SET", keys[0], "", "PX", "1"), resp.AppendCommand(nil, "DEL", keys[0]))
	case w.request.countable:
		w.countOffsets(w.giveUp)
	case w.request.aof && w.replicatesMessages():
		w.markAOFByMessage()
	default:
		w.giveUp()
	}
}

// markName is the channel and the key of marks.
const markName = reserved + "mark"

// markKeys returns keys for a mark. In a Redis Cluster, they are in the node's first and last hash slot, because a node
// refuses new keys in a slot that is moving.
func (w *waitPart) markKeys() (keys []string) {
	snapshot := w.s.core.Servers.Snapshot()
	if !snapshot.IsCluster(w.server) {
		return []string{markName}
	}
	owns := func(hashSlot int) bool { return snapshot.HashSlotOwner(w.server, hashSlot) == w.server }
	first, last := 0, router.HashSlots-1
	for first <= last && !owns(first) {
		first++
	}
	for first < last && !owns(last) {
		last--
	}
	if first > last {
		return nil
	}
	return slices.Compact([]string{markName + replication.HashTag(first), markName + replication.HashTag(last)})
}

// countOffsets answers WAIT without a mark: it counts the replicas that reach the server's present replication offset. If
// the server does not tell its offsets, otherwise is called.
func (w *waitPart) countOffsets(otherwise func()) {
	w.ask(func(reply []byte) {
		if offsets, ok := replication.ReadOffsets(reply); ok {
			w.awaitOffset(offsets.Primary, offsets)
		} else {
			otherwise()
		}
	}, replication.RequestOffsets)
}

// maxOffsetPause limits the time between two readings of the offsets. The pause grows with the time waited.
const maxOffsetPause = 100 * time.Millisecond

// awaitOffset reads the offsets until enough replicas have reached target, or the client's timeout has passed.
func (w *waitPart) awaitOffset(target int64, latest replication.Offsets) {
	count, waited := latest.Reached(target), w.s.core.loop.Elapsed()-w.began
	result := redcon.AppendInt(nil, count)
	if count >= w.request.replicas || waited >= w.request.timeout {
		w.finish(result)
		return
	}
	// The pause is a WAIT that cannot succeed. It makes the replicas report their offsets, and CLIENT UNBLOCK can end it.
	pause := max(time.Millisecond, min(waited/4, maxOffsetPause, w.request.timeout-waited))
	request := resp.AppendCommand(nil, "WAIT", strconv.Itoa(math.MaxInt32), strconv.FormatInt(pause.Milliseconds(), 10))
	w.block(request, pause, func(reply []byte) {
		switch {
		case resp.IsError(reply):
			w.finish(reply)
		case w.conn.Stale() || w.conn.Unblocked():
			w.finish(result)
		default:
			w.ask(func(reply []byte) {
				if offsets, ok := replication.ReadOffsets(reply); ok {
					w.awaitOffset(target, offsets)
				} else {
					w.finish(result)
				}
			}, replication.RequestOffsets)
		}
	})
}

// giveUp is called when no way is left to make the server's number cover the client's writes.
func (w *waitPart) giveUp() {
	if w.s.writtenServers == 0 {
		w.block(w.request.raw, w.request.timeout, w.finish)
		return
	}
	w.finish(redcon.AppendError(nil, "ERR cannot wait for the writes on node "+strconv.Quote(w.m.parts[w.number].Node)+
		", because it refuses the proxy's mark ("+cmp.Or(w.refusal, "it has no hash slots")+"): see that it accepts SET and DEL of "+markName+"*"))
}

// ask sends requests, and calls then with the reply to the first one when all are answered.
func (w *waitPart) ask(then func(reply []byte), requests ...[]byte) {
	w.then, w.reply, w.pending = then, nil, len(requests)
	for i, request := range requests {
		w.conn.Conn().Send(w, uint64(i), request, false, false)
	}
}

// block is like ask, for one request that blocks for at most timeout.
func (w *waitPart) block(request []byte, timeout time.Duration, then func(reply []byte)) {
	w.then, w.reply, w.pending = then, nil, 1
	w.conn.SendBlocking(w, 0, request, false, timeout)
}

// Reply implements backend.Receiver.
func (w *waitPart) Reply(i uint64, b []byte, last bool) {
	if i == 0 {
		w.reply = replication.AppendPiece(w.reply, b)
	}
	if !last || w.then == nil {
		return
	}
	if w.pending--; w.pending == 0 {
		w.then(w.reply)
	}
}

// Failed implements backend.Receiver.
func (w *waitPart) Failed(i uint64, f *backend.Failure) {
	switch {
	case w.then == nil:
	case f.Redirect != nil && !w.s.gone: // a node has refused a mark
		w.Reply(i, f.AppendReply(nil), true)
	default:
		w.then = nil
		w.s.conns.dropConn(w.conn)
		w.m.Failed(w.number, f)
	}
}

func (w *waitPart) finish(reply []byte) {
	w.then, w.runID = nil, w.conn.Conn().RunID()
	w.s.returnConn(w.conn, true)
	w.m.Reply(w.number, reply, true)
}
