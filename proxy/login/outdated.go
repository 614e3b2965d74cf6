package login

import (
	"slices"
	"time"

	"ringmain/proxy/local"
)

// This file counts outdated clients: those that the last step of a change would refuse, because they use a previous password, or
// no TLS where it is optional.

const (
	// Recent is how long a connection or a login counts, so that clients with short connections are noticed.
	Recent = 10 * time.Second
	// maxAddresses limits the examples in a Tally.
	maxAddresses = 3
)

// Group is a kind of outdated clients.
type Group struct {
	// Plain is set if they use no TLS. Otherwise, they use a previous password.
	Plain bool
	// Account is "" without a login. OfSentinel is set for the own login of a Sentinel listener.
	Account    string
	OfSentinel bool
}

// Tally counts the clients of a Group.
type Tally struct {
	// Connected are there now, and Arrived have connected or logged in within Recent. A client can be among both.
	Connected, Arrived int
	// Addresses has the host:port of a few.
	Addresses []string
}

// Add adds the clients of another Tally.
func (t *Tally) Add(other Tally) {
	t.Connected += other.Connected
	t.Arrived += other.Arrived
	for _, address := range other.Addresses {
		if len(t.Addresses) < maxAddresses && address != "" && !slices.Contains(t.Addresses, address) {
			t.Addresses = append(t.Addresses, address)
		}
	}
}

// Census has the outdated clients.
type Census map[Group]Tally

// Add adds the clients of another Census, and shares no memory with it.
func (c Census) Add(other Census) {
	for g, t := range other {
		sum := c[g]
		sum.Add(t)
		c[g] = sum
	}
}

// Count adds a connected client if it is outdated.
func (c Census) Count(s Session) {
	if lacksTLS(s.Client()) {
		c.enter(s, true, Tally{Connected: 1})
	}
	if hasPreviousPassword(s.Client()) {
		c.enter(s, false, Tally{Connected: 1})
	}
}

// enter adds one client to its group.
func (c Census) enter(s Session, plain bool, one Tally) {
	g := Group{Plain: plain}
	if u := s.Client().User; u != nil {
		g.Account, g.OfSentinel = u.Name, u.OfSentinel
	}
	sum := c[g]
	if len(sum.Addresses) < maxAddresses { // an address can cost a system call
		one.Addresses = []string{s.RemoteAddr()}
	}
	sum.Add(one)
	c[g] = sum
}

func lacksTLS(c *local.Client) bool {
	return c.Plain && c.Listener != nil && c.Listener.Settings().OptionalTLS
}

func hasPreviousPassword(c *local.Client) bool {
	return c.User != nil && c.Listener != nil && c.Listener.Settings().Users.IsPrevious(c.User.Name, c.Password)
}

// arrivals are the outdated clients that came within one second. The times are from Elapsed.
type arrivals struct {
	first, last time.Duration
	census      Census
}

// NoteConnection is called for each new client.
func (l *Loop) NoteConnection(s Session) {
	if lacksTLS(s.Client()) {
		l.arriving().enter(s, true, Tally{Arrived: 1})
	}
}

// NoteLogin is called after each successful login.
func (l *Loop) NoteLogin(s Session) {
	if lacksTLS(s.Client()) {
		l.arriving().enter(s, true, Tally{}) // it is counted already, but its account is news
	}
	if hasPreviousPassword(s.Client()) {
		l.arriving().enter(s, false, Tally{Arrived: 1})
	}
}

// arriving returns the census for a client that comes now.
func (l *Loop) arriving() Census {
	now := l.loop.Elapsed()
	if n := len(l.arrivals); n == 0 || now-l.arrivals[n-1].first >= time.Second {
		l.forgetArrivals()
		l.arrivals = append(l.arrivals, arrivals{first: now, census: Census{}})
	}
	latest := &l.arrivals[len(l.arrivals)-1]
	latest.last = now
	return latest.census
}

func (l *Loop) forgetArrivals() {
	l.arrivals = slices.DeleteFunc(l.arrivals, func(a arrivals) bool { return l.loop.Elapsed()-a.last >= Recent })
}

// CountArrivals adds the outdated clients that have come within Recent to a census.
func (l *Loop) CountArrivals(census Census) {
	l.forgetArrivals()
	for _, a := range slices.Backward(l.arrivals) {
		census.Add(a.census)
	}
}
