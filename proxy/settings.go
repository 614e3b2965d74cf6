package proxy

import (
	"bytes"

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
	s.waitsForWritable = q.pending > 0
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

// If a server does not tell its number of databases, Ringmain assumes unknownDatabases, which is the default of Redis.
const unknownDatabases = 16

// selectDatabase executes SELECT. For clients, databases have the same numbers as on the servers. But if the
// configuration of a pool sets a database other than 0, clients only see this database, as number 0.
func (s *Session) selectDatabase(args [][]byte) (done bool) {
	n, text := local.DatabaseNumber(args[1])
	if text != "" {
		s.fail(text)
		return true
	}
	if n == s.client.Database {
		s.answer(replyOK)
		return true
	}
	if !s.replies.empty() { // later commands use another connection, and could be executed before the pending commands
		s.waitsForReplies = true
		return false
	}
	if n != 0 && !s.databasesQueried {
		s.databasesQueried = true
		if s.queryDatabases() {
			return false
		}
	}
	s.databasesQueried = false
	if n != 0 && n >= s.databases() {
		s.fail(resp.TextDatabase)
		return true
	}
	if n != 0 && s.trySelect(n) {
		return true
	}
	s.client.Database = n
	s.databaseChanged()
	s.answer(replyOK)
	return true
}

var replyOK = []byte("+OK\r\n")

// databases returns how many databases the client can select. The servers that the client can reach can have different
// numbers of databases. The result is the smallest of these numbers.
func (s *Session) databases() int {
	least := 0
	for i := range s.core.Servers.Snapshot().Servers {
		if !s.core.Servers.Snapshot().MayHaveKeys(s.scope, int32(i)) {
			continue
		}
		have := s.core.Backends[i].Facts.Databases()
		if have == 0 {
			have = unknownDatabases
		}
		if refuge := int(s.core.Servers.Snapshot().RefugeOf(int32(i))); refuge != 0 {
			have = min(have, refuge) // clients cannot select the refuge
		}
		if least == 0 || have < least {
			least = have
		}
	}
	if s.core.Servers.Snapshot().UsesOtherDatabase(s.scope) {
		return 1
	}
	return least
}

// queryDatabases asks servers for their number of databases if Ringmain does not know it yet. It returns true if the
// session has to wait for the answers. The session then resumes when all of them have arrived. It returns false if
// there is nothing to ask, or if all requests have failed immediately.
func (s *Session) queryDatabases() bool {
	ask := &databasesQuery{s: s}
	for i := range s.core.Servers.Snapshot().Servers {
		if s.core.Servers.Snapshot().MayHaveKeys(s.scope, int32(i)) && s.core.Backends[i].Facts.Databases() == 0 {
			ask.servers = append(ask.servers, int32(i))
		}
	}
	if len(ask.servers) == 0 || s.core.Servers.Snapshot().UsesOtherDatabase(s.scope) {
		return false
	}
	ask.pending = len(ask.servers)
	ask.replies = make([][]byte, ask.pending)
	s.waitsForWritable = true
	for i, server := range ask.servers {
		s.connTo(router.Place{Server: server}).Send(ask, uint64(i), databasesRequest, false, false)
	}
	return ask.pending > 0
}

var databasesRequest = resp.AppendCommand(nil, "CONFIG", "GET", "databases")

// databasesQuery receives the replies of servers to databasesRequest.
type databasesQuery struct {
	s       *Session
	servers []int32
	replies [][]byte
	pending int
}

// maxDatabasesReply is the maximum size of a reply to databasesRequest, in bytes. A valid reply has only two short
// strings.
const maxDatabasesReply = 256

// Reply implements backend.Receiver.
func (q *databasesQuery) Reply(i uint64, b []byte, last bool) {
	if len(q.replies[i])+len(b) <= maxDatabasesReply {
		q.replies[i] = append(q.replies[i], b...)
	}
	if !last {
		return
	}
	if _, rest, ok := resp.Array(q.replies[i]); ok {
		_, value, _ := resp.Element(rest)
		text, _ := resp.Bulk(value)
		if n, ok := resp.ParseInteger(bytes.TrimSpace(text)); ok && n > 0 {
			q.s.core.Backends[q.servers[i]].Facts.SetDatabases(int(min(n, 1<<31-1)))
		}
	}
	q.answered()
}

// Failed implements backend.Receiver.
func (q *databasesQuery) Failed(uint64, *backend.Failure) { q.answered() }

// answered is called when a server has answered or failed. After the last one, the session resumes.
func (q *databasesQuery) answered() {
	if q.pending--; q.pending == 0 && !q.s.gone {
		q.s.Writable()
	}
}
