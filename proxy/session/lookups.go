package session

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/internal/metric"
)

// A lookup is a key of a GET, GETEX or MGET. It is counted once the client's reply is complete and no error, so repeated, redirected
// and hedged reads count once. It counts for the node of its key, even if a replica or the near cache has answered.

var (
	getexID = command.ByName([]byte("getex")).ID()
	mgetID  = command.ByName([]byte("mget")).ID()
)

// LooksUp reports whether the keys of a command count as hits and misses.
func LooksUp(cmd *command.Command) bool {
	id := cmd.ID()
	return id == getID || id == getexID || id == mgetID
}

// IsMiss reports whether a value that takes size bytes in a reply is null. The shortest string takes six.
func IsMiss(size int) bool { return size <= len("$-1\r\n") }

// LookUpAt makes the slot that the current command opens count its lookups, if it has any, for a server.
func (s *Session) LookUpAt(cmd *command.Command, server int32) {
	if LooksUp(cmd) {
		s.Loop.lookupsAt = server + 1
	}
}

// CountLookups counts lookups for a server, unless the reply in their slot is an error. Call it when the slot has got all its bytes,
// but before it is complete.
func (s *Session) CountLookups(seq uint64, server int32, n metric.Lookups) {
	if !s.gone && s.replies.at(seq).result == metric.ResultOK {
		s.Loop.addLookups(server, n)
	}
}

func (l *Loop) addLookups(server int32, n metric.Lookups) {
	l.counts.AddLookups(l.Servers.Server(server).CountLookups(n), n)
}

// countLookups counts those of a complete slot without an error.
func (l *Loop) countLookups(sl *slot) {
	switch {
	case sl.lookupsAt == 0:
	case int(sl.command) == mgetID:
		l.addLookups(sl.lookupsAt-1, sl.tally.Lookups())
	default:
		l.addLookups(sl.lookupsAt-1, lookupOf(sl.received))
	}
	if sl.kept != nil && int(sl.command) == mgetID {
		for _, v := range sl.kept.known {
			if v.element != nil {
				l.addLookups(v.server, lookupOf(len(v.element)))
			}
		}
	}
}

// lookupOf returns the hit or miss of a value that takes size bytes in a reply.
func lookupOf(size int) metric.Lookups {
	if IsMiss(size) {
		return metric.Lookups{Misses: 1}
	}
	return metric.Lookups{Hits: 1}
}

// Tally counts the strings and nulls in well-formed replies to GET, GETEX and MGET, which can arrive in pieces of any size.
// The zero value is ready.
type Tally struct {
	left         int // in a length, its digits so far; in a string, its missing bytes
	hits, misses uint32
	state        tallyState
}

type tallyState uint8

const (
	atElement tallyState = iota
	inLength
	inString
	inLine // of an array's header, a null or an error
)

// Lookups returns the counts so far.
func (t *Tally) Lookups() metric.Lookups {
	return metric.Lookups{Hits: uint64(t.hits), Misses: uint64(t.misses)}
}

// Add reads the next piece.
func (t *Tally) Add(b []byte) {
	for len(b) > 0 {
		switch t.state {
		case atElement:
			if b[0] != '$' {
				t.skipLine(b[0] == '_')
				continue
			}
			t.state, b = inLength, b[1:]
			fallthrough
		case inLength:
			for ; len(b) > 0 && b[0] >= '0'; b = b[1:] {
				t.left = 10*t.left + int(b[0]-'0')
			}
			if len(b) == 0 {
				return
			}
			if b[0] == '-' {
				t.skipLine(true)
				continue
			}
			t.hits++
			t.state, t.left = inString, t.left+len("\r\n\r\n")
			fallthrough
		case inString:
			n := min(t.left, len(b))
			if t.left, b = t.left-n, b[n:]; t.left == 0 {
				t.state = atElement
			}
		case inLine:
			end := bytes.IndexByte(b, '\n')
			if end < 0 {
				return
			}
			t.state, b = atElement, b[end+1:]
		}
	}
}

func (t *Tally) skipLine(isNull bool) {
	if t.state = inLine; isNull {
		t.misses++
	}
}
