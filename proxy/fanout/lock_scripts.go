package fanout

import (
	"slices"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// Locks on a quorum must work while the pool is down or hangs. So must the commands with which libraries prepare their scripts.

// LockPatience is how long a command that may precede a lock's script waits for the servers of a pool.
const LockPatience = 200 * time.Millisecond

// forLocks answers a SCRIPT LOAD or EXISTS that may be about the script of a lock on a quorum, and reports whether it has.
func forLocks(s *session.Session, cmd *command.Command, args [][]byte, size int) bool {
	onQuorum := func(k session.QuorumKeys) bool { return k.Kind == session.KindLock && k.Executor != nil }
	mayBeLock := func(digest []byte) bool {
		script := s.Loop.Scripts.FindText(digest)
		return script == nil || script.IsOfLockLibrary()
	}
	switch {
	case !slices.ContainsFunc(s.Loop.QuorumKeys, onQuorum):
		return false
	case cmd.Policy == command.ScriptLoad && len(args[2]) <= scripts.MaxBody && s.Loop.Scripts.Peek(args[2]).IsOfLockLibrary():
		loadLockScript(s, args[2])
	case cmd.Policy == command.ScriptExists && slices.ContainsFunc(args[2:], mayBeLock):
		askBriefly(s, args, size)
	default:
		return false
	}
	return true
}

// loadLockScript answers at once, because the script is known to be valid. The servers still get it, for calls on other keys through
// other proxies.
func loadLockScript(s *session.Session, body []byte) {
	script, request := s.Loop.Scripts.Keep(body), resp.AppendCommand(nil, []byte("SCRIPT"), []byte("LOAD"), body)
	s.Loop.Scripts.Shared.ClientLoads(script)
	conns, _ := openConns(s, len(request))
	for _, conn := range conns {
		s.Loop.Scripts.LoadNotes(script, conn)
		conn.Send(scripts.Ignored{}, 0, request, false, false)
	}
	s.Answer(redcon.AppendBulk(s.Scratch(), script.Digest[:]))
}

// openConns returns the connections to those servers of the pool that take a request now, and the number of all in use.
func openConns(s *session.Session, size int) (conns []*backend.Conn, inUse int) {
	places := s.Servers().Snapshot().UsedPlaces(s.Scope(), true)
	for i := range places.Count {
		if p := places.Place(i); s.Servers().Server(p.Server).Admits(size) && s.ConnTo(p).Refusal() == nil {
			conns = append(conns, s.ConnTo(p))
		}
	}
	return conns, places.Count
}

// briefQuestion is a SCRIPT EXISTS for which a server lacks all scripts unless it answers within LockPatience. A wrong 0 only makes the
// client load its script. It implements backend.Receiver; the sequence number is the index in replies.
type briefQuestion struct {
	s    *session.Session // nil once the client has its reply
	slot uint64
	// missing has, for each digest, how many more servers must have the script.
	missing []int
	replies [][]byte
	pending int
	timer   ioloop.Timer
}

// askBriefly executes SCRIPT EXISTS by the rules of emitExist, but a lock's script needs no server.
func askBriefly(s *session.Session, args [][]byte, size int) {
	conns, inUse := openConns(s, size)
	q := &briefQuestion{s: s, slot: s.OpenSlot(size)}
	isStrict, needsServers := s.Checker().ReachesStrictPool(), false
	for _, digest := range args[2:] {
		missing := max(inUse, 1)
		switch script := s.Loop.Scripts.FindText(digest); {
		case script == nil && isStrict: // see hideUnknownScripts
			missing = len(conns) + 1
		case script != nil && script.IsOfLockLibrary():
			missing = 0
		case script != nil:
			missing = 1
		}
		q.missing, needsServers = append(q.missing, missing), needsServers || 0 < missing && missing <= len(conns)
	}
	if !needsServers {
		q.answer()
		return
	}
	q.replies, q.pending, q.timer = make([][]byte, len(conns)), len(conns), s.Loop.After(LockPatience, q.answer)
	request := resp.AppendCommand(nil, hideUnknownScripts(s, args)...)
	for i, conn := range conns {
		conn.Send(q, uint64(i), request, false, false)
	}
}

// Reply implements backend.Receiver.
func (q *briefQuestion) Reply(i uint64, b []byte, last bool) {
	if q.replies[i] = append(q.replies[i], b...); !last {
		return
	}
	if n, rest, ok := resp.ArrayHeader(q.replies[i]); ok && n == len(q.missing) {
		for k := range n {
			var element []byte
			element, rest, _ = resp.Element(rest) // the connection has checked the reply
			if has, _ := resp.Integer(element); has == 1 {
				q.missing[k]--
			}
		}
	}
	q.serverDone()
}

// Failed implements backend.Receiver.
func (q *briefQuestion) Failed(uint64, *backend.Failure) { q.serverDone() }

func (q *briefQuestion) serverDone() {
	if q.pending--; q.pending == 0 && q.s != nil {
		q.timer.Stop()
		q.answer()
	}
}

func (q *briefQuestion) answer() {
	reply := redcon.AppendArray(nil, len(q.missing))
	for _, missing := range q.missing {
		var exists int64
		if missing <= 0 {
			exists = 1
		}
		reply = redcon.AppendInt(reply, exists)
	}
	s := q.s
	q.s = nil
	s.Reply(q.slot, reply, true)
}
