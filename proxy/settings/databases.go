package settings

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Select begins a SELECT. For clients, databases have the same numbers as on the servers. But if the
// configuration of a pool sets a database other than 0, clients only see this database, as number 0.
//
// If ok is set, the caller must switch to database n, and answer. Otherwise, done says whether the client has its reply.
// queried belongs to the session: it is set while the current SELECT has already asked the servers for their number of databases.
func Select(s *session.Session, queried *bool, args [][]byte) (n int, ok, done bool) {
	n, text := local.DatabaseNumber(args[1])
	if text != "" {
		s.Fail(text)
		return n, false, true
	}
	if n == s.Client().Database {
		s.Answer(session.ReplyOK)
		return n, false, true
	}
	if !s.CaughtUp() { // later commands use another connection, and could be executed before the pending commands
		return n, false, false
	}
	if n != 0 && !*queried {
		*queried = true
		if queryDatabases(s) {
			return n, false, false
		}
	}
	*queried = false
	if n != 0 && n >= Databases(s) {
		s.Fail(resp.TextDatabase)
		return n, false, true
	}
	return n, true, true
}

// If a server does not tell its number of databases, Ringmain assumes unknownDatabases, which is the default of Redis.
const unknownDatabases = 16

// Databases returns how many databases the client can select. The servers that the client can reach can have different
// numbers of databases. The result is the smallest of these numbers.
func Databases(s *session.Session) int {
	least := 0
	for i := range s.Servers().Snapshot().Servers {
		if !s.Servers().Snapshot().MayHaveKeys(s.Scope(), int32(i)) {
			continue
		}
		have := s.Options(int32(i)).Facts.Databases()
		if have == 0 {
			have = unknownDatabases
		}
		if limit := s.Servers().Snapshot().DatabaseLimit(int32(i)); limit != 0 {
			have = min(have, limit) // clients cannot select a refuge
		}
		if least == 0 || have < least {
			least = have
		}
	}
	if s.Servers().Snapshot().UsesOtherDatabase(s.Scope()) {
		return 1
	}
	return least
}

// queryDatabases asks servers for their number of databases if Ringmain does not know it yet. It returns true if the
// session has to wait for the answers. The session then resumes when all of them have arrived. It returns false if
// there is nothing to ask, or if all requests have failed immediately.
func queryDatabases(s *session.Session) bool {
	ask := &databasesQuery{s: s}
	for i := range s.Servers().Snapshot().Servers {
		if s.Servers().Snapshot().MayHaveKeys(s.Scope(), int32(i)) && s.Options(int32(i)).Facts.Databases() == 0 &&
			!s.ConnTo(router.Place{Server: int32(i)}).Silent() { // its reply would be awaited
			ask.servers = append(ask.servers, int32(i))
		}
	}
	if len(ask.servers) == 0 || s.Servers().Snapshot().UsesOtherDatabase(s.Scope()) {
		return false
	}
	ask.pending = len(ask.servers)
	ask.replies = make([][]byte, ask.pending)
	s.AwaitWritable()
	for i, server := range ask.servers {
		s.ConnTo(router.Place{Server: server}).Send(ask, uint64(i), databasesRequest, false, false)
	}
	return ask.pending > 0
}

var databasesRequest = resp.AppendCommand(nil, "CONFIG", "GET", "databases")

// databasesQuery receives the replies of servers to databasesRequest.
type databasesQuery struct {
	s       *session.Session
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
			q.s.Options(q.servers[i]).Facts.SetDatabases(int(min(n, 1<<31-1)))
		}
	}
	q.answered()
}

// Failed implements backend.Receiver.
func (q *databasesQuery) Failed(uint64, *backend.Failure) { q.answered() }

// answered is called when a server has answered or failed. After the last one, the session resumes.
func (q *databasesQuery) answered() {
	if q.pending--; q.pending == 0 && !q.s.Gone() {
		q.s.Writable()
	}
}
