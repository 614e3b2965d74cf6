package rdb

import "fmt"

// The types of values that Redis and Valkey share. Those from before Redis 4 are left to a server.
const (
	typeString       = 0
	typeSet          = 2
	typeHash         = 4
	typeSortedSet    = 5
	typeModule       = 7
	typeIntset       = 11
	typeZippedSorted = 12
	typeZippedHash   = 13
	typeZippedList   = 14
	typeStream       = 15
	typePackedHash   = 16
	typePackedSorted = 17
	typePackedList   = 18
	typeStream2      = 19
	typePackedSet    = 20
	typeStream3      = 21
)

// The later types.
const (
	valkeyExpiringHash = 22

	redisExpiringHash       = 24
	redisExpiringPackedHash = 25
	redisStream4            = 26
	redisStream5            = 27
	redisArray              = 28
)

// The lengths of a time, a score and a stream's id in a file.
const timeBytes, scoreBytes, idBytes = 8, 8, 16

// Rough amounts of memory, in bytes: the header of a string with its place in a table, and a node of a skip list or a radix tree.
const stringCost, nodeCost = 32, 64

// skipValue passes over a value, and sets the entry's Memory and Class.
func (s *Scanner) skipValue() {
	switch s.code {
	case typeString, typeIntset, typeZippedSorted, typeZippedHash, typePackedHash, typePackedSorted, typePackedSet:
		s.element()
	case typeSet, typeZippedList:
		s.each(s.element)
	case typeHash:
		s.each(s.pair)
	case typeSortedSet:
		s.each(func() {
			s.element()
			s.node(scoreBytes)
		})
	case typePackedList:
		s.each(func() {
			s.number() // whether it is packed
			s.element()
		})
	case typeStream, typeStream2, typeStream3:
		s.skipStream()
	case typeModule:
		s.Entry.Class = Module
		s.skipModule()
	default:
		s.skipLaterValue()
	}
}

func (s *Scanner) skipLaterValue() {
	s.Entry.Class = Recent
	switch isValkey := s.file.isValkey; {
	case isValkey && s.code == valkeyExpiringHash:
		s.each(func() {
			s.pair()
			s.skip(timeBytes)
		})
	case !isValkey && s.code == redisExpiringHash:
		s.skip(timeBytes)
		s.each(func() {
			s.number() // the TTL
			s.pair()
		})
	case !isValkey && s.code == redisExpiringPackedHash:
		s.skip(timeBytes)
		s.element()
	case !isValkey && (s.code == redisStream4 || s.code == redisStream5):
		s.Entry.Class = Common
		s.skipStream()
	case !isValkey && s.code == redisArray:
		s.skipArray()
	default:
		s.fail(fmt.Errorf("it has the unknown type %d", s.code))
	}
}

// each reads a count, and calls skip so many times.
func (s *Scanner) each(skip func()) {
	for n := s.number(); n > 0 && s.err == nil; n-- {
		skip()
	}
}

// element passes over a string that a server keeps.
func (s *Scanner) element() {
	length := int64(min(s.skipString(), 1<<32))
	s.Entry.Memory += length + stringCost
	s.Entry.longest = max(s.Entry.longest, length)
}

func (s *Scanner) pair() {
	s.element()
	s.element()
}

// node passes over so many bytes, for which a server allocates a node.
func (s *Scanner) node(bytes uint64) {
	s.skip(bytes)
	s.Entry.Memory += nodeCost
}

func (s *Scanner) skipStream() {
	const treeCost = 400
	s.Entry.Memory += treeCost
	s.each(s.pair)   // blocks of entries, by their first ids
	s.skipNumbers(3) // the length and the last id
	if s.code >= typeStream2 {
		s.skipNumbers(5) // the first id, the last deleted one, and the entries ever added
	}
	s.each(s.skipGroup)
	if s.code >= redisStream4 {
		s.skipNumbers(2) // the settings for idempotent producers
		s.each(s.skipProducer)
		s.skipNumbers(2) // their statistics
	}
}

func (s *Scanner) skipGroup() {
	skipID := func() { s.node(idBytes) }
	s.element()
	s.skipNumbers(2) // the last delivered id
	if s.code >= typeStream2 {
		s.number() // the entries read
	}
	s.each(func() { // pending entries
		s.node(idBytes + timeBytes)
		s.number()
	})
	s.each(func() { // consumers
		s.element()
		s.skip(timeBytes)
		if s.code >= typeStream3 {
			s.skip(timeBytes)
		}
		s.each(skipID)
	})
	if s.code >= redisStream5 {
		s.each(func() { // released entries
			s.Entry.Class = Recent
			skipID()
		})
	}
}

func (s *Scanner) skipProducer() {
	s.Entry.Class = Recent
	s.element()
	s.each(func() {
		s.element()
		s.skipNumbers(2)
	})
}

func (s *Scanner) skipArray() {
	const text, integer, float, shortText = 0, 1, 2, 3
	count := s.number()
	if hasInsertIndex := s.number() != 0; hasInsertIndex {
		s.number()
	}
	for ; count > 0 && s.err == nil; count-- {
		s.number() // the index
		switch s.number() {
		case text, shortText:
			s.element()
		case integer, float:
			s.node(8)
		default:
			s.fail(errInvalid)
		}
	}
}

// skipModule passes over the data of a module, in which each field states its type.
func (s *Scanner) skipModule() {
	const end, signed, unsigned, float, double, text = 0, 1, 2, 3, 4, 5
	s.number() // the id of the module
	for s.err == nil {
		switch s.number() {
		case end:
			return
		case signed, unsigned:
			s.number()
		case float:
			s.skip(4)
		case double:
			s.skip(8)
		case text:
			s.skipString()
		default:
			s.fail(errInvalid)
		}
	}
}
