package proxy

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/blocking"
	"ringmain/proxy/dedicated"
	"ringmain/proxy/fairness"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/login"
	"ringmain/proxy/multi"
	"ringmain/proxy/near"
	"ringmain/proxy/observe"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/proxy/tracking"
	"ringmain/proxy/wait"
	"ringmain/resp"
)

// Limits of a client's turn. When a client reaches one of them, the loop first serves other clients.
const (
	maxTurnCommands = 128
	maxTurnBytes    = 64 << 10 // of requests
	maxTurnOutput   = 1 << 20  // bytes of replies
)

// Session is one client's connection and its state. It implements ioloop.Handler, and
// backend.Receiver for the replies to the commands that it forwards.
//
// Idle clients have a Session, too, so this struct must be small: small fields are next to each other, and state that
// few clients have is behind pointers.
type Session struct {
	core          *Core
	conn          ioloop.Conn
	parser        resp.Parser
	requestLimits *resp.Limits
	replies       replyQueue
	last          *command.Command // the latest command; nil if it is unknown, or if there was none
	currentEdit   editFunc         // changes the reply to the command that is being executed; nil if the client gets the server's reply
	client        local.Client
	lastInput     time.Duration // the value of loop.Elapsed() when the client last sent something
	openedAt      time.Duration

	identity
	traffic
	login   login.Client
	memory  fairness.MemoryClient
	written wait.Writes

	// State that few clients have; nil for the others.
	subscriber     *pubsub.Client
	conns          *dedicated.Conns
	tx             *multi.Transaction
	tracking       *tracking.State
	backlog        *backlog // requests that were read ahead, see readahead.go
	cluster        *inCluster
	call           *blocking.Call      // the blocking command that has no reply yet
	outage         *outage             // while the session waits for a server
	manyKeys       *fanout.LongRequest // a request with very many keys that is still arriving
	function       scripts.Call        // for the FCALL that is being executed
	quorumRequests quorumkeys.Pending
	writes         near.PendingWrites

	index int32 // the session's index in core.sessions
	flood fairness.FloodClient

	mode
	access accessLevel
	ending
	waits waitReasons
}

// mode has the state that decides how the session executes commands.
type mode struct {
	// fastPath is set if commands with one key can simply be forwarded to the server of the key. This is not possible
	// while the client has a key_prefix, a transaction or subscriptions, or uses CLIENT TRACKING or MONITOR. Only
	// commands that are not simply forwarded can change this, so fastPath is computed again after each of them. With
	// fastPath, most commands need one check instead of five.
	fastPath   bool
	noReply    bool // the current command gets no reply (CLIENT REPLY)
	endsTurn   bool // the last command took long, so it ends the client's turn
	guarded    bool // currentEdit is for a script with a guard, see slot.guarded
	monitoring bool // the client has sent MONITOR
	announcing bool // the client has new subscriptions, but not their confirmation yet
	// databasesQueried is set if the current SELECT has already asked the servers for their number of
	// databases.
	databasesQueried bool
	// switches is the result of servers.Set.Switches at a time when the session had no pending replies. If the result is
	// different now, a spare connection has replaced a shared one since then. In this case, commands of the session are
	// perhaps still pending on the former shared connection.
	switches uint32
}

// ending says whether the session is about to end, or has ended.
type ending struct {
	eof      bool // the client has closed its sending side
	closing  bool // the session executes no more commands, and ends when it has sent all replies
	gone     bool // the client gets no more replies: its connection is closed, or will be closed without the pending replies
	drained  bool // closing, and not even commands that have failed in an outage are executed again
	aborting bool // the connection was aborted, but is not closed yet
}

// Opened implements ioloop.Handler.
func (s *Session) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		s.gone = true
		return
	}
	s.conn = conn
	s.openedAt = s.core.loop.Elapsed()
	s.lastInput = s.openedAt
	s.core.addSession(s)
	s.identify(nil)
	if l := s.listener(); s.core.draining() || l.Closed || l.Scope != s.listenerScope {
		s.end()
	}
}

