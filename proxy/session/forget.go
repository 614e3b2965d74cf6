package session

import (
	"cmp"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
	"ringmain/resp"
	"ringmain/router"
)

// A plain write that was under way when a server of a cache failed is not sent again. It succeeds once another process serves its keys,
// and has no older values of them: the cache has then merely forgotten the write. See "Writes under way" in proxy/DESIGN.md.

// forgetBatch is how many keys a lostWrite examines at a time.
const forgetBatch = 1024

// lostWrite is a plain write without the replies of some servers. It keeps its place in the queue of its outage until the client can get
// its reply, so no later command overtakes it.
type lostWrite struct {
	s       *Session
	command uint16 // see commandIndex
	write   command.PlainWrite
	copied  int // bytes that count as the session's copies

	sentBy   locate.Finder      // see keptRequest
	split    router.Split       // finds the part of each key again
	failures []*backend.Failure // by part; nil for those that were executed
	existed  int64              // the sum of the replies to these
	// wasRead is set if an earlier command of the client is repeated, and may read one of the keys.
	wasRead bool

	all   KeyList   // of the write
	keys  KeyList   // those that were not examined yet
	batch []lostKey // those that were, and need a further question

	step    forgetStep
	pending int        // the questions without an answer
	next    forgetStep // follows when all have one
}

// forgetStep is what a lostWrite does next.
type forgetStep uint8

const (
	mustCheck      forgetStep = iota // it sends EXISTS once other processes serve its keys
	checks                           // the replies to that are pending
	mustDelete                       // it sends UNLINK, because these processes may have older values
	deletes                          // the replies to that are pending
	forgotten                        // the client can get its reply
	staysUncertain                   // a server has refused a question, or the write may be within its reach
)

type lostKey struct {
	name  []byte
	runID string // see backend.Failure
}

// keepKeys is called for a write to a cache whose request is not kept. It keeps what names its keys.
func (s *Session) keepKeys(k *keptRequest, cmd *command.Command) {
	args := s.Loop.Request.Args // nil for a LongRequest
	switch w, isPlain := cmd.PlainWrite(args); {
	case cmd.ID() == execID:
		k.summary = s.tx.Requests()
	case isPlain && args == nil:
		k.lost = s.newLostWrite(k, cmd, w, s.manyKeys.Keys())
	case isPlain:
		k.lost = s.newLostWrite(k, cmd, w, keysOf(cmd, args, nil))
	case args != nil:
		k.summary = summaryOf(args)
	}
	s.CountCopy(len(k.summary))
}

func keysOf(cmd *command.Command, args [][]byte, prefix []byte) (keys KeyList) {
	positions := cmd.KeyPositions(args)
	for i, ok := positions.Next(); ok; i, ok = positions.Next() {
		key := args[i]
		if len(prefix) > 0 {
			key = slices.Concat(prefix, key)
		}
		keys.Add(key)
	}
	return keys
}

// newLostWrite returns nil if the keys were too many to be kept, or if one is a lock, which may be another client's by now.
func (s *Session) newLostWrite(k *keptRequest, cmd *command.Command, w command.PlainWrite, keys KeyList) *lostWrite {
	if keys.empty() {
		return nil
	}
	for rest := keys; !rest.empty(); {
		if s.isLock(rest.take()) {
			return nil
		}
	}
	d := &lostWrite{s: s, command: commandIndex(cmd), write: w, sentBy: k.sentBy, all: keys, keys: keys, copied: len(keys.packed)}
	s.CountCopy(d.copied)
	return d
}

// PartsFailed is called before the error for a command reaches its slot, if each part has either failed or succeeded. failures has
// nil for the latter, and existed is the sum of their integers. A command that was not split has one part. The slice is kept.
func (s *Session) PartsFailed(seq uint64, failures []*backend.Failure, existed int64) {
	s.keep(seq)
	k := s.replies.at(seq).kept
	if k == nil {
		return
	}
	if k.failures = failures; !k.cache {
		return
	}
	if k.mayWrite && k.lost == nil {
		k.lost = s.lostWriteOf(k)
	}
	if k.lost != nil {
		k.lost.failures, k.lost.existed = failures, existed
	}
}

// lostWriteOf returns nil unless the kept request is a plain write.
func (s *Session) lostWriteOf(k *keptRequest) *lostWrite {
	cmd, args := parseKept(k.text)
	if cmd == nil {
		return nil
	}
	w, ok := cmd.PlainWrite(args)
	if !ok {
		return nil
	}
	return s.newLostWrite(k, cmd, w, keysOf(cmd, args, s.keyPrefix()))
}

// mayForget reports whether the command of a stalled slot is a plain write that cannot be sent again, but may still succeed. earlier has
// what precedes it in the queue.
func (s *Session) mayForget(seq uint64, earlier []queued) bool {
	k := s.replies.at(seq).kept
	d := k.lost
	if d == nil || d.failures == nil || s.showsOlderValue(seq) {
		return false
	}
	var keys keySet
	d.wasRead = slices.ContainsFunc(earlier, func(e queued) bool { return e.kind == toRepeat && keys.meets(k.text, e.request.text) })
	return true
}

