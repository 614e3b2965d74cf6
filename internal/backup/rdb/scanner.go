package rdb

import (
	"encoding/binary"
	"slices"
)

// Scanner reads the keys of a database. One goroutine may use it at a time.
type Scanner struct {
	// Entry is the result of the latest Next, and is valid until the next one.
	Entry Entry

	reader
	file *File
	// The entry's value has the type code, and reaches from valueStart to the offset.
	code       byte
	valueStart int64
}

// Entry describes a key.
type Entry struct {
	Key []byte
	// Expires is in Unix milliseconds, or 0 for a key without a TTL.
	Expires int64
	// Memory is a rough guess at what the value takes in a server, in bytes. It is not less than its length in the file.
	Memory int64
	Class  Class
	// longest is the length of its longest string or block of packed elements.
	longest int64
}

// Class says what a server needs to take a value.
type Class byte

// The classes of values.
const (
	// Common types are known to all supported servers.
	Common Class = iota
	// Recent ones are not, such as a hash whose fields expire.
	Recent
	// Module types need their module.
	Module
)

// The records of a file other than keys begin with these codes.
const (
	opSlot = 244 + iota
	opFunction
	_ // only in release candidates
	opModule
	opIdle
	opFrequency
	opAux
	opSizes
	opMilliseconds
	opSeconds
	opDatabase
	opEnd
)

// Scanner returns a Scanner, which must first be moved to a database.
func (f *File) Scanner() *Scanner {
	return &Scanner{file: f, reader: reader{data: f.data, size: f.size}}
}

// MoveTo takes an offset from Index.Starts or Offset.
func (s *Scanner) MoveTo(offset int64) { s.offset = offset }

// Offset returns where the next entry begins.
func (s *Scanner) Offset() int64 { return s.offset }

// Err returns the first error of Next or AppendDump. The Scanner is useless after one.
func (s *Scanner) Err() error { return s.err }

// Next reads an entry. It returns false at the end of the database, and after an error.
func (s *Scanner) Next() bool {
	s.Entry = Entry{Key: s.Entry.Key[:0]}
	for s.err == nil {
		switch s.code = s.byte(); s.code {
		case opDatabase, opEnd:
			s.offset--
			return false
		case opMilliseconds:
			s.setExpiry(int64(binary.LittleEndian.Uint64(s.take(8))))
		case opSeconds:
			s.setExpiry(1000 * int64(int32(binary.LittleEndian.Uint32(s.take(4)))))
		case opFrequency:
			s.skip(1)
		case opIdle:
			s.skipNumbers(1)
		case opSizes:
			s.skipNumbers(2)
		case opSlot:
			s.skipNumbers(3)
		case opFunction:
			s.skipString()
		case opAux:
			s.skipString()
			s.skipString()
		case opModule:
			s.skipModule()
		default:
			s.Entry.Key = s.appendText(s.Entry.Key)
			s.valueStart = s.offset
			s.skipValue()
			s.Entry.Memory = max(s.Entry.Memory, s.offset-s.valueStart)
			return s.err == nil
		}
	}
	return false
}

func (s *Scanner) setExpiry(milliseconds int64) {
	if milliseconds != -1 { // to a server, that means none
		s.Entry.Expires = max(1, milliseconds)
	}
}

// AppendDump appends the entry's value in the form that RESTORE takes. The caller must check Err before it uses the result.
func (s *Scanner) AppendDump(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, s.code)
	if value := s.inWindow(s.valueStart, s.offset); value != nil {
		dst = append(dst, value...)
	} else {
		length := int(s.offset - s.valueStart)
		dst = slices.Grow(dst, length)[:len(dst)+length]
		s.readAt(dst[start+1:], s.valueStart)
	}
	dst = binary.LittleEndian.AppendUint16(dst, s.file.version)
	return binary.LittleEndian.AppendUint64(dst, checksum(dst[start:]))
}
