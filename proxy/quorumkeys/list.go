package quorumkeys

import (
	"bytes"
	"strconv"

	"ringmain/proxy/session"
	"ringmain/resp"
)

// maxLockPattern limits the length of patterns in bytes, because matching a long pattern takes time.
const maxLockPattern = 1024

// List executes RINGMAIN LOCKS. locks is nil if there are none.
func List(s *session.Session, locks session.LockLister, args [][]byte) {
	var pattern []byte
	switch {
	case len(args) > 3:
		s.Fail(resp.SubcommandSyntax("ringmain", args[1]))
		return
	case locks == nil:
		s.Fail("ERR no locks are configured (`locks`)")
		return
	case len(args) == 3 && len(args[2]) > maxLockPattern:
		s.Fail("ERR the pattern is longer than " + strconv.Itoa(maxLockPattern) + " bytes")
		return
	case len(args) == 3:
		pattern = bytes.Clone(args[2])
	}
	seq := s.OpenLocalSlot()
	locks.Locks(s.Loop.Events, pattern, s.Client().Protocol, func(reply []byte) { s.Reply(seq, reply, true) })
}
