package session

import (
	"bytes"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/metric"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy/chunks"
	"ringmain/proxy/observe"
	"ringmain/proxy/scripts"
)

// slot is the position of one reply in the order of a session's commands.
type slot struct {
	held        chunks.Buffer // the part of the reply that waits for its turn
	received    int           // bytes of the reply that have arrived
	requestSize int           // bytes of the request; 0 once the reply is complete
	done        bool          // the reply is complete
	local       bool          // the proxy itself answers
	counted     bool          // the statistics already include this reply
	noReply     bool          // the client gets no reply (CLIENT REPLY)
	cached      bool          // the reply is from the near cache
	ownError    bool          // an error in this slot is from Ringmain or a quorum, not from a script
	guarded     bool          // the reply is from a guarded script: unless it is an error, edit only needs its beginning
	withheld    bool          // edit changes nothing, and only keeps the first maxWithheld bytes of the reply from the client
	merged      bool          // see MarkMerged
	command     uint16        // see commandIndex
	result      metric.Result
	// After NoteNode, node is the server that got the request, and hashSlot is
	// the number of the key's hash slot, plus one. Otherwise, hashSlot is 0.
	hashSlot  uint16
	node      int32
	startedAt time.Duration // the value of loop.Elapsed() when the command was executed
	edit      editFunc      // nil: the reply is sent as it arrives
	// key is one of the command's keys, chosen at random. Ringmain needs it to find the keys with the most traffic. It
	// is nil if the stored beginning of the request (noteOf) is enough for this.
	key   *hotkeys.Choice
	kept  *keptRequest // nil unless the command uses a pool that waits, and has no brief
	brief brief
	// lookupsAt is the server for which the slot counts lookups, plus one, or 0. tally is only used for an MGET.
	lookupsAt int32
	tally     Tally
}

// replyQueue has the slots of a session's commands, in the order of the commands. Each new slot gets the next higher
// number. When a reply is sent completely, its slot is removed.
type replyQueue struct {
	ring       []slot          // its length is a power of two; nil while no reply is pending
	notes      *[]observe.Note // the beginning of the request of each slot in ring
	head, tail uint64          // the number of the first slot, and the number that the next new slot will get
	briefs     uint64          // no slot with a lower number has a brief
}

func (q *replyQueue) empty() bool         { return q.head == q.tail }
func (q *replyQueue) len() int            { return int(q.tail - q.head) }
func (q *replyQueue) at(seq uint64) *slot { return &q.ring[seq&uint64(len(q.ring)-1)] }

// noteOf returns the beginning of the request for slot seq. The pointer is valid until another slot is opened.
func (q *replyQueue) noteOf(seq uint64) *observe.Note { return &(*q.notes)[seq&uint64(len(q.ring)-1)] }

// OpenSlot adds a slot for the reply to a request of size bytes, and returns its number.
func (s *Session) OpenSlot(size int) uint64 {
	q := &s.replies
	if q.len() == len(q.ring) {
		s.growRing()
	}
	seq := q.tail
	q.tail++
	sl := q.at(seq)
	l := s.Loop
	l.openSlots++
	sl.requestSize, sl.noReply, sl.startedAt = size, s.NoReply, l.Elapsed()
	sl.command = commandIndex(s.Last)
	sl.lookupsAt, l.lookupsAt = l.lookupsAt, 0
	if s.currentEdit != nil {
		sl.edit, sl.guarded = s.currentEdit, s.guarded
	}
	s.pendingRequests += size
	text := l.requestText()
	q.noteOf(seq).Keep(text)
	if len(text) >= observe.NoteSize && size > 0 { // the note may not have the whole request
		sl.key = s.chooseLongKey()
	}
	switch a := &l.attempt; {
	case a.s != s || size == 0:
	case a.brief:
		s.writeBrief(&sl.brief, a)
	default:
		if sl.kept = s.keepRequest(); sl.kept != nil && sl.kept.known != nil {
			sl.edit = sl.kept.known.widen
		}
	}
	if l.NearLoop != nil {
		s.beginWrite(seq)
	}
	return seq
}

