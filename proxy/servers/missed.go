package servers

import (
	"ringmain/internal/dbkey"
	"ringmain/internal/state/record"
)

// Missed describes what clients have done with the keys of a server that is out. Reads count like writes, because a key that a
// client has seen missing must not come back with the server.
type Missed struct {
	// Keys are this server's keys that were used on other servers since the last call of TakeMissed, as results of dbkey.Name.
	Keys []string
	// Incomplete is set if there were too many keys to record them all.
	Incomplete bool
	// Flushed is set if there was a FLUSHALL or FLUSHDB.
	Flushed bool
	// Undeclared is set if a script may have used keys that it has not declared.
	Undeclared bool
	// Searched is set if a client has looked for keys by a pattern.
	Searched bool
}

// missed is the record of what a server misses. TakeMissed returns it as a Missed.
type missed struct {
	keys                                      map[string]struct{}
	incomplete, flushed, undeclared, searched bool
}

const (
	// maxRecorded limits the keys that all loops together record, in bytes.
	maxRecorded = 16 << 20
	// keyOverhead is roughly how many bytes of memory a recorded key takes in addition to its own length.
	keyOverhead = 48
)

// RecordKey must be called before a key is read or written on a server that is not its owner. owner is the number of
// the key's owner, and database the client's. If the owner is out, RecordKey records the key. SendRecords must follow.
func (s *Set) RecordKey(owner int32, database int, key []byte) {
	if r := s.records[owner]; r != nil {
		s.recordShared(r, database, key)
		return
	}
	m := s.missed[owner]
	if m == nil || m.incomplete {
		return
	}
	key = dbkey.Name(database, key)
	if _, known := m.keys[string(key)]; known {
		return
	}
	cost := int64(len(key) + keyOverhead)
	if s.recorded.bytes.Add(cost) > maxRecorded {
		s.recorded.bytes.Add(-cost)
		s.TakeMissed(int(owner)) // releases the memory: an incomplete list of keys is of no use
		m.incomplete = true
		return
	}
	m.keys[string(key)] = struct{}{}
}

// RecordAll is RecordKey for more keys than the caller could keep.
func (s *Set) RecordAll(owner int32) {
	s.voidShared(owner, record.TooLarge)
	if m := s.missed[owner]; m != nil {
		m.incomplete = true
	}
}

// RecordFlush must be called before a pool is flushed, for each of its servers that is out.
func (s *Set) RecordFlush(server int32) {
	if m := s.missed[server]; m != nil {
		m.flushed = true
	}
}

// RecordUndeclared is RecordKey for a script that may use any of the owner's keys.
func (s *Set) RecordUndeclared(owner int32) {
	s.voidShared(owner, record.Undeclared)
	if m := s.missed[owner]; m != nil {
		m.undeclared = true
	}
}

// RecordPattern is RecordKey for a command that looks for the owner's keys by a pattern, in one refuge.
func (s *Set) RecordPattern(owner int32) {
	s.voidShared(owner, record.Searched)
	s.RecordSearch(owner)
}

// RecordSearch must be called before a pool is searched, for each of its servers that is out. In a fleet, the caller must also void
// the records that RecordKeys names.
func (s *Set) RecordSearch(server int32) {
	if m := s.missed[server]; m != nil {
		m.searched = true
	}
}

// TakeMissed returns what a server that is out has missed since the last call of TakeMissed. Once a flag
// is set, it stays set in all results until ForgetMissed is called.
func (s *Set) TakeMissed(server int) Missed {
	m := s.missed[int32(server)]
	if m == nil {
		return Missed{}
	}
	taken := Missed{Incomplete: m.incomplete, Flushed: m.flushed, Undeclared: m.undeclared, Searched: m.searched}
	for key := range m.keys {
		taken.Keys = append(taken.Keys, key)
		s.recorded.bytes.Add(-int64(len(key) + keyOverhead))
	}
	clear(m.keys)
	return taken
}

// ForgetMissed deletes the record of a server that is in use again.
func (s *Set) ForgetMissed(server int) {
	s.TakeMissed(server)
	delete(s.missed, int32(server))
}