// showsOlderValue reports whether the reply to a later command can have a value from before the write in a stalled slot. The client
// must not get that reply after an OK.
func (s *Session) showsOlderValue(seq uint64) bool {
	q := &s.replies
	k, failed := q.at(seq).kept, s.failedServers(q.at(seq).kept)
	var keys keySet
	for seq++; seq != q.tail; seq++ {
		later := q.at(seq).kept
		if later == nil && !slices.Contains(s.Loop.Backends, k.options) { // see overtakenOnKey
			return true
		}
		if later == nil || later.phase == stalled || !keys.meets(k.text, later.text) {
			continue
		}
		if later.servers&failed != 0 || later.sentBy != k.sentBy && k.lost.anyAtNewHome(later.sentBy) {
			return true
		}
	}
	return false
}

// anyAtNewHome reports whether a key has left its place for one that is no refuge.
func (d *lostWrite) anyAtNewHome(by locate.Finder) bool {
	for keys := d.keys; !keys.empty(); {
		key := keys.take()
		if p := by.Place(key); !p.Rerouted && p != d.sentBy.Place(key) {
			return true
		}
	}
	return false
}

// failedServers returns those of a command's servers whose parts have failed, or all if that is not known. See serverBit.
func (s *Session) failedServers(k *keptRequest) (set uint64) {
	for number, server := range s.Loop.Servers.Servers() {
		if k.hasFailedAt(server) {
			set |= serverBit(int32(number))
		}
	}
	return cmp.Or(set&k.servers, k.servers)
}

func (k *keptRequest) hasFailedAt(server *backend.Server) bool {
	return slices.ContainsFunc(k.failures, func(f *backend.Failure) bool { return f != nil && f.Node == server.Name() })
}

// forget takes the next step for a lost write at the front of the queue. done is set when e has become the client's reply.
func (o *outage) forget(e *queued) (done bool) {
	s, k, d := o.s, e.request, e.request.lost
	o.since, o.culprit = k.since, k.culprit
	late := s.Loop.Elapsed()-k.since >= k.limit
	if !late && (!d.wasRead || s.replies.empty()) { // the earlier reads come first, see complete
		if server := d.advance(); server != nil {
			s.awaitServer(delay{server: server, limit: k.limit, down: true, cache: true})
		}
	}
	switch {
	case d.step == forgotten:
		reply := ReplyOK
		if d.write.Counts {
			reply = redcon.AppendInt(nil, d.existed)
		}
		o.answer(e, reply, metric.WaitForgotten)
		return true
	case d.step == staysUncertain:
	case d.step == deletes || !late:
		return false
	default:
		k.failure = waitedInVain(k.failure, k.limit)
	}
	o.answer(e, redcon.AppendError(nil, k.failure), metric.WaitFailed)
	return true
}

// forgetAhead advances the lost writes that need not wait for their turn, so that a pipeline's are forgotten in one round trip.
func (o *outage) forgetAhead() {
	for _, e := range o.queue {
		if e.kind == toForget && !e.request.lost.wasRead {
			e.request.lost.advance()
		}
	}
}

// advance sends the next questions if they are due. If one must wait for a server, it sends none, and returns that server.
func (d *lostWrite) advance() (awaited *backend.Server) {
	switch {
	case d.step != mustCheck && d.step != mustDelete:
	case len(d.batch) == 0 && !d.examine():
		d.s.outage.reviewAfter(0)
	case len(d.batch) == 0:
		d.step = forgotten
	default:
		return d.ask()
	}
	return nil
}

// examine fills the batch with keys of the parts that have failed. It returns false if it has found none, but keys are left.
func (d *lostWrite) examine() bool {
	by := d.sentBy
	if d.split.Groups() == 0 {
		by.Snapshot.BeginSplit(&d.split)
	}
	for n := 0; n < forgetBatch && !d.keys.empty(); n++ {
		key := d.keys.take()
		part := int(by.Snapshot.SplitKey(&d.split, by.Scope, by.Database, key))
		if f := d.failures[part]; f != nil {
			d.batch = append(d.batch, lostKey{key, f.RunID})
		}
	}
	return len(d.batch) > 0 || d.keys.empty()
}

// question asks one place about the keys of a lostWrite that it serves now. It implements backend.Receiver.
type question struct {
	d     *lostWrite
	place router.Place
	conn  *backend.Conn
	keys  []lostKey
	reply []byte
}

