package simtest

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/history"
	"ringmain/resp"
	"ringmain/router"
)

// reloadDatabases is the number of databases that pools use. Clients never select a database.
const reloadDatabases = 3

// copies counts keys that clients would see with a new configuration, although their values may be old.
type copies struct {
	old    int // clients do not see them now
	unsure int // clients can see them now if they select the database
}

// removal says which copies a search deletes.
type removal int

const (
	keepCopies removal = iota
	deleteOld          // like `ringmain clean`
	deleteAll          // like an operator who knows that clients select no databases
)

// searchCopies looks for old copies of keys on all servers that get more keys in the configuration next. It has the same rules
// as copies.Change.Check.
func (r *reloader) searchCopies(next *config.Config, remove removal, done func(found copies, err error)) {
	var found copies
	var fault error
	waiting, placed := 1, placedBy(next)
	ended := func(n copies, err error) {
		found.old, found.unsure, fault = found.old+n.old, found.unsure+n.unsure, cmp.Or(fault, err)
		if waiting--; waiting == 0 {
			done(found, fault)
		}
	}
	for _, name := range r.settings.GainingPools(next) {
		own := next.Pools[name].Database
		databases := []int{own}
		for i := 1; own == 0 && i < reloadDatabases; i++ {
			databases = append(databases, i)
		}
		for _, n := range next.Pools[name].Nodes {
			waiting++
			s := &copySearch{r: r, address: n.Address, own: own, databases: databases, now: r.snapshot, then: placed, remove: remove, done: ended}
			r.cleaner.After(r.between(0, 5*time.Millisecond), s.start)
		}
	}
	ended(copies{}, nil)
}

// copySearch is the connection that looks for old copies on one server of a pool.
type copySearch struct {
	r         *reloader
	address   string
	own       int   // the database of the pool
	databases []int // that are still to be searched
	now, then *router.Snapshot
	remove    removal
	done      func(found copies, err error)

	conn    ioloop.Conn
	pending []func(reply any) // take the next replies
	timer   ioloop.Timer
	found   copies
	ended   bool
	self    backend.PendingKill
	deletes bool // it has sent UNLINK
}

func (s *copySearch) start() {
	s.timer = s.r.cleaner.After(requestTimeout, func() { s.end(fmt.Errorf("%s does not answer", s.address)) })
	s.r.cleaner.Dial(s.address, requestTimeout, s)
}

func (s *copySearch) end(err error) {
	if s.ended {
		return
	}
	s.ended = true
	s.timer.Stop()
	if s.conn != nil {
		s.conn.Abort()
	}
	if err != nil && s.deletes && !s.r.keepsDeleters {
		s.r.abandoned = append(s.r.abandoned, s.self)
	}
	s.done(s.found, err)
}

func (s *copySearch) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		s.end(err)
		return
	}
	if s.conn = conn; s.ended {
		conn.Abort()
		return
	}
	s.send(func(id any) { s.self.ID = id.(int64) }, "CLIENT", "ID")
	s.send(s.killLost, "INFO", "server")
}

// Data passes each reply to the function that waits for it. The search ends when no replies are pending.
func (s *copySearch) Data(b []byte) (used int) {
	for used < len(b) && !s.ended {
		n, err := element(b[used:])
		if n == 0 || err != nil {
			break
		}
		reply := history.Parse(b[used : used+n])
		used += n
		take := s.pending[0]
		s.pending = s.pending[1:]
		if err, failed := reply.(error); failed {
			s.end(fmt.Errorf("%s returns %w", s.address, err))
		} else if take(reply); len(s.pending) == 0 {
			s.end(nil)
		}
	}
	return used
}

func (s *copySearch) send(take func(reply any), args ...string) {
	s.pending = append(s.pending, take)
	s.conn.Write(resp.AppendCommand(nil, args...))
}

func ignore(any) {}

// killLost makes the server close the connections that the proxy has lost, so that no late write is executed after the
// search.
func (s *copySearch) killLost(info any) {
	s.self.RunID = health.RunIDIn(info.(string))
	kills := slices.Clone(s.r.abandoned)
	for _, core := range s.r.cores {
		kills = append(kills, core.Servers.PendingKills()...)
	}
	for _, c := range kills {
		if !s.r.keepsConns && c.RunID == s.self.RunID {
			s.send(ignore, "CLIENT", "KILL", "ID", strconv.FormatInt(c.ID, 10))
		}
	}
	s.next()
}

// next searches the next database, if there is one.
func (s *copySearch) next() {
	if len(s.databases) > 0 {
		s.send(ignore, "SELECT", strconv.Itoa(s.databases[0]))
		s.send(s.search, "SCAN", "0")
	}
}

// search gets a reply to SCAN. It counts the copies among its keys, and deletes them if necessary.
func (s *copySearch) search(reply any) {
	page := reply.([]any)
	unlink := []string{"UNLINK"}
	for _, k := range page[1].([]any) {
		key := k.(string)
		switch old, unsure := s.isOld(key); {
		case unsure:
			s.found.unsure++
			if s.remove == deleteAll {
				unlink = append(unlink, key)
			}
		case old:
			s.found.old++
			if s.remove != keepCopies {
				unlink = append(unlink, key)
			}
		}
	}
	if len(unlink) > 1 {
		s.deletes = true
		s.send(ignore, unlink...)
	}
	if cursor := page[0].(string); cursor != "0" {
		s.send(s.search, "SCAN", cursor)
		return
	}
	s.databases = s.databases[1:]
	s.next()
}

// isOld has the rules of the method oldCopies in package pools.
func (s *copySearch) isOld(key string) (old, unsure bool) {
	now, then, database := homeOf(s.now, key), homeOf(s.then, key), s.databases[0]
	switch {
	case then.address != s.address || !then.canSelect(database):
		return false, false
	case s.r.ignoresDatabases:
		return now.address != s.address, false
	case !now.canSelect(database):
		return true, false
	case now.database == 0 && s.own != 0:
		return false, true
	}
	return now.address != s.address, false
}

func (s *copySearch) Drained()     {}
func (s *copySearch) HalfClosed()  { s.end(io.EOF) }
func (s *copySearch) Closed(error) { s.end(io.EOF) }
