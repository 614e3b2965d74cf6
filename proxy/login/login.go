// Package login limits what clients can do before they have logged in, and logs failed attempts.
package login

import (
	"log/slog"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/resp"
)

// Limits of an unauthenticated client.
const (
	MaxInput  = 1 << 20         // how many bytes it may send in total
	MaxOutput = 64 << 10        // how many bytes of replies it may leave unread
	Timeout   = 5 * time.Second // how long it may take to log in
	// Limits of each request, as in Redis: the number of arguments, and the length of an argument in bytes.
	maxArguments = 10
	maxBulk      = 16 << 10
)

// Limits returns the limits of requests before the login. l has the limits after the login.
func Limits(l resp.Limits) resp.Limits {
	return resp.Limits{
		Request: min(l.Request, MaxInput), Arguments: min(l.Arguments, maxArguments),
		Bulk: min(l.Bulk, maxBulk), Inline: l.Inline, Unauthenticated: true,
	}
}

// Session is what a Loop needs from a client's session.
type Session interface {
	Client() *local.Client
	RemoteAddr() string
	// AwaitsLogin reports whether the client has not logged in yet, and can still do so.
	AwaitsLogin() bool
	// End closes the connection when all pending replies are sent.
	End()
}

// Client limits the time and the input of a client before its login. The zero value is for a new client.
type Client struct {
	deadline time.Duration // the value of loop.Elapsed() at which the login times out
	bytes    int32         // the number of bytes that were received before the login
	awaited  bool          // the session is in Loop.unauthenticated
}

// Exceeds reports whether an unauthenticated client has sent too much, or does not read its replies. used is the
// number of bytes that were processed since the last call, and output is the size of its stored replies.
func (c *Client) Exceeds(used, output int) bool {
	c.bytes += int32(min(used, MaxInput+1))
	return c.bytes > MaxInput || output > MaxOutput
}

// Succeeded is called after a login.
func (c *Client) Succeeded() { c.bytes = 0 }

// Loop has what an event loop stores about unauthenticated clients and failed logins. Only this loop may use it.
type Loop struct {
	loop    ioloop.Loop
	stats   *metric.Clients
	log     *slog.Logger
	stopped bool

	unauthenticated []awaited  // clients that must still log in; CloseLate removes those that have done so
	wrongProtocols  limitedLog // clients that sent HTTP or TLS
	wrongPasswords  limitedLog
	arrivals        []arrivals // of outdated clients, the oldest first
}

type awaited struct {
	s      Session
	client *Client
}

// NewLoop returns a Loop that counts disconnected clients and failed logins in stats.
func NewLoop(loop ioloop.Loop, stats *metric.Clients, log *slog.Logger) Loop {
	return Loop{loop: loop, stats: stats, log: log}
}

// Stop ends the regular calls of CloseLate.
func (l *Loop) Stop() { l.stopped = true }

// Awaited returns the number of clients that CloseLate will look at.
func (l *Loop) Awaited() int { return len(l.unauthenticated) }

// Await sets the time by which the client must have logged in.
func (l *Loop) Await(s Session, c *Client) {
	c.deadline = l.loop.Elapsed() + Timeout
	if c.awaited {
		return
	}
	c.awaited = true
	l.unauthenticated = append(l.unauthenticated, awaited{s, c})
	if len(l.unauthenticated) == 1 {
		l.watch()
	}
}

// watch calls CloseLate regularly while there are unauthenticated clients. So clients can have up to 10%
// more time than Timeout.
func (l *Loop) watch() {
	l.loop.After(Timeout/10, func() {
		if l.CloseLate(); len(l.unauthenticated) > 0 && !l.stopped {
			l.watch()
		}
	})
}

// CloseLate disconnects the clients whose time to log in is over. It also forgets clients
// if they have logged in or disconnected.
func (l *Loop) CloseLate() {
	now, kept := l.loop.Elapsed(), l.unauthenticated[:0]
	for _, a := range l.unauthenticated {
		switch {
		case !a.s.AwaitsLogin():
			a.client.awaited = false
		case now < a.client.deadline:
			kept = append(kept, a)
		default:
			a.client.awaited = false
			l.log.Debug("client closed: it did not authenticate in time", "client", a.s.RemoteAddr(), "id", a.s.Client().ID)
			l.stats.Cut[metric.CutUnauthenticated]++
			a.s.End()
		}
	}
	clear(l.unauthenticated[len(kept):])
	l.unauthenticated = kept
}

// WrongPassword counts a failed login. Failed logins are logged at most once per minute.
func (l *Loop) WrongPassword(s Session) {
	l.stats.AuthFailures++
	if l.wrongPasswords.due(l.loop.Now()) {
		l.log.Warn("a client gave a wrong password or an unknown user name", "client", s.RemoteAddr(), "seen", l.wrongPasswords.count)
	}
}

// WrongProtocol disconnects a client that speaks HTTP or TLS. Such clients are logged at most once
// per minute.
func (l *Loop) WrongProtocol(s Session) {
	l.stats.Cut[metric.CutHTTP]++
	if l.wrongProtocols.due(l.loop.Now()) {
		l.log.Warn("possible security attack: a client sent HTTP or TLS; its connection was closed",
			"client", s.RemoteAddr(), "seen", l.wrongProtocols.count)
	}
	s.End()
}

// limitedLog limits how often similar events are logged.
type limitedLog struct {
	count  int       // all events, including those that were not logged
	logged time.Time // when an event was last logged
}

// limitedLogInterval is the shortest time between two log lines.
const limitedLogInterval = time.Minute

// due counts an event, and reports whether to log it.
func (e *limitedLog) due(now time.Time) bool {
	e.count++
	if now.Sub(e.logged) < limitedLogInterval && !e.logged.IsZero() {
		return false
	}
	e.logged = now
	return true
}
