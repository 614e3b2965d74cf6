package proxy

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"

	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/pubsub"
	"ringmain/resp"
	"ringmain/router"
)

// wholePool executes a command that concerns all keys or all servers of the session's default pool, such as DBSIZE.
func (s *Session) wholePool(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if ok, done := s.knowsAllNodes(); !ok {
		return done
	}
	switch {
	case s.tenant != nil && (cmd.Policy == command.PoolSum || cmd.Policy == command.PoolRandom):
		return s.tenantScan(cmd, size)
	case isFlush(cmd):
		return s.flush(cmd, r, size)
	case cmd.Policy == command.PoolOK || cmd.Policy == command.PoolSame: // these commands also concern servers that are out
		places := s.core.Servers.Snapshot().AllPlaces(s.scope)
		return s.sendToPlaces(cmd, places, places.Count, places.Place, size, func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, r.Args...) })
	}
	places := s.keyPlaces()
	switch cmd.Policy {
	case command.PoolRandom:
		place := func(part int) router.Place { return places.Place(part / 2) } // each place gets two requests, see AppendRandomRequest
		return s.sendToPlaces(cmd, places, 2*places.Count, place, size, fanout.AppendRandomRequest)
	case command.PoolSum:
		return s.dbsize(cmd, places, size)
	}
	return s.sendToPlaces(cmd, places, places.Count, places.Place, size, func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, r.Args...) })
}

// keyPlaces returns the places in the session's default pool that can have keys of the client. They include refuges
// only if the client uses database 0.
func (s *Session) keyPlaces() router.PoolPlaces {
	return s.core.Servers.Snapshot().UsedPlaces(s.scope, s.client.Database != 0)
}

// dbsize executes DBSIZE. Ringmain's own keys, Marker and Notice, are also in the refuges, and must not be counted. So
// each refuge gets a second request, which asks how many of these keys exist. The merge subtracts this number.
func (s *Session) dbsize(cmd *command.Command, places router.PoolPlaces, size int) (done bool) {
	refuges := 0
	for refuges < places.Count && places.Place(places.Count-refuges-1).Rerouted {
		refuges++
	}
	place := func(part int) router.Place {
		if part >= places.Count { // the refuges are at the end of the list places
			part -= refuges
		}
		return places.Place(part)
	}
	return s.sendToPlaces(cmd, places, places.Count+refuges, place, size, func(dst []byte, part int) []byte {
		if part >= places.Count {
			return resp.AppendCommand(dst, "EXISTS", Marker, Notice)
		}
		return resp.AppendCommand(dst, "DBSIZE")
	})
}

// sendToPlaces sends several requests for one command, and merges the replies. Each of these requests is called a part,
// and parts is the number of parts. place(i) returns the place that gets part i, and request(dst, i) appends part i to
// dst. If one of the servers is known to be down, sendToPlaces sends nothing and answers with an error.
func (s *Session) sendToPlaces(cmd *command.Command, places router.PoolPlaces, parts int, place func(int) router.Place, size int, request func([]byte, int) []byte) (done bool) {
	switch {
	case parts == 0:
		s.failNoServers(places)
		return true
	case s.core.Servers.Snapshot().IsCluster(places.First) && !s.caughtUp(): // wait, because an earlier command can still be redirected, and would then be executed after this one
		return false
	case !s.admitsAll(parts, place, size):
		return false
	case s.failIfDown(parts, place):
		return true
	}
	s.sendParts(s.newPoolMerge(cmd, places, parts, place, size), request)
	return true
}

// sendParts sends the parts of a merge to their places. request(dst, part) appends the request for a part to dst.
func (s *Session) sendParts(m *merge, request func(dst []byte, part int) []byte) {
	for part := range len(m.parts) {
		b := request(s.scratch(), part)
		s.core.keepScratch(b)
		s.rememberWrite(m.cmd, m.pool.place(part))
		s.connTo(m.pool.place(part)).Send(m, uint64(part), b, m.cmd.MayWrite(), m.cmd.Slow)
	}
}

