package wait

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/proxy/fanout"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// part executes WAIT or WAITAOF on one server, on a dedicated connection, and passes the result on to the merge. It
// implements backend.Receiver.
type part struct {
	s       *session.Session
	writes  *session.Writes
	m       *fanout.Merge
	number  uint64 // of the part in m
	server  int32
	conn    *backend.Dedicated
	request *request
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

func (w *part) facts() *backend.Facts { return w.s.Options(w.server).Facts }

func (w *part) begin() {
	switch {
	case anyCommandMarks(w.facts().Version()):
		w.mark(func() bool { return anyCommandMarks(w.facts().Version()) }, w.markByMessage, requestPing)
	case w.request.countable && w.request.replicas <= 0: // this WAIT returns before any replica can have a mark
		w.countOffsets(w.markByMessage)
	default:
		w.markByMessage()
	}
}

// mark sends requests after which WAIT should cover all earlier writes. If the server executes the first one, and works
// then agrees, the client's request follows. If not, otherwise is called.
func (w *part) mark(works func() bool, otherwise func(), requests ...[]byte) {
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
func (w *part) markByMessage() {
	if w.request.aof || !w.replicatesMessages() {
		w.markByKey(w.markKeys())
		return
	}
	w.mark(w.replicatesMessages, func() { w.markByKey(w.markKeys()) }, requestMessage)
}

func (w *part) replicatesMessages() bool {
	return !w.s.Servers().Snapshot().IsCluster(w.server) && !w.facts().Cluster()
}

// markAOFByMessage is the last resort for WAITAOF. The AOF shares its offset with replication, so a message moves it if
// the server has replicas.
func (w *part) markAOFByMessage() {
	w.ask(func(reply []byte) {
		if offsets, ok := readOffsets(reply); ok && offsets.Reached(0) > 0 {
			w.mark(w.replicatesMessages, w.giveUp, requestMessage)
		} else {
			w.giveUp()
		}
	}, requestOffsets)
}

// markByKey creates and deletes the first of these keys that the server accepts.
func (w *part) markByKey(keys []string) {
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
const markName = "__ringmain:mark"

// markKeys returns keys for a mark. In a Redis Cluster, they are in the node's first and last hash slot, because a node
// refuses new keys in a slot that is moving.
func (w *part) markKeys() (keys []string) {
	snapshot := w.s.Servers().Snapshot()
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
	return slices.Compact([]string{markName + hashTag(first), markName + hashTag(last)})
}

// countOffsets answers WAIT without a mark: it counts the replicas that reach the server's present replication offset. If
// the server does not tell its offsets, otherwise is called.
func (w *part) countOffsets(otherwise func()) {
	w.ask(func(reply []byte) {
		if offsets, ok := readOffsets(reply); ok {
			w.awaitOffset(offsets.Primary, offsets)
		} else {
			otherwise()
		}
	}, requestOffsets)
}

// maxOffsetPause limits the time between two readings of the offsets. The pause grows with the time waited.
const maxOffsetPause = 100 * time.Millisecond

// awaitOffset reads the offsets until enough replicas have reached target, or the client's timeout has passed.
func (w *part) awaitOffset(target int64, latest replicationOffsets) {
	count, waited := latest.Reached(target), w.s.Loop.Elapsed()-w.began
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
				if offsets, ok := readOffsets(reply); ok {
					w.awaitOffset(target, offsets)
				} else {
					w.finish(result)
				}
			}, requestOffsets)
		}
	})
}

// giveUp is called when no way is left to make the server's number cover the client's writes.
func (w *part) giveUp() {
	if !w.writes.Any() {
		w.block(w.request.raw, w.request.timeout, w.finish)
		return
	}
	w.finish(redcon.AppendError(nil, "ERR cannot wait for the writes on node "+strconv.Quote(w.m.Node(w.number))+
		", because it refuses the proxy's mark ("+cmp.Or(w.refusal, "it has no hash slots")+"): see that it accepts SET and DEL of "+markName+"*"))
}

// ask sends requests, and calls then with the reply to the first one when all are answered.
func (w *part) ask(then func(reply []byte), requests ...[]byte) {
	w.then, w.reply, w.pending = then, nil, len(requests)
	for i, request := range requests {
		w.conn.Conn().Send(w, uint64(i), request, false, false)
	}
}

// block is like ask, for one request that blocks for at most timeout.
func (w *part) block(request []byte, timeout time.Duration, then func(reply []byte)) {
	w.then, w.reply, w.pending = then, nil, 1
	w.conn.SendBlocking(w, 0, request, false, timeout)
}

// EndsEarly implements backend.EarlyEnder.
func (w *part) EndsEarly() {}

// Reply implements backend.Receiver.
func (w *part) Reply(i uint64, b []byte, last bool) {
	if i == 0 {
		w.reply = appendPiece(w.reply, b)
	}
	if !last || w.then == nil {
		return
	}
	if w.pending--; w.pending == 0 {
		w.then(w.reply)
	}
}

// Failed implements backend.Receiver.
func (w *part) Failed(i uint64, f *backend.Failure) {
	switch {
	case w.then == nil:
	case f.Redirect != nil && !w.s.Gone(): // a node has refused a mark
		w.Reply(i, f.AppendReply(nil), true)
	default:
		w.then = nil
		w.s.Conns().Drop(w.conn)
		w.m.Failed(w.number, f)
	}
}

func (w *part) finish(reply []byte) {
	w.then, w.runID = nil, w.conn.Conn().RunID()
	w.s.Conns().Return(w.conn, true)
	w.m.Reply(w.number, reply, true)
}
