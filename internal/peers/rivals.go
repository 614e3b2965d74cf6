package peers

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ringmain/internal/command"
)

// The connections of a proxy outlast it if its machine dies, and go silent if it is cut off. So only a proxy that is seen at work counts
// as a rival, and from then on, silence does not show its end.

const (
	// proofTime is how long after its first sighting a proxy must send a command. A killed one's may still have been under way.
	proofTime = time.Second
	// absenceTime is how long a rival must have been away. It outlasts the gap in an upgrade or a restart.
	absenceTime = 5 * time.Second
	// minPatience and maxPatience bound the idle time after which a connection may be a dead proxy's.
	minPatience, maxPatience = 3 * time.Second, 10 * time.Second
)

// Verdict is what the connections of other proxies mean for one that wants to begin.
type Verdict int

// The values of Verdict.
const (
	NoRival     Verdict = iota
	MaybeRival          // one has just been used, and later looks will tell
	ActiveRival         // a proxy keeps using its connections
	SilentRival         // an active rival has gone silent, but may still run
)

// Sighting is a connection to the server of a node.
type Sighting struct {
	Conn
	Node string
}

// Look has the connections of the proxies that contradict this one, from one reply to CLIENT LIST of each server.
type Look struct {
	Seen []Sighting
	// Partial is set if a server has not answered.
	Partial bool
	// Began and Ended are from one monotonic clock.
	Began, Ended time.Duration
}

// Add adds the connections in a node's reply to CLIENT LIST for which contradicts returns true.
func (l *Look) Add(node string, conns []Conn, contradicts func(Conn) bool) {
	for _, conn := range conns {
		if contradicts(conn) {
			l.Seen = append(l.Seen, Sighting{conn, node})
		}
	}
}

// Rivals judges a series of looks.
type Rivals struct {
	// Interval is this proxy's health.interval, which a rival probably shares.
	Interval time.Duration
	// Last is a connection of the latest active rival.
	Last Sighting

	since  map[string]time.Duration // by owner: since when each look has found it recently used
	active map[string]bool          // by owner
	// doubted is the end of the latest look that has not shown the absence of the active ones.
	doubted time.Duration
}

// Judge takes the next look.
func (r *Rivals) Judge(l Look) Verdict {
	if r.since == nil {
		r.since, r.active = map[string]time.Duration{}, map[string]bool{}
	}
	patience := min(max(minPatience, r.Interval+2*time.Second), maxPatience)
	verdict, recent := NoRival, map[string]bool{}
	for _, s := range l.Seen {
		idle := time.Duration(s.Idle) * time.Second // up to a second too low
		if idle > patience || !s.showsLife() {
			continue
		}
		if _, isKnown := r.since[s.Owner]; !isKnown {
			r.since[s.Owner] = l.Ended
		}
		recent[s.Owner], verdict = true, max(verdict, MaybeRival)
		if !r.active[s.Owner] && l.Began-idle-time.Second >= r.since[s.Owner]+proofTime {
			r.active[s.Owner], r.Last = true, s
		}
		if r.active[s.Owner] {
			verdict = ActiveRival
		}
	}
	maps.DeleteFunc(r.since, func(owner string, _ time.Duration) bool { return !recent[owner] })
	if verdict != NoRival || l.Partial || slices.ContainsFunc(l.Seen, func(s Sighting) bool { return r.active[s.Owner] }) {
		r.doubted = l.Ended
	}
	if verdict == ActiveRival || len(r.active) == 0 {
		return verdict
	}
	if l.Began < r.doubted+absenceTime {
		return SilentRival
	}
	r.Forget()
	return NoRival
}

// RivalPause returns the time until the next look, after one that has found somebody. It is random, so that two starts part.
func RivalPause(random *rand.Rand) time.Duration {
	return time.Duration(50+random.IntN(450)) * time.Millisecond
}

// Forget takes an operator's word that the rivals have ended. One that is still at work is found again.
func (r *Rivals) Forget() { clear(r.active) }

// showsLife reports whether the idle time is that since the proxy's last command. It also ends with anything that the server sends.
// A server that does not tell the command may not tell that time either.
func (c Conn) showsLife() bool {
	cmd := command.ByName([]byte(c.Command))
	return c.Command != "" && !c.Subscribes && !strings.Contains(c.Flags, "t") && (cmd == nil || cmd.Flags&command.Blocking == 0)
}

// Managers returns a function that recognises those of a server's connections that are from a fleet, or from a sole proxy other than own.
// A sole proxy has no plan, label or badge.
func Managers(conns []Conn, own string) func(Conn) bool {
	soles := map[string]bool{}
	for _, c := range conns {
		if c.Kind == Plain && !c.Subscribes { // subscriptions keep the names from before a plan
			soles[c.Owner] = true
		}
	}
	for _, c := range conns {
		if c.Kind == Badged || c.Kind == Planned || c.Label != (Label{}) {
			delete(soles, c.Owner)
		}
	}
	return func(c Conn) bool { return c.Owner != own && (soles[c.Owner] || c.Kind == Control || c.Kind == Planned) }
}
