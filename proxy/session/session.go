// Package session is the core of the data path: a client's connection with its state, reply slots, waits and sending (Session),
// and what the sessions of an event loop share (Loop). Features import it, and use a *Session as HTTP handlers use a request.
//
// The core executes no commands of features. It reaches them through a Handler, and through three kinds of state that change how it
// reads, sends and counts: a Transaction, a Tracker and a LongRequest.
//
// A function that executes a command and returns done returns false if the command must wait. It has then sent and
// changed nothing, and is called again with the same request when the session resumes.
//
// Everything in this package may only be used on the session's loop, unless its comment says otherwise.
package session

import (
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/proxy/login"
	"ringmain/proxy/near"
	"ringmain/proxy/tenure"
	"ringmain/resp"
	"ringmain/router"
)

// Session is one client's connection and its state. It implements ioloop.Handler, ioloop.Client, and
// backend.Receiver for the replies to the commands that it forwards.
//
// Idle clients have a Session, too, so this struct must be small: small fields are next to each other, and state that
// few clients have is behind pointers.
type Session struct {
	// Loop has the state that the session shares with the others of its event loop.
	Loop *Loop
	// Last is the latest command; nil if it is unknown, or if there was none. The Handler sets it.
	Last *command.Command

	handler       Handler
	conn          ioloop.Conn
	parser        resp.Parser
	requestLimits *resp.Limits
	replies       replyQueue
	currentEdit   editFunc // changes the reply to the command that is being executed; nil if the client gets the server's reply
	client        local.Client
	lastInput     time.Duration // the value of loop.Elapsed() when the client last sent something
	openedAt      time.Duration

	identity
	traffic
	login   login.Client
	memory  fairness.MemoryClient
	written Writes
	inSync  inSyncReads

	// State that few clients have; nil for the others.
	conns      *Conns
	tx         Transaction
	tracker    Tracker
	backlog    *backlog       // requests that were read ahead, see readahead.go
	outage     *outage        // while the session waits for a server
	rest       *rest          // once the client has abandoned its commands, if there is a cache
	serverWait *serverWait    // once a server has not admitted a command
	manyKeys   LongRequest    // a request with very many keys that is still arriving
	tenure     *tenure.Tenure // if a Sentinel listener names the client's listener
	writes     near.PendingWrites

	index int32 // the session's index in Loop.sessions
	flood fairness.FloodClient

	mode
	access accessLevel
	ending
	waits waitReasons
}

// Handler executes the commands of one session, and has the state of the features that do so. Package proxy implements it.
type Handler interface {
	// Dispatch executes a request that takes size bytes of the input. It owns r until it returns.
	Dispatch(r *resp.Request, size int) (done bool)
	// GiveUp answers the request that Dispatch has just put off with an error, so it is not executed.
	GiveUp(text string)
	// BeginLong begins to process a request with very many keys, of which b has arrived. It returns how many bytes of b it has
	// processed, or nil if the request must be parsed in one piece.
	BeginLong(b []byte, limits *resp.Limits) (k LongRequest, used int)
	// Unblock ends the client's blocking command. reason is TIMEOUT or ERROR, as in CLIENT UNBLOCK. report gets 1 if this has ended
	// the command, 0 if no command was waiting, or CannotUnblock.
	Unblock(reason string, report func(found int64))
	// Subscriptions returns how many subscriptions of each kind the client has.
	Subscriptions() (channels, patterns, shards int)
	// Release releases everything that the session uses on servers, because the client is gone. It can be called more than once.
	Release()
}

// Init prepares a zero Session for a client of a loop. id is unique in the process, and scope selects the pools that the client can
// use. Any goroutine may call Init, but the session is used on the loop only.
func (s *Session) Init(l *Loop, h Handler, id int64, scope router.Scope) {
	s.Loop = l
	s.handler = h
	s.identity = identity{scope: scope, listenerScope: scope}
	s.replyEstimate = firstEstimate
	s.client = local.Client{ID: id, Protocol: 2}
}

// Handler returns the Handler that was passed to Init.
func (s *Session) Handler() Handler { return s.handler }

// Client returns what the client has chosen for its connection, such as the protocol and the database.
func (s *Session) Client() *local.Client { return &s.client }

// RemoteAddr returns the client's address.
func (s *Session) RemoteAddr() string { return s.conn.RemoteAddr() }

// LocalAddr returns the address that the client has connected to.
func (s *Session) LocalAddr() string { return s.conn.LocalAddr() }

// Gone reports whether the client gets no more replies.
func (s *Session) Gone() bool { return s.gone }

// HasLeft implements backend.Leaver.
func (s *Session) HasLeft() bool { return s.gone || s.left }