// Data implements ioloop.Handler.
func (s *Session) Data(b []byte) int {
	s.lastInput = s.core.loop.Elapsed()
	if s.last == nil && isTLS(b) {
		s.core.logins.WrongProtocol(s.host())
		return len(b)
	}
	if s.backlog != nil {
		s.core.stats.Received += uint64(len(b))
		s.readAhead(b)
		return len(b)
	}
	caughtUp := s.replies.empty() && s.conn.Kept() == 0
	used, commands := s.serve(b)
	if !s.gone {
		s.core.floods.Note(&s.flood, caughtUp, s.waits.has(inputPaused), commands)
	}
	s.core.commands.Add(uint64(commands))
	s.core.stats.Received += uint64(used)
	if s.access == noAccess && s.login.Exceeds(used, s.pendingOutput()) {
		s.cut(metric.CutUnauthenticated, "it sent or requested too much before it authenticated")
	}
	if used == len(b) {
		s.waits.remove(forTurn)
	}
	if s.eof {
		s.closeIfDone()
	}
	return used
}

// serve executes the complete requests in b, until the client's turn ends or the session has to wait. It returns how
// many bytes of b it has processed, and how many commands it has executed.
func (s *Session) serve(b []byte) (used, commands int) {
	s.waits.remove(forTurn)
	if s.manyKeys != nil && !s.waits.has(forServer) {
		return s.readManyKeys(b)
	}
	outputBefore := s.output
	for ; !s.closing && !s.gone; commands++ {
		switch {
		case commands == maxTurnCommands || used > maxTurnBytes || s.output-outputBefore > maxTurnOutput || s.endsTurn:
			s.endsTurn = false
			if used < len(b) {
				s.nextTurn()
			}
			return used, commands
		case s.waits.has(forReply | forServer):
			s.limitReadAhead(len(b) - used)
			return used, commands
		case !s.windowOpen():
			s.pauseInput()
			return used, commands
		}
		n, err := s.parser.Next(b[used:], s.requestLimits, &s.core.request)
		if err != nil {
			s.malformed(err)
			break
		}
		if n == 0 {
			return used + s.incomplete(b[used:]), commands
		}
		if len(s.core.request.Args) > 0 && !s.execute(&s.core.request, n) {
			s.putOff(n, len(b)-used-n)
			return used, commands
		}
		used += n
	}
	return len(b), commands // the session has ended, so the rest of the input is ignored
}

// incomplete is called when b is only the beginning of a request. If the request has very many keys, the session begins
// to process those that have arrived. incomplete returns how many bytes of b were processed.
func (s *Session) incomplete(b []byte) (used int) {
	if s.parser.Awaits() > fanout.MinMissing {
		if used = s.beginManyKeys(b); used > 0 {
			s.nextTurn()
			return used
		}
	}
	s.countIncomplete(len(b))
	return 0
}

// malformed answers invalid input with a protocol error, and ends the session.
func (s *Session) malformed(err error) {
	s.noReply = s.client.ReplyOff
	s.last = nil
	s.core.stats.Cut[metric.CutProtocol]++
	s.answer(resp.AppendProtocolError(s.scratch(), err))
	s.end()
}

// countIncomplete counts the memory that an incomplete request takes. size is the number of its bytes that have
// arrived.
func (s *Session) countIncomplete(size int) {
	if size < fairness.LongRequest {
		return
	}
	s.core.watch(s)
	s.core.memory.Grew(size / 2) // about half of this memory is new, because the loop doubles its input buffer each time it is full
}

// putOff is called when the next command has to wait. size is its length in the input, and behind is how many bytes follow it.
func (s *Session) putOff(size, behind int) {
	if s.waits.has(forServer) {
		s.countIncomplete(size + behind)
		s.limitReadAhead(behind) // so that the disconnect of a client with a large request is noticed, too
	} else {
		s.pauseInput()
	}
}

// pauseInput stops reading from the client, until resumeInput is called.
func (s *Session) pauseInput() {
	s.waits.add(inputPaused)
	s.conn.Pause()
	s.watchSlowReader()
}

// resumeInput continues to read from the client after pauseInput, unless the session still has to wait.
func (s *Session) resumeInput() {
	if !s.waits.has(inputPaused) || s.waits.has(forWritable) || s.gone {
		return
	}
	if !s.windowOpen() {
		s.watchSlowReader()
		return
	}
	s.waits.remove(inputPaused | forAllReplies)
	if s.backlog != nil {
		s.nextTurn()
		return
	}
	s.conn.Resume()
}

