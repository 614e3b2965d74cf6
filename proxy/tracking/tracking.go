// Package tracking executes CLIENT TRACKING, and has the connections of a client that uses it.
package tracking

import (
	"bytes"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// State is the state of CLIENT TRACKING. Clients use this command if they cache values, and want to be told when
// these values change. A server remembers which keys were read on a connection, and reports changes of these keys on
// the same connection. So the session has a dedicated connection to each place that can have keys of the client, and
// sends all its commands on these connections.
//
// A State belongs to the loop of its session. It implements session.Tracker.
type State struct {
	s         *session.Session
	client    *local.Client // its field Tracking has the client's options
	stopped   bool
	dedicated []*backend.Dedicated // the connection to each place, see index; nil if there is none now
	retry     ioloop.Timer         // see retryLater
	outbox    *outbox              // nil without REDIRECT
}

// Of returns the State of a session, or nil if its client does not use CLIENT TRACKING.
func Of(s *session.Session) *State {
	t, _ := s.Tracker().(*State)
	return t
}

// newState returns a State without connections. client.Tracking must be set until stop is called.
func newState(s *session.Session, client *local.Client) *State {
	return &State{s: s, client: client, dedicated: make([]*backend.Dedicated, 2*len(s.Servers().Servers()))}
}

// Grow makes room for more servers.
func (t *State) Grow(added int) {
	t.dedicated = append(t.dedicated, make([]*backend.Dedicated, 2*added)...)
}

// retryDelay is how long retryLater waits before it connects again.
const retryDelay = time.Second

// index returns the index of a place in State.dedicated.
func index(p router.Place) int {
	if p.Rerouted {
		return int(2*p.Server) + 1
	}
	return int(2 * p.Server)
}

// eachPlace calls do(place) for each place that can have keys of the client. In BCAST mode, the session needs a
// connection to all these places.
func (t *State) eachPlace(do func(router.Place)) {
	snapshot := t.s.Servers().Snapshot()
	for i := range int32(len(snapshot.Servers)) {
		if snapshot.MayHaveKeys(t.s.Scope(), i) {
			do(router.Place{Server: i, Database: snapshot.DatabaseOf(i)})
		}
	}
	if snapshot.Reroutes(t.s.Scope(), t.client.Database) {
		snapshot.EachRefugeOf(t.s.Scope(), do)
	}
}

// InvalidateAll tells a client to drop all cached values.
var InvalidateAll = []byte(pushHeader + "_\r\n")

// trackAt opens a dedicated connection to a place, and asks the server to track keys for the client on this connection.
// to gets the server's reply. If no connection to this place is available or needed, trackAt returns false.
func (t *State) trackAt(p router.Place, to receiver) bool {
	if t.client.Protocol != 3 && t.outbox == nil || !t.s.Servers().Snapshot().MayHaveKeys(t.s.Scope(), p.Server) || t.s.Gone() {
		return false
	}
	if t.s.Servers().Server(p.Server).Held() || t.s.SharedConn(p).Refusal() != nil {
		t.retryLater()
		return false
	}
	var d *backend.Dedicated
	options := t.client.Tracking
	if t.needsInbox() {
		d = t.openWithInbox(p, func(inboxID int64) []byte { return options.AppendRequest(nil, false, inboxID) }, to)
	} else {
		d = t.open(p)
	}
	if d == nil {
		to.noConnection(t.s.Servers().Server(p.Server).NoneFree())
		return false
	}
	t.dedicated[index(p)] = d
	d.Tracks()
	if !t.needsInbox() {
		d.Conn().Send(to, 0, options.AppendRequest(nil, false, 0), false, false)
	}
	return true
}

// needsInbox reports whether the client wants invalidations that its own protocol cannot carry.
func (t *State) needsInbox() bool { return t.client.Protocol != 3 && t.outbox != nil }

// Intercepts reports whether a server's push is not for the client itself. It passes a copy of an invalidation on to the target
// of a REDIRECT.
func (t *State) Intercepts(push []byte) bool {
	if keys, ok := bytes.CutPrefix(push, []byte(pushHeader)); ok && t.outbox != nil {
		t.outbox.received(keys)
		return true
	}
	return t.client.Protocol != 3
}

// Invalidate tells the client, or the target of its REDIRECT, to drop all cached values.
func (t *State) Invalidate() {
	if t.outbox != nil {
		t.outbox.add(nil, false)
	} else if t.client.Protocol == 3 {
		t.s.Push(InvalidateAll)
	}
}

// Conn returns the session's own connection to a place, and opens it if necessary. It returns nil if the server
// is down. The command is then sent on the shared connection, where it fails at once. Conn also returns nil if
// the client uses RESP2, which has no pushes, without REDIRECT.
func (t *State) Conn(p router.Place) *backend.Dedicated {
	d := t.dedicated[index(p)]
	if d == nil && t.trackAt(p, &retry{t}) {
		d = t.dedicated[index(p)]
	}
	return d
}

// SendCaching is called before a command is sent on c. CLIENT CACHING applies to the next command on the same
// connection. So if the client has sent CLIENT CACHING before this command, SendCaching sends a CLIENT CACHING on c,
// too.
func (t *State) SendCaching(c *backend.Conn) {
	if !t.client.Tracking.Caching {
		return
	}
	request := requestCachingYes
	if t.client.Tracking.OptOut {
		request = requestCachingNo
	}
	c.Send(session.Ignore{}, 0, request, false, false)
}

var (
	requestCachingYes = resp.AppendCommand(nil, "CLIENT", "CACHING", "YES")
	requestCachingNo  = resp.AppendCommand(nil, "CLIENT", "CACHING", "NO")
)

// Lost is called when a dedicated connection was lost. If it was used for CLIENT TRACKING, the client is told
// to drop all cached values.
func (t *State) Lost(d *backend.Dedicated) {
	for i, own := range t.dedicated {
		if own == d {
			t.dedicated[i] = nil
			t.Invalidate()
			t.retryLater()
		}
	}
}

// retryLater opens missing connections after a pause, if the client uses BCAST mode. In other modes, the client's
// next command opens the connection that it needs.
func (t *State) retryLater() {
	if t.s.Gone() || !t.client.Tracking.Broadcast || t.retry != nil {
		return
	}
	t.retry = t.s.Loop.After(retryDelay, func() {
		if t.stopped || t.s.Gone() {
			return
		}
		t.retry = nil
		t.TrackAll()
	})
}

// TrackAll opens all missing connections. It is only called if the client uses BCAST mode.
func (t *State) TrackAll() {
	t.eachPlace(func(p router.Place) {
		if t.dedicated[index(p)] == nil {
			t.trackAt(p, &retry{t})
		}
	})
}

// Restart closes all connections for CLIENT TRACKING, because a client without REDIRECT has changed its protocol.
// In BCAST mode, it opens new connections at once. In other modes, the client's next commands open them.
func (t *State) Restart() {
	t.drop()
	t.Invalidate()
	if t.client.Tracking.Broadcast {
		t.TrackAll()
	}
}

// Draining reports whether the session's own connection to a place is about to be closed. The session must then wait until
// no reply is pending. It then resumes and uses a new connection.
func (t *State) Draining(p router.Place) bool {
	d := t.dedicated[index(p)]
	return d != nil && d.Draining()
}

// stop ends CLIENT TRACKING.
func (t *State) stop() {
	t.drop()
	t.Release()
}

// Release stops the timers, and sends what waits in the outbox. It is enough if the session closes all its connections.
func (t *State) Release() {
	t.redirect(nil)
	if t.stopped = true; t.retry != nil {
		t.retry.Stop()
	}
}

// drop closes all connections on which servers track keys for the client.
func (t *State) drop() {
	for i, d := range t.dedicated {
		if d != nil {
			t.dedicated[i] = nil
			t.close(d)
		}
	}
}
