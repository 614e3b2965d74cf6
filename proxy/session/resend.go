package session

import (
	"bytes"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/resp"
)

// In a pool that waits, a command that fails without having changed anything is executed again. Its reply slot
// *stalls*. When no server can answer any slot any more, the session removes all of them, and goes through their commands again:
// it executes those that have failed, and passes on the replies that the others have got.

// keptRequest belongs to the reply slot of a command in a pool that waits.
type keptRequest struct {
	text     []byte // the request; empty if it cannot be executed again
	isReply  bool   // text is the reply to a later command instead, see rewind
	state    clientState
	mayWrite bool
	servers  uint64           // see attempt
	limit    time.Duration    // see attempt
	since    time.Duration    // when the command first had to wait, by the loop's Elapsed; 0 if it has not
	options  *backend.Options // see attempt
	cache    bool             // see attempt
	avoids   uint64           // the servers that must not get the command again, see overtakenOnKey
	blocks   bool             // the server delays the reply on purpose
	sentBy   locate.Finder    // has found the places of the keys; only set in a cache
	culprit  *backend.Server  // the server for which the command first had to wait, or nil
	// See suspect.go. If mayKeepBusy is set, sent is the loop's runningTime when the command was executed.
	mayKeepBusy, suspect bool
	sent                 time.Duration

	holdsError bool   // see slot.holdsError
	failure    string // the error that the client does not get; "" unless the slot stalls
	uncertain  bool   // the command may have changed data, or the client has a part of its reply
	stalled    bool   // nothing more arrives for the slot

	failures []*backend.Failure // see PartsFailed
	doubt    *doubt             // nil unless the command is a plain write that has failed or is large
	// For a split read, known has the values from earlier attempts, and arrived those from this one. See narrow.go.
	known, arrived values
	valueBytes     int
	forgets        bool // the command is not executed again, see mayForget
}

// clientState has the state of a client that the meaning of a command depends on, and that later commands can change.
type clientState struct {
	noReply, caching bool
	context          clientContext
}

// clientContext is the part of a clientState that Ringmain does not restore.
type clientContext struct {
	user               string
	database, protocol int
	subscribed         bool
}

func (s *Session) clientState() clientState {
	c := &s.client
	state := clientState{
		noReply: s.NoReply,
		caching: c.Tracking != nil && c.Tracking.Caching,
		context: clientContext{database: c.Database, protocol: c.Protocol, subscribed: c.Subscribed},
	}
	if s.user != nil {
		state.context.user = s.user.Name
	}
	return state
}

// maxKeptRequest is the size in bytes from which a request is not copied.
const maxKeptRequest = 1 << 20

// repeatable reports whether a command that has changed nothing on the servers has not changed its session either.
func repeatable(cmd *command.Command) bool {
	switch cmd.Policy {
	case command.Forward, command.SameServer, command.AnyServer, command.SumInts, command.MultiGet, command.MultiSet,
		command.PoolScan, command.PoolSum, command.PoolArrays, command.PoolOK, command.PoolSame, command.PoolRandom,
		command.PoolPubSub, command.Publish, command.ScriptLoad, command.ScriptExists, command.ScriptFlush:
		return true
	}
	return false
}

// keepRequest is called when the slot for the current command is opened. It returns nil unless the command uses a pool that waits.
func (s *Session) keepRequest() *keptRequest {
	a, cmd := &s.Loop.attempt, s.Last
	if cmd == nil || s.waits.has(inBlockingCommand) { // a blocking command looks after itself
		return nil
	}
	a.place()
	if a.servers == 0 {
		return nil
	}
	var text []byte
	waitsAgain := cmd.Policy == command.WaitReplicas && a.replicated // the next primary has the client's writes
	if (repeatable(cmd) || waitsAgain) && len(a.request) < maxKeptRequest {
		text = a.request
	}
	k := s.copyOf(text)
	*k = keptRequest{text: k.text, state: s.clientState(), servers: a.servers, limit: a.limit, options: a.options, cache: a.cache}
	if a.hopeless {
		k.limit = 0
	}
	k.mayKeepBusy, k.blocks = MayKeepBusy(cmd), cmd.Policy == command.WaitReplicas
	if k.mayKeepBusy {
		k.sent = s.Loop.useRunningClock()
	}
	k.mayWrite = cmd.MayWrite() || cmd.ID() == execID && s.tx != nil && s.tx.MayWrite()
	if s.outage != nil {
		k.since, k.suspect, k.avoids = s.outage.since, s.outage.suspect, s.outage.avoids
		if k.since != 0 {
			k.culprit = s.outage.culprit
		}
		k.known = s.outage.known
		s.countValues(k, k.known.size())
	}
	if k.cache {
		if k.sentBy = s.Finder(); k.mayWrite && len(k.text) == 0 {
			s.keepKeys(k, cmd)
		}
	}
	return k
}

