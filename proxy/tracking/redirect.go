package tracking

import (
	"bytes"
	"slices"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/resp"
)

// message is an invalidation for a target.
type message struct {
	keys  []byte // the array of keys or the null, as the server sent it; nil if Ringmain itself invalidates all keys
	after uint64 // the message waits for the replies in the slots before this one
}

const (
	pushHeader    = ">2\r\n$10\r\ninvalidate\r\n"
	messageHeader = "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
	brokenHeader  = ">2\r\n$21\r\ntracking-redir-broken\r\n"
)

// Append appends the message for a client. As in Redis, a RESP2 client only gets it if it has a subscription, to any channel.
func (m message) Append(dst []byte, to *local.Client) []byte {
	switch {
	case to.Protocol == 3:
		dst = append(dst, pushHeader...)
	case to.Subscribed:
		dst = append(dst, messageHeader...)
	default:
		return dst
	}
	if m.keys == nil {
		return resp.AppendNull(dst, to.Protocol)
	}
	return append(dst, m.keys...)
}

// size is about how many bytes of memory the message takes.
func (m message) size() int { return len(m.keys) + 48 }

const (
	// maxWaiting limits the bytes that wait in an outbox. Beyond it, they are replaced by one message that invalidates all keys.
	maxWaiting = 4 << 20
	// flushWait is how long a server's report of a flush waits for those of the other servers.
	flushWait = 100 * time.Millisecond
)

// outbox sends a session's invalidations to a target, in order and one batch at a time. It belongs to the session's loop, and
// outlives the REDIRECT until it is empty.
type outbox struct {
	t       *State
	to      *target
	waiting []message
	size    int  // of waiting, in bytes
	sending bool // a batch is under way

	// A flush makes every server send a null, where one Redis sends one. So the first nulls wait for the last.
	null       []byte
	nulls      int
	flushTimer ioloop.Timer
}

// redirect sends all further invalidations to a target, or to the client itself if it is nil.
func (t *State) redirect(to *target) {
	former := t.outbox
	if t.outbox = nil; to != nil {
		t.outbox = &outbox{t: t, to: to}
	}
	if former != nil {
		former.endFlush()
		former.send()
	}
}

// Redirects reports whether the client has named a target.
func (t *State) Redirects() bool { return t.outbox != nil }

// Replied must be called when the client has got a reply.
func (t *State) Replied() {
	if t.outbox != nil {
		t.outbox.send()
	}
}

// received takes the keys of a server's invalidation, and copies them.
func (o *outbox) received(keys []byte) {
	if !resp.IsNull(keys) {
		o.add(bytes.Clone(keys), false)
		return
	}
	o.null = bytes.Clone(keys)
	o.nulls++
	missing := -o.nulls
	for _, d := range o.t.dedicated {
		if d != nil {
			missing++
		}
	}
	if missing <= 0 {
		o.endFlush()
	} else if o.flushTimer == nil {
		o.flushTimer = o.t.s.Loop.After(flushWait, o.endFlush)
	}
}

// endFlush sends one null for all that have arrived.
func (o *outbox) endFlush() {
	if o.flushTimer != nil {
		o.flushTimer.Stop()
		o.flushTimer = nil
	}
	if o.nulls > 0 {
		o.nulls = 0
		o.add(o.null, false)
	}
}

// add queues a message. It does not overtake replies that have arrived but wait for their turn, because they can have the old
// value. With afterReplies, it waits for all pending ones.
func (o *outbox) add(keys []byte, afterReplies bool) {
	s, m, before := o.t.s, message{keys: keys}, o.size
	_, tail, held := s.Unsent()
	if held || afterReplies {
		m.after = tail
	}
	if len(o.waiting) > 0 && (o.size+m.size() > maxWaiting || !s.Loop.ClientMemory.HasRoom(o.size+m.size())) {
		m = message{after: m.after}
		for _, dropped := range o.waiting {
			m.after = max(m.after, dropped.after)
		}
		o.waiting, o.size = nil, 0
	}
	o.waiting = append(o.waiting, m)
	o.size += m.size()
	s.CountRedirected(o.size - before)
	o.send()
}

// send delivers the messages that need not wait any longer, unless a batch is under way.
func (o *outbox) send() {
	if o.sending || len(o.waiting) == 0 {
		return
	}
	head, _, _ := o.t.s.Unsent()
	n := slices.IndexFunc(o.waiting, func(m message) bool { return m.after > head })
	if n < 0 || o.t.outbox != o {
		n = len(o.waiting)
	}
	if n == 0 {
		return
	}
	batch, size := o.waiting[:n:n], 0
	for _, m := range batch {
		size += m.size()
	}
	o.waiting, o.size, o.sending = append([]message(nil), o.waiting[n:]...), o.size-size, true
	o.to.deliver(batch, func(reached bool) {
		o.t.s.CountRedirected(-size)
		if !reached {
			o.missed(n)
		}
		o.sending = false
		o.send()
	})
}

// missed tells the client that n messages have not reached the target.
func (o *outbox) missed(n int) {
	for c := o.t.client; n > 0 && o.t.outbox == o; n-- {
		if c.Tracking.Broken = true; c.Protocol == 3 {
			o.t.s.Push(redcon.AppendInt([]byte(brokenHeader), c.Tracking.Redirect))
		}
	}
}
