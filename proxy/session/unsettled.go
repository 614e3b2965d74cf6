package session

import (
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/command"
	"ringmain/router"
)

// A client that has given a write up goes on, often on another event loop. It must not read the value that the write was to replace, nor
// be overtaken by the write. So the keys are *unsettled* until the write has a server's reply, or the cache has forgotten them. No loop
// sends a command on them meanwhile.

// keyID identifies a key of a cache, or all keys on the server of a node.
type keyID struct {
	pool     string
	database int // the client's
	name     string
	node     string // see purge
}

// unsettledKeys are those of a process. Any goroutine may use them, and the lock is only taken while there are any.
type unsettledKeys struct {
	count atomic.Int32 // of keys
	mu    sync.Mutex
	keys  map[keyID]reasons
}

// reasons counts why a key is unsettled.
type reasons struct {
	writes int32 // that a server may still execute, see holdWrite
	debts  int32
}

func (u *unsettledKeys) any() bool { return u.count.Load() != 0 }

// add adds to the counts of a key. They can be negative.
func (u *unsettledKeys) add(id keyID, more reasons) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.keys == nil {
		u.keys = map[keyID]reasons{}
	}
	r := u.keys[id]
	if r.writes, r.debts = r.writes+more.writes, r.debts+more.debts; r != (reasons{}) {
		u.keys[id] = r
	} else if delete(u.keys, id); len(u.keys) == 0 {
		u.keys = nil // a map never shrinks
	}
	u.count.Store(int32(len(u.keys)))
}

func (u *unsettledKeys) of(id keyID) reasons {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.keys[id]
}

// cacheKey returns the keyID for a key of a client. ok is false unless the key is in a cache.
func (l *Loop) cacheKey(scope router.Scope, database int, key string) (id keyID, ok bool) {
	snapshot := l.Servers.Snapshot()
	pool := snapshot.PoolOf(scope, []byte(key))
	return keyID{pool: pool.Name, database: database, name: key}, pool.Reroutes && l.Backends[snapshot.Home(scope, []byte(key)).Server].Reroutes
}

// holdWrite keeps the keys of an abandoned write unsettled until releaseHolds.
func (s *Session) holdWrite(k *keptRequest) {
	for _, key := range s.unansweredKeys(k) {
		if id, ok := s.Loop.cacheKey(s.scope, k.sentBy.Database, key.name); ok {
			s.Loop.Peers.unsettled.add(id, reasons{writes: 1})
			k.holds = append(k.holds, id)
		}
	}
}

// releaseHolds is called when a command has ended. If it has failed, its keys must be owed first.
func (s *Session) releaseHolds(k *keptRequest) {
	for _, id := range k.holds {
		s.Loop.Peers.unsettled.add(id, reasons{writes: -1})
	}
	k.holds = nil
}

// unsettledPause is the time between two attempts of a command that waits for an unsettled key.
const unsettledPause = 5 * time.Millisecond

// awaitsUnsettled makes the current command wait if it has an unsettled key at p, and reports whether it does. If the connection is not
// ready, the command waits or fails anyway.
func (s *Session) awaitsUnsettled(p router.Place) bool {
	a := &s.Loop.attempt
	if !a.examined {
		a.examined = true
		examine := func(cmd *command.Command, args [][]byte) { a.unsettled |= s.unsettledAt(cmd, args) }
		if a.tx != nil {
			a.tx.EachServerCommand(examine)
		} else if s.Last != nil {
			examine(s.Last, s.Loop.Request.Args)
		}
	}
	opt := s.Options(p.Server)
	if a.unsettled&serverBit(p.Server) == 0 || a.hopeless {
		return false
	}
	if conn := s.SharedConn(p); !conn.Ready() && (opt.Wait > 0 || conn.Refusal() != nil) {
		return false
	}
	server := s.Loop.Servers.Server(p.Server)
	a.delay = delay{reason: server.Silence().Text, server: server, limit: max(opt.Wait, opt.Request), down: true, cache: true, pause: unsettledPause}
	return true
}

// unsettledAt returns the servers of a request's unsettled keys. See serverBit.
func (s *Session) unsettledAt(cmd *command.Command, args [][]byte) (servers uint64) {
	snapshot, positions := s.Loop.Servers.Snapshot(), cmd.KeyPositions(args)
	for i, ok := positions.Next(); ok; i, ok = positions.Next() {
		pool, server := snapshot.PoolOf(s.scope, args[i]).Name, s.Place(args[i]).Server
		key := keyID{pool: pool, database: s.client.Database, name: string(args[i])}
		all := keyID{pool: pool, database: s.client.Database, node: s.Loop.Servers.Server(server).Name()}
		if u := &s.Loop.Peers.unsettled; u.of(key) != (reasons{}) || u.of(all) != (reasons{}) {
			servers |= serverBit(server)
		}
	}
	return servers
}