// releaseKept frees a copy. k may be nil.
func (s *Session) releaseKept(k *keptRequest) {
	if k == nil {
		return
	}
	if k.valueBytes > 0 {
		s.CountCopy(-k.valueBytes)
		k.known, k.arrived = nil, nil
	}
	if k.doubt != nil {
		s.CountCopy(-k.doubt.copied)
		k.doubt = nil
	}
	if k.mayKeepBusy {
		s.Loop.running.users--
	}
	s.releaseCopy(k)
}

// holdsError is called when an error begins to arrive in a slot. It reports whether the error may come from an outage. If so, the
// slot holds it back until the method stalls has seen all of it.
func (sl *slot) holdsError() bool {
	k := sl.kept
	if k == nil || k.limit == 0 || !sl.ownError && scripts.Runs(int(sl.command)) { // a script's error can have any text
		return false
	}
	k.holdsError = true
	sl.result = metric.ResultError
	if sl.edit == nil {
		sl.edit = unchanged
	}
	return true
}

// stalls is called when the reply in a slot with a keptRequest is complete. If this is an error about an outage, the client does not
// get it, and the slot stalls.
func (s *Session) stalls(sl *slot) bool {
	k := sl.kept
	if !k.holdsError {
		return false
	}
	reply := sl.held.Joined()
	sl.result = resultOf(reply)
	if sl.result == metric.ResultError && !backend.Unavailable(reply) {
		s.noteFailure(sl, reply)
		return false
	}
	k.failure = errorText(reply)
	k.uncertain = sl.result == metric.ResultUncertain
	s.release(sl)
	if sl.result == metric.ResultClusterDown && k.examine(s.Loop.Elapsed()-sl.startedAt, s.Loop.runningTime()-k.sent) {
		reply = guiltyReply(k.failure, k.cache)
		s.hold(sl, reply)
		s.noteFailure(sl, reply)
		return false
	}
	s.stall(k)
	if !k.blocks { // it has been awaited since then
		k.since = min(k.since, sl.startedAt)
	}
	return true
}

// stall is called instead of completing a slot whose command has failed.
func (s *Session) stall(k *keptRequest) {
	o := s.inOutage()
	k.stalled, o.closes = true, o.closes || !k.cache
	if k.since == 0 {
		k.since = s.Loop.Elapsed()
	}
	if k.culprit == nil {
		k.culprit = s.culpritOf(k)
	}
	o.began = min(o.began, k.since)
	o.stalled++
	o.reviewSoon()
	if s.pausedWithoutBacklog() {
		s.conn.Resume() // to notice a disconnect; review pauses again
	}
}

// stallInReply is called when a server has failed after the client has got a part of the reply.
func (s *Session) stallInReply(sl *slot, f *backend.Failure) {
	sl.result = metric.ResultUncertain
	sl.kept.failure = f.Text
	sl.kept.uncertain = true
	s.stall(sl.kept)
}

// settled reports whether each slot is complete or has stalled. A write only fails after the fence, so no command of the client can
// be executed later.
func (s *Session) settled() bool {
	for seq := range s.replies.unfinished {
		if k := s.replies.at(seq).kept; k == nil || !k.stalled {
			return false
		}
	}
	return true
}

// rewind moves the commands and replies from the slots, which must be settled, to the front of the queue. The queue ends before the
// first command that cannot be executed again, unless that is a cache's, which gets its error.
func (o *outage) rewind() {
	s, q := o.s, &o.s.replies
	var front []*keptRequest
	s.keepAll()
	for seq := q.head; seq != q.tail; seq++ {
		sl := q.at(seq)
		if sl.done {
			if reply := bytes.Clone(sl.held.Joined()); len(reply) > 0 {
				s.CountCopy(len(reply))
				front = append(front, &keptRequest{text: reply, isReply: true})
				o.overtaken = true
			}
			continue
		}
		if sl.kept.cache {
			o.narrow(sl.kept, front)
			if text := s.cacheObstacle(seq); text != "" && !s.mayForget(seq, front) {
				if k := s.errorFor(seq, text); k != nil {
					front = append(front, k)
				}
				continue
			}
		} else if reason := s.obstacle(seq); reason != "" {
			s.count(seq, sl)
			o.giveUp(reason)
			break
		}
		front = append(front, sl.kept)
		sl.kept = nil
	}
	o.queue = slices.Concat(front, o.queue)
	o.stalled = 0
	s.dropSlots()
}