// ask sends a question to each place of the batch's keys. The result is as for advance.
func (d *lostWrite) ask() (awaited *backend.Server) {
	s := d.s
	by := s.Finder()
	by.Database = d.sentBy.Database // a later SELECT may have been executed
	var questions []*question
	for _, key := range d.batch {
		p := by.Place(key.name)
		i := slices.IndexFunc(questions, func(q *question) bool { return q.place == p })
		if i < 0 {
			q := &question{d: d, place: p}
			if q.conn, awaited = d.connTo(p); awaited != nil {
				return awaited
			}
			i, questions = len(questions), append(questions, q)
		}
		q := questions[i]
		if q.conn == nil || !d.isOutOfReach(key, q.conn) {
			d.step = staysUncertain
			return nil
		}
		q.keys = append(q.keys, key)
	}
	if d.step == mustDelete {
		d.step = deletes
	} else {
		d.step = checks
	}
	d.batch, d.pending, d.next = nil, len(questions), forgotten
	for _, q := range questions {
		q.send()
	}
	return nil
}

// connTo returns the connection for a question, or the server that it must wait for, or neither if waiting is in vain.
func (d *lostWrite) connTo(p router.Place) (conn *backend.Conn, awaited *backend.Server) {
	s, database := d.s, d.sentBy.Database
	snapshot, server := s.Loop.Servers.Snapshot(), s.Loop.Servers.Server(p.Server)
	if !s.Options(p.Server).Reroutes || !snapshot.RefugesOf(p.Server).Databases.Has(database) || s.abandoned || s.drained {
		return nil, nil
	}
	conn = server.Conn(s.client.Protocol, snapshot.DatabaseAt(p, database))
	admits := server.Admits(0)
	if admits && conn.Ready() {
		return conn, nil
	}
	if f := conn.Refusal(); admits && (conn.Exhausted() || f != nil && (f.Lasting() || server.Stranded())) {
		return nil, nil
	}
	return nil, server
}

// isOutOfReach reports whether the write cannot have changed a key on the server process that conn leads to, and cannot change it later.
func (d *lostWrite) isOutOfReach(key lostKey, conn *backend.Conn) bool {
	hasMoved := d.s.Owner(key.name) != d.sentBy.Snapshot.Home(d.sentBy.Scope, key.name).Server // a move copies keys
	return key.runID != "" && conn.RunID() != key.runID && !hasMoved
}

func (q *question) send() {
	d := q.d
	request := d.s.Loop.newForgetting(q.place, d.sentBy.Database, d.step == deletes, len(q.keys))
	for _, key := range q.keys {
		request.add(d.s.scope, key.name)
	}
	request.send(q.conn, q)
}

// Reply implements backend.Receiver.
func (q *question) Reply(_ uint64, b []byte, last bool) {
	if q.reply = appendShortReply(q.reply, b); !last {
		return
	}
	d := q.d
	found, ok := resp.Integer(q.reply)
	isNewer := q.place.Rerouted && !d.wasRead // than the write, whichever value the server has
	switch {
	case !ok:
		q.failed(backend.Unavailable(q.reply))
		return
	case found > 0 && !isNewer && d.step == checks:
		q.end(mustDelete)
	default:
		if near := d.s.Loop.Near; d.step == deletes && near != nil {
			near.Invalidate()
		}
		q.end(forgotten)
	}
	if o := d.s.outage; d.pending == 0 && o.hasQueue() {
		o.reviewAfter(0)
	}
}

// Failed implements backend.Receiver.
func (q *question) Failed(_ uint64, f *backend.Failure) { q.failed(f.Outage) }

// failed ends a question without an answer. After an outage, the next review repeats it.
func (q *question) failed(byOutage bool) {
	switch {
	case !byOutage:
		q.end(staysUncertain)
	case q.d.step == deletes:
		q.end(mustDelete)
	default:
		q.end(mustCheck)
	}
}

// end notes the step that the question's keys need next. After the last question, the write takes the earliest of these steps.
func (q *question) end(next forgetStep) {
	d := q.d
	if next != forgotten {
		d.batch = append(d.batch, q.keys...)
	}
	if next == staysUncertain || next < d.next && d.next != staysUncertain {
		d.next = next
	}
	if d.pending--; d.pending > 0 {
		return
	}
	if d.step = d.next; d.step == forgotten && !d.keys.empty() {
		d.step = mustCheck
	}
}

// answer counts a lost write, and turns it into its reply.
func (o *outage) answer(e *queued, reply []byte, end metric.WaitEnd) {
	k := e.request
	l, index, result := o.s.Loop, k.lost.command, resultOf(reply)
	took := l.Elapsed() - k.since
	l.families[index].Results[result]++
	l.families[index].Duration.Observe(took)
	l.countReply(index, result, took)
	if result != metric.ResultOK {
		l.countError(reply)
		o.s.oweWrite(k)
	}
	o.countWait(end)
	o.since, o.down = 0, false
	if k.state.noReply {
		reply = nil
	}
	o.s.releaseQueued(*e)
	*e = o.s.queuedReply(reply)
}
