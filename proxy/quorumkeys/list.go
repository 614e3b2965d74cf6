package quorumkeys

import (
	"bytes"
	"strconv"

	"ringmain/proxy/session"
	"ringmain/resp"
)

// maxListPattern limits the length of patterns in bytes, because matching a long pattern takes time.
const maxListPattern = 1024

// ListLocks executes RINGMAIN LOCKS. locks is nil if there are none.
func ListLocks(s *session.Session, locks session.LockLister, args [][]byte) {
	if pattern, ok := patternToList(s, args, "locks", locks != nil); ok {
		seq := s.OpenLocalSlot()
		locks.Locks(s.Loop.Events, pattern, s.Client().Protocol, func(reply []byte) { s.Reply(seq, reply, true) })
	}
}

// ListCounters executes RINGMAIN COUNTERS. counters is nil if there are none.
func ListCounters(s *session.Session, counters session.CounterLister, args [][]byte) {
	if pattern, ok := patternToList(s, args, "counters", counters != nil); ok {
		seq := s.OpenLocalSlot()
		counters.Counters(s.Loop.Events, pattern, s.Client().Protocol, func(reply []byte) { s.Reply(seq, reply, true) })
	}
}

// patternToList returns a copy of the command's pattern, or nil for all keys. Unless ok is set, it has refused the command. section is
// that of these keys in the configuration.
func patternToList(s *session.Session, args [][]byte, section string, isConfigured bool) (pattern []byte, ok bool) {
	switch {
	case len(args) > 3:
		s.Fail(resp.SubcommandSyntax("ringmain", args[1]))
	case !isConfigured:
		s.Fail("ERR no " + section + " are configured (`" + section + "`)")
	case len(args) < 3:
		return nil, true
	case len(args[2]) > maxListPattern:
		s.Fail("ERR the pattern is longer than " + strconv.Itoa(maxListPattern) + " bytes")
	default:
		return bytes.Clone(args[2]), true
	}
	return nil, false
}
