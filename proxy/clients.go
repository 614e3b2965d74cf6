package proxy

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/pubsub"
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
		s.listLocks(args)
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
	field(" multi=", s.tx.commands())
	field(" qbuf=", s.conn.Kept()+s.backlog.bytes())
	field(" obl=", s.conn.Buffered())
	field(" oll=", s.replies.len())
	field(" omem=", s.pendingOutput())
	field(" tot-mem=", s.memoryHeld())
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
		{"O", s.monitoring}, {"P", s.client.Subscribed}, {"x", s.inMulti()}, {"b", s.inClientPause || s.inBlockingCommand}, {"t", s.tracking != nil},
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

// unblockClient executes CLIENT UNBLOCK. Every loop looks for the blocked client among its own clients. If the client's
// command waits on a server, Ringmain sends CLIENT UNBLOCK to this server. If the client waits for a lock, Ringmain
// cancels the request for the lock.
func (s *Session) unblockClient(args [][]byte) (done bool) {
	id, reason, text := parseUnblock(args)
	if text != "" {
		s.fail(text)
		return true
	}
	user, peers := s.user, s.core.Peers.all()
	u := &unblockQuery{s: s, seq: s.openSlot(0), pending: len(peers)}
	s.replies.at(u.seq).local = true
	for _, peer := range peers {
		if peer == s.core {
			peer.unblockLocal(id, user, reason, u.add)
			continue
		}
		asked := peer.loop.Post(func() {
			peer.unblockLocal(id, user, reason, func(n int64) { peer.runOn(s.core, func() { u.add(n) }) })
		})
		if !asked {
			u.add(0)
		}
	}
	return true
}

// parseUnblock returns the arguments of CLIENT UNBLOCK: the id of a client, and the reason TIMEOUT or ERROR. If the
// arguments are invalid, text is the error. Otherwise, text is "".
func parseUnblock(args [][]byte) (id int64, reason, text string) {
	reason = "TIMEOUT"
	switch {
	case len(args) > 4:
		return 0, "", "ERR unknown subcommand or wrong number of arguments for '" + string(args[1][:min(len(args[1]), 128)]) + "'. Try CLIENT HELP."
	case len(args) == 4 && bytes.EqualFold(args[3], []byte("error")):
		reason = "ERROR"
	case len(args) == 4 && !bytes.EqualFold(args[3], []byte("timeout")):
		return 0, "", "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
	}
	id, ok := resp.ParseInteger(args[2])
	if !ok {
		return 0, "", resp.TextNotInteger
	}
	return id, reason, ""
}

// unblockQuery collects the answers of all loops to a CLIENT UNBLOCK. It belongs to the loop of the client that has
// sent the CLIENT UNBLOCK, and only this loop uses it.
type unblockQuery struct {
	s       *Session
	seq     uint64
	pending int   // loops that have not answered
	found   int64 // the reply: 1 if a client was unblocked, otherwise 0
}

// add is called with the answer of each loop. n is the number of clients that the loop has unblocked, or cannotUnblock.
// After the last answer, add sends the reply.
func (u *unblockQuery) add(n int64) {
	u.found = max(u.found, n)
	if u.pending--; u.pending == 0 {
		u.s.Reply(u.seq, redcon.AppendInt(nil, u.found), true)
	}
}

// unblockLocal looks for the client with this id on this loop. If the client is in a blocking command, and is visible
// to the account in viewer, unblockLocal ends this command. It passes the number of unblocked clients, or
// cannotUnblock, to the function report.
func (c *Core) unblockLocal(id int64, viewer *users.User, reason string, report func(int64)) {
	for _, other := range c.sessions {
		if other.client.ID == id && other.inBlockingCommand && other.visibleTo(viewer) {
			other.endBlocking(reason, report)
			return
		}
	}
	report(0)
}

// endBlocking ends the session's blocking command. The command can be waiting on servers, or for a lock. reason is
// TIMEOUT or ERROR, as in CLIENT UNBLOCK. endBlocking passes the result to the function report: 1 if it has ended the
// command, 0 if no command was waiting, or cannotUnblock.
func (s *Session) endBlocking(reason string, report func(int64)) {
	if s.quorumRequests != nil {
		n := int64(0)
		if s.unblockQuorumRequest(reason) {
			n = 1
		}
		report(n)
		return
	}
	var blocked []*backend.Dedicated
	for _, d := range s.conns.dedicated {
		if d.Blocked() {
			blocked = append(blocked, d)
		}
	}
	if len(blocked) == 0 {
		report(0)
		return
	}
	u := &unblockReplies{pending: len(blocked), report: report}
	for _, d := range blocked {
		d.Unblock(reason, u)
	}
}

// unblockReplies collects the replies of servers to CLIENT UNBLOCK. A command such as WAIT can wait on several servers.
type unblockReplies struct {
	pending int   // servers that have not answered
	found   int64 // 1 if a server has ended the client's command, otherwise 0
	report  func(int64)
	refused bool // a server returned an error
}

// Reply implements backend.Receiver.
func (u *unblockReplies) Reply(_ uint64, b []byte, last bool) {
	if n, ok := resp.Integer(b); ok {
		u.found = max(u.found, n)
	}
	u.refused = u.refused || resp.IsError(b)
	if last {
		u.done()
	}
}

// Failed implements backend.Receiver.
func (u *unblockReplies) Failed(uint64, *backend.Failure) { u.done() }

// done is called when a server has answered or failed. After the last server, done calls the function report.
func (u *unblockReplies) done() {
	if u.pending--; u.pending > 0 {
		return
	}
	if u.refused {
		u.found = cannotUnblock
	}
	u.report(u.found)
}

// cannotUnblock is the result of endBlocking if a server refuses CLIENT UNBLOCK, or does not know this command.
const cannotUnblock = -1

// ClientInfo describes a client for operators.
type ClientInfo struct {
	ID                  int64
	Address, Name, User string
	Library, Command    string
	Age, Idle           time.Duration
	Memory              int // bytes that Ringmain holds for the client
}

// SampleClients describes at most n clients: first those for which Ringmain stores requests or replies, then others.
// SampleClients is called on the loop. Its running time depends on n, and not on the number of clients.
func (c *Core) SampleClients(n int) []ClientInfo {
	var list []ClientInfo
	for i := 0; i < len(c.memoryHolders) && len(list) < n; i++ {
		if s := c.memoryHolders[i].s; !s.gone {
			list = append(list, s.describe())
		}
	}
	for i := 0; i < min(len(c.sessions), n) && len(list) < n; i++ {
		if s := c.sessions[i]; !s.gone && !s.memoryWatched {
			list = append(list, s.describe())
		}
	}
	return list
}

// describe returns the client's description for operators.
func (s *Session) describe() ClientInfo {
	now := s.core.loop.Elapsed()
	info := ClientInfo{
		ID: s.client.ID, Address: s.conn.RemoteAddr(), Name: s.client.Name, User: s.client.UserName(),
		Library: strings.TrimSpace(s.client.LibName + " " + s.client.LibVer),
		Age:     now - s.openedAt, Idle: now - s.lastInput, Memory: s.memoryHeld(),
	}
	if s.last != nil {
		info.Command = s.last.Name
	}
	return info
}
