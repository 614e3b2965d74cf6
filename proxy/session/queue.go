package session

import (
	"bytes"
	"slices"
	"unsafe"

	"ringmain/resp"
)

// queued is an element of the queue of an outage. It stands for one of the client's commands.
type queued struct {
	kind    queuedKind
	request *keptRequest // nil for toReply
	reply   []byte       // for toReply; it counts as the session's copies, and is empty if the client wants none
}

// queuedKind says what is left to do for a command.
type queuedKind uint8

const (
	toRepeat queuedKind = iota // it has changed nothing, and is executed again
	toForget                   // it is a lostWrite
	toReply                    // it has its reply, which waits for its turn
)

// queuedBytes is roughly the memory for an element besides its bytes.
const queuedBytes = keptBytes + int(unsafe.Sizeof(queued{}))

// queuedReply returns the element for a reply, and keeps the bytes.
func (s *Session) queuedReply(reply []byte) queued {
	s.CountCopy(queuedBytes + len(reply))
	return queued{kind: toReply, reply: reply}
}

// releaseQueued frees an element that has left the queue.
func (s *Session) releaseQueued(e queued) {
	s.CountCopy(-queuedBytes - len(e.reply))
	s.releaseKept(e.request)
}

// rewind moves the commands and replies from the slots, which must be settled, to the front of the queue. The queue ends before the
// first command that cannot be executed again, unless that is a cache's, which gets its error.
func (o *outage) rewind() {
	s, q := o.s, &o.s.replies
	var front []queued
	s.keepAll()
	for seq := q.head; seq != q.tail; seq++ {
		sl := q.at(seq)
		if sl.done {
			if reply := bytes.Clone(sl.held.Joined()); len(reply) > 0 {
				front = append(front, s.queuedReply(reply))
				o.overtaken = true
			}
			continue
		}
		kind := toRepeat
		if sl.kept.cache {
			o.narrow(sl.kept, front)
			switch text := s.cacheObstacle(seq); {
			case text == "":
			case s.mayForget(seq, front):
				kind = toForget
			default:
				front = append(front, s.queuedReply(s.errorFor(seq, text)))
				continue
			}
		} else if reason := s.obstacle(seq); reason != "" {
			if s.left && !s.partlySent(seq) { // a disconnect would make nobody repeat the rest
				front = append(front, s.queuedReply(s.errorFor(seq, sl.kept.failure)))
				continue
			}
			s.count(seq, sl)
			o.giveUp(reason)
			break
		}
		s.CountCopy(queuedBytes)
		front = append(front, queued{kind: kind, request: sl.kept})
		sl.kept = nil
	}
	o.queue = slices.Concat(front, o.queue)
	o.stalled = 0
	s.dropSlots()
}

// replay goes through the queue, and reports whether it is empty now.
func (o *outage) replay() bool {
	s := o.s
	o.forgetAhead()
	for len(o.queue) > 0 && o.stalled == 0 && !s.gone {
		e := &o.queue[0]
		if e.kind == toForget && !o.forget(e) {
			break
		}
		if e.kind == toReply {
			s.NoReply = false
			s.replyInOrder(e.reply)
		} else if s.waits.has(forReply|forWritable) || !o.executeAgain(e.request) {
			break
		}
		o.queue = o.queue[1:]
		s.releaseQueued(*e)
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
	o.since, o.culprit, o.repeated = k.since, k.culprit, k
	done = s.execute(&s.Loop.Request, n)
	if o.repeated = nil; done && s.conns.isApart() && !s.replies.empty() {
		s.Suspend() // later commands use other connections
	} else {
		s.conns.endApart()
	}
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
	for _, e := range o.queue {
		o.s.releaseQueued(e)
	}
	o.queue = nil
}
