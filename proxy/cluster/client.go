package cluster

import (
	"ringmain/internal/backend"
	"ringmain/proxy/fairness"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/router"
)

// RedirectSession is what following redirects needs from a client's session.
type RedirectSession interface {
	session.View
	session.Sender
	// FollowNoted begins a Request for each pending request that has none yet.
	FollowNoted()
	// RecordServer notes for WAIT that a write may be sent to p.
	RecordServer(p router.Place)
	// DropCached tells the client to drop all cached values, if it uses CLIENT TRACKING.
	DropCached()
	// Watches reports whether a server watches keys for the client on conn.
	Watches(conn *backend.Conn) bool
	// Scripts returns the scripts that the loop has. LoadScript sends SCRIPT LOAD on conn.
	Scripts() *scripts.Known
	LoadScript(script *scripts.Script, conn *backend.Conn)
	// WatchMemory is called when the session holds so much memory that the limits must consider it.
	WatchMemory()
}

// State is a session's state for commands to a Redis Cluster. The zero value has no commands.
type State struct {
	Order
	// copied is the size in bytes of the copies of pending requests.
	copied int
}

// Bytes returns how much memory the copies of pending requests take.
func (st *State) Bytes() int { return st.copied }

// Client sends the requests of one session. It only refers to the state, so it is passed by value.
type Client struct {
	s     RedirectSession
	state *State
	loop  *Loop
}

// Client returns the Client for a session of the loop.
func (l *Loop) Client(s RedirectSession, state *State) Client { return Client{s, state, l} }

// CountCopy adds n to the size of the session's copies of pending requests. Ringmain makes such a copy if it may have
// to send the request again. When a copy is no longer needed, CountCopy is called with the negative size.
func (c Client) CountCopy(n int) {
	c.state.copied += n
	c.loop.copied += n
	if n <= 0 {
		return
	}
	if c.state.copied >= fairness.LongRequest && !c.s.Gone() {
		c.s.WatchMemory()
	}
	c.loop.memory.Grew(n)
}

// SentKeys is Order.SentKeys.
func (c Client) SentKeys(p router.Place, count int) { c.state.SentKeys(c.loop.servers, p, count) }
