package proxy

import (
	"slices"
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
)

// A cursor of HSCAN, SSCAN or ZSCAN would skip elements on another process, whose hash function has another seed. So on a node with
// replicas, its upper bits have a *tag* for the primary's term, and the iteration begins again after a failover. Servers ignore these
// bits, so a transaction or a script can use the cursor, too.
const (
	serverCursorBits = 40
	cursorTags       = 1<<13 - 1 // so that a cursor has at most 53 bits
)

var (
	hscanID = command.ByName([]byte("hscan")).ID()
	sscanID = command.ByName([]byte("sscan")).ID()
	zscanID = command.ByName([]byte("zscan")).ID()
)

func scansKey(cmd *command.Command) bool {
	id := cmd.ID()
	return id == hscanID || id == sscanID || id == zscanID
}

// scanKey sends a command for which scansKey is true to a node with replicas. It returns false if the cursor is invalid.
func (s *Session) scanKey(p router.Place, cmd *command.Command, r *resp.Request, size int) (sent bool) {
	cursor, err := strconv.ParseUint(string(r.Args[2]), 10, 64)
	if err != nil {
		return false
	}
	tag := s.core.Servers.Server(p.Server).Term()%cursorTags + 1
	switch cursor >> serverCursorBits {
	case 0, tag:
		cursor &= 1<<serverCursorBits - 1
	default:
		cursor = 0
	}
	args := slices.Clone(r.Args)
	args[2] = strconv.AppendUint(nil, cursor, 10)
	conn, seq := s.ConnTo(p), s.OpenSlot(size)
	s.SetEdit(seq, func(reply []byte) []byte { return tagCursor(reply, tag) })
	s.SendCaching(conn)
	conn.Send(&s.Session, seq, resp.AppendCommand(nil, args...), false, s.IsSlow(cmd))
	return true
}

// tagCursor adds a tag to the cursor in a reply, unless the iteration is complete.
func tagCursor(reply []byte, tag uint64) []byte {
	n, rest, _ := resp.ArrayHeader(reply)
	if n != 2 {
		return reply
	}
	element, page, _ := resp.Element(rest)
	text, _ := resp.Bulk(element)
	cursor, err := strconv.ParseUint(string(text), 10, serverCursorBits)
	if err != nil || cursor == 0 {
		return reply
	}
	out := redcon.AppendArray(nil, 2)
	out = redcon.AppendBulkString(out, strconv.FormatUint(tag<<serverCursorBits|cursor, 10))
	return append(out, page...)
}