// obstacle returns why the command of a stalled slot cannot be executed again, or "".
func (s *Session) obstacle(seq uint64) (reason string) {
	k := s.replies.at(seq).kept
	waited := s.Loop.Elapsed() - k.since
	switch {
	case k.uncertain:
		return "the outcome of a command is unknown: " + k.failure
	case len(k.text) == 0 || k.state.context != s.clientState().context:
		return "a command has failed, and cannot be sent again: " + k.failure
	case s.overtaken(seq):
		return "a command has failed, and a later one may have been executed: " + k.failure
	case waited >= k.limit:
		return waitedFor(waited, k.failure)
	}
	return ""
}

// overtaken reports whether the command of a stalled slot could follow a later one on the same key, if it were executed again.
func (s *Session) overtaken(seq uint64) bool {
	q := &s.replies
	k := q.at(seq).kept
	for seq++; seq != q.tail; seq++ {
		later := q.at(seq).kept
		if later == nil && s.stoppedWaiting(k.servers) { // the slot does not say where its command went
			return true
		}
		if later == nil || later.stalled && !later.uncertain {
			continue
		}
		if later.servers&k.servers != 0 && (later.mayWrite || k.mayWrite) {
			return true
		}
	}
	return false
}

// stoppedWaiting reports whether a reload has ended the waiting for one of the servers, see serverBit.
func (s *Session) stoppedWaiting(servers uint64) bool {
	for number, opt := range s.Loop.Backends {
		if serverBit(int32(number))&servers != 0 && opt.Wait == 0 {
			return true
		}
	}
	return false
}

// replay goes through the queue, and reports whether it is empty now.
func (o *outage) replay() bool {
	s := o.s
	for len(o.queue) > 0 && o.stalled == 0 && !s.gone {
		k := o.queue[0]
		if k.forgets && !o.forget(k) {
			break
		}
		if k.isReply {
			s.NoReply = false
			s.replyInOrder(k.text)
		} else if s.waits.has(forReply|forWritable) || !o.executeAgain(k) {
			break
		}
		o.queue = o.queue[1:]
		s.releaseKept(k)
	}
	if len(o.queue) > 0 || o.stalled > 0 || s.gone {
		return false
	}
	if o.overtaken {
		o.overtaken = false
		s.DropCached()
	}
	return true
}

// executeAgain executes a command with the state that the client had when it sent it. done is as for Session.execute.
func (o *outage) executeAgain(k *keptRequest) (done bool) {
	s := o.s
	// The request was already accepted, so the configured limits do not apply: a reload may have lowered them.
	var p resp.Parser
	n := len(k.text)
	_, _ = p.Next(k.text, &resp.Limits{Request: n, Arguments: n, Bulk: n, Inline: n}, &s.Loop.Request)

	c := &s.client
	off, skip, caching, tx := c.ReplyOff, c.ReplySkip, s.clientState().caching, s.tx
	c.ReplyOff = k.state.noReply
	c.ReplySkip = false
	s.setCaching(k.state.caching)
	if s.InMulti() { // a later MULTI
		s.tx = nil
	}
	o.since, o.suspect, o.avoids, o.failure = k.since, k.suspect, k.avoids, k.failure
	o.failures, o.culprit, o.known = k.failures, k.culprit, k.known
	done = s.execute(&s.Loop.Request, n)
	o.suspect, o.avoids, o.known = false, 0, nil
	c.ReplyOff = off
	c.ReplySkip = skip
	s.setCaching(caching)
	s.tx = tx
	s.FastPath = false
	return done
}

func (s *Session) setCaching(caching bool) {
	if s.client.Tracking != nil {
		s.client.Tracking.Caching = caching
	}
}

func (o *outage) dropQueue() {
	for _, k := range o.queue {
		o.s.releaseKept(k)
	}
	o.queue = nil
}
