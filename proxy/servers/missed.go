package servers

import "ringmain/internal/dbkey"

// While a server is out, other servers store its keys. Missed describes which writes the server has missed during this
// time.
type Missed struct {
	// Keys are this server's keys for which writes were sent to other servers since the last call of TakeMissed,
	// as results of dbkey.Name.
	Keys []string
	// Incomplete is set if there were too many keys to record them all.
	Incomplete bool
	// Flushed is set if there was a FLUSHALL or FLUSHDB.
	Flushed bool
	// Undeclared is set if a script may have written keys that it has not declared.
	Undeclared bool
}

// missed is the record of what a server misses. TakeMissed returns it as a Missed.
type missed struct {
	keys                            map[string]struct{}
	incomplete, flushed, undeclared bool
}

const (
	// maxRecorded limits the keys that all loops together record, in bytes.
	maxRecorded = 16 << 20
	// keyOverhead is roughly how many bytes of memory a recorded key takes in addition to its own length.
	keyOverhead = 48
)

// RecordWrite must be called before a key is written on a server that is not its owner. owner is the number of
// the key's owner, and database the client's. If the owner is out, RecordWrite records the key. SendRecords must follow.
func (s *Set) RecordWrite(owner int32, database int, key []byte) {
	if r := s.records[owner]; r != nil {
		s.recordShared(r, key) // each refuge has its own part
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

// RecordFlush must be called before a pool is flushed, for each of its servers that is out.
func (s *Set) RecordFlush(server int32) {
	if m := s.missed[server]; m != nil {
		m.flushed = true
	}
}

// RecordUndeclared must be called before RecordWrite for a script that may write any of the owner's keys.
func (s *Set) RecordUndeclared(owner int32) {
	if r := s.records[owner]; r != nil {
		r.undeclared = true
	}
	if m := s.missed[owner]; m != nil {
		m.undeclared = true
	}
}

// TakeMissed returns what a server that is out has missed since the last call of TakeMissed. Once a flag
// is set, it stays set in all results until ForgetMissed is called.
func (s *Set) TakeMissed(server int) Missed {
	m := s.missed[int32(server)]
	if m == nil {
		return Missed{}
	}
	taken := Missed{Incomplete: m.incomplete, Flushed: m.flushed, Undeclared: m.undeclared}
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
