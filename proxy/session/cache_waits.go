package session

import (
	"slices"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/router"
)

// This file has what differs if the pool that waits is a cache: a command only waits while something can take over, and it gets an
// error where another pool would close the connection.

// cacheReady is serverReady for a connection of a cache that is not ready, or a command that must not simply be sent on it. It
// returns true for a command that fails at once.
func (s *Session) cacheReady(p router.Place, conn *backend.Conn) bool {
	a, opt, server := &s.Loop.attempt, s.Loop.Backends[p.Server], s.Loop.Servers.Server(p.Server)
	f := conn.Refusal()
	d := delay{server: server, limit: opt.Wait, down: true, cache: true}
	switch {
	case s.drained:
		d.reason, d.limit = "CLUSTERDOWN the connection has ended while its commands waited for a server", 0
	case conn.Ready() && s.outage.avoids(p.Server, conn):
		d.reason, d.limit = s.outage.repeated.failure, 0
	case conn.Ready():
		return s.readyApart(p, conn)
	case a.hopeless:
		return true
	case f != nil && (f.Lasting() || server.Stranded() || !s.reroutesDatabase(p.Server)):
		a.hopeless = true
		return true
	case f != nil:
		d.reason, d.conn = f.Text, conn
	case conn.Silent():
		d.reason, d.conn = server.Silence().Text, conn
	default:
		d.reason, d.conn, d.limit, d.down = server.Silence().Text, conn, max(opt.Wait, opt.Connect), false
	}
	a.delay = d
	return false
}

// avoids reports whether the current command is a repeated one that the server process behind conn must not get. o may be nil.
func (o *outage) avoids(server int32, conn *backend.Conn) bool {
	if o == nil || o.repeated == nil || o.repeated.avoids&serverBit(server) == 0 {
		return false
	}
	name := o.s.Loop.Servers.Server(server).Name()
	hasRestarted := func(f *backend.Failure) bool {
		return f != nil && f.Node == name && f.RunID != "" && f.RunID != conn.RunID()
	}
	return !slices.ContainsFunc(o.repeated.failures, hasRestarted)
}

// reroutesDatabase reports whether a server's keys in the client's database get other places while the server is out.
func (s *Session) reroutesDatabase(server int32) bool {
	return s.Loop.Servers.Snapshot().RefugesOf(server).Databases.Has(s.client.Database)
}

// awaitsPlan is Postpones in a cache. The command waits if the next plan may give the keys of a server that is out a place.
func (s *Session) awaitsPlan(text string) (waits bool) {
	a, set := &s.Loop.attempt, &s.Loop.Servers
	if a.hopeless {
		return false
	}
	set.Snapshot().EachOut(s.scope, func(number int32) {
		if server := set.Server(number); s.Options(number).Wait > 0 && !server.Stranded() && s.reroutesDatabase(number) {
			a.delay = delay{reason: text, server: server, conn: s.SharedConn(router.Place{Server: number}), limit: a.limit, down: true, cache: true}
			waits = true
		}
	})
	return waits
}

// failsInstead answers the current command with an error if it must not wait any longer in a cache, and reports whether it has.
func (s *Session) failsInstead(d *delay) bool {
	var waited time.Duration
	if o := s.outage; o != nil && o.since != 0 {
		waited = s.Loop.Elapsed() - o.since
	}
	switch {
	case d.limit == 0:
		s.handler.GiveUp(d.reason)
		return true
	case d.conn == nil && waited >= d.limit:
		s.handler.GiveUp(d.reason)
		return true
	case d.conn == nil, waited < d.limit && !d.conn.Exhausted():
		return false
	}
	d.conn.Exhaust()
	s.handler.GiveUp(waitedInVain(d.reason, d.limit))
	return true
}

// waitedInVain adds the setting to the text of an error that ends a wait.
func waitedInVain(text string, limit time.Duration) string {
	return text + "; no other node has taken over within " + limit.String() + " (timeouts.reroute)"
}

// cacheObstacle is obstacle for a cache. It returns the client's error, or "" if the command of a stalled slot can be executed again.
func (s *Session) cacheObstacle(seq uint64) (text string) {
	k := s.replies.at(seq).kept
	switch {
	case s.Loop.Elapsed()-k.since >= k.limit && !k.uncertain:
		return waitedInVain(k.failure, k.limit)
	case k.uncertain, len(k.text) == 0, k.state.context != s.clientState().context, s.drained, s.overtakenOnKey(seq):
		return k.failure
	}
	return ""
}

// overtakenOnKey is overtaken for a cache, in which a later command only counts if it may use one of the same keys. If that is a
// write that has failed, too, it can only have changed its own server, which a read then avoids.
func (s *Session) overtakenOnKey(seq uint64) bool {
	q := &s.replies
	k := q.at(seq).kept
	var keys keySet
	for seq++; seq != q.tail; seq++ {
		later := q.at(seq).kept
		switch {
		case later == nil:
			if !slices.Contains(s.Loop.Backends, k.options) { // since a reload, a command for the same server may have no copy
				return true
			}
		case later.phase == stalled && !later.uncertain, !later.mayWrite && !k.mayWrite, !keys.meets(k.text, later.text):
		case later.phase == stalled && !k.mayWrite && later.servers&k.servers != 0:
			k.avoids |= later.servers & k.servers
		case later.servers&k.servers != 0 || len(later.text) > 0: // otherwise, its keys are not known, but were elsewhere
			return true
		}
	}
	return false
}

// keySet has the keys of a request, once they are needed.
type keySet struct {
	read  bool
	names map[string]struct{} // nil if the request can use keys that it does not name
}

// meets reports whether request, which is the same in each call, may use a key of other. An empty request stands for any.
func (set *keySet) meets(request, other []byte) bool {
	if !set.read {
		set.read = true
		if keys := namedKeys(request); keys != nil {
			set.names = make(map[string]struct{}, len(keys))
			for _, key := range keys {
				set.names[string(key)] = struct{}{}
			}
		}
	}
	keys := namedKeys(other)
	for _, key := range keys {
		if _, has := set.names[string(key)]; has {
			return true
		}
	}
	return set.names == nil || keys == nil
}

// namedKeys returns the keys of a request as parts of it, or nil if it can use others, too.
func namedKeys(request []byte) (keys [][]byte) {
	cmd, args := parseKept(request)
	if cmd == nil {
		return nil
	}
	switch cmd.Policy {
	case command.Forward, command.SumInts, command.MultiGet, command.MultiSet, command.Publish:
	default:
		return nil
	}
	if cmd.Policy == command.Publish {
		return [][]byte{args[1]}
	}
	positions := cmd.KeyPositions(args)
	for i, ok := positions.Next(); ok; i, ok = positions.Next() {
		keys = append(keys, args[i])
	}
	return keys
}

// errorFor counts the command of a stalled slot as failed, and returns its error, or nil if the client wants no reply.
func (s *Session) errorFor(seq uint64, text string) []byte {
	sl, reply := s.replies.at(seq), redcon.AppendError(nil, text)
	sl.ownError = true
	s.noteFailure(sl, reply)
	s.count(seq, sl)
	if sl.noReply {
		return nil
	}
	return reply
}
