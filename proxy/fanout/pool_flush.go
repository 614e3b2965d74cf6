package fanout

import (
	"bytes"
	"slices"
	"strconv"

	"ringmain/internal/command"
	"ringmain/internal/state/record"
	"ringmain/proxy/locate"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Marker is a key in each refuge. It shows which pool and view the data in the refuge belongs to, so that Ringmain
// knows this after a restart. Clients can neither see nor delete the key.
const Marker = locate.Reserved + "marker"

// Notice is another key in each refuge, if several proxies reroute together. It tells the proxies how to use the
// servers (see "notice" in the glossary).
const Notice = locate.Reserved + "plan"

// Roster is beside the Notice of a cache, and lists the proxies. A flush may delete it.
const Roster = locate.Reserved + "roster"

// Counter and Format are further keys of a node with replicas, in database 0: its write counter, and the statement of its format.
const Counter, Format = locate.Reserved + "writes", locate.Reserved + "format"

// FlushHome is the script that executes FLUSHALL or FLUSHDB on a server of a managed pool. ARGV[1] is the number
// of a refuge or 0, ARGV[2] the database in which clients see its keys, and the rest of ARGV is the command. FLUSHDB
// empties both databases. The first four KEYS are Marker, Notice, Counter and Format, which the script keeps.
// The others are a fleet's records, in which it leaves the reason why they are gone.
const FlushHome = `redis.call('SELECT', ARGV[1])
local kept = {}
for i, key in ipairs(KEYS) do
  if i <= 4 then kept[i] = redis.call('GET', key) else kept[i] = redis.call('EXISTS', key) == 1 and '` + record.Flushed + `' end
end
redis.call(unpack(ARGV, 3))
if ARGV[3] == 'FLUSHDB' then
  redis.call('SELECT', ARGV[2])
  redis.call(unpack(ARGV, 3))
  redis.call('SELECT', ARGV[1])
end
for i, key in ipairs(KEYS) do if kept[i] then redis.call('SET', key, kept[i]) end end
return redis.status_reply('OK')`

var (
	flushallID = command.ByName([]byte("flushall")).ID()
	flushdbID  = command.ByName([]byte("flushdb")).ID()
)

// IsFlush reports whether a command is FLUSHALL or FLUSHDB.
func IsFlush(cmd *command.Command) bool { return cmd.ID() == flushallID || cmd.ID() == flushdbID }

// flush executes FLUSHALL and FLUSHDB. If a server is out and no other servers have taken over its keys, flush returns
// an error and empties no server. If flush emptied only the other servers, the keys of this server would reappear
// later. If other servers have taken over the keys, flush empties those servers. The server that is out is emptied
// before it returns to service.
func flush(s *session.Session, cmd *command.Command, r *resp.Request, size int) (done bool) {
	request := flushRequest(s, cmd, r.Args)
	if request == nil {
		s.Fail(resp.TextSyntax)
		return true
	}
	return flushAt(s, cmd, size, request)
}

// flushRequest returns what each server gets for a client's FLUSHALL or FLUSHDB, or nil if its options are invalid.
func flushRequest(s *session.Session, cmd *command.Command, args [][]byte) []byte {
	places := s.Servers().Snapshot().PlacesToFlush(s.Scope())
	refuges, name, database := refugesOf(s), "FLUSHALL", 0
	if cmd.ID() == flushdbID {
		name, database = "FLUSHDB", s.Client().Database
	}
	switch {
	case places.Refuge == 0 && cmd.ID() == flushallID && places.Database != 0:
		// The pool only uses this one database of its servers, so the other databases must not be emptied.
		args = append([][]byte{[]byte("FLUSHDB")}, args[1:]...)
		fallthrough
	case places.Refuge == 0 && keepingOf(s).OwnKeys == 0 || !refuges.Databases.Has(database):
		return resp.AppendCommand(nil, args...)
	case !validFlush(args):
		return nil
	}
	words := append(callOfFlushHome(s.Servers(), s.Scope(), refuges.Of(database), database), name)
	for _, arg := range args[1:] {
		words = append(words, string(bytes.ToUpper(arg)))
	}
	return resp.AppendCommand(nil, words...)
}

// callOfFlushHome returns the words of the request up to the command.
func callOfFlushHome(set *servers.Set, pool router.Scope, refuge, database int) []string {
	own := ownKeys(set, pool)
	return slices.Concat([]string{"EVAL", FlushHome, strconv.Itoa(len(own))}, own, []string{strconv.Itoa(refuge), strconv.Itoa(database)})
}

// FlushDatabase is session.Loop.FlushRequest, for a cache.
func FlushDatabase(set *servers.Set, pool router.Scope, database int) []byte {
	var words []string
	if refuges := set.Snapshot().RefugesOf(set.Snapshot().AllPlaces(pool).First); refuges.Databases.Has(database) {
		words = callOfFlushHome(set, pool, refuges.Of(database), database)
	}
	return resp.AppendCommand(nil, append(words, "FLUSHDB", "ASYNC")...)
}

// validFlush reports whether the options of FLUSHALL, FLUSHDB or SCRIPT FLUSH are valid. If they are not, servers
// return an error and flush nothing.
func validFlush(args [][]byte) bool {
	return len(args) == 1 || len(args) == 2 && (bytes.EqualFold(args[1], []byte("async")) || bytes.EqualFold(args[1], []byte("sync")))
}

// ownKeys returns the keys that Ringmain itself can have in a refuge, except for the Roster.
func ownKeys(set *servers.Set, pool router.Scope) []string {
	return append([]string{Marker, Notice, Counter, Format}, set.RecordKeys(pool)...)
}

// flushAt sends a request to all servers that must be emptied. The request is a FLUSHALL, a FLUSHDB, or an EVAL of
// FlushHome.
//
// If a fleet keeps records, one more part marks them as incomplete, see withRefuge.
func flushAt(s *session.Session, cmd *command.Command, size int, request []byte) (done bool) {
	snapshot := s.Servers().Snapshot()
	places, records := snapshot.PlacesToFlush(s.Scope()), s.Servers().RecordKeys(s.Scope())
	parts, place := places.Count, places.Place
	if len(records) > 0 {
		parts, place = withRefuge(s, parts, place)
	}
	switch {
	case !s.AdmitsAll(parts, place, size):
		return false
	case s.FailIfRefused(parts, place):
		return true
	case len(records) > 0 && parts == places.Count:
		s.Fail("CLUSTERDOWN pool " + strconv.Quote(places.Pool) + " cannot be flushed while its refuges are being cleared: try again")
		return true
	}
	snapshot.EachOut(s.Scope(), s.Servers().RecordFlush)
	NewParts(s, s.OpenSlot(size), cmd, places, parts, place).Send(func(dst []byte, part int) []byte {
		if part == places.Count {
			return appendVoid(dst, records, record.Flushed)
		}
		return append(dst, request...)
	})
	return true
}
