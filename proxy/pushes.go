package proxy

import (
	"fmt"
	"time"

	"ringmain/internal/metric"
)

// Limits for the pushes that a client has not read, in bytes, as in Redis (client-output-buffer-limit pubsub). Ringmain
// disconnects a client that exceeds maxPushed, or that exceeds softPushed for longer than softPushedFor. Ringmain
// limits unread replies by executing fewer commands of the client. This does not work for pushes, because they also
// arrive if the client sends nothing.
const (
	maxPushed     = 32 << 20
	softPushed    = 8 << 20
	softPushedFor = 60 * time.Second
)

// push sends a message or an invalidation to the client. Usually, it sends the push at once. But if a reply has only
// been sent in part, if replies are waiting in their slots, or if a new subscription is not confirmed yet, the push gets
// a slot of its own, after all pending replies.
func (s *Session) push(b []byte) {
	switch {
	case s.gone || s.closing:
		return
	case s.heldReplies == 0 && !s.announcing && !s.partlySent(s.replies.head):
		s.write(b)
	default:
		muted := s.noReply
		s.noReply = false // CLIENT REPLY concerns replies, but not pushes
		s.replyInOrder(b)
		s.noReply = muted
	}
	s.limitPushes(len(b))
}

// pushMessage is push for what other clients have caused. If memory is short, it disconnects the client instead.
func (s *Session) pushMessage(b []byte) {
	if !s.core.memory.HasRoom(len(b)) {
		s.cut(metric.CutMemory, "a message arrived for it while memory was short (limits.memory)")
		return
	}
	s.push(b)
	s.core.memory.Grew(len(b))
}

// limitPushes is called after a push of n bytes. It disconnects the client if too many bytes of pushes are unread.
// Unread replies do not count.
func (s *Session) limitPushes(n int) {
	now := s.core.loop.Elapsed()
	s.pushed = min(s.pushed+n, s.pendingOutput())
	switch {
	case s.pushed <= softPushed:
		s.pushedOverSince = 0
	case s.pushed > min(maxPushed, s.core.Limits.ClientOutput):
		s.cut(metric.CutOutput, fmt.Sprintf("more than %d bytes of messages for it are unread",
			min(maxPushed, s.core.Limits.ClientOutput)))
	case s.pushedOverSince == 0:
		s.pushedOverSince = now
	case now-s.pushedOverSince >= softPushedFor:
		s.cut(metric.CutOutput, fmt.Sprintf("more than %d bytes of messages for it have been unread for %v", softPushed, softPushedFor))
	}
}
