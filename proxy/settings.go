package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/resp"
	"ringmain/router"
)

// settingsQuery asks servers for their settings before Ringmain executes a CONFIG GET or CONFIG SET that needs them. It
// implements backend.Receiver. The request to places[i] has the sequence number i.
type settingsQuery struct {
	s      *Session
	places []router.Place
	// The first inPool places belong to the default pool of the session. From the replies of the other places, only the
	// number of databases is used.
	inPool   int
	replies  [][]byte
	pending  int
	settings local.Settings
}

// settingsQueries has the queries of a loop. Each query stays there until the command that needs it is executed.
type settingsQueries struct {
	settingsBySession map[*Session]*settingsQuery
	// serverSettings has the servers' settings for the command that is being executed; nil if the command does not need
	// them.
	serverSettings *local.Settings
}

// maxSettingsReply is the maximum size of a server's reply, in bytes. Redis 8 sends about 10,000 bytes.
const maxSettingsReply = 256 << 10

var settingsRequest = resp.AppendCommand(nil, "CONFIG", "GET", "*")

// settingsReady is called before a command is executed. If the command needs the settings of servers, settingsReady
// asks the servers, and returns false. The session resumes when they have answered. The next call for the same command
// stores the settings in core.serverSettings, and returns true. If the command needs no settings, settingsReady returns
// true at once.
func (s *Session) settingsReady(cmd *command.Command, args [][]byte) bool {
	s.core.serverSettings = nil
	if cmd.Policy != command.Local {
		return true
	}
	settings, databases := local.AsksServers(cmd, args)
	if !settings && !(databases && s.databasesUnknown()) {
		return true
	}
	q := s.core.settingsBySession[s]
	if q == nil {
		q = s.querySettings()
	}
	if q.pending > 0 {
		return false
	}
	delete(s.core.settingsBySession, s)
	s.core.serverSettings = &q.settings
	return true
}

// databasesUnknown reports whether Ringmain does not know the number of databases yet, for at least one server that the
// client can reach.
func (s *Session) databasesUnknown() bool {
	for i := range s.core.Servers.Snapshot().Servers {
		if s.core.Servers.Snapshot().MayHaveKeys(s.scope, int32(i)) && s.core.Backends[i].Facts.Databases() == 0 {
			return true
		}
	}
	return false
}

// selectPlaces fills q.places. For each server in the session's default pool, it selects the place of the server's own
// keys. In the client's other pools, it selects the servers whose number of databases is not known.
func (q *settingsQuery) selectPlaces() {
	c, scope := q.s.core, q.s.scope
	snapshot := c.Servers.Snapshot()
	places := snapshot.AllPlaces(scope)
	for i := range places.Count {
		q.places = append(q.places, places.Place(i))
	}
	q.inPool = places.Count
	for i := range snapshot.Servers {
		server := int32(i)
		inPool := server >= places.First && server < places.First+int32(places.Span)
		if !inPool && snapshot.MayHaveKeys(scope, server) && c.Backends[i].Facts.Databases() == 0 {
			q.places = append(q.places, router.Place{Server: server, Database: snapshot.DatabaseOf(server)})
		}
	}
}

// querySettings sends a settingsQuery to the servers. If all servers are down, the query is already complete when
// querySettings returns.
func (s *Session) querySettings() *settingsQuery {
	q := &settingsQuery{s: s}
	q.selectPlaces()
	q.pending, q.replies = len(q.places), make([][]byte, len(q.places))
	if s.core.settingsBySession == nil {
		s.core.settingsBySession = map[*Session]*settingsQuery{}
	}
	s.core.settingsBySession[s] = q
	s.waits.set(forWritable, q.pending > 0)
	for i, p := range q.places {
		s.connTo(p).Send(q, uint64(i), settingsRequest, false, false)
	}
	return q
}

// Reply implements backend.Receiver.
func (q *settingsQuery) Reply(i uint64, b []byte, last bool) {
	if len(q.replies[i])+len(b) <= maxSettingsReply {
		q.replies[i] = append(q.replies[i], b...)
	}
	if last {
		q.answered()
	}
}

// Failed implements backend.Receiver.
func (q *settingsQuery) Failed(i uint64, f *backend.Failure) {
	q.replies[i] = f.AppendReply(nil)
	q.answered()
}

// answered is called when a server has answered or failed. After the last one, it combines the replies, and the session
// resumes.
func (q *settingsQuery) answered() {
	if q.pending--; q.pending > 0 || q.s.gone {
		return
	}
	for i, reply := range q.replies {
		settings := &q.settings
		if i >= q.inPool { // only the number of databases is used
			settings = &local.Settings{}
		}
		if n := settings.Add(reply); n > 0 {
			q.s.core.Backends[q.places[i].Server].Facts.SetDatabases(n)
		}
	}
	q.replies = nil
	q.s.Writable()
}