// failNoServers answers with an error because all servers of the pool are out.
func (s *Session) failNoServers(places router.PoolPlaces) {
	var names []string
	s.core.Servers.Snapshot().EachOut(s.scope, func(server int32) {
		names = append(names, strconv.Quote(s.core.Servers.Snapshot().Servers[server].Name))
	})
	s.fail("CLUSTERDOWN no node of pool " + strconv.Quote(places.Pool) + " is in use: " + strings.Join(names, ", ") + " are out")
}

// newPoolMerge opens a reply slot for a command, and returns a merge for the replies of the servers. The merge already
// has all its parts: parts is their number, and place(i) returns the place of part i. size is the length of the
// client's request in bytes.
func (s *Session) newPoolMerge(cmd *command.Command, places router.PoolPlaces, parts int, place func(int) router.Place, size int) *merge {
	m := s.newMerge(cmd, parts, size)
	m.pool = poolMerge{scope: s.scope, first: places.First, place: place, snapshot: s.core.Servers.Snapshot()}
	for i := range parts {
		m.addPart(s.core.Servers.Snapshot().Servers[place(i).Server].Name, 0)
		m.parts[i].Subtract = cmd.Policy == command.PoolSum && i >= places.Count
	}
	return m
}

// ownsKey reports whether the client may see a key that the server of a part has returned. This is the case if the
// client's own commands on the key go to the same place, and if the key is not one of Ringmain's own.
func (m *merge) ownsKey(part int, key []byte) bool {
	if m.pool.snapshot.IsCluster(m.pool.first) { // all keys on a node belong there, except keys that are just moving
		return !isReserved(key)
	}
	return m.s.placeIn(m.pool.snapshot, key) == m.pool.place(part) && !isReserved(key)
}

// info executes INFO. The reply combines what Ringmain itself knows with the answers of all event loops and, if
// necessary, of all servers. If some servers do not answer, the reply names them.
func (s *Session) info(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if len(r.Args) > maxSections {
		s.fail("ERR too many sections in one request, at most " + strconv.Itoa(maxSections))
		return true
	}
	sections := make([]string, 0, len(r.Args)-1)
	for _, arg := range r.Args[1:] {
		sections = append(sections, string(arg))
	}
	if s.tenant != nil {
		sections = local.TenantSections(sections)
	}
	if _, needsLoops := local.InfoNeeds(sections); !needsLoops {
		s.infoFrom(s.openLocalSlot(), cmd, sections, nil)
		return true
	}
	return queryLoops(s, (*Core).infoCounts, func(seq uint64, counts []*local.Counts, _ bool) {
		sum := &local.Counts{}
		for _, c := range counts {
			sum.Add(c)
		}
		s.infoFrom(seq, cmd, sections, sum)
	})
}

// infoFrom does the second part of INFO: it asks the servers if necessary, and sends the reply. counts is the sum of
// the answers of all loops, or nil if INFO does not need these answers.
func (s *Session) infoFrom(seq uint64, cmd *command.Command, sections []string, counts *local.Counts) {
	view := &local.View{Counts: counts, Servers: s.core.serverStates()}
	if needsServers, _ := local.InfoNeeds(sections); !needsServers || s.tenant != nil {
		s.Reply(seq, s.core.Local.AppendInfo(nil, s.client.Protocol, sections, view), true)
		return
	}
	places := s.core.Servers.Snapshot().AllPlaces(s.scope)
	listening := &s.core.Peers.subscriptionCounts
	view.Channels, view.Patterns = listening.Names(places.First, pubsub.Channel), listening.Names(places.First, pubsub.Pattern)
	view.ShardChannels = listening.Names(places.First, pubsub.Shard)
	m := s.mergeInto(seq, cmd, places.Count)
	m.pool = poolMerge{scope: s.scope, first: places.First, snapshot: s.core.Servers.Snapshot(), sections: sections, view: view}
	for part := range places.Count {
		m.addPart(s.core.Servers.Snapshot().Servers[places.Place(part).Server].Name, 0)
	}
	for part := range places.Count {
		s.connTo(places.Place(part)).Send(m, uint64(part), infoRequest, false, false)
	}
}

