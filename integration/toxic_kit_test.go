package integration

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

// toxicLink is a link to a server that can be slowed down, cut, or made to swallow data.
type toxicLink struct {
	*redistest.Relay

	mu     sync.RWMutex // read-locked while a message passes
	toxics [2]*toxic    // by direction; nil: messages pass unharmed
}

// toxic is a way to mistreat messages.
type toxic struct {
	name string
	// pass delivers a message, or fails to.
	pass func(s *toxicStream, message []byte)
	// swallows is set if pass drops data. TCP has no gaps, so all connections end with such a toxic.
	swallows bool
}

// toxicStream is one direction of one connection.
type toxicStream struct {
	link      *redistest.Link
	direction redistest.Direction
	passed    int // bytes since the present toxic began
}

func (s *toxicStream) send(b []byte, delay time.Duration) {
	s.link.Delay(s.direction, delay)
	s.link.Send(s.direction, b)
}

var toxics = []toxic{
	{name: "slow", pass: delayedBy(30*time.Millisecond, 90*time.Millisecond)},
	{name: "very slow", pass: delayedBy(500*time.Millisecond, 900*time.Millisecond)},
	{name: "a black hole", pass: func(*toxicStream, []byte) {}, swallows: true},
	{name: "reset", pass: func(s *toxicStream, _ []byte) { s.link.Reset() }},
	{name: "cut in mid-message", pass: cutInMidMessage},
	{name: "in small pieces", pass: inSmallPieces},
}

func delayedBy(least, most time.Duration) func(*toxicStream, []byte) {
	return func(s *toxicStream, message []byte) { s.send(message, least+rand.N(most-least)) }
}

// cutInMidMessage ends the stream after an odd number of bytes.
func cutInMidMessage(s *toxicStream, message []byte) {
	left := max(0, 3001-s.passed)
	s.send(message[:min(left, len(message))], 0)
	if len(message) >= left {
		s.link.End(s.direction)
	}
}

// inSmallPieces delivers even a short message in several writes.
func inSmallPieces(s *toxicStream, message []byte) {
	largest := min(len(message), 350)
	for delay := time.Duration(0); len(message) > 0; delay += 50 * time.Microsecond {
		n := min(1+rand.IntN(largest), len(message))
		s.send(message[:n], delay)
		message = message[n:]
	}
}

func startToxic(t testing.TB, target string) *toxicLink {
	t.Helper()
	l := &toxicLink{Relay: redistest.StartRelay(t, target)}
	for _, d := range []redistest.Direction{redistest.ToServer, redistest.ToClient} {
		l.Filter(d, func(link *redistest.Link) redistest.Filter { return l.filterOf(&toxicStream{link: link, direction: d}) })
	}
	return l
}

// filterOf returns the filter that hands the messages of a stream to the present toxic.
func (l *toxicLink) filterOf(s *toxicStream) redistest.Filter {
	var present *toxic
	return func(message []byte) []byte {
		l.mu.RLock()
		defer l.mu.RUnlock()
		if now := l.toxics[s.direction]; now != present {
			present, s.passed = now, 0
		}
		if present == nil {
			s.send(message, 0)
		} else {
			present.pass(s, message)
		}
		s.passed += len(message)
		return nil
	}
}

// withToxic applies a toxic to one direction of all connections while outage runs.
func (l *toxicLink) withToxic(d redistest.Direction, x toxic, outage func()) {
	l.mu.Lock()
	l.toxics[d] = &x
	l.mu.Unlock()
	outage()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.toxics[d] = nil
	if x.swallows {
		for _, link := range l.Links() {
			link.Cut()
		}
	}
}

// linkFaults returns the faults of a server's link.
func linkFaults() (all []fault) {
	for _, x := range toxics {
		for d, stream := range []string{redistest.ToServer: "upstream", redistest.ToClient: "downstream"} {
			all = append(all, fault{x.name + " " + stream, func(v *faultyServer) error {
				v.link.withToxic(redistest.Direction(d), x, v.outage)
				return nil
			}})
		}
	}
	return all
}

// throughToxicLinks gives each faulty server a link, and returns the addresses for the proxy.
func throughToxicLinks(t testing.TB, faulty []*faultyServer) (links []addresser) {
	t.Helper()
	for _, v := range faulty {
		v.link = startToxic(t, v.Server.Addr())
		links = append(links, v.link)
	}
	return links
}
