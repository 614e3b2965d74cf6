package proxy

import (
	"bytes"
	"strconv"
	"strings"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
)

// place returns the place where a key is served for this client. This can be a refuge, but only if the client uses
// database 0. In other databases, each key is served at its home.
func (s *Session) place(key []byte) router.Place { return s.placeIn(s.core.Servers.Snapshot(), key) }

// placeIn returns the place where a key was served for this client when the given snapshot was in use.
func (s *Session) placeIn(snapshot *router.Snapshot, key []byte) router.Place {
	p := snapshot.Pick(s.scope, key)
	if p.Rerouted && s.client.Database != 0 {
		return snapshot.Home(s.scope, key)
	}
	return p
}

// database returns the number of the server's database that has the client's keys at a place. At a home, this is either
// the database that the pool's configuration sets, or the one that the client has selected. One of these two numbers is
// always 0, so their sum is the right number: if the configuration sets a database, clients cannot select another one
// (see selectDatabase).
func (s *Session) database(p router.Place) int {
	if p.Rerouted {
		return int(p.Database)
	}
	return int(p.Database) + s.client.Database
}

// admits reports whether the session may send a request of size bytes to a place now. The session must wait if the
// server's queue is full, or if the server's keys are moving. It must also wait if its next commands need a new
// connection to the server, and replies are still pending on the old one. In these cases, admits returns false, and the
// session resumes when it can try again.
func (s *Session) admits(p router.Place, size int) bool {
	if server := s.core.Servers.Server(p.Server); !server.Admits(size) {
		s.waitFor(server)
		return false
	}
	if s.switches != s.core.Servers.Switches() && !s.maySwitch(p) {
		return false
	}
	return s.tracking == nil || !s.tracking.Draining(p) || s.caughtUp()
}

// maySwitch is called if a spare connection has recently become the shared connection to some server. It reports
// whether the session may already use the new shared connection to the server of p. As long as commands are pending on
// the old one, the session must wait. Otherwise, the server could execute a new command of the session before an
// earlier one.
func (s *Session) maySwitch(p router.Place) bool {
	switch {
	case s.replies.empty():
		s.switches = s.core.Servers.Switches()
	case s.core.Servers.Server(p.Server).Switching():
		s.waits.add(forAllReplies)
		return false
	}
	return true
}

// recordWrites is called before a command is sent to a refuge. If the command can write, recordWrites records its keys.
// The owner of these keys is out, and still has their old values. Ringmain must remove the old values before the owner
// returns to service.
func (s *Session) recordWrites(cmd *command.Command, args [][]byte) {
	if !cmd.MayWrite() {
		return
	}
	keys := cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		s.recordWrite(args[i])
	}
}

// recordWrite records a key that is about to be written in a refuge, see recordWrites.
func (s *Session) recordWrite(key []byte) {
	s.core.Servers.RecordWrite(s.core.Servers.Snapshot().Home(s.scope, key).Server, key)
}

// recordUndeclared is recordWrite for a script that may write any key with the hash tag of key. Ringmain never learns their
// names, so the owner is emptied when it returns.
func (s *Session) recordUndeclared(key []byte) {
	s.core.Servers.RecordUndeclared(s.core.Servers.Snapshot().Home(s.scope, key).Server)
}

// connTo returns the connection on which the session sends commands to a place. Usually, this is the shared connection
// for all clients of the loop with the same protocol and database.
func (s *Session) connTo(p router.Place) *backend.Conn {
	if s.tracking != nil {
		if d := s.tracking.Conn(p); d != nil {
			return d.Conn()
		}
	}
	return s.sharedConn(p)
}

// sharedConn returns the shared connection to a place, even if the client uses CLIENT TRACKING and has a connection of
// its own.
func (s *Session) sharedConn(p router.Place) *backend.Conn {
	return s.core.Servers.Server(p.Server).Conn(s.client.Protocol, s.database(p))
}

// protocolChanged is called after HELLO. It makes the client's dedicated connections use the new protocol, too.
func (s *Session) protocolChanged() {
	s.updateWatchConn(resp.AppendCommand(nil, "HELLO", strconv.Itoa(s.client.Protocol)))
	s.tracking.Restart()
}