// serverStates returns the state of each server and replica for INFO. It leaves out unused server slots, and the servers of
// pools that were removed or replaced.
func (c *Core) serverStates() []local.ServerState {
	var states []local.ServerState
	for i, n := range c.Servers.Servers() {
		server, replica := c.Backends[i], c.Servers.IsReplica(int32(i))
		if n.Closed() || replica && n.Address() == "" || !replica && !c.Servers.Snapshot().Has(int32(i)) {
			continue
		}
		states = append(states, local.ServerState{Index: i, Pool: server.Pool, Name: n.Name(), Address: cmp.Or(n.Address(), server.Address), Replica: replica, Down: n.Down(),
			Version: server.Facts.Version(), InFlight: n.InFlight()})
	}
	return states
}

// maxSections is the maximum number of arguments of INFO. There are about twenty different sections.
const maxSections = 100

var infoRequest = resp.AppendCommand(nil, "INFO")

// emitInfo sends the reply to INFO. It is called when all servers have answered or failed.
func (m *merge) emitInfo() {
	s := m.s
	places := m.pool.snapshot.AllPlaces(m.pool.scope)
	view := m.pool.view
	view.Totals = local.NewTotals(int(places.Database), int(places.Refuge))
	if places.Refuge != 0 && s.core.Backends[places.First].Permit != nil { // several proxies reroute
		view.Totals.RefugeKeys = 2 // Marker and Notice
	}
	refugeInUse := map[int32]bool{}
	m.pool.snapshot.EachRefugeOf(m.pool.scope, func(p router.Place) { refugeInUse[p.Server] = true })
	for i := range m.parts {
		view.Totals.Add(m.parts[i].Node, m.parts[i].Reply, refugeInUse[places.Place(i).Server])
	}
	m.emit(s.core.Local.AppendInfo(nil, s.client.Protocol, m.pool.sections, view))
}

// Marker is a key in each refuge. It shows which pool and view the data in the refuge belongs to, so that Ringmain
// knows this after a restart. Clients can neither see nor delete the key.
const Marker = reserved + "marker"

// Notice is another key in each refuge, if several proxies reroute together. It tells the proxies how to use the
// servers (see "notice" in the glossary).
const Notice = reserved + "plan"

// FlushHome is the script that executes FLUSHALL or FLUSHDB on a server of a pool that reroutes. ARGV[1] is the number
// of the refuge, and the rest of ARGV is the command. For clients, keys in the refuge belong to database 0, so FLUSHDB
// empties the refuge and database 0. KEYS are Marker and Notice. The script reads their values first, and stores them
// again at the end.
const FlushHome = `redis.call('SELECT', ARGV[1])
local kept = {}
for i, key in ipairs(KEYS) do kept[i] = redis.call('GET', key) end
redis.call(unpack(ARGV, 2))
if ARGV[2] == 'FLUSHDB' then
  redis.call('SELECT', 0)
  redis.call(unpack(ARGV, 2))
  redis.call('SELECT', ARGV[1])
end
for i, key in ipairs(KEYS) do if kept[i] then redis.call('SET', key, kept[i]) end end
return redis.status_reply('OK')`

var (
	flushallID = command.ByName([]byte("flushall")).ID()
	flushdbID  = command.ByName([]byte("flushdb")).ID()
)

func isFlush(cmd *command.Command) bool { return cmd.ID() == flushallID || cmd.ID() == flushdbID }

// flush executes FLUSHALL and FLUSHDB. If a server is out and no other servers have taken over its keys, flush returns
// an error and empties no server. If flush emptied only the other servers, the keys of this server would reappear
// later. If other servers have taken over the keys, flush empties those servers. The server that is out is emptied
// before it returns to service.
func (s *Session) flush(cmd *command.Command, r *resp.Request, size int) (done bool) {
	places := s.core.Servers.Snapshot().PlacesToFlush(s.scope)
	args := r.Args
	switch {
	case places.Refuge == 0 && cmd.ID() == flushallID && places.Database != 0:
		// The pool only uses this one database of its servers, so the other databases must not be emptied.
		args = append([][]byte{[]byte("FLUSHDB")}, args[1:]...)
		fallthrough
	case places.Refuge == 0 || cmd.ID() == flushdbID && s.client.Database != 0:
		return s.flushAt(cmd, size, resp.AppendCommand(nil, args...))
	case !validFlush(args):
		s.fail("ERR syntax error")
		return true
	}
	words := []string{"EVAL", FlushHome, "2", Marker, Notice, strconv.Itoa(int(places.Refuge)), "FLUSHALL"}
	if cmd.ID() == flushdbID {
		words[len(words)-1] = "FLUSHDB"
	}
	for _, arg := range args[1:] {
		words = append(words, string(bytes.ToUpper(arg)))
	}
	return s.flushAt(cmd, size, resp.AppendCommand(nil, words...))
}