// maxWithheld is the size in bytes up to which a cache's reply is only sent once it is complete. If its server fails meanwhile, the
// command can still be repeated, and the client stays connected.
const maxWithheld = 64 << 10

// MarkMerged says that the reply in a slot is made of replies that have all arrived. No server can fail in the middle of it, so it is
// not withheld, which would cost a copy.
func (s *Session) MarkMerged(seq uint64) { s.replies.at(seq).merged = true }

// unchanged is the editFunc that only keeps a reply until it is complete.
func unchanged(_ *Session, reply []byte) []byte { return reply }

// Reply implements backend.Receiver.
func (s *Session) Reply(seq uint64, b []byte, last bool) {
	if s.gone {
		return
	}
	sl := s.replies.at(seq)
	if sl.received == 0 && isFailure(b) {
		if s.keep(seq); !sl.holdsError() {
			s.noteFailure(sl, b)
		}
	}
	if !last && sl.received == 0 && sl.edit == nil && !sl.merged && (sl.brief.snapshot != nil || sl.kept != nil && sl.kept.cache) {
		sl.edit, sl.withheld = unchanged, true
	}
	sl.received += len(b)
	if sl.lookupsAt != 0 && int(sl.command) == mgetID {
		sl.tally.Add(b)
	}
	switch {
	case sl.edit != nil:
		s.hold(sl, b)
		if !last && sl.result == metric.ResultOK && (sl.guarded && sl.received >= scripts.MaxReport || sl.withheld && sl.received >= maxWithheld) {
			s.applyEdit(sl) // so that a large reply is passed on as it arrives
			s.flushReplies()
		}
	case sl.noReply:
	case seq == s.replies.head:
		s.write(b)
	default:
		s.hold(sl, b)
	}
	if last {
		s.complete(seq, sl)
	} else if sl.received >= hugeReply && sl.received-len(b) < hugeReply && !sl.local {
		s.learnHeavy(seq, sl) // now, and not at the end of the reply, because other clients can send the same command in the meantime
	}
	s.Loop.ClientMemory.Grew(len(b))
}

// noteFailure records that the reply in a slot is an error. b is the beginning of this reply.
func (s *Session) noteFailure(sl *slot, b []byte) {
	if sl.result = resultOf(b); !sl.ownError && scripts.Runs(int(sl.command)) {
		sl.result = metric.ResultError // whatever the text says
	}
	if s.Loop.Traces != nil {
		s.Loop.slowLog.NoteError(errorWord(b), len(b))
	}
	if !sl.counted {
		s.Loop.countError(b)
	}
}

// hold stores a piece of a reply until it can be sent.
func (s *Session) hold(sl *slot, b []byte) {
	s.Loop.Chunks.Append(&sl.held, b)
	s.countHeld(len(b))
	s.Loop.watch(s)
}

// applyEdit replaces the reply in a slot with the result of the slot's editFunc.
func (s *Session) applyEdit(sl *slot) {
	if sl.withheld && !sl.noReply { // saves two copies
		sl.edit = nil
		return
	}
	held, change := sl.held, sl.edit
	sl.held, sl.edit = chunks.Buffer{}, nil
	s.countHeld(-held.Len())
	reply := change(s, held.Joined())
	if sl.guarded && sl.result == metric.ResultOK && isFailure(reply) { // the error was behind a report
		s.noteFailure(sl, reply)
	}
	if !sl.noReply {
		s.hold(sl, reply)
	}
	s.Loop.Chunks.Release(&held) // only now, because reply can be a part of held
}

