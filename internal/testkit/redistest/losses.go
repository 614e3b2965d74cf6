package redistest

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Losses makes connections through a relay fail. A failure begins at a random message. There are three kinds:
//
//   - Lost requests: the server never gets them.
//   - Lost replies: the server has executed the requests, but the client does not know this.
//   - Late requests: the server gets them only after the client's connection was closed.
//
// In all three cases, the client notices nothing at first, and a little later, its connection is reset. All methods may be
// called concurrently.
type Losses struct {
	seed     uint64
	maxDelay time.Duration
	rate     atomic.Uint64 // bits of a float64

	// The numbers of connections on which requests were lost, replies were lost, or requests were late. If a connection
	// has several failures, only the first one counts.
	LostRequests, LostReplies, LateRequests atomic.Int64
	connections                             atomic.Uint64
}

// After a call of Lose, messages on new connections can be lost or late. Losses.SetRate sets how often this happens.
// Nothing fails before SetRate is called. maxDelay is the longest time from the beginning of a failure until the
// connection is reset.
//
// A test can be repeated: with the same rate and the same seed, the failures begin at the same messages of the first
// connection, of the second one, and so on.
func (r *Relay) Lose(seed uint64, maxDelay time.Duration) *Losses {
	l := &Losses{seed: seed, maxDelay: maxDelay}
	// For each connection, the Relay calls the first of these two functions and then the second one. It holds its lock
	// during both calls, so the functions can share this variable.
	var lossy *lossyLink
	r.Filter(ToServer, func(link *Link) Filter {
		lossy = l.newLossyLink(link)
		return lossy.filter(ToServer)
	})
	r.Filter(ToClient, func(*Link) Filter { return lossy.filter(ToClient) })
	return l
}

// SetRate sets the probability that a message begins a failure: from 0 to 1.
func (l *Losses) SetRate(rate float64) { l.rate.Store(math.Float64bits(rate)) }

// lossyLink is a connection on which messages can be lost or late.
type lossyLink struct {
	*Losses
	link   *Link
	number uint64
	begin  sync.Once
}

func (l *Losses) newLossyLink(link *Link) *lossyLink {
	return &lossyLink{Losses: l, link: link, number: l.connections.Add(1)}
}

// filter returns the filter for one direction. A failure begins at a random message. Usually, this message and all later
// messages in this direction are lost, and the link is reset soon after. But in a third of the failures on the way to the server,
// these messages are only late: they arrive after the client's connection was reset.
func (s *lossyLink) filter(d Direction) Filter {
	rng := rand.New(rand.NewPCG(s.seed, 2*s.number+uint64(d)))
	silent := false
	return func(message []byte) []byte {
		// Draw three random numbers for each message, even if they are not needed. So the numbers for a
		// message depend only on its position.
		chance, late, delay := rng.Float64(), rng.IntN(3) == 0, time.Duration(rng.Int64N(int64(s.maxDelay)+1))
		switch {
		case silent:
			return nil
		case chance >= math.Float64frombits(s.rate.Load()):
			return message
		case d == ToServer && late:
			return s.late(message, delay)
		}
		silent = true
		s.begin.Do(func() {
			[]*atomic.Int64{ToServer: &s.LostRequests, ToClient: &s.LostReplies}[d].Add(1)
			time.AfterFunc(delay, s.link.Reset)
		})
		return nil
	}
}

// late makes the link keep this message and all later messages to the server. After the delay, it resets the client's connection,
// and the server gets the messages.
func (s *lossyLink) late(message []byte, delay time.Duration) []byte {
	s.begin.Do(func() {
		s.LateRequests.Add(1)
		s.link.Hold(ToServer)
		time.AfterFunc(delay, func() {
			s.link.ResetClient()
			s.link.Release(ToServer)
		})
	})
	return message
}