// databaseChanged is called after SELECT. It makes the client's dedicated connections use the new database, too.
func (s *Session) databaseChanged() {
	if tx := s.tx; tx != nil && tx.Dedicated != nil && tx.Place.Rerouted {
		tx.LoseWatched(s.host()) // SELECT would make this connection leave the refuge, where the watched keys are
	}
	s.updateWatchConn(resp.AppendCommand(nil, "SELECT", strconv.Itoa(s.client.Database)))
	s.tracking.Restart()
}

// If the client has watched keys, updateWatchConn sends a request, such as SELECT, on the connection on which the
// server watches them. After the transaction, this connection is closed, because other sessions cannot use it any more.
// If the client also uses the connection for CLIENT TRACKING, updateWatchConn sends nothing, because tracking.State.Restart
// replaces the connection.
func (s *Session) updateWatchConn(request []byte) {
	if tx := s.tx; tx != nil && tx.Dedicated != nil && !tx.Tracks {
		tx.ConnChanged = true
		tx.Dedicated.Conn().Send(setupRequest{s, tx.Dedicated, false}, 0, request, false, false)
	}
}

// sameServer executes a command whose keys must all be at one place.
func (s *Session) sameServer(cmd *command.Command, r *resp.Request, size int) (done bool) {
	var keys requestKeys
	s.checkKeys(&keys, cmd, r.Args)
	if done = s.sendTogether(&keys, cmd, r, size); done && keys.mixed {
		s.countKeys(&keys, cmd, r.Args)
	}
	return done
}

// sendTogether sends a command to the place of its keys, or answers with their error.
func (s *Session) sendTogether(keys *requestKeys, cmd *command.Command, r *resp.Request, size int) (done bool) {
	place := keys.place
	switch {
	case keys.text != "":
		s.fail(keys.text)
		return true
	case !keys.found:
		place = s.anyPlace()
	case cmd.Blocks(r.Args):
	case s.core.Readers != nil:
		place = s.chooseReplica(cmd, place, keysOf(cmd, r.Args))
	}
	switch {
	case (callsScript(cmd) || callsFunction(cmd)) && !keys.invalid:
		return s.callScript(place, keys, cmd, r, size)
	case !keys.found && s.core.Servers.Snapshot().IsCluster(place.Server): // follow redirects, because the node may find keys that Ringmain has not found
		return s.sendToNode(place, s, cmd, r, size)
	case cmd.Blocks(r.Args):
		return s.runBlocking(place, cmd, r, size)
	}
	return s.sendWhole(place, cmd, r, size)
}

// requestKeys describes the keys of a request that cannot be split. The slices are arguments of the request.
type requestKeys struct {
	// found is false if the request has no keys, or is invalid. Any server returns the right error for an invalid request.
	found, invalid bool
	// If mixed is set, other is a key, or a pattern of SORT, that does not have the hash tag of first.
	mixed        bool
	first, other []byte
	place        router.Place // of first
	text         string       // the error for the client, or ""
}

// findKeys fills keys, which must be zero. It sets an error if the keys are at different places, or if one is reserved.
func (s *Session) findKeys(keys *requestKeys, cmd *command.Command, args [][]byte) {
	snapshot, positions := s.core.Servers.Snapshot(), cmd.KeyPositions(args)
	for i, ok := positions.Next(); ok; i, ok = positions.Next() {
		key := args[i]
		switch p := s.placeIn(snapshot, key); {
		case isReserved(key):
			keys.text = errReserved
		case !keys.found:
			keys.place, keys.first, keys.found = p, key, true
		case !keys.mixed && (p != keys.place || !s.sameTag(keys.first, key)):
			keys.mixed, keys.other = true, key
			fallthrough
		default:
			if p != keys.place && keys.text == "" {
				keys.text = resp.TextCrossSlot
			}
		}
	}
	if positions.Invalid() {
		*keys = requestKeys{invalid: true}
	}
}

// anyPlace returns a place of the session's default pool: the first one with a server that is not known to be down. If
// all servers are down, it returns the first place.
func (s *Session) anyPlace() router.Place {
	places := s.core.Servers.Snapshot().AllPlaces(s.scope)
	for i := range places.Count {
		p := places.Place(i)
		if s.connTo(p).Refusal() == nil {
			return p
		}
	}
	return places.Place(0)
}

var (
	sortID   = command.ByName([]byte("sort")).ID()
	sortROID = command.ByName([]byte("sort_ro")).ID()
	copyID   = command.ByName([]byte("copy")).ID()
	moveID   = command.ByName([]byte("move")).ID()
)

