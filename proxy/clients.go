package proxy

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/users"
	"ringmain/resp"
)

// clientLine is the line about a client in the reply to CLIENT LIST.
type clientLine struct {
	id   int64
	text []byte
}

// runAllLoops executes a command that concerns all event loops, and not only the loop of this client.
func (s *Session) runAllLoops(cmd *command.Command, args [][]byte) (done bool) {
	switch cmd.ID() {
	case killID:
		return s.killClients(args)
	case pauseID:
		s.pauseClients(args)
		return true
	case unpauseID:
		s.unpauseClients()
		return true
	case resetStatID:
		return s.resetStat()
	case monitorID:
		s.monitor()
		return true
	case locksID:
		quorumkeys.List(s.host(), s.core.Locks, args)
		return true
	case hotKeysID:
		return s.listHotKeys(args)
	}
	return s.listClients(args)
}

var (
	killID      = command.ByName([]byte("client|kill")).ID()
	pauseID     = command.ByName([]byte("client|pause")).ID()
	unpauseID   = command.ByName([]byte("client|unpause")).ID()
	resetStatID = command.ByName([]byte("config|resetstat")).ID()
	monitorID   = command.ByName([]byte("monitor")).ID()
	locksID     = command.ByName([]byte("ringmain|locks")).ID()
)

// listClients executes CLIENT LIST.
func (s *Session) listClients(args [][]byte) (done bool) {
	filter, text := local.ParseClientFilter(args[2:])
	if text != "" {
		s.fail(text)
		return true
	}
	viewer := s.user
	return queryLoops(s, func(c *Core) []clientLine { return c.clientLines(filter, viewer) }, func(seq uint64, parts [][]clientLine, lost bool) {
		if lost {
			s.Reply(seq, []byte(errLoopQuery), true)
			return
		}
		lines := slices.Concat(parts...)
		slices.SortFunc(lines, func(a, b clientLine) int { return cmp.Compare(a.id, b.id) })
		var list bytes.Buffer
		for _, line := range lines {
			list.Write(line.text)
		}
		s.Reply(seq, resp.AppendVerbatim(nil, s.client.Protocol, list.String()), true)
	})
}

// typicalLine is the initial capacity of the buffer for a clientLine, in bytes. Most lines are not longer.
const typicalLine = 320

// clientLines returns the lines for CLIENT LIST about the clients of this loop. It leaves out clients that do not match
// filter, and clients that the account in viewer may not see.
func (c *Core) clientLines(filter *local.ClientFilter, viewer *users.User) []clientLine {
	var lines []clientLine
	for _, s := range c.sessions {
		if !s.gone && s.matches(filter, viewer) {
			line := s.AppendDescription(make([]byte, 0, typicalLine))
			lines = append(lines, clientLine{s.client.ID, append(line, '\n')})
		}
	}
	return lines
}

// AppendDescription implements local.Describer.
func (s *Session) AppendDescription(dst []byte) []byte {
	now := s.core.loop.Elapsed()
	field := func(name string, value int) {
		dst = append(dst, name...)
		dst = strconv.AppendInt(dst, int64(value), 10)
	}
	text := func(name, value string) { dst = append(append(dst, name...), value...) }
	field("id=", int(s.client.ID))
	text(" addr=", s.conn.RemoteAddr())
	text(" laddr=", s.conn.LocalAddr())
	text(" fd=-1 name=", s.client.Name)
	field(" age=", int((now-s.openedAt)/time.Second))
	field(" idle=", int((now-s.lastInput)/time.Second))
	text(" flags=", s.flags())
	field(" db=", s.client.Database)
	field(" sub=", s.subscriber.Count(pubsub.Channel))
	field(" psub=", s.subscriber.Count(pubsub.Pattern))
	field(" ssub=", s.subscriber.Count(pubsub.Shard))
	field(" multi=", s.tx.Commands())
	field(" qbuf=", s.conn.Kept()+s.backlog.bytes())
	field(" obl=", s.conn.Buffered())
	field(" oll=", s.replies.len())
	field(" omem=", s.pendingOutput())
	field(" tot-mem=", s.usage().Held())
	text(" events=r cmd=", s.lastCommand())
	text(" user=", s.client.UserName())
	field(" redir=", redirection(s.client.Tracking))
	field(" resp=", s.client.Protocol)
	text(" lib-name=", s.client.LibName)
	text(" lib-ver=", s.client.LibVer)
	return dst
}

// kind returns the client's type for CLIENT LIST and CLIENT KILL.
func (s *Session) kind() string {
	if s.client.Subscribed {
		return local.PubSubClient
	}
	return local.NormalClient
}

// flags returns the client's flags in CLIENT LIST.
func (s *Session) flags() string {
	flags := ""
	for _, f := range []struct {
		letter string
		set    bool
	}{
		{"O", s.monitoring}, {"P", s.client.Subscribed}, {"x", s.tx.Queueing()}, {"b", s.waits.has(inClientPause | inBlockingCommand)}, {"t", s.tracking != nil},
		{"B", s.tracking != nil && s.client.Tracking.Broadcast}, {"c", s.closing}, {"U", strings.HasPrefix(s.conn.LocalAddr(), "unix:")},
	} {
		if f.set {
			flags += f.letter
		}
	}
	return cmp.Or(flags, "N")
}

// redirection returns the value of the field redir in CLIENT LIST: -1 if the client does not use CLIENT TRACKING.
// Otherwise, it is 0, because Ringmain does not redirect invalidations to other clients.
func redirection(t *local.Tracking) int {
	if t == nil {
		return -1
	}
	return 0
}

// Databases implements local.Describer.
func (s *Session) Databases() int { return s.databases() }

// LocalAddr implements local.Describer.
func (s *Session) LocalAddr() string { return s.conn.LocalAddr() }

// lastCommand returns the name of the client's latest command. As in Redis, it is NULL if there was no command, or if
// the command is unknown.
func (s *Session) lastCommand() string {
	if s.last == nil {
		return "NULL"
	}
	return s.last.Name
}
