package rerouting

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/pace"
)

// A cache does not wait for its probes if one server is silent while the others answer. See "A silent server" in ../DESIGN.md.

const (
	// LateTime is the silence from which Lookout.Look reports a server, and the shortest stall of this process that counts.
	LateTime = 100 * time.Millisecond
	// A silence of troubleDelay is a sign of overload for troubleTime. A limit then grows by troubleFactor times health.reroute_after.
	troubleDelay, troubleTime, troubleFactor = 200 * time.Millisecond, 2 * time.Second, 4
	// handshakeTrips is how many round trips a new connection can add to a request.
	handshakeTrips = 4
	// If a server has not been asked for longestPause, its silence begins anew. After forgetTime, it has left the pool.
	longestPause, forgetTime = 300 * time.Millisecond, time.Minute
)

// RerouteAfter returns health.reroute_after, or 0 if the pool leaves all to its probes.
func RerouteAfter(pool *config.Pool) time.Duration {
	if !pool.Reroutes() || pool.MaxWait() == 0 {
		return 0
	}
	return time.Duration(pool.Health.RerouteAfter)
}

// Lookout follows a proxy's own requests to the servers of a cache, and finds those that have been silent for too long. Times are on
// pace.World.Clock. The zero value is ready for use, by any goroutine.
type Lookout struct {
	mu      sync.Mutex
	servers map[string]*answers // by address
	stalls  pace.Delays
	// stalled is the end of this process's latest stall.
	stalled time.Duration
}

// answers is what a Lookout knows of one server.
type answers struct {
	// pending counts the requests that have not ended. used is when the latest one has begun or ended.
	pending int
	used    time.Duration
	// since is when the first request without an answer was sent, or 0.
	since time.Duration
	// asked and heard are when the latest answered request was sent, and when it has ended.
	asked, heard time.Duration
	// trips has the durations of the last two such requests.
	trips  [2]time.Duration
	delays pace.Delays
	// troubled is the end of the latest silence of troubleDelay. excused is when a slow command has last explained one.
	troubled, excused time.Duration
	isOverdue         bool
}

// Asked is called for each request, and Ended must follow.
func (l *Lookout) Asked(address string, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.servers[address]
	if s == nil {
		if s = new(answers); l.servers == nil {
			l.servers = map[string]*answers{}
		}
		maps.DeleteFunc(l.servers, func(_ string, s *answers) bool { return s.pending == 0 && now-s.used > forgetTime })
		l.servers[address] = s
	}
	if s.since == 0 || s.pending == 0 && now-s.used > longestPause {
		s.since, s.isOverdue = now, false
	}
	s.pending++
	s.used = now
}

// Ended is called at the end of a request that was sent at the time asked. f is nil after a reply. A server that turns Ringmain away is
// not silent either.
func (l *Lookout) Ended(address string, f *backend.Failure, asked, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.servers[address]
	s.pending--
	if s.used = now; f != nil && !f.Rebuffed && !f.Busy {
		return
	}
	if silence := now - s.since; s.since != 0 && silence >= troubleDelay {
		if s.troubled = now; silence <= longestStall {
			s.delays.Note(now, max(silence, min(2*silence, s.delays.Slack(now)/2))) // one of half the usual length keeps the slack, too
		}
	}
	if s.heard = now; f == nil {
		s.asked, s.trips = max(s.asked, asked), [2]time.Duration{now - asked, s.trips[0]}
	}
	s.endSilence(now)
}

func (s *answers) endSilence(now time.Duration) {
	if s.since, s.isOverdue = 0, false; s.pending > 0 {
		s.since = now
	}
}

// Forgive ends the silence of a server that others have found well.
func (l *Lookout) Forgive(address string, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.servers[address]; s != nil {
		s.heard = now
		s.endSilence(now)
	}
}

// NoteStall takes the time by which this process has woken too late.
func (l *Lookout) NoteStall(now, length time.Duration) {
	if length >= LateTime {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.stalled = now
		l.stalls.Note(now, length)
	}
}

// Watched is a server slot for Lookout.Look. Address is "" if it is empty. Facts are those of the clients' connections.
type Watched struct {
	Address string
	IsOut   bool
	Facts   *backend.Facts
}

// Silence is about a server that has left a request without an answer for LateTime.
type Silence struct {
	Slot int
	// Began is when the first request without an answer was sent, which may be a client's.
	Began time.Duration
	// IsExcused is set while a slow command of this proxy explains the silence. IsOverdue is set if the server counts as down.
	IsExcused, IsOverdue bool
}

// Look returns the present silences in a pool with a number of slots. A server only becomes overdue if the others are asked meanwhile.
func (l *Lookout) Look(w pace.World, pool *config.Pool, slots int, in func(slot int) Watched) (silences []Silence) {
	l.mu.Lock()
	defer l.mu.Unlock()
	base, now := RerouteAfter(pool), w.Clock()
	var all []*answers // by slot; made when it is needed
	for slot := 0; slot < slots && base > 0; slot++ {
		watched := in(slot)
		s := l.servers[watched.Address]
		if s == nil || s.since == 0 || now-s.since < LateTime {
			continue
		}
		found := Silence{Slot: slot, Began: min(s.since, max(s.heard, now-watched.Facts.Silence(w.Now())))}
		if found.IsExcused = now-found.Began < watched.Facts.Excuse(time.Duration(pool.Timeouts.Slow)); found.IsExcused {
			s.excused, s.isOverdue = now, false
		} else if !s.isOverdue {
			if all == nil {
				all = l.bySlot(slots, in)
			}
			others := slices.Concat(all[:slot], all[slot+1:])
			if s.isOverdue = mostAnswer(others, max(max(found.Began, s.excused)+l.limit(base, s, others, now), s.since+LateTime)); s.isOverdue {
				s.delays.Note(now, now-found.Began) // a server that goes out may never answer this request
			}
		}
		found.IsOverdue = s.isOverdue
		silences = append(silences, found)
	}
	return silences
}

// isOut stands for a server that is out in the result of bySlot.
var isOut = new(answers)

// bySlot returns what is known of the server in each slot: nil if there is none, or isOut.
func (l *Lookout) bySlot(slots int, in func(slot int) Watched) []*answers {
	all := make([]*answers, slots)
	for slot := range all {
		switch watched := in(slot); {
		case watched.Address == "":
		case watched.IsOut:
			all[slot] = isOut
		default:
			all[slot] = cmp.Or(l.servers[watched.Address], new(answers))
		}
	}
	return all
}

// limit returns for how long a server may be silent. base is health.reroute_after, and others is from bySlot.
func (l *Lookout) limit(base time.Duration, s *answers, others []*answers, now time.Duration) time.Duration {
	isRecent := func(at time.Duration) bool { return at != 0 && now-at < troubleTime }
	isTroubled := func(other *answers) bool {
		return other == isOut || other != nil && (isRecent(other.troubled) || other.pending > 0 && now-other.since >= troubleDelay)
	}
	if isRecent(l.stalled) || slices.ContainsFunc(others, isTroubled) {
		base += troubleFactor * base
	}
	return base + s.delays.Slack(now) + l.stalls.Slack(now) + handshakeTrips*min(s.trips[0], s.trips[1])
}

// mostAnswer reports whether most servers in use have answered a request from a time on. servers is from bySlot. A proxy that is starved or
// cut off has no such answers, and one that has them has read all that came before.
func mostAnswer(servers []*answers, from time.Duration) bool {
	lead := 0
	for _, s := range servers {
		switch {
		case s == nil || s == isOut:
		case s.asked >= from:
			lead++
		default:
			lead--
		}
	}
	return lead > 0
}