// placeError checks SORT, COPY and MOVE. It returns an error if such a command also needs keys at other places, or a
// database that the client cannot use. Otherwise, it returns "". place is the place of the keys that the request names.
func (s *Session) placeError(cmd *command.Command, args [][]byte, place router.Place) string {
	switch cmd.ID() {
	case sortID, sortROID:
		return s.sortError(args, place)
	case copyID:
		for i := 3; i+1 < len(args); i++ {
			if command.IsWord(args[i], "db") {
				return s.databaseError(cmd, args[i+1], place)
			}
		}
	case moveID:
		return s.databaseError(cmd, args[2], place)
	}
	return ""
}

const (
	errSortBy  = "ERR BY option of SORT denied in cluster mode when keys formed by the pattern may be in different slots."
	errSortGet = "ERR GET option of SORT denied in cluster mode when keys formed by the pattern may be in different slots."
)

// sortError returns an error if the BY or GET pattern of a SORT can match keys at other places. Otherwise, it returns
// "". place is the place of the sorted key. A Redis Cluster returns the same errors.
func (s *Session) sortError(args [][]byte, place router.Place) string {
	option, _ := findPattern(args, func(pattern []byte) bool { return !s.patternStaysAt(place, pattern) })
	switch option {
	case "BY":
		return errSortBy
	case "GET":
		return errSortGet
	}
	return ""
}

// findPattern returns the first pattern of a SORT for which wanted is true, and its option: BY or GET, or "" if there is none.
func findPattern(args [][]byte, wanted func(pattern []byte) bool) (option string, pattern []byte) {
	for i := 2; i+1 < len(args); i++ {
		switch arg := args[i]; {
		case command.IsWord(arg, "limit"):
			i += 2
		case command.IsWord(arg, "store"):
			i++
		case command.IsWord(arg, "by"):
			if i++; wanted(args[i]) {
				return "BY", args[i]
			}
		case command.IsWord(arg, "get"):
			if i++; wanted(args[i]) {
				return "GET", args[i]
			}
		}
	}
	return "", nil
}

// patternStaysAt reports whether the given place has all keys that match a BY or GET pattern of SORT. SORT replaces the
// '*' in the pattern with each element of the list, and reads the keys with these names. So the pattern must have a
// complete hash tag before the '*', or the pool must have only one server. Also, all these keys must belong to the same
// pool. If the pattern has no '*', SORT reads no keys.
func (s *Session) patternStaysAt(place router.Place, pattern []byte) bool {
	snapshot := s.core.Servers.Snapshot()
	prefix, _, hasStar := bytes.Cut(pattern, []byte("*"))
	if !hasStar {
		return true
	}
	places := snapshot.AllPlaces(s.scope)
	together := places.Count == 1 || len(snapshot.HashedPart(s.scope, prefix)) < len(prefix)
	return !mayMatchReserved(prefix) && !places.OtherPools && together && s.place(prefix) == place
}

// mayMatchReserved reports whether a key that begins with prefix can be one of Ringmain's own keys.
func mayMatchReserved(prefix []byte) bool {
	n := min(len(prefix), len(reserved))
	return string(prefix[:n]) == reserved[:n]
}

// databaseError checks the number of the database to which COPY or MOVE writes. It returns an error if the client must
// not use this database. It also returns an error if the server that owns the key is out, and the key is therefore in
// a refuge. Otherwise, it returns "".
func (s *Session) databaseError(cmd *command.Command, number []byte, place router.Place) string {
	refuge := s.core.Servers.Snapshot().RefugeOf(place.Server)
	n, ok := resp.ParseInteger(number)
	switch {
	case place.Rerouted:
		return "ERR " + strings.ToUpper(cmd.Name) + " to a database is not supported while the server of the key is out: the key is in the refuge of another server"
	case place.Database != 0, refuge != 0 && ok && n >= int64(refuge):
		return resp.TextDatabase
	}
	return ""
}

// keysOf returns the number of keys of a request. It stops counting at 2, because callers only need to know whether there
// are several.
func keysOf(cmd *command.Command, args [][]byte) (n int) {
	if cmd.Policy == command.Forward {
		return 1
	}
	keys := cmd.KeyPositions(args)
	for n < 2 {
		if _, ok := keys.Next(); !ok {
			break
		}
		n++
	}
	return n
}
