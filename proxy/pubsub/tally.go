package pubsub

import (
	"crypto/sha256"
	"encoding/base64"
	"math/bits"
	"slices"

	"ringmain/internal/servererr"
)

// A server counts a loop once, however many clients the loop has. The tally tells other proxies the true number: next to
// each channel, the loop subscribes to a reserved channel for each binary digit of its number of clients. See DESIGN.md.
//
// The names and the meaning of these channels are a format that proxies of different releases share.

// tallyPrefix begins the channels of all tallies. Clients can neither use nor see such channels.
const tallyPrefix = "__ringmain:tally:"

// digits is a set of the channels of one tally. Bit 0 is set for an even number of clients, and bit i+1 is bit i of the
// number. So a subscribed loop has exactly one of the two lowest bits, and these two channels count the loops.
type digits uint32

const (
	tallyDigits        = 21
	parity      digits = 0b11
	maxTallied         = 1<<(tallyDigits-1) - 1 // clients of one loop on one channel
)

func digitsOf(clients int) digits {
	n := digits(min(clients, maxTallied))
	return n<<1 | ^n&1
}

// tallyStem returns the name of a tally's channels without the last byte. The hash bounds their length.
func tallyStem(kind Kind, name []byte) string {
	sum := sha256.Sum256(name)
	return tallyPrefix + base64.RawURLEncoding.EncodeToString(sum[:15]) + string(rune('0'+kind))
}

func tallyChannel(stem string, digit int) string { return stem + string(rune('a'+digit)) }

// wantedTally returns the digits that the server should have for a topic.
func (s *groupServer) wantedTally(t *topic) digits {
	if t.kind == Pattern || s.untallied || !t.states[s.index].requested {
		return 0
	}
	return digitsOf(len(t.listeners))
}

// sendTally brings a topic's tally up to date. Servers usually execute the requests without interruption, because they
// arrive together. If not, their order makes the number too low for a moment, and never too high.
func (s *groupServer) sendTally(t *topic) {
	st, wanted := &t.states[s.index], s.wantedTally(t)
	changed := st.tally ^ wanted | st.failed
	if changed == 0 {
		return
	}
	st.tally, st.failed = wanted, 0
	stem := tallyStem(t.kind, []byte(t.name))
	on, off := changed&wanted, changed&^wanted
	for _, step := range [...]digits{off &^ parity, on & parity, off & parity, on &^ parity} {
		for ; step != 0; step &= step - 1 {
			i := bits.TrailingZeros32(uint32(step))
			st.tallying++
			s.send(request{topic: t, kind: Channel, name: tallyChannel(stem, i), subscribe: wanted&(1<<i) != 0, digit: 1 << i})
		}
	}
}

// tallyAnswered handles the reply to a request of sendTally. refusal is the server's error, or nil. A tally that fails
// never fails a client's subscription.
func (s *groupServer) tallyAnswered(r request, refusal []byte) {
	st := &r.topic.states[s.index]
	st.tallying--
	switch {
	case refusal == nil:
	case temporary(refusal):
		st.failed |= r.digit
	case !s.untallied:
		s.untallied = true
		for t := s.g.first; t != nil; t = t.next {
			s.updateCounts(t)
			s.update(t)
		}
	}
}

// temporary reports whether a server that has returned this error may accept the same request later, as after BUSY.
func temporary(refusal []byte) bool {
	return !servererr.KindOf(refusal).IsAboutCommand()
}

// refusesTallies reports whether the server has refused tallies on this connection, usually because of its ACL.
func (s *groupServer) refusesTallies() bool { return s.untallied }

// retry repeats the requests that have failed temporarily and would otherwise leave PUBSUB NUMSUB wrong. Call it a while
// after each error.
func (s *groupServer) retry() {
	for t := s.g.first; t != nil; t = t.next {
		st := &t.states[s.index]
		if st.lingers {
			st.lingers, st.requested = false, true
			s.update(t)
		}
		if st.failed != 0 && !st.queued {
			s.enqueue(t, st)
		}
	}
}

// announce calls done when the servers have confirmed the tallies, so that every proxy counts the change. It may do so
// before it returns. Call it after finish. expire also ends this wait.
func (c *groupChange) announce(done func()) {
	c.done, c.finished, c.unsettled = done, false, 1
	for _, s := range c.g.servers {
		if c.tallied && !c.expired && s.up && !s.slow && !s.untallied {
			c.unsettled++
			c.announcing = append(c.announcing, s)
			s.announcing = append(s.announcing, c)
			s.awaitRequests()
		}
	}
	c.partDone()
}

// awaitRequests makes the changes in s.announcing wait for the reply to the latest request, once all queued requests
// are sent. They do not wait for later requests, which may never stop coming.
func (s *groupServer) awaitRequests() {
	if len(s.queue) > 0 {
		return
	}
	changes := s.announcing
	s.announcing = nil
	if n := len(s.requests); n > 0 {
		s.requests[n-1].announcing = append(s.requests[n-1].announcing, changes...)
		return
	}
	s.announced(changes)
}

// announced ends the wait of these changes for this server.
func (s *groupServer) announced(changes []*groupChange) {
	for _, c := range changes {
		c.announcing = slices.DeleteFunc(c.announcing, func(other *groupServer) bool { return other == s })
		c.partDone()
	}
}
