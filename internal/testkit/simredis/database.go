package simredis

import (
	"bytes"
	"slices"
	"strconv"
	"time"
)

// value is the value of a key: a string or a list.
type value struct {
	text    []byte
	list    [][]byte
	isList  bool
	fields  [][2][]byte // the names and values of a hash; nil for other types
	expires time.Time   // the zero time if the key does not expire
}

// kind returns the type of the value, as the command TYPE does.
func (v *value) kind() string {
	if v.isList {
		return "list"
	}
	if v.fields != nil {
		return "hash"
	}
	return "string"
}

func (v *value) expired(now time.Time) bool {
	return !v.expires.IsZero() && !now.Before(v.expires)
}

// database is one of the server's numbered databases. The server removes an expired key when a command uses this key.
type database map[string]*value

// place is the name of a key, with the number of its database.
type place struct {
	db  int
	key string
}

// lookup returns the value at a place, or nil if there is none or it has expired.
func (s *Server) lookup(p place) *value {
	v := s.dbs[p.db][p.key]
	if v != nil && v.expired(s.now()) {
		delete(s.dbs[p.db], p.key)
		s.changed(nil, p)
		return nil
	}
	return v
}

// changed notifies the clients that watch or track a key. changedBy is the client that has changed the key. It is nil
// if the test has changed the key, or if the key has expired.
func (s *Server) changed(changedBy *client, p place) {
	s.touch(p)
	for _, c := range s.clients {
		c.dirty = c.dirty || c.watched[p]
		c.invalidate(changedBy, p.key)
	}
}

// flush removes all keys of a database.
func (s *Server) flush(db int) {
	for p := range s.dbs[db] {
		for _, c := range s.clients {
			c.dirty = c.dirty || c.watched[place{db, p}]
		}
	}
	s.dbs[db] = nil
	s.emit("flush", strconv.Itoa(db))
}

// len returns the number of keys that have not expired.
func (d database) len(now time.Time) (n int) {
	for _, v := range d {
		if !v.expired(now) {
			n++
		}
	}
	return n
}

// withLifetime returns the number of keys with a TTL.
func (d database) withLifetime() (n int) {
	for _, v := range d {
		if !v.expires.IsZero() {
			n++
		}
	}
	return n
}

// copyAll returns a copy of all databases and their values.
func copyAll(from [databases]database) (to [databases]database) {
	for i, d := range from {
		if len(d) == 0 {
			continue
		}
		to[i] = make(database, len(d))
		for key, v := range d {
			copied := *v
			copied.text = bytes.Clone(v.text)
			copied.list = slices.Clone(v.list) // elements are never changed in place
			copied.fields = slices.Clone(v.fields)
			to[i][key] = &copied
		}
	}
	return to
}