// waitFor makes the session continue when the server's queue has room.
func (s *Session) waitFor(server *backend.Server) {
	s.waits.add(forWritable)
	server.Wait(s)
}

// Writable implements backend.Waiter.
func (s *Session) Writable() {
	s.waits.remove(forWritable)
	s.resumeInput()
}

// Drained implements ioloop.Handler.
func (s *Session) Drained() {
	s.conns.Resume()
	s.resumeInput()
}

// HalfClosed implements ioloop.Handler.
func (s *Session) HalfClosed() {
	s.eof = true
	if s.waits.has(inBlockingCommand) && !s.gone {
		s.disconnectBlocked()
		return
	}
	s.closeIfDone()
}

// end makes the session execute no more commands. The connection is closed when all pending replies are sent.
func (s *Session) end() {
	s.closing = true
	s.closeIfDone()
}

// closeIfDone closes the connection if no reply is pending and the session will execute no more commands.
func (s *Session) closeIfDone() {
	allExecuted := !s.waits.has(inputPaused|forTurn|forServer) && (s.backlog == nil || s.backlog.starved)
	if !s.gone && (s.closing || s.eof && allExecuted) && s.replies.empty() && !s.outage.hasQueue() {
		s.conn.CloseAfterFlush()
	}
}

// Closed implements ioloop.Handler.
func (s *Session) Closed(error) {
	s.gone = true
	s.core.removeSession(s)
	s.releaseServerState()
	if s.waits.has(inClientPause) {
		s.core.paused.Forget(s.host())
	}
	s.endMonitor()
	s.releaseReplies()
	s.outage.release()
	s.releaseBacklog()
	s.releaseManyKeys()
	s.core.floods.EndStreak(&s.flood)
	if s.aborting {
		s.aborting = false
		s.core.memory.Aborted()
	}
}

// cut disconnects a client at once, because it has exceeded a limit or can no longer get correct replies. The client
// loses the replies that it has not read yet.
func (s *Session) cut(kind metric.Cut, reason string) {
	if s.gone {
		return
	}
	s.gone = true
	s.core.stats.Cut[kind]++
	s.core.Log.Warn("client cut off", "reason", reason, "client", s.conn.RemoteAddr(),
		"id", s.client.ID, "name", s.client.Name, "unread_replies", s.pendingOutput(), "incomplete_request", s.conn.Kept(), "held_requests", s.backlog.bytes(), "pending_replies", s.replies.len())
	s.abandon()
}

// abandon closes the connection to the client at once. Replies that the client has not read are lost. The caller must
// set s.gone first.
func (s *Session) abandon() {
	s.aborting = true
	s.core.memory.Aborting()
	s.conn.Abort()
}

// write sends bytes to the client.
func (s *Session) write(b []byte) {
	s.conn.Write(b)
	s.output += uint64(len(b))
	s.core.stats.Sent += uint64(len(b))
	s.core.watch(s)
}

// answer sends Ringmain's own reply to the current command, after the pending replies to earlier commands. reply is the
// complete reply.
func (s *Session) answer(reply []byte) { s.answerWith(resultOf(reply), reply) }

// answerWith sends Ringmain's own reply to the current command, like answer. result says how the statistics count the
// reply.
func (s *Session) answerWith(result metric.Result, reply []byte) {
	if s.core.attempt.s == s && s.withholds(reply) {
		return
	}
	index := commandIndex(s.last)
	s.core.families[index].Results[result]++
	s.core.countAnswer(index, s.last, result)
	if result != metric.ResultOK {
		s.core.countError(reply)
	}
	if s.last != nil && s.core.records.ShouldLog(0) { // the slow log is set to contain every command
		var n observe.Note
		n.Keep(s.core.requestText())
		o := observe.Outcome{Failed: result != metric.ResultOK}
		if o.Failed {
			o.Err = errorWord(reply)
		}
		s.core.slowLog.Record(s.host(), &n, o, true, false)
	}
	switch {
	case s.noReply:
	case s.replies.empty():
		s.write(reply)
	default:
		s.replyInOrder(reply)
	}
}

// replyInOrder sends a reply or a push after the pending replies. It does not add the reply to the statistics.
func (s *Session) replyInOrder(reply []byte) {
	sl := s.replies.at(s.openSlot(0))
	sl.counted, sl.edit = true, nil
	s.Reply(s.replies.tail-1, reply, true)
}