// Failed implements backend.Receiver.
func (s *Session) Failed(seq uint64, f *backend.Failure) {
	if s.gone {
		return
	}
	sl := s.replies.at(seq)
	if s.partlySent(seq) {
		if sl.kept != nil && !sl.kept.cache {
			s.stallInReply(sl, f)
			return
		}
		s.heldUp = true // the writes behind it get no replies either
		s.Cut(metric.CutLostReply, "a server was lost in the middle of a reply")
		return
	}
	if s.keep(seq); sl.kept != nil {
		s.PartsFailed(seq, []*backend.Failure{f}, 0)
	}
	s.release(sl)
	sl.received, sl.edit, sl.ownError = 0, nil, true
	s.Reply(seq, f.AppendReply(nil), true)
}

// partlySent reports whether Ringmain has sent the beginning of a reply to the client, but still waits for the rest.
func (s *Session) partlySent(seq uint64) bool {
	if seq != s.replies.head || s.replies.empty() {
		return false
	}
	sl := s.replies.at(seq)
	return sl.received > 0 && !sl.done && !sl.noReply && sl.edit == nil
}

// complete is called when a reply is complete. It sends this reply and the stored replies after it, unless earlier
// replies are missing. If the session has waited for this reply, it continues.
func (s *Session) complete(seq uint64, sl *slot) {
	if sl.kept != nil {
		if s.conns.endApart(); s.stalls(sl) {
			return
		}
	}
	if s.writes.Any() {
		s.writes.End(seq)
	}
	if sl.edit != nil {
		s.applyEdit(sl)
	}
	sl.done = true
	s.pendingRequests -= sl.requestSize
	s.count(seq, sl)
	sl.requestSize = 0
	if seq == s.replies.head {
		s.flushReplies()
	}
	if s.waits.has(forReply) && s.replies.empty() {
		s.Resume()
	}
	if s.waits.has(inputPaused) {
		s.ResumeInput()
	}
	if s.outage.hasQueue() && s.replies.empty() {
		s.outage.reviewAfter(0)
	}
	if s.tracker != nil {
		s.tracker.Replied()
	}
	if s.closing || s.eof {
		s.closeIfDone()
	}
}

// count is called when the reply in a slot is complete. It adds the command to the statistics, and if necessary to the
// slow log and the traces.
func (s *Session) count(seq uint64, sl *slot) {
	if sl.counted {
		return
	}
	l := s.Loop
	took := l.Elapsed() - sl.startedAt
	switch {
	case l.records.ShouldLog(took) && (l.records.ShouldLog(0) || l.slowLog.Admit(l.Elapsed(), took)): // ShouldLog(0): the slow log has every command
		s.record(seq, took, true, l.slowLog.Samples.Due())
	case l.slowLog.Samples.Due():
		s.record(seq, took, false, true)
	}
	if took >= metric.NoticedWait {
		s.keep(seq)
	}
	if k := sl.kept; k != nil {
		if k.culprit != nil || took >= metric.NoticedWait {
			s.countWaited(sl, took)
		}
		if waitEndOf(sl.result) == metric.WaitFailed {
			s.oweWrite(k)
		}
		s.releaseHolds(k)
	}
	stats := l.families[sl.command]
	stats.Results[sl.result]++
	l.countReply(sl.command, sl.result, took)
	if (sl.lookupsAt != 0 || sl.kept != nil) && sl.result == metric.ResultOK {
		l.countLookups(sl)
	}
	if !sl.local {
		if s.learnReplySize(sl.received); sl.received >= hugeReply || took >= SlowCommand {
			s.learnHeavy(seq, sl)
		}
		if !sl.cached {
			stats.Duration.Observe(took)
		}
		if size := sl.requestSize + sl.received; l.hotKeys.Due(size) {
			l.hotKeys.Count(l.Elapsed(), s.replies.noteOf(seq), sl.key, size)
		}
		if sl.key != nil {
			l.hotKeys.Release(sl.key)
			sl.key = nil
		}
	}
}