// validFlush reports whether the options of FLUSHALL, FLUSHDB or SCRIPT FLUSH are valid. If they are not, servers
// return an error and flush nothing.
func validFlush(args [][]byte) bool {
	return len(args) == 1 || len(args) == 2 && (bytes.EqualFold(args[1], []byte("async")) || bytes.EqualFold(args[1], []byte("sync")))
}

// flushAt sends a request to all servers that must be emptied. The request is a FLUSHALL, a FLUSHDB, or an EVAL of
// FlushHome.
func (s *Session) flushAt(cmd *command.Command, size int, request []byte) (done bool) {
	places := s.core.Servers.Snapshot().PlacesToFlush(s.scope)
	switch {
	case !s.admitsAll(places.Count, places.Place, size):
		return false
	case s.failIfDown(places.Count, places.Place):
		return true
	}
	s.core.Servers.Snapshot().EachOut(s.scope, s.core.Servers.RecordFlush)
	s.sendParts(s.newPoolMerge(cmd, places, places.Count, places.Place, size), func(dst []byte, _ int) []byte { return append(dst, request...) })
	return true
}

// scan executes SCAN. The client's cursor has the number of the place that returns the next keys. If this place is no
// longer in use, the SCAN continues at the beginning of the next place. So the client sometimes gets a key twice,
// which is normal for SCAN.
func (s *Session) scan(cmd *command.Command, r *resp.Request, size int) (done bool) {
	all, places := s.core.Servers.Snapshot().AllPlaces(s.scope), s.keyPlaces()
	if s.core.Servers.Snapshot().IsCluster(all.First) {
		return s.scanNodes(cmd, r, size)
	}
	cursors := fanout.Cursors{Places: all.Span}
	if all.Refuge != 0 {
		cursors.Places *= 2 // each server has two numbers: one for its home, and one in the upper half for its refuge
	}
	wanted, serverCursor, ok := fanout.ParseCursor(r.Args[1], cursors.Places)
	switch {
	case !ok:
		s.fail("ERR invalid cursor")
		return true
	case places.Count == 0:
		s.failNoServers(places)
		return true
	}
	at := scanAt(all, places, wanted)
	if cursors.Place = scanNumber(all, places.Place(at)); cursors.Place != wanted {
		serverCursor = 0 // the client's cursor is for another place, so this place starts from the beginning
	}
	if at+1 < places.Count {
		cursors.Next = scanNumber(all, places.Place(at+1))
	}
	place := func(int) router.Place { return places.Place(at) }
	if !s.admits(place(0), size) {
		return false
	}
	m := s.newPoolMerge(cmd, places, 1, place, size)
	m.pool.cursors = cursors
	s.sendParts(m, func(dst []byte, _ int) []byte { return fanout.AppendScanRequest(dst, r.Args, serverCursor) })
	return true
}

// scanAt finds the place with this number (see scanNumber), and returns its index in the list places. If this place is
// no longer in use, scanAt returns the index of the next place. If there is no next place, it returns the index of the
// last place. So there always is a server that gets the command. This is necessary because only servers check the
// options of SCAN.
func scanAt(all, places router.PoolPlaces, number int) int {
	i := 0
	for i < places.Count-1 && scanNumber(all, places.Place(i)) < number {
		i++
	}
	return i
}

// scanNumber returns the number of a place in the cursors that clients get. keyPlaces returns the places in the order
// of these numbers. all is the result of AllPlaces for the same pool.
func scanNumber(all router.PoolPlaces, p router.Place) int {
	n := int(p.Server - all.First)
	if p.Rerouted {
		n += all.Span
	}
	return n
}
