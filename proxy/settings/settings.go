// Package settings asks the servers for the settings that SELECT, CONFIG GET and CONFIG SET need, and changes them. Everything
// in this package belongs to the event loop of its session.
package settings

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// query asks servers for their settings before Ringmain executes a CONFIG GET or CONFIG SET that needs them. It
// implements backend.Receiver. The request to places[i] has the sequence number i.
type query struct {
	s      *session.Session
	places []router.Place
	// The first inPool places belong to the default pool of the session. From the replies of the other places, only the
	// number of databases is used.
	inPool   int
	replies  [][]byte
	pending  int
	settings local.Settings
}

// maxSettingsReply is the maximum size of a server's reply, in bytes. Redis 8 sends about 10,000 bytes.
const maxSettingsReply = 256 << 10

var settingsRequest = resp.AppendCommand(nil, "CONFIG", "GET", "*")

// Queries has the queries of an event loop, and only this loop may use it. Each query stays there until the command that
// needs it is executed. The zero value has none.
type Queries struct {
	bySession map[*session.Session]*query
	// Current has the servers' settings for the command that is being executed; nil if the command does not need
	// them.
	Current *local.Settings
}

// Forget drops the query of a session, if it has one.
func (l *Queries) Forget(s *session.Session) { delete(l.bySession, s) }

// Ready is called before a command is executed. If the command needs the settings of servers, Ready
// asks the servers, and returns false. The session resumes when they have answered. The next call for the same command
// stores the settings in Current, and returns true. If the command needs no settings, Ready returns
// true at once.
func (l *Queries) Ready(s *session.Session, cmd *command.Command, args [][]byte) bool {
	l.Current = nil
	if cmd.Policy != command.Local {
		return true
	}
	settings, databases := local.AsksServers(cmd, args)
	if !settings && !(databases && databasesUnknown(s)) {
		return true
	}
	q := l.bySession[s]
	if q == nil {
		q = l.send(s)
	}
	if q.pending > 0 {
		return false
	}
	delete(l.bySession, s)
	l.Current = &q.settings
	return true
}

// databasesUnknown reports whether Ringmain does not know the number of databases yet, for at least one server that the
// client can reach.
func databasesUnknown(s *session.Session) bool {
	for i := range s.Servers().Snapshot().Servers {
		if s.Servers().Snapshot().MayHaveKeys(s.Scope(), int32(i)) && s.Options(int32(i)).Facts.Databases() == 0 {
			return true
		}
	}
	return false
}

// selectPlaces fills q.places. For each server in the session's default pool, it selects the place of the server's own
// keys. In the client's other pools, it selects the servers whose number of databases is not known.
func (q *query) selectPlaces() {
	snapshot, scope := q.s.Servers().Snapshot(), q.s.Scope()
	places := snapshot.AllPlaces(scope)
	for i := range places.Count {
		q.places = append(q.places, places.Place(i))
	}
	q.inPool = places.Count
	for i := range snapshot.Servers {
		server := int32(i)
		inPool := server >= places.First && server < places.First+int32(places.Span)
		if !inPool && snapshot.MayHaveKeys(scope, server) && q.s.Options(server).Facts.Databases() == 0 {
			q.places = append(q.places, router.Place{Server: server, Database: snapshot.DatabaseOf(server)})
		}
	}
}

// send sends a query to the servers. If all servers are down, the query is already complete when
// send returns.
func (l *Queries) send(s *session.Session) *query {
	q := &query{s: s}
	q.selectPlaces()
	q.pending, q.replies = len(q.places), make([][]byte, len(q.places))
	if l.bySession == nil {
		l.bySession = map[*session.Session]*query{}
	}
	l.bySession[s] = q
	if q.pending > 0 {
		s.AwaitWritable()
	}
	for i, p := range q.places {
		s.ConnTo(p).Send(q, uint64(i), settingsRequest, false, false)
	}
	return q
}

// Reply implements backend.Receiver.
func (q *query) Reply(i uint64, b []byte, last bool) {
	if len(q.replies[i])+len(b) <= maxSettingsReply {
		q.replies[i] = append(q.replies[i], b...)
	}
	if last {
		q.answered()
	}
}

// Failed implements backend.Receiver.
func (q *query) Failed(i uint64, f *backend.Failure) {
	q.replies[i] = f.AppendReply(nil)
	q.answered()
}

// answered is called when a server has answered or failed. After the last one, it combines the replies, and the session
// resumes.
func (q *query) answered() {
	if q.pending--; q.pending > 0 || q.s.Gone() {
		return
	}
	for i, reply := range q.replies {
		settings := &q.settings
		if i >= q.inPool { // only the number of databases is used
			settings = &local.Settings{}
		}
		if n := settings.Add(reply); n > 0 {
			q.s.Options(q.places[i].Server).Facts.SetDatabases(n)
		}
	}
	q.replies = nil
	q.s.Writable()
}
