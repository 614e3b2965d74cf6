package session

import (
	"fmt"
	"time"

	"ringmain/internal/metric"
)

// Limits for the pushes that a client has not read, in bytes, as in Redis (client-output-buffer-limit pubsub). Ringmain
// disconnects a client that exceeds MaxPushed, or that exceeds SoftPushed for longer than SoftPushedFor. Ringmain
// limits unread replies by executing fewer commands of the client. This does not work for pushes, because they also
// arrive if the client sends nothing.
const (
	MaxPushed     = 32 << 20
	SoftPushed    = 8 << 20
	SoftPushedFor = 60 * time.Second
)

// Push sends a message or an invalidation to the client. Usually, it sends the push at once. But if a reply has only
// been sent in part, if replies are waiting in their slots, or if a new subscription is not confirmed yet, the push gets
// a slot of its own, after all pending replies.
func (s *Session) Push(b []byte) {
	switch {
	case s.gone || s.closing:
		return
	case s.heldReplies == 0 && !s.Announcing && !s.partlySent(s.replies.head):
		s.write(b)
	default:
		s.PushAfterReplies(b)
	}
	s.limitPushes(len(b))
}

// PushAfterReplies gives a push a slot of its own, after all pending replies.
func (s *Session) PushAfterReplies(b []byte) {
	muted := s.NoReply
	s.NoReply = false // CLIENT REPLY concerns replies, but not pushes
	s.replyInOrder(b)
	s.NoReply = muted
}

// PushMessage is Push for what other clients have caused. If memory is short, it disconnects the client instead.
func (s *Session) PushMessage(b []byte) {
	if !s.Loop.ClientMemory.HasRoom(len(b)) {
		s.Cut(metric.CutMemory, "a message arrived for it while memory was short (limits.memory)")
		return
	}
	s.Push(b)
	s.Loop.ClientMemory.Grew(len(b))
}

// limitPushes is called after a push of n bytes. It disconnects the client if too many bytes of pushes are unread.
// Unread replies do not count.
func (s *Session) limitPushes(n int) {
	now := s.Loop.Elapsed()
	s.pushed = min(s.pushed+n, s.pendingOutput())
	switch {
	case s.pushed <= SoftPushed:
		s.pushedOverSince = 0
	case s.pushed > min(MaxPushed, s.Loop.Limits.ClientOutput):
		s.Cut(metric.CutOutput, fmt.Sprintf("more than %d bytes of messages for it are unread",
			min(MaxPushed, s.Loop.Limits.ClientOutput)))
	case s.pushedOverSince == 0:
		s.pushedOverSince = now
	case now-s.pushedOverSince >= SoftPushedFor:
		s.Cut(metric.CutOutput, fmt.Sprintf("more than %d bytes of messages for it have been unread for %v", SoftPushed, SoftPushedFor))
	}
}