// Ending reports whether the session executes no more commands.
func (s *Session) Ending() bool { return s.gone || s.closing }

// Aborted reports whether Ringmain has cut the connection, which is not closed yet.
func (s *Session) Aborted() bool { return s.aborting }

// mode has the state that decides how the session executes commands.
type mode struct {
	// FastPath is set if commands with one key can simply be forwarded to the server of the key. This is not possible
	// while the client has a key_prefix, a transaction or subscriptions, or uses CLIENT TRACKING or MONITOR. Only
	// commands that are not simply forwarded can change this, so FastPath is computed again after each of them. With
	// FastPath, most commands need one check instead of five.
	FastPath   bool
	NoReply    bool // the current command gets no reply (CLIENT REPLY)
	EndsTurn   bool // the last command took long, so it ends the client's turn
	guarded    bool // currentEdit is for a script with a guard, see slot.guarded
	monitoring bool // the client has sent MONITOR
	Unproven   bool // the current command goes to a refuge, and has this flag in its scripts.Plan
	Announcing bool // the client has new subscriptions, but not their confirmation yet
	// switches is the result of servers.Set.Switches at a time when the session had no pending replies. If the result is
	// different now, a spare connection has replaced a shared one since then. In this case, commands of the session are
	// perhaps still pending on the former shared connection.
	switches uint32
}

// ending says whether the session is about to end, or has ended.
type ending struct {
	departure
	eof      bool // all of the client's input has arrived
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
	s.openedAt = s.Loop.Elapsed()
	s.lastInput = s.openedAt
	s.Loop.addSession(s)
	s.Loop.Logins.NoteConnection(s)
	s.Identify(nil)
	l := s.listener()
	s.followOffice(l.Office)
	if s.Loop.draining() || l.Closed || l.Sentinel || l.Scope != s.listenerScope {
		s.End()
	}
}

// Drained implements ioloop.Handler.
func (s *Session) Drained() {
	s.conns.resume()
	s.ResumeInput()
}

// HalfClosed implements ioloop.Handler.
func (s *Session) HalfClosed() {
	s.eof = true
	s.PeerLeft(true)
}

// End makes the session execute no more commands. The connection is closed when all pending replies are sent.
func (s *Session) End() {
	s.closing = true
	s.closeIfDone()
}

// closeIfDone closes the connection if no reply is pending and the session will execute no more commands.
func (s *Session) closeIfDone() {
	hasMore := s.waits.has(inputPaused|forTurn|forServer) || s.waits.has(forReply) && s.conn.Kept() > 0
	allExecuted := !hasMore && (s.backlog == nil || s.backlog.starved)
	if s.gone || !s.closing && !(s.eof && allExecuted) || s.outage.hasQueue() {
		return
	}
	if s.replies.empty() || s.deaf && !s.awaitsWrite() {
		s.conn.CloseAfterFlush()
	}
}

// Closed implements ioloop.Handler.
func (s *Session) Closed(error) {
	s.gone = true
	s.Loop.removeSession(s)
	s.handler.Release()
	if s.waits.has(inClientPause) {
		s.Loop.Paused.Forget(s)
	}
	s.EndMonitor()
	if s.heldUp || s.outage != nil {
		s.eachUnfinishedWrite(s.oweWrite)
	}
	s.park(0)
	s.Loop.ClientMemory.EndPromise(&s.memory)
	s.releaseRest()
	s.releaseReplies()
	s.outage.release()
	s.releaseBacklog()
	s.releaseManyKeys()
	s.Loop.floods.EndStreak(&s.flood)
	if s.aborting {
		s.aborting = false
		s.Loop.ClientMemory.Aborted()
	}
}

// Cut disconnects a client at once, because it has exceeded a limit or can no longer get correct replies. The client
// loses the replies that it has not read yet.
func (s *Session) Cut(kind metric.Cut, reason string) {
	if s.gone {
		return
	}
	s.gone = true
	s.Loop.stats.Cut[kind]++
	s.Loop.Log.Warn("client cut off", "reason", reason, "client", s.conn.RemoteAddr(),
		"id", s.client.ID, "name", s.client.Name, "unread_replies", s.pendingOutput(), "incomplete_request", s.conn.Kept(), "held_requests", s.backlog.bytes(), "pending_replies", s.replies.len())
	s.abort()
}

// abort closes the connection to the client at once. Replies that the client has not read are lost. The caller must
// set s.gone first.
func (s *Session) abort() {
	s.aborting = true
	s.Loop.ClientMemory.Aborting()
	s.conn.Abort()
}

// write sends bytes to the client.
func (s *Session) write(b []byte) {
	s.conn.Write(b)
	s.output += uint64(len(b))
	s.Loop.stats.Sent += uint64(len(b))
	s.Loop.watch(s)
}