// flushReplies sends the stored replies, beginning with the first slot, up to the first incomplete reply. Of this
// reply, it sends the part that has arrived.
func (s *Session) flushReplies() {
	q := &s.replies
	for !q.empty() {
		sl := q.at(q.head)
		if !sl.held.Empty() {
			if sl.edit != nil {
				return // the reply is incomplete, but edit needs the complete reply
			}
			sl.held.Each(s.write)
			s.release(sl)
		}
		if !sl.done {
			return
		}
		if sl.kept != nil {
			s.releaseKept(sl.kept)
		} else if sl.brief.copy != nil {
			s.releaseCopy(sl.brief.copy)
		}
		*sl = slot{}
		q.head++
		s.Loop.openSlots--
	}
	s.Loop.rings.put(q)
}

// release frees the stored part of a slot's reply.
func (s *Session) release(sl *slot) {
	s.countHeld(-sl.held.Len())
	s.Loop.Chunks.Release(&sl.held)
}

// releaseReplies removes all slots of a session, and frees the stored replies.
func (s *Session) releaseReplies() {
	q := &s.replies
	for seq := q.head; seq != q.tail; seq++ {
		s.writes.End(seq)
		s.release(q.at(seq))
		s.releaseKept(q.at(seq).kept)
		if k := q.at(seq).brief.copy; k != nil {
			s.releaseCopy(k)
		}
	}
	clear(q.ring)
	s.Loop.openSlots -= q.len()
	q.head = q.tail
	s.Loop.rings.put(q)
}

// awaits reports whether the client has a pending command that can use this key.
func (q *replyQueue) awaits(key []byte) bool {
	for seq := q.head; seq != q.tail; seq++ {
		if text := q.noteOf(seq).Text(); !q.at(seq).done && (len(text) == observe.NoteSize || bytes.Contains(text, key)) {
			return true
		}
	}
	return false
}

// unfinished yields the numbers of the slots whose replies are not complete.
func (q *replyQueue) unfinished(yield func(seq uint64) bool) {
	for seq := q.head; seq != q.tail; seq++ {
		if !q.at(seq).done && !yield(seq) {
			return
		}
	}
}

// dropSlots removes all reply slots. No server may still answer any of them.
func (s *Session) dropSlots() {
	s.releaseReplies()
	s.pendingRequests = 0
	s.waits.remove(forReply | inBlockingCommand)
}

// Received returns how many bytes of the reply for a slot have arrived.
func (s *Session) Received(seq uint64) int { return s.replies.at(seq).received }

// SetNoReply says whether the reply in a slot is dropped.
func (s *Session) SetNoReply(seq uint64, noReply bool) { s.replies.at(seq).noReply = noReply }

// OpenConfirmationSlot opens a slot whose reply is sent even if the client wants none (CLIENT REPLY). noReply is set in
// that case.
func (s *Session) OpenConfirmationSlot() (seq uint64, noReply bool) {
	noReply, s.NoReply = s.NoReply, false
	return s.OpenLocalSlot(), noReply
}

// OpenLocalSlot opens the slot of a reply that comes from Ringmain itself.
func (s *Session) OpenLocalSlot() uint64 {
	seq := s.OpenSlot(0)
	s.replies.at(seq).local = true
	return seq
}

// Unsent returns the slots of the replies that the client has yet to get, and whether some of them have already arrived.
func (s *Session) Unsent() (head, tail uint64, held bool) {
	return s.replies.head, s.replies.tail, s.heldReplies > 0
}

// NextSlot returns the number that the next reply slot will get.
func (s *Session) NextSlot() uint64 { return s.replies.tail }

// Pending returns the number of open reply slots.
func (s *Session) Pending() int { return s.replies.len() }

// PendingBefore reports whether the reply in a slot with a lower number than end is incomplete.
func (s *Session) PendingBefore(end uint64) bool {
	for seq := range s.replies.unfinished {
		return seq < end
	}
	return false
}
